//! Handler context: reads and writes of rows, messages, time and ids.

use std::any::TypeId;
use std::iter::once;
use std::marker::PhantomData;
use std::panic::resume_unwind;

use bytes::Bytes;

use crate::call::{
    Answered, CallOutcome, Continuation, EncodedCommand, FromOutcome, Replied, ReplyAddress,
};
use crate::kind::{Entity, Kind, Offset, Query, Stream, Table};
use crate::limits::{CONTINUATION_BYTES_MAX, SCAN_ROWS_MAX};
use crate::operation::StepRequest;
use crate::registry::UndecodableRequest;
use crate::sealing::{CredentialField, Sealer, purpose_of};
use crate::system::{SystemCommand, SystemRow};
use crate::tables::TableSet;
use crate::transaction::{EntityRowType, ScanOrder, Transaction, TransactionLimit, stop_above};
use crate::{
    Caller, Command, Data, EntityAddress, Event, Id, Key, MaybeNew, Page, Release, Setting, Time,
};

/// The context of a handler: one transaction on one entity.
///
/// A row that is not in memory unwinds the handler; it runs again once the row is there. A limit of
/// [`crate::limits`] that is reached unwinds it too, and refuses the command.
pub struct Context<'a, E> {
    pub(crate) transaction: Transaction<'a>,
    entity: PhantomData<fn(E)>,
}

/// The key type of an entity.
pub type KeyOf<E> = <E as Kind>::Key;

/// A page of a table's rows with their keys.
pub type RowPage<T> = Page<(<T as Table>::Key, <T as Table>::Row), <T as Table>::Key>;

impl<'a, E: Entity> Context<'a, E> {
    /// Makes the typed context of a transaction.
    pub fn new(transaction: Transaction<'a>) -> Self {
        Self { transaction, entity: PhantomData }
    }

    /// The finalized release, whose layouts may be written: for values that are encoded before they are stored.
    pub fn release(&self) -> Release {
        self.transaction.release()
    }

    /// Whether a command is sent, and not skipped because it is [new](MaybeNew) and the cluster is not finalized.
    pub fn supports<C: MaybeNew>(&self) -> bool {
        self.release().supports(C::IS_NEW)
    }

    /// The key of this entity.
    pub fn key(&self) -> KeyOf<E> {
        KeyOf::<E>::from_bytes(self.transaction.key()).expect("checked when the command arrived")
    }

    /// The encoded key of this entity.
    pub fn key_bytes(&self) -> &[u8] {
        self.transaction.key()
    }

    /// The time of the record that this command becomes part of.
    pub fn now(&self) -> Time {
        self.transaction.now()
    }

    /// Allocates a unique id.
    pub fn id(&mut self) -> Id {
        self.transaction.id()
    }

    /// 64 random bits. Not for secrets: those are made at the gateway.
    pub fn entropy(&mut self) -> u64 {
        self.transaction.entropy()
    }

    /// The sender of the command.
    pub fn caller(&self) -> &Caller {
        self.transaction.caller()
    }

    /// The configured value of a setting.
    pub fn setting<S: Setting>(&self) -> u64 {
        self.transaction.settings().get::<S>()
    }

    /// Seals a value that leaves the entity, such as the payload of a job. Unlike [`Table::CREDENTIALS`] it is never
    /// sealed again under a new key, so it should be short-lived.
    pub fn seal<F: CredentialField>(&self, purpose: &str, mut value: F) -> F {
        self.transaction.sealer().seal_field(purpose.as_bytes(), &mut value);
        value
    }

    /// Lends this context to a value that has to own one.
    pub fn reborrow(&mut self) -> Context<'_, E> {
        Context::new(self.transaction.reborrow())
    }

    /// Lets this command write up to [`crate::limits::BULK_BYTES_MAX`], for transactions whose size clients choose.
    pub fn allow_bulk(&mut self) {
        self.transaction.allow_bulk();
    }

    /// The size of this command's writes so far, in bytes, as its limit counts them.
    pub fn effects_bytes(&self) -> usize {
        self.transaction.effects_bytes()
    }

    /// Reads a row, this transaction's writes included.
    pub fn get<T: Table>(&self, key: &T::Key) -> Option<T::Row> {
        let row = self.transaction.get(&part_key(EntityRowType::Row, T::TAG, key))?;
        Some(self.open_row::<T>(&row))
    }

    /// Lets the shard end this run if it has become slow, and start it again on another thread. Each scan and every eighth
    /// read or bulk write of a row do the same, so call it only in long computations. It costs about as much as reading the clock.
    pub fn yield_point(&self) {
        self.transaction.yield_point();
    }

    /// Hints that many rows will be read. A ledger across the network then fetches them together, instead of one for each
    /// run of the handler. Other ledgers do not even compute the keys.
    pub fn prefetch<T: Table>(&self, keys: impl Iterator<Item = T::Key>) {
        self.transaction.prefetch(&mut keys.map(|key| part_key(EntityRowType::Row, T::TAG, &key)));
    }

    /// Writes a row, replacing the one with the same key. A key that [`Key::decode`] rejects refuses the command.
    pub fn put<T: Table>(&mut self, key: &T::Key, row: &T::Row) {
        Self::assert_listed::<T>(T::NAME);
        let key = part_key(EntityRowType::Row, T::TAG, key);
        // Binary commands carry names without validation, and one such key would fail every later scan of the table.
        if T::Key::from_bytes(&key[2..]).is_none() {
            resume_unwind(Box::new(UndecodableRequest));
        }
        let bytes = if const { T::CREDENTIALS.is_some() } {
            let (mut row, sealer) = (row.clone(), self.transaction.sealer());
            self.each_credential::<T>(&mut row, sealer, Sealer::seal_field);
            encode(&row, &self.transaction)
        } else {
            encode(row, &self.transaction)
        };
        if const { !E::INDEXES.is_empty() } {
            self.transaction.update_table_indexes::<E>(&key, Some(&bytes));
        }
        self.transaction.put(key, Some(bytes));
    }

    /// Removes a row, if it exists.
    pub fn remove<T: Table>(&mut self, key: &T::Key) {
        let key = part_key(EntityRowType::Row, T::TAG, key);
        if const { !E::INDEXES.is_empty() } {
            self.transaction.update_table_indexes::<E>(&key, None);
        }
        self.transaction.put(key, None);
    }

    /// Reads rows in the order of their keys, from `from` on, at most `limit` of them
    /// ([`SCAN_ROWS_MAX`] at most), this transaction's writes included.
    pub fn scan<T: Table>(&self, from: &T::Key, limit: usize) -> Vec<(T::Key, T::Row)> {
        let from = part_key(EntityRowType::Row, T::TAG, from);
        let rows = self.range(from, table_end(EntityRowType::Row, T::TAG), ScanOrder::Up, limit);
        rows.iter().map(|(key, row)| self.decode_row::<T>(key, row)).collect()
    }

    /// Reads all rows in the order of their keys, at most `limit` of them.
    pub fn scan_all<T: Table>(&self, limit: usize) -> Vec<(T::Key, T::Row)> {
        let from = vec![EntityRowType::Row as u8, T::TAG];
        let rows = self.range(from, table_end(EntityRowType::Row, T::TAG), ScanOrder::Up, limit);
        rows.iter().map(|(key, row)| self.decode_row::<T>(key, row)).collect()
    }

    /// Reads at most `limit` rows whose keys follow `after`, or the first ones. A limit is raised to 1, and
    /// lowered to one less than [`SCAN_ROWS_MAX`].
    pub fn page<T: Table>(&self, after: Option<&T::Key>, limit: usize) -> RowPage<T> {
        self.page_from::<T>(vec![EntityRowType::Row as u8, T::TAG], after, limit)
    }

    /// As [`Context::page`], for the rows of a table whose keys are pairs that begin with `prefix`.
    pub fn page_under<T: Table<Key = (P, K)>, P: Key, K: Key>(
        &self,
        prefix: &P,
        after: Option<K>,
        limit: usize,
    ) -> Page<(K, T::Row), K> {
        let (start, after) =
            (part_key(EntityRowType::Row, T::TAG, prefix), after.map(|it| (prefix.clone(), it)));
        let page = self.page_from::<T>(start, after.as_ref(), limit);
        page.map(|((_, key), row)| (key, row)).map_next(|(_, key)| key)
    }

    fn page_from<T: Table>(
        &self,
        prefix: Vec<u8>,
        after: Option<&T::Key>,
        limit: usize,
    ) -> RowPage<T> {
        let (to, limit) = (prefix_end(&prefix), limit.clamp(1, SCAN_ROWS_MAX - 1));
        // No key lies between a key and its bytes followed by a zero.
        let from = after
            .map_or(prefix, |it| [&part_key(EntityRowType::Row, T::TAG, it)[..], &[0]].concat());
        let rows = self.range(from, to, ScanOrder::Up, limit + 1);
        Page::of_rows(rows.iter().map(|(key, row)| self.decode_row::<T>(key, row)).collect(), limit)
    }

    /// Reads rows in the reverse order of their keys, beginning before `before`, at most `limit`.
    pub fn scan_back<T: Table>(&self, before: &T::Key, limit: usize) -> Vec<(T::Key, T::Row)> {
        let from = vec![EntityRowType::Row as u8, T::TAG];
        let before = part_key(EntityRowType::Row, T::TAG, before);
        let rows = self.range(from, before, ScanOrder::Down, limit);
        rows.iter().map(|(key, row)| self.decode_row::<T>(key, row)).collect()
    }

    /// Reads at most `limit` rows from `from` to before `to`, beginning at one end. Rows outside the range, such as
    /// removed ones, cost nothing.
    pub fn scan_range<T: Table>(
        &self,
        (from, to): (&T::Key, &T::Key),
        order: ScanOrder,
        limit: usize,
    ) -> Vec<(T::Key, T::Row)> {
        let (from, to) =
            (part_key(EntityRowType::Row, T::TAG, from), part_key(EntityRowType::Row, T::TAG, to));
        let rows = self.range(from, to, order, limit);
        rows.iter().map(|(key, row)| self.decode_row::<T>(key, row)).collect()
    }

    /// Appends to a stream. Subscribers see the item once it has committed.
    pub fn append<S: Stream>(&mut self, item: &S::Item) -> Offset {
        Self::assert_listed::<S>(S::NAME);
        let bytes = encode(item, &self.transaction);
        self.transaction.append(S::TAG, S::ITEMS_MAX, bytes, None)
    }

    /// Appends `item`, and sends live subscribers `enriched`: the item with the data that they need to show it. A
    /// subscriber that catches up later reads the stored item.
    pub fn append_enriched<S: Stream>(&mut self, item: &S::Item, enriched: &S::Item) -> Offset {
        Self::assert_listed::<S>(S::NAME);
        let (item, enriched) =
            (encode(item, &self.transaction), encode(enriched, &self.transaction));
        self.transaction.append(S::TAG, S::ITEMS_MAX, item, Some(enriched))
    }

    /// Sends an item to the current subscribers of a stream once this has committed, without storing it. It has no
    /// offset and no history, and a subscriber may miss it without being told. An ephemeral entity may do this too.
    pub fn append_transient<S: Stream>(&mut self, item: &S::Item) {
        Self::assert_listed::<S>(S::NAME);
        let bytes = encode(item, &self.transaction);
        self.transaction.append_transient(S::TAG, bytes);
    }

    /// Offset of a stream's last item, 0 if nothing was ever appended.
    pub fn last<S: Stream>(&self) -> Offset {
        self.transaction.last(S::TAG)
    }

    /// Reads a stream forwards, beginning with `from`, at most `limit` items.
    pub fn read<S: Stream>(&self, from: Offset, limit: usize) -> Vec<(Offset, S::Item)> {
        let from = part_key(EntityRowType::Item, S::TAG, &from);
        let items = self.range(from, table_end(EntityRowType::Item, S::TAG), ScanOrder::Up, limit);
        items.iter().map(|(key, item)| decode_item::<S>(key, item)).collect()
    }

    /// Reads a stream backwards, beginning before `before`, at most `limit` items.
    pub fn read_back<S: Stream>(&self, before: Offset, limit: usize) -> Vec<(Offset, S::Item)> {
        let from = vec![EntityRowType::Item as u8, S::TAG];
        let before = part_key(EntityRowType::Item, S::TAG, &before);
        let items = self.range(from, before, ScanOrder::Down, limit);
        items.iter().map(|(key, item)| decode_item::<S>(key, item)).collect()
    }

    /// Removes at most `limit` of the oldest items of a stream, and returns their number. Their offsets are not reused.
    pub fn forget<S: Stream>(&mut self, limit: usize) -> usize {
        let items = self.read::<S>(Offset(0), limit);
        for (offset, _) in &items {
            self.transaction.put(part_key(EntityRowType::Item, S::TAG, offset), None);
        }
        items.len()
    }

    /// Sends `command` to another entity, if and once this transaction commits. It is handled exactly
    /// once, behind earlier messages to that key; a refusal makes it a dead letter.
    pub fn send<C: Command>(&mut self, to: &<C::Kind as Kind>::Key, command: &C) {
        let Some(body) = self.encode_supported(command) else { return };
        self.transaction.send(C::Kind::TAG, C::TAG, body, &mut once(to.to_bytes()), None);
    }

    /// Sends the same `command` to many entities: one envelope for each shard among them.
    pub fn send_many<C: Command>(
        &mut self,
        to: impl IntoIterator<Item = <C::Kind as Kind>::Key>,
        command: &C,
    ) {
        let Some(body) = self.encode_supported(command) else { return };
        let mut targets = to.into_iter().map(|key| key.to_bytes());
        self.transaction.send(C::Kind::TAG, C::TAG, body, &mut targets, None);
    }

    /// As [`Context::send`]; when `command` is refused, `refused` comes back to this entity, and no
    /// dead letter is written.
    pub fn send_or<C: Command, R: Command<Kind = E>>(
        &mut self,
        to: &<C::Kind as Kind>::Key,
        command: &C,
        refused: &R,
    ) {
        let Some(body) = self.encode_supported(command) else { return };
        let refused = self.encode_supported(refused).map(|it| (R::TAG, it));
        self.transaction.send(C::Kind::TAG, C::TAG, body, &mut once(to.to_bytes()), refused);
    }

    /// As [`Context::send_or`], for a command that was stored with its address and encoded.
    pub fn send_request_or<R: Command<Kind = E>>(&mut self, request: StepRequest, refused: &R) {
        let StepRequest { to, tag, body } = request;
        let refused = self.encode_supported(refused).map(|it| (R::TAG, it));
        self.transaction.send(to.kind, tag, body, &mut once(to.key), refused);
    }

    /// As [`Context::send`], for a command that is encoded already.
    pub fn send_request(&mut self, StepRequest { to, tag, body }: StepRequest) {
        self.transaction.send(to.kind, tag, body, &mut once(to.key), None);
    }

    /// As [`Context::send`]. The reply or refusal comes back exactly once, to the `#[reply]` handler of `then`.
    pub fn call_then<C: Command, T: Continuation<Kind = E, Outcome = Replied<C>>>(
        &mut self,
        to: &<C::Kind as Kind>::Key,
        command: &C,
        then: &T,
    ) {
        let to = EntityAddress { kind: C::Kind::TAG, key: to.to_bytes() };
        let body = encode(command, &self.transaction);
        self.request_then(StepRequest { to, tag: C::TAG, body }, false, then);
    }

    /// As [`Context::call_then`], for a query. It sees the effects of this entity's earlier messages to that key.
    pub fn ask_then<Q: Query, T: Continuation<Kind = E, Outcome = Answered<Q>>>(
        &mut self,
        of: &<Q::Kind as Kind>::Key,
        query: &Q,
        then: &T,
    ) {
        let to = EntityAddress { kind: Q::Kind::TAG, key: of.to_bytes() };
        let body = encode(query, &self.transaction);
        self.request_then(StepRequest { to, tag: Q::TAG, body }, true, then);
    }

    /// As [`Context::call_then`], for a command or query that is encoded already.
    pub fn request_then<T: Continuation<Kind = E>>(
        &mut self,
        StepRequest { to, tag, body }: StepRequest,
        is_query: bool,
        then: &T,
    ) {
        let (request, then) =
            (EncodedCommand { tag, body: body.into() }, self.reply_address(then).then);
        let command = if is_query {
            SystemCommand::Ask { query: request, then }
        } else {
            SystemCommand::Call { command: request, then }
        };
        self.transaction.send_system(to.kind, to.key, &command);
    }

    /// The address under which this entity takes an outcome, for an entity that [sends](Self::send_outcome) it later.
    pub fn reply_address<T: Continuation<Kind = E>>(&self, then: &T) -> ReplyAddress {
        // A cluster that is not finalized would skip the message that carries it.
        if !self.release().is_finalized() {
            resume_unwind(Box::new(UndecodableRequest));
        }
        let body = encode(then, &self.transaction);
        stop_above(CONTINUATION_BYTES_MAX, body.len(), TransactionLimit::BodyBytes);
        let to = EntityAddress { kind: E::TAG, key: self.transaction.key().to_vec() };
        ReplyAddress { to, then: EncodedCommand { tag: T::TAG, body: body.into() } }
    }

    /// Sends an outcome of at most [`crate::limits::OUTCOME_BYTES_MAX`] to the entity that waits for it.
    pub fn send_outcome(&mut self, address: ReplyAddress, outcome: CallOutcome) {
        self.transaction.send_outcome(address, outcome);
    }

    /// The outcome that a continuation is called with. Without one, or with one of another type, the command is malformed.
    #[doc(hidden)]
    pub fn take_outcome<T: FromOutcome>(&mut self) -> T {
        let outcome = self.transaction.take_outcome().and_then(T::from_outcome);
        outcome.unwrap_or_else(|| resume_unwind(Box::new(UndecodableRequest)))
    }

    /// Publishes an event: subscribed entities get their commands as messages of this transaction, and it is appended
    /// to the event log of the shard. Its service has to declare it ([`Service::publishes`](crate::Service::publishes)).
    pub fn publish<V: Event>(&mut self, event: &V) {
        let Some(body) = self.encode_supported(event) else { return };
        self.transaction.publish(V::TAG, body, event);
    }

    /// Sets a durable timer: sends `command` to this entity at time `at`, or as soon as possible after it.
    ///
    /// It cannot be cancelled, and outlasts a deletion. For a timer that can, use [`Context::set_timer`].
    pub fn wake_at<C: Command<Kind = E>>(&mut self, at: Time, command: &C) {
        let Some(body) = self.encode_supported(command) else { return };
        self.transaction.wake_at(at, None, C::TAG, body);
    }

    /// Sets a named timer, which sends `command` to this entity at time `at`, or as soon as possible after it. It
    /// replaces the timer of that name.
    #[doc(alias("alarm", "reminder"))]
    pub fn set_timer<C: Command<Kind = E>>(&mut self, name: &str, at: Time, command: &C) {
        let command =
            EncodedCommand { tag: C::TAG, body: encode(command, &self.transaction).into() };
        let timer = |id| SystemCommand::Timer { name: name.to_owned(), id, command };
        self.transaction.set_timer(SystemRow::Timer.key(name.as_bytes()), at, timer);
    }

    /// Cancels a named timer, and returns whether it was set. It does not fire, even if it is due already.
    pub fn cancel_timer(&mut self, name: &str) -> bool {
        self.transaction.cancel_timer(&SystemRow::Timer.key(name.as_bytes()))
    }

    /// When a named timer is due, if it is set.
    pub fn timer(&self, name: &str) -> Option<Time> {
        self.transaction.timer_at(&SystemRow::Timer.key(name.as_bytes()))
    }

    /// Deletes this entity when the handler returns: its head, rows, stream items and named timers, also those that this
    /// command writes. The command's messages are sent. Later commands find a new entity, whose streams continue with
    /// their offsets.
    pub fn delete(&mut self) {
        self.transaction.delete();
    }

    /// As [`Context::delete`], and forgets the offset of a stream too. A remaining subscriber would miss later items.
    #[doc(hidden)]
    pub fn delete_with<S: Stream>(&mut self) {
        self.transaction.put(vec![EntityRowType::Stream as u8, S::TAG], None);
        self.delete();
    }

    /// Encodes a command or event, unless it is [new](MaybeNew) and the cluster is not finalized.
    fn encode_supported<D: Data>(&self, value: &D) -> Option<Bytes> {
        self.supports::<D>().then(|| encode(value, &self.transaction))
    }

    /// An application must not mistake a truncated scan for a whole one. For built-in services, the limit is lowered.
    fn range(
        &self,
        from: Vec<u8>,
        to: Vec<u8>,
        order: ScanOrder,
        limit: usize,
    ) -> Vec<(Bytes, Bytes)> {
        assert!(
            limit <= SCAN_ROWS_MAX || !E::IS_APPLICATION,
            "a scan reads at most {SCAN_ROWS_MAX} rows: lower its limit, and scan again from the last key"
        );
        self.transaction.scan(from, to, order, limit)
    }

    /// The tag and the layout of an unlisted table would escape the checks at the start.
    fn assert_listed<T: 'static>(name: &str) {
        if const { E::IS_APPLICATION } {
            let is_listed = E::Tables::includes(TypeId::of::<T>());
            assert!(
                is_listed,
                "list {name} in `tables(..)` or `streams(..)` of the #[actor] that writes it"
            );
        }
    }

    pub(crate) fn decode_row<T: Table>(&self, key: &[u8], row: &[u8]) -> (T::Key, T::Row) {
        let key = T::Key::from_bytes(&key[2..]).expect("keys are checked when they are written");
        (key, self.open_row::<T>(row))
    }

    fn open_row<T: Table>(&self, row: &[u8]) -> T::Row {
        let mut row = T::Row::decode(row).expect("rows are checked when they are written");
        if const { T::CREDENTIALS.is_some() } {
            self.each_credential::<T>(&mut row, self.transaction.sealer(), Sealer::open_field);
        }
        row
    }

    fn each_credential<T: Table>(
        &self,
        row: &mut T::Row,
        sealer: &Sealer,
        change: fn(&Sealer, &[u8], &mut dyn CredentialField),
    ) {
        let purpose = purpose_of(E::TAG, self.transaction.key());
        if let Some(visit) = T::CREDENTIALS {
            visit(row, &mut |_, field| change(sealer, &purpose, field));
        }
    }
}

fn encode<D: Data>(value: &D, transaction: &Transaction<'_>) -> Bytes {
    value.encoded(transaction.release())
}

pub(crate) fn part_key<K: Key>(part: EntityRowType, tag: u8, key: &K) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(48);
    bytes.extend_from_slice(&[part as u8, tag]);
    key.encode(&mut bytes);
    bytes
}

/// The exclusive end of a table's keys: the prefix of the next tag.
pub(crate) fn table_end(part: EntityRowType, tag: u8) -> Vec<u8> {
    prefix_end(&[part as u8, tag])
}

/// The first key above all that begin with `prefix`.
pub(crate) fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    let last = prefix.iter().rposition(|it| *it < u8::MAX).expect("the byte of a part is small");
    [&prefix[..last], &[prefix[last] + 1]].concat()
}

fn decode_item<S: Stream>(key: &[u8], item: &[u8]) -> (Offset, S::Item) {
    let offset = Offset::from_bytes(&key[2..]).expect("offsets are written by `append`");
    (offset, S::Item::decode(item).expect("items are checked when they are written"))
}
