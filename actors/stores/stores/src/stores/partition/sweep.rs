//! Sweep: removes expired keys, expired fields and garbage, a turn at a time. A durable partition wakes itself for the earliest of them.
//! A volatile one has no wake-ups: it sweeps and evicts before each batch.

use entity::transaction::Order;
use entity::{Handle, Never, Table, Time};

use super::field_expiry::FIELDS;
use super::head::{Cx, Partition};
use super::rows::{
    Chunks, Consumers, Deadlines, Elements, Garbage, Groups, Holders, ID_BYTES, Keys, Pending, Raw,
    Record, Refuse, Stored,
};
use super::tx::{Cursor, Tx};
use crate::stores::api::{Binary, DATABASES, DropPartition, Sweep};

/// Sweeps begin at multiples of this, in milliseconds, so that keys which expire one after the other share a record.
const PERIOD_MS: u64 = 100;

/// Longest time until a wake-up, in milliseconds: about a day.
const WAKE_MS_MAX: u64 = 1 << 26;

/// A volatile partition has room for as many bytes of loose chunks as its budget, within these bounds. Above that they are
/// removed early, and their readers try again.
const LOOSE_BYTES: (u64, u64) = (64 << 20, 256 << 20);

/// The due time of rows that were discarded [to free space](Tx::free_space_soon). It tells their sweep to go on so.
pub(super) const FREEING_DUE: u64 = 0;

impl Stored for Refuse {}

impl Handle<Sweep> for Partition {
    fn handle(&mut self, _: Sweep, cx: &mut Cx<'_>) -> Result<(), Never> {
        let mut tx = Tx::command(self, cx, 0);
        let now = tx.now;
        tx.head.wake_ups.retain(|it| *it > now && !tx.id.is_volatile);
        tx.sweep();
        tx.make_room();
        tx.finish(0);
        Ok(())
    }
}

impl Handle<DropPartition> for Partition {
    fn handle(&mut self, _: DropPartition, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.is_dropped = true;
        let mut tx = Tx::command(self, cx, 0);
        tx.free_space_soon();
        (0..DATABASES).for_each(|it| tx.flush(it));
        let kept = [tx.head.scripts.take(), tx.head.functions.take()];
        kept.iter().flatten().for_each(|it| tx.drop_collection(it));
        tx.drop_channels();
        tx.sweep();
        tx.finish(0);
        Ok(())
    }
}

impl Tx<'_> {
    /// Removes what is due, until the turn is long.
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
    fn sweep_deadlines(&mut self, prefix: &[u8], first: u64, expire: fn(&mut Self, &Raw, Record)) {
        let range = [first, u64::MAX].map(|it| Raw(prefix.to_vec()).with(it.to_be_bytes()));
        let mut deadlines = Cursor::<Deadlines>::new(range.into(), Order::Up, 8);
        while let Some((deadline, ())) = deadlines.next(self) {
            let at = deadline.number(prefix.len(), ID_BYTES);
            if at > self.now || self.is_long() {
                return self.note_deadline(at);
            }
            let (key, record) = self.key_of_deadline(&deadline.0[prefix.len()..]);
            expire(self, &key, record);
        }
    }

    /// Has the sweep look at the deadlines at this time, or earlier.
    pub(super) fn note_deadline(&mut self, at: u64) {
        self.head.next_deadline = Some(self.head.next_deadline.map_or(at, |it| it.min(at)));
    }

    /// Removes the key that expires first, and says whether there was one.
    pub(super) fn drop_next_to_expire(&mut self) -> bool {
        let Some(first) = self.head.next_deadline else { return false };
        let next = self.scan::<Deadlines>(from_time(first), Order::Up, 1).pop();
        let next = next.map(|(deadline, ())| self.key_of_deadline(&deadline.0));
        next.inspect(|(key, record)| self.drop_key(key, record)).is_some()
    }

    fn key_of_deadline(&mut self, deadline: &[u8]) -> (Raw, Record) {
        let key = Raw(deadline[ID_BYTES..].to_vec());
        let record = self.get::<Keys>(&key).expect("a key has a deadline as long as it is there");
        (key, record)
    }

    /// Removes some garbage, and says whether there was any that is due.
    pub(super) fn collect(&mut self) -> bool {
        let room = self.budget_bytes().clamp(LOOSE_BYTES.0, LOOSE_BYTES.1);
        let is_pressed = self.head.is_dropped || self.head.loose_bytes > room;
        let horizon = if self.id.is_volatile && is_pressed { u64::MAX } else { self.now };
        let Some(first) = self.head.next_garbage.filter(|it| *it <= horizon) else { return false };
        let page = self.scan::<Garbage>(from_time(first), Order::Up, 64);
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

    /// Yields what is left of it.
    fn remove_some(&mut self, refuse: Refuse, horizon: u64) -> Option<Refuse> {
        let (table, from, to) = match refuse {
            Refuse::Rows { table, from, to } => (table, from, to),
            Refuse::Chunk(id) => {
                let key = Raw::of(id);
                let holding = self.get::<Holders>(&key)?;
                if holding.rows == 0 && holding.until <= horizon {
                    self.cx().remove::<Holders>(&key);
                    self.cx().remove::<Chunks>(&key);
                    self.head.loose_bytes -= holding.bytes;
                }
                return None;
            }
        };
        let range = (Raw(from.0), Raw(to.0.clone()));
        let rest = match table {
            Keys::TAG => self.remove_rows::<Keys>(range, Self::drop_key),
            Groups::TAG => self.remove_rows::<Groups>(range, Self::remove::<Groups>),
            Consumers::TAG => self.remove_rows::<Consumers>(range, Self::remove::<Consumers>),
            Pending::TAG => self.remove_rows::<Pending>(range, Self::remove::<Pending>),
            Elements::TAG if super::holes::is_job(&range) => self.sweep_holes(range),
            _ => self.remove_rows::<Elements>(range, Self::remove::<Elements>),
        };
        rest.map(|from| Refuse::Rows { table, from: Binary(from.0), to })
    }

    /// Yields the key of the first row that is left.
    pub(super) fn remove_rows<T: Table<Key = Raw, Row: Stored>>(
        &mut self,
        range: (Raw, Raw),
        remove: fn(&mut Self, &Raw, &T::Row),
    ) -> Option<Raw> {
        let mut rows = Cursor::<T>::new(range, Order::Up, 32);
        while let Some((key, row)) = rows.next(self) {
            if self.is_long() {
                return Some(key);
            }
            remove(self, &key, &row);
        }
        None
    }

    /// Sets a wake-up for the next sweep, unless an earlier one is set. A volatile partition goes on with what is due by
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

fn from_time(first: u64) -> (Raw, Raw) {
    (Raw::of(first), Raw::of(u64::MAX))
}
