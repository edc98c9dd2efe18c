//! Removal of expired keys, expired fields and garbage, one turn at a time, and eviction.

use entity::builtin::prelude::*;
use entity::transaction::ScanOrder;

use crate::stores::blob::Binary;
use crate::stores::commands::dispatch::size;
use crate::stores::partition::rows::{
    Chunks, Collection, CollectionType, Consumers, Deadlines, Element, ElementKeyTag,
    ElementPosition, Elements, Garbage, Groups, Holders, ID_BYTES, KeyContents, KeyRecord, Keys,
    MeteredRow, Pending, RawRowKey, StorePartition, SweepGarbage, short,
};
use crate::stores::partition::tx::{FREEING_DUE, RowCursor, Tx};
use crate::stores::store::Eviction;
use crate::stores::types::DATABASES;

/// Sweeps begin at multiples of this, in milliseconds, so that keys which expire one after the other share a record.
const PERIOD_MS: u64 = 100;

/// Longest time until a wake-up, in milliseconds: about a day.
const WAKE_MS_MAX: u64 = 1 << 26;

/// A volatile partition has room for as many bytes of loose chunks as its budget, within these bounds. Above that they are
/// removed early, and their readers try again.
const LOOSE_BYTES: (u64, u64) = (64 << 20, 256 << 20);

impl MeteredRow for SweepGarbage {}

#[handlers(sweep)]
impl StorePartition {
    /// Removes some expired keys and some garbage. A partition tells itself so.
    #[command(4, frees_space, json)]
    fn sweep(&mut self, cx: &mut Context) {
        let mut tx = Tx::command(self, cx, 0);
        let now = tx.now;
        tx.head.wake_ups.retain(|it| *it > now && !tx.id.is_volatile);
        tx.sweep();
        tx.make_room();
        tx.finish(0);
    }

    /// Removes all that a partition holds, and has it refuse further batches.
    #[command(5, frees_space)]
    fn drop_partition(&mut self, cx: &mut Context) {
        self.is_dropped = true;
        let mut tx = Tx::command(self, cx, 0);
        tx.free_space_soon();
        (0..DATABASES).for_each(|it| tx.flush(it));
        let kept = [tx.head.scripts.take(), tx.head.functions.take()];
        kept.iter().flatten().for_each(|it| tx.drop_collection(it));
        tx.drop_channels();
        tx.sweep();
        tx.finish(0);
    }
}

impl Tx<'_> {
    /// Removes due garbage and expired keys, until the turn has used up its budget.
    pub fn sweep(&mut self) {
        while !self.is_long() && self.collect() {}
        let Some(first) = self.head.next_deadline.take_if(|it| *it <= self.now) else { return };
        self.sweep_deadlines(&[], first, |tx, key, record| {
            tx.drop_key(key, &record);
            tx.head.usage.expired_keys += 1;
        });
        self.sweep_deadlines(&FIELDS.to_be_bytes(), first, |tx, key, record| {
            tx.expire_fields(key, record);
        });
    }

    /// Visits the keys whose deadlines stand behind a prefix and are due, and notes the next one.
    fn sweep_deadlines(
        &mut self,
        prefix: &[u8],
        first: u64,
        expire: fn(&mut Self, &RawRowKey, KeyRecord),
    ) {
        let range = [first, u64::MAX].map(|it| RawRowKey(prefix.to_vec()).with(it.to_be_bytes()));
        let mut deadlines = RowCursor::<Deadlines>::new(range.into(), ScanOrder::Up, 8);
        while let Some((deadline, ())) = deadlines.next(self) {
            let at = deadline.number(prefix.len(), ID_BYTES);
            if at > self.now || self.is_long() {
                return self.note_deadline(at);
            }
            let (key, record) = self.key_of_deadline(&deadline.0[prefix.len()..]);
            expire(self, &key, record);
        }
    }

    /// Lowers the time at which the sweep next checks the deadlines.
    pub(super) fn note_deadline(&mut self, at: u64) {
        self.head.next_deadline = Some(self.head.next_deadline.map_or(at, |it| it.min(at)));
    }

    /// Removes the key that expires first, and returns whether there was one.
    fn drop_next_to_expire(&mut self) -> bool {
        let Some(first) = self.head.next_deadline else { return false };
        let next = self.scan::<Deadlines>(from_time(first), ScanOrder::Up, 1).pop();
        let next = next.map(|(deadline, ())| self.key_of_deadline(&deadline.0));
        next.inspect(|(key, record)| self.drop_key(key, record)).is_some()
    }

    fn key_of_deadline(&mut self, deadline: &[u8]) -> (RawRowKey, KeyRecord) {
        let key = RawRowKey(deadline[ID_BYTES..].to_vec());
        let record = self.get::<Keys>(&key).expect("a key has a deadline as long as it is there");
        (key, record)
    }

    /// Removes some garbage, and returns whether there was any that is due.
    pub(super) fn collect(&mut self) -> bool {
        let room = self.budget_bytes().clamp(LOOSE_BYTES.0, LOOSE_BYTES.1);
        let is_pressed = self.head.is_dropped || self.head.loose_bytes > room;
        let horizon = if self.id.is_volatile && is_pressed { u64::MAX } else { self.now };
        let Some(first) = self.head.next_garbage.filter(|it| *it <= horizon) else { return false };
        let page = self.scan::<Garbage>(from_time(first), ScanOrder::Up, 64);
        self.head.next_garbage = page.first().map(|it| it.0.number(0, ID_BYTES));
        for (key, refuse) in page {
            let (due, was_freeing) = (key.number(0, ID_BYTES), self.is_freeing);
            if due > horizon || self.is_long() {
                break;
            }
            self.is_freeing |= due == FREEING_DUE;
            let rest = self.remove_some(refuse, horizon);
            self.is_freeing = was_freeing;
            match rest {
                Some(rest) => self.cx().put::<Garbage>(&key, &rest),
                None => self.cx().remove::<Garbage>(&key),
            }
        }
        true
    }

    /// Returns the remaining garbage, if any.
    fn remove_some(&mut self, refuse: SweepGarbage, horizon: u64) -> Option<SweepGarbage> {
        let (table, from, to) = match refuse {
            SweepGarbage::Rows { table, from, to } => (table, from, to),
            SweepGarbage::Chunk(id) => {
                let key = RawRowKey::of(id);
                let holding = self.get::<Holders>(&key)?;
                if holding.rows == 0 && holding.until <= horizon {
                    self.cx().remove::<Holders>(&key);
                    self.cx().remove::<Chunks>(&key);
                    self.head.loose_bytes -= holding.bytes;
                }
                return None;
            }
        };
        let range = (RawRowKey(from.0), RawRowKey(to.0.clone()));
        let rest = match table {
            Keys::TAG => self.remove_rows::<Keys>(range, Self::drop_key),
            Groups::TAG => self.remove_rows::<Groups>(range, Self::remove::<Groups>),
            Consumers::TAG => self.remove_rows::<Consumers>(range, Self::remove::<Consumers>),
            Pending::TAG => self.remove_rows::<Pending>(range, Self::remove::<Pending>),
            Elements::TAG if super::ordered::is_job(&range) => self.sweep_holes(range),
            _ => self.remove_rows::<Elements>(range, Self::remove::<Elements>),
        };
        rest.map(|from| SweepGarbage::Rows { table, from: Binary(from.0), to })
    }

    /// Returns the key of the first row that is left.
    pub(super) fn remove_rows<T: Table<Key = RawRowKey, Row: MeteredRow>>(
        &mut self,
        range: (RawRowKey, RawRowKey),
        remove: fn(&mut Self, &RawRowKey, &T::Row),
    ) -> Option<RawRowKey> {
        let mut rows = RowCursor::<T>::new(range, ScanOrder::Up, 32);
        while let Some((key, row)) = rows.next(self) {
            if self.is_long() {
                return Some(key);
            }
            remove(self, &key, &row);
        }
        None
    }

    /// Sets a wake-up for the next sweep, unless an earlier one is set. A volatile partition continues an unfinished sweep by
    /// a message to itself.
    ///
    /// Wake-ups are never cancelled. Each is set a power of two ahead, so a nearer one at least halves the distance, and a
    /// few dozen are set at most.
    pub(super) fn schedule_sweep(&mut self) {
        let (id, now) = (self.id, self.now);
        let eviction = self.is_above_budget().then_some(now);
        let dues = [self.head.next_deadline, self.head.next_garbage, eviction];
        let Some(due) = dues.into_iter().flatten().min() else { return };
        let is_behind = (due <= now || self.head.is_dropped && id.is_volatile) && self.is_long();
        let ahead = due.saturating_sub(now).clamp(1, WAKE_MS_MAX);
        let round =
            |ahead: u64| if is_behind { now } else { (now + ahead).next_multiple_of(PERIOD_MS) };
        let is_set =
            self.head.wake_ups.last().is_some_and(|it| *it <= round(ahead) || ahead == WAKE_MS_MAX);
        if is_set || id.is_volatile && !is_behind {
            return;
        }
        let at = round(1 << ahead.ilog2());
        self.head.wake_ups.push(at);
        if id.is_volatile {
            self.cx().send(&id, &Sweep {});
        } else {
            self.cx().wake_at(Time(at * 1_000), &Sweep {});
        }
    }
}

fn from_time(first: u64) -> (RawRowKey, RawRowKey) {
    (RawRowKey::of(first), RawRowKey::of(u64::MAX))
}

// Eviction from a volatile partition. LRU and LFU are approximate, as in Redis: the worst of a random sample is evicted.

/// Keys among which one is evicted. Redis samples fewer, but keeps a pool of candidates from earlier samples.
const SAMPLE_KEYS: usize = 12;

/// Resolution of the time of a key's last use, in milliseconds.
const TICK_MS: u64 = 100;

/// A generation ends when one in this many keys has been created or removed. Only the first read of a key in each
/// generation and minute writes its row, so the order of eviction is exact to about that share of the keys.
const GENERATIONS: u64 = 16;

/// Ticks without a use after which the count of uses is one less: a minute.
const DECAY_TICKS: u32 = 600;

/// The count of a new key, so that it has time to be used.
const USES_MIN: u8 = 5;

/// Each step of the count above [`USES_MIN`] takes this many uses more than the one before.
const USES_PER_STEP: u64 = 10;

impl Tx<'_> {
    /// Evicts until the partition is within its budget or the turn is long. It is full if nothing can be evicted.
    pub(crate) fn make_room(&mut self) {
        let Some(budget) = self.head.budget else { return };
        while self.is_above_budget() && !self.is_long() {
            if self.collect() {
                continue;
            }
            let has_evicted = match budget.eviction {
                Eviction::Lru => self.evict(|idle, _| (0, idle)),
                Eviction::Lfu => self.evict(|idle, uses| (u8::MAX - uses, idle)),
                Eviction::Expiry => self.drop_next_to_expire(),
            };
            if !has_evicted {
                self.is_full = true;
                return;
            }
            self.head.usage.evicted_keys += 1;
        }
    }

    fn is_above_budget(&self) -> bool {
        self.head.usage.memory_bytes > self.budget_bytes()
    }

    /// Unlimited in a durable partition.
    pub(crate) fn budget_bytes(&self) -> u64 {
        self.head.budget.filter(|_| self.id.is_volatile).map_or(u64::MAX, |it| it.bytes)
    }

    /// Evicts the key of a sample with the highest rank, which follows from its idle ticks and its uses.
    fn evict(&mut self, rank: fn(u32, u8) -> (u8, u32)) -> bool {
        let mut rest =
            self.random() % self.head.databases.iter().map(|it| it.keys).sum::<u64>().max(1);
        let mut databases = self.head.databases.iter();
        let chosen =
            databases.find(|it| rest.checked_sub(it.keys).inspect(|it| rest = *it).is_none());
        let Some(space) = chosen.map(|it| RawRowKey::of(it.space)) else { return false };
        let sample = self.sample_keys(space, SAMPLE_KEYS);
        let worst = sample.iter().max_by_key(|it| rank(self.idle(&it.1), self.uses(&it.1)));
        worst.inspect(|(key, record)| self.drop_key(key, record)).is_some()
    }

    /// Counts a use of a key, and returns whether its row has to be written for that.
    pub(super) fn touch(&mut self, record: &mut KeyRecord) -> bool {
        let (idle, counted) = (self.idle(record), record.uses);
        let uses = self.uses(record).max(USES_MIN - 1);
        let odds = u64::from(uses.saturating_sub(USES_MIN)) * USES_PER_STEP + 1;
        record.uses = uses.saturating_add(self.random().is_multiple_of(odds).into());
        record.used_at = self.tick();
        let is_lfu = self.head.budget.is_some_and(|it| it.eviction == Eviction::Lfu);
        let generation_ticks = self.tick().wrapping_sub(self.head.generation_at);
        idle >= generation_ticks.clamp(1, DECAY_TICKS) || is_lfu && record.uses != counted
    }

    /// Gives a key that has just been written the idle time or the count of uses that it had elsewhere.
    pub(crate) fn set_use(&mut self, name: &[u8], idle_seconds: Option<u64>, uses: Option<u8>) {
        if !self.id.is_volatile {
            return;
        }
        let key = self.space().with(short(name));
        let mut record = self.get::<Keys>(&key).expect("it has just been written");
        let ticks = i32::try_from(idle_seconds.unwrap_or(0).saturating_mul(1_000 / TICK_MS));
        record.used_at = self.tick().wrapping_sub(ticks.unwrap_or(i32::MAX).unsigned_abs());
        record.uses = uses.unwrap_or(record.uses);
        self.cx().put::<Keys>(&key, &record);
    }

    /// Counts a key that is created or removed.
    pub(super) fn count_turnover(&mut self) {
        self.head.turnover += u64::from(self.id.is_volatile);
        if self.head.turnover * GENERATIONS > self.head.databases.iter().map(|it| it.keys).sum() {
            (self.head.generation_at, self.head.turnover) = (self.tick(), 0);
        }
    }

    #[expect(clippy::cast_possible_truncation, reason = "ticks wrap around, after 13 years")]
    fn tick(&self) -> u32 {
        (self.now / TICK_MS) as u32
    }

    fn idle(&self, record: &KeyRecord) -> u32 {
        self.tick().wrapping_sub(record.used_at)
    }

    pub(crate) fn uses(&self, record: &KeyRecord) -> u8 {
        record.uses.saturating_sub((self.idle(record) / DECAY_TICKS).try_into().unwrap_or(u8::MAX))
    }
}

// Expiry of the fields of hashes. The times are elements of the hash, by name and by time, so they go wherever it goes. The
// sweep knows only the earliest one of each key.

/// Key prefix of the rows of [`Deadlines`] for the fields of a key. It is above every time.
pub(super) const FIELDS: u64 = u64::MAX;

/// So many expired fields are removed even in a turn that is long.
const REMOVED_MIN: u64 = 128;

impl Collection {
    /// No field expires before this. None if no field has an expiry.
    fn field_deadline(&self) -> Option<u64> {
        Some(self.low.halves().1).filter(|it| self.kind == CollectionType::Hash && *it > 0)
    }

    /// Whether it may have fields that have expired and are not removed yet.
    pub(super) fn is_due(&self, now: u64) -> bool {
        self.field_deadline().is_some_and(|it| it <= now)
    }

    fn deadline_key(&self, at: u64) -> RawRowKey {
        self.part(ElementKeyTag::Deadline).with(at.to_be_bytes())
    }
}

impl Tx<'_> {
    /// When a field expires, in milliseconds since 1970.
    pub(crate) fn field_expiry(&mut self, hash: &Collection, name: &[u8]) -> Option<u64> {
        hash.field_deadline()?;
        Some(self.get::<Elements>(&hash.part(ElementKeyTag::Expiry).with(short(name)))?.number)
    }

    /// Sets or removes the expiry of a field that is there.
    pub(crate) fn set_field_expiry(&mut self, hash: &mut Collection, name: &[u8], at: Option<u64>) {
        let (old, new) = (self.field_expiry(hash, name), at.map(|it| it.max(1)));
        if old != new {
            self.replace_expiry(hash, &short(name), old, new);
        }
    }

    /// Whether a field has expired together with more of them than one turn removes.
    pub(super) fn has_field_expired(&mut self, hash: &Collection, name: &[u8]) -> bool {
        hash.is_due(self.now) && self.field_expiry(hash, name).is_some_and(|it| it <= self.now)
    }

    /// The count of a collection, without the fields that have expired and are not removed yet.
    pub(crate) fn live_count(&mut self, of: &Collection) -> u64 {
        if !of.is_due(self.now) {
            return of.count;
        }
        let range = (of.deadline_key(of.low.halves().1), of.deadline_key(self.now + 1));
        let mut expired = RowCursor::<Elements>::new(range, ScanOrder::Up, size(of.count));
        of.count - std::iter::from_fn(|| expired.next(self)).count() as u64
    }

    /// The value of a key, unless that is a hash of which all fields have expired.
    pub(crate) fn live_value(&mut self, name: &[u8]) -> Option<KeyContents> {
        self.entry(name).record.map(|it| it.value).filter(|value| match value {
            KeyContents::Collection(it) => !it.is_due(self.now) || self.live_count(it) > 0,
            KeyContents::String(_) => true,
        })
    }

    /// Removes the expired fields of a key until the turn is long, and returns the key's remaining record.
    pub(super) fn expire_fields(&mut self, key: &RawRowKey, old: KeyRecord) -> Option<KeyRecord> {
        let mut hash = match &old.value {
            KeyContents::Collection(hash) if hash.is_due(self.now) => **hash,
            KeyContents::Collection(_) | KeyContents::String(_) => return Some(old),
        };
        let has_changed = self.remove_due(&mut hash) > 0;
        let version = if has_changed { self.next_id() } else { old.version };
        let value = KeyContents::Collection(Box::new(hash));
        let new = (hash.count > 0).then(|| KeyRecord { value, version, ..old.clone() });
        self.replace_key(key, Some(&old), new.as_ref());
        if has_changed {
            self.notify_row("hexpired", key, &old);
        }
        if new.is_none() {
            self.notify_row("del", key, &old);
        }
        new
    }

    /// Keeps the row by which the sweep finds the fields of a key.
    pub(super) fn index_field_deadline(
        &mut self,
        key: &RawRowKey,
        old: Option<&KeyRecord>,
        new: Option<&KeyRecord>,
    ) {
        let [before, after] = [old, new].map(|record| match &record?.value {
            KeyContents::Collection(hash) => hash.field_deadline(),
            KeyContents::String(_) => None,
        });
        let row = |at: u64| RawRowKey::of(FIELDS).with(at.to_be_bytes()).with(&key.0);
        if let Some(at) = before.filter(|_| before != after) {
            self.remove::<Deadlines>(&row(at), &());
        }
        if let Some(at) = after.filter(|_| before != after) {
            self.insert::<Deadlines>(&row(at), &());
        }
        after.inspect(|it| self.note_deadline(*it));
    }

    /// Returns how many fields have gone.
    fn remove_due(&mut self, hash: &mut Collection) -> u64 {
        let range = (hash.deadline_key(hash.low.halves().1), hash.deadline_key(u64::MAX));
        let (mut deadlines, mut removed) = (RowCursor::<Elements>::new(range, ScanOrder::Up, 4), 0);
        hash.low = loop {
            let Some((deadline, _)) = deadlines.next(self) else { break ElementPosition(0) };
            let (at, name) = (deadline.number(ID_BYTES + 1, 8), &deadline.0[ID_BYTES + 1 + 8..]);
            if at > self.now || removed >= REMOVED_MIN && self.is_long() {
                break ElementPosition(at.into());
            }
            let key = self.short_member_key(hash, name);
            let field = self.get::<Elements>(&key).expect("an expiry goes with its field");
            self.remove::<Elements>(&key, &field);
            self.replace_expiry(hash, name, Some(at), None);
            removed += 1;
        };
        hash.count -= removed;
        removed
    }

    fn replace_expiry(
        &mut self,
        hash: &mut Collection,
        short_name: &[u8],
        old: Option<u64>,
        new: Option<u64>,
    ) {
        let empty = Element::default();
        let [before, after] =
            [old, new].map(|at| Some(Element { number: at?, ..Element::default() }));
        let key = hash.part(ElementKeyTag::Expiry).with(short_name);
        self.replace::<Elements>(&key, before.as_ref(), after.as_ref());
        if let Some(at) = old {
            self.remove::<Elements>(&hash.deadline_key(at).with(short_name), &empty);
        }
        if let Some(at) = new {
            self.insert::<Elements>(&hash.deadline_key(at).with(short_name), &empty);
            hash.low = ElementPosition(hash.field_deadline().map_or(at, |it| it.min(at)).into());
        }
    }
}
