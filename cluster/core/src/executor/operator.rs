//! Operator commands and queries to a shard; see [`crate::operator`] and [`crate::inspect`].

use bytes::Bytes;
use entity::event::EventType;
use entity::inspection::{HIDDEN, StateFormat};
use entity::limits::ENTITY_KEY_BYTES_MAX;
use entity::registry::{EncodedOutcome, KindDescriptor, ToJsonFn};
use entity::transaction::{EntityRowType, Range, RowReadResult, RowRequest, RowSource, ScanOrder};
use entity::{
    Caller, Command, Data, DataError, EntityAddress, Id, Key, Kind, Offset, Query, Refusal,
    Release as ClusterRelease, Time,
};

use super::messages::InboundMessage;
use super::run::{CommandRun, absolute};
use super::shard::Executor;
use super::stored::{QuarantineState, StoredWakeUp, decode};
use super::view::{DurableRows, FetchedRows, ShardReader};
use super::wake_ups::WakeUpKey;
use crate::credentials::{FindLocked, Reseal};
use crate::envelope::{DeadLetter, Parcel};
use crate::events::{
    ERASED_NAME, ERASED_TAG, EVENTS_PAGE, EraseEvents, EventLogEntry, EventPage, EventView,
    ForgetConsumer, ListConsumers, ReadEvents, StorePosition,
};
use crate::inspect::{
    DeadLetterSearchStep, EntityContents, EntityScanStep, FindDeadLetters, PAGE_MAX, ReadEntity,
    ScanEntities, TablePage,
};
use crate::ledger::Ledger;
use crate::limits::SPLIT_PAGE_ROWS;
use crate::meta::MetaEntity;
use crate::operator::{
    DEAD_LETTERS_PAGE, DISCARDED, DeadLetterError, DeadLetterPage, DeadLetterView, Discard,
    DiscardPendingWork, ListDeadLetters, ListPendingWork, ListQuarantined, ManageEntityError,
    MeasureSlot, PENDING_PAGE, PendingPage, PendingView, QUARANTINED_PAGE, QuarantineEntity,
    QuarantinedPage, QuarantinedView, ReadState, Redrive, Release, ReleaseError, ReportFault,
    RowSizeMeasurement, ShardState, Tick, TrackMessages,
};
use crate::request::{EntityRequest, RequestKind, ShardFailure};
use crate::slots::{SLOTS, ShardId, Shards};
use crate::storage;
use crate::stream::{
    PAGE_BYTES_MAX, PAGE_ITEMS_MAX, POSITIONS_MAX, Positions, ReadStream, StreamId, StreamLengths,
    StreamPage,
};

/// Whether a request is for the shard itself.
pub(super) fn is_for_shard(address: &EntityAddress) -> bool {
    address.kind == Shards::TAG
}

/// Whether a shard understands a request.
pub(super) fn is_understood(request: &EntityRequest) -> bool {
    let known: &[u16] = match request.verb {
        RequestKind::Command(_) => &[
            Redrive::TAG,
            Discard::TAG,
            Release::TAG,
            StorePosition::TAG,
            ForgetConsumer::TAG,
            Tick::TAG,
            Reseal::TAG,
            EraseEvents::TAG,
            QuarantineEntity::TAG,
            DiscardPendingWork::TAG,
            ReportFault::TAG,
        ],
        RequestKind::Query => &[
            ListDeadLetters::TAG,
            ListQuarantined::TAG,
            Positions::TAG,
            ReadStream::TAG,
            ReadEvents::TAG,
            ListConsumers::TAG,
            ReadState::TAG,
            MeasureSlot::TAG,
            FindLocked::TAG,
            FindDeadLetters::TAG,
            ListPendingWork::TAG,
            TrackMessages::TAG,
            ScanEntities::TAG,
        ],
    };
    request.caller == Caller::Operator && known.contains(&request.tag)
}

/// Why a request has no outcome yet, or none at all.
pub(super) enum ShardRequestError {
    /// A row has to be fetched first.
    Row(RowRequest),
    /// Its handler runs detached, or it waits for a journal.
    Detached,
    /// The request fails with this.
    Failure(ShardFailure),
}

type ShardRequestResult<R, E> = Result<Result<R, E>, ShardRequestError>;

impl Executor {
    /// Executes a command that is addressed to the shard itself.
    pub(super) fn execute_shard_command(
        &mut self,
        ledger: &dyn Ledger,
        request: &EntityRequest,
        fetched: &FetchedRows,
    ) -> Result<EncodedOutcome, ShardRequestError> {
        match request.tag {
            Redrive::TAG => {
                let Redrive { id } = read(&request.body)?;
                let taken = self.take_dead_letter(ledger, id, fetched)?;
                Ok(outcome(&taken.map(|letter| self.send_again(letter))))
            }
            Discard::TAG => {
                let Discard { id } = read(&request.body)?;
                let taken = self.take_dead_letter(ledger, id, fetched)?;
                Ok(outcome(&taken.map(|_| ())))
            }
            StorePosition::TAG => Ok(outcome(&self.store_position(read(&request.body)?))),
            Tick::TAG => {
                let Tick { after } = read(&request.body)?;
                Ok(outcome::<_, entity::Never>(&Ok(self.next_time(after))))
            }
            Reseal::TAG => Ok(outcome::<_, entity::Never>(&Ok(self.reseal(ledger, fetched)?))),
            EraseEvents::TAG => {
                self.erase_events(read(&request.body)?);
                Ok(outcome::<_, entity::Never>(&Ok(())))
            }
            ForgetConsumer::TAG => {
                self.forget_consumer(&read(&request.body)?);
                Ok(outcome::<_, entity::Never>(&Ok(())))
            }
            _ => self.manage_entity(request),
        }
    }

    /// Answers a query that is addressed to the shard itself.
    pub(super) fn report(
        &self,
        ledger: &dyn Ledger,
        request: &EntityRequest,
        fetched: &FetchedRows,
    ) -> Result<EncodedOutcome, ShardRequestError> {
        match request.tag {
            ListDeadLetters::TAG => {
                let ListDeadLetters { after } = read(&request.body)?;
                let page = self.dead_letters(ledger, after.unwrap_or(Id::MIN), fetched)?;
                Ok(outcome::<_, entity::Never>(&Ok(page)))
            }
            FindDeadLetters::TAG => {
                let found =
                    find_dead_letters(&self.reader(ledger, fetched), &read(&request.body)?)?;
                Ok(outcome::<_, entity::Never>(&Ok(found)))
            }
            ScanEntities::TAG => {
                let found =
                    self.scan_entities(&self.reader(ledger, fetched), &read(&request.body)?)?;
                Ok(outcome::<_, entity::Never>(&Ok(found)))
            }
            ListQuarantined::TAG => Ok(outcome::<_, entity::Never>(&Ok(self.quarantined()))),
            ListPendingWork::TAG => {
                let ListPendingWork { kind, key, after } = read(&request.body)?;
                Ok(outcome(&self.locate(&kind, &key).map(|it| self.pending_page(&it, after))))
            }
            Positions::TAG => {
                let lasts = self.positions(&self.reader(ledger, fetched), &read(&request.body)?)?;
                Ok(outcome::<_, entity::Never>(&Ok(lasts)))
            }
            ReadStream::TAG => {
                let wanted: ReadStream = read(&request.body)?;
                let reader = self.reader(ledger, fetched);
                let last = match wanted.of.entity.kind {
                    Shards::TAG => self.events.last(),
                    _ => self.position(&reader, &wanted.of)?,
                };
                Ok(outcome::<_, entity::Never>(&Ok(page(&reader, &wanted, last)?)))
            }
            ReadEvents::TAG => {
                let ReadEvents { after } = read(&request.body)?;
                let page = self.event_page(&self.reader(ledger, fetched), after)?;
                Ok(outcome::<_, entity::Never>(&Ok(page)))
            }
            TrackMessages::TAG => {
                Ok(outcome::<_, entity::Never>(&Ok(self.track(read(&request.body)?))))
            }
            ListConsumers::TAG => Ok(outcome::<_, entity::Never>(&Ok(self.events.consumers()))),
            ReadState::TAG => {
                let (shards, copied_bytes) =
                    (self.setup.directory.count(), self.splits.copied_bytes);
                Ok(outcome::<_, entity::Never>(&Ok(ShardState {
                    time: self.sealed,
                    shards,
                    copied_bytes,
                })))
            }
            FindLocked::TAG => {
                let FindLocked { from } = read(&request.body)?;
                Ok(outcome::<_, entity::Never>(&Ok(self.find_locked(ledger, fetched, &from)?)))
            }
            MeasureSlot::TAG => {
                let measured = measure(&self.reader(ledger, fetched), read(&request.body)?)?;
                Ok(outcome::<_, entity::Never>(&Ok(measured)))
            }
            _ => Err(ShardRequestError::Failure(ShardFailure::Malformed)),
        }
    }

    /// Offsets of the last items of several streams.
    fn positions(
        &self,
        reader: &ShardReader<'_>,
        query: &Positions,
    ) -> Result<StreamLengths, ShardRequestError> {
        if query.streams.len() > POSITIONS_MAX {
            return Err(ShardRequestError::Failure(ShardFailure::Malformed));
        }
        let lasts = query.streams.iter().map(|of| match of.entity.kind {
            Shards::TAG => Ok(self.events.last()),
            _ => self.position(reader, of),
        });
        Ok(StreamLengths { lasts: lasts.collect::<Result<_, _>>()? })
    }

    /// Offset of the last item of a stream.
    fn position(
        &self,
        reader: &ShardReader<'_>,
        of: &StreamId,
    ) -> Result<Offset, ShardRequestError> {
        if !self.has_key(&of.entity.key) {
            return Err(ShardRequestError::Failure(ShardFailure::Moved));
        }
        let key = storage::stream_length(of);
        match reader.get(&key) {
            RowReadResult::Ready(None) => Ok(Offset(0)),
            RowReadResult::Ready(Some(bytes)) => Offset::from_bytes(&bytes)
                .ok_or(ShardRequestError::Failure(ShardFailure::Unreadable)),
            RowReadResult::Miss => Err(ShardRequestError::Row(RowRequest::Row(key.to_vec()))),
        }
    }

    fn dead_letters(
        &self,
        ledger: &dyn Ledger,
        after: Id,
        fetched: &FetchedRows,
    ) -> Result<DeadLetterPage, ShardRequestError> {
        let limit = probe::knob!(LettersPage, DEAD_LETTERS_PAGE);
        let range = storage::dead_letters(after, limit);
        let rows = match self.reader(ledger, fetched).scan(&range) {
            RowReadResult::Ready(rows) => rows,
            RowReadResult::Miss => return Err(ShardRequestError::Row(RowRequest::Rows(range))),
        };
        let views = rows.iter().map(|(key, row)| {
            let id = storage::dead_letter_of(key).expect("written by `give_up`");
            self.view(id, decode(row))
        });
        let letters: Vec<_> = views.collect();
        let last = letters.last().map(|letter| letter.id);
        let next = last.filter(|_| letters.len() == limit);
        Ok(DeadLetterPage { letters, next })
    }

    fn view(&self, id: Id, letter: DeadLetter) -> DeadLetterView {
        let descriptor = self.setup.registry.kind(letter.to.kind);
        let command = descriptor.and_then(|descriptor| descriptor.command(letter.command));
        let (body, detail) = if descriptor.is_some_and(KindDescriptor::hides_dead_letters) {
            (format!("{HIDDEN:?}"), HIDDEN.to_owned())
        } else {
            (command.map_or_else(String::new, |it| it.show_redacted(&letter.body)), letter.detail)
        };
        DeadLetterView {
            id,
            from: self.show(&letter.from),
            to: self.show(&letter.to),
            command: command
                .map_or_else(|| letter.command.to_string(), |entry| entry.name.to_owned()),
            body,
            at: letter.at,
            code: letter.code,
            detail,
        }
    }

    pub(super) fn show(&self, address: &EntityAddress) -> String {
        match self.setup.registry.kind(address.kind) {
            Some(descriptor) => {
                format!("{} {}", descriptor.name, (descriptor.show_key)(&address.key))
            }
            None => format!("kind {}", address.kind),
        }
    }

    /// Removes a dead letter, and returns it.
    fn take_dead_letter(
        &mut self,
        ledger: &dyn Ledger,
        id: Id,
        fetched: &FetchedRows,
    ) -> ShardRequestResult<DeadLetter, DeadLetterError> {
        let key = storage::dead_letter(id);
        let row = match self.reader(ledger, fetched).get(&key) {
            RowReadResult::Ready(Some(row)) => row,
            RowReadResult::Ready(None) => return Ok(Err(DeadLetterError::Unknown)),
            RowReadResult::Miss => {
                return Err(ShardRequestError::Row(RowRequest::Row(key.to_vec())));
            }
        };
        self.write_row(key, None);
        self.count_dead_letters(-1);
        Ok(Ok(decode(&row)))
    }

    fn send_again(&mut self, letter: DeadLetter) {
        let Some(shard) = self.setup.directory.shard_for(&letter.to) else { return };
        let parcel = Parcel {
            from: letter.from,
            kind: letter.to.kind,
            command: letter.command,
            body: letter.body,
            targets: vec![letter.to.key],
            refused: None,
        };
        self.batch.send(shard, parcel);
    }

    fn event_page(
        &self,
        reader: &ShardReader<'_>,
        after: Option<Offset>,
    ) -> Result<EventPage, ShardRequestError> {
        let from = Offset(after.map_or(1, |it| it.0.saturating_add(1)));
        let range = storage::events(from, EVENTS_PAGE);
        let rows = match reader.scan(&range) {
            RowReadResult::Ready(rows) => rows,
            RowReadResult::Miss => return Err(ShardRequestError::Row(RowRequest::Rows(range))),
        };
        let view = |(key, row): &(Bytes, Bytes)| {
            let offset = storage::stream_offset(key).expect("written by `log_event`");
            self.view_event(offset, decode(row))
        };
        let (events, last): (Vec<_>, _) = (rows.iter().map(view).collect(), self.events.last());
        let next = events.last().map(|it| it.offset).filter(|it| *it < last);
        Ok(EventPage { events, last, next })
    }

    fn view_event(&self, offset: Offset, published: EventLogEntry) -> EventView {
        let EventLogEntry { at, event, from, body } = published;
        if event == ERASED_TAG {
            let [name, from, body] = [ERASED_NAME, "", "{}"].map(str::to_owned);
            return EventView { offset, at, name, from, body };
        }
        let known = self.setup.registry.events.get(event);
        // An unreadable body is shown as its error, as with dead letters.
        let show = |it: &EventType| (it.show)(&body).unwrap_or_else(|error| error.to_string());
        EventView {
            offset,
            at,
            name: known.map_or_else(|| event.to_string(), |it| it.name.to_owned()),
            from: self.show(&from),
            body: known.map_or_else(String::new, show),
        }
    }

    fn quarantined(&self) -> QuarantinedPage {
        let view = |(entity, since, reason): (&EntityAddress, _, &String)| {
            let descriptor = self.descriptor(entity.kind);
            let (kind, key) = (descriptor.name.to_owned(), (descriptor.show_key)(&entity.key));
            QuarantinedView { kind, key, since, panic: reason.clone() }
        };
        let entities = self.quarantines.all().map(view).take(QUARANTINED_PAGE);
        QuarantinedPage { entities: entities.collect() }
    }

    /// Executes a command about the quarantine or the pending work of an entity.
    fn manage_entity(
        &mut self,
        request: &EntityRequest,
    ) -> Result<EncodedOutcome, ShardRequestError> {
        let done = match request.tag {
            Release::TAG => {
                let Release { kind, key } = read(&request.body)?;
                let is_released = self.locate(&kind, &key).is_ok_and(|it| self.release(&it));
                return Ok(outcome(&is_released.then_some(()).ok_or(ReleaseError::Unknown)));
            }
            QuarantineEntity::TAG => {
                let QuarantineEntity { kind, key } = read(&request.body)?;
                let reason = "An operator has quarantined it.".to_owned();
                let found = self.locate(&kind, &key);
                found.map(|it| self.quarantine(&it, None, reason, QuarantineState::Closed))
            }
            DiscardPendingWork::TAG => {
                let DiscardPendingWork { kind, key, id } = read(&request.body)?;
                let had_it = self.locate(&kind, &key).map(|it| self.discard_pending(&it, id));
                had_it.and_then(|it| it.then_some(()).ok_or(ManageEntityError::NotPending))
            }
            ReportFault::TAG => {
                let ReportFault { fault } = read(&request.body)?;
                self.check_shard(&fault.entity).map(|()| self.note_fault(&fault))
            }
            _ => return Err(ShardRequestError::Failure(ShardFailure::Malformed)),
        };
        Ok(outcome(&done))
    }

    /// The address of an entity of this shard.
    fn locate(&self, kind: &str, key: &str) -> Result<EntityAddress, ManageEntityError> {
        let descriptor =
            self.setup.registry.kinds().find(|it| it.name == kind && it.tag != MetaEntity::TAG);
        let address =
            descriptor.and_then(|it| Some(EntityAddress { kind: it.tag, key: (it.key_of)(key)? }));
        let address = address.filter(|it| it.key.len() <= ENTITY_KEY_BYTES_MAX);
        let address = address.ok_or(ManageEntityError::Unknown)?;
        self.check_shard(&address).map(|()| address)
    }

    fn check_shard(&self, entity: &EntityAddress) -> Result<(), ManageEntityError> {
        match self.setup.directory.shard_for(entity) {
            Some(shard) if shard == self.setup.shard => Ok(()),
            Some(ShardId(shard)) => Err(ManageEntityError::OtherShard { shard }),
            None => Err(ManageEntityError::Unknown),
        }
    }
}

fn measure(
    reader: &ShardReader<'_>,
    MeasureSlot { from, end }: MeasureSlot,
) -> Result<RowSizeMeasurement, ShardRequestError> {
    let to = end.min(SLOTS).to_bytes();
    let range =
        Range { from: from.min(to.clone()), to, order: ScanOrder::Up, limit: SPLIT_PAGE_ROWS };
    let RowReadResult::Ready(mut rows) = reader.scan(&range) else {
        return Err(ShardRequestError::Row(RowRequest::Rows(range)));
    };
    let slot_of = |(key, _): &(Bytes, Bytes)| u16::from_bytes(key.first_chunk::<2>()?);
    let slot = rows.first().and_then(slot_of);
    rows.retain(|it| slot_of(it) == slot);
    let bytes = rows.iter().map(|(key, row)| (key.len() + row.len()) as u64).sum();
    let last = rows.last().filter(|_| rows.len() == range.limit);
    Ok(RowSizeMeasurement {
        slot,
        bytes,
        next: last.map(|(key, _)| storage::join(key, &[0]).to_vec()),
    })
}

fn page(
    reader: &ShardReader<'_>,
    wanted: &ReadStream,
    last: Offset,
) -> Result<StreamPage, ShardRequestError> {
    let limit = usize::from(wanted.limit).min(probe::knob!(PageItems, PAGE_ITEMS_MAX));
    let range = match wanted.of.entity.kind {
        Shards::TAG => storage::events(wanted.from, limit),
        _ => storage::stream_items(&wanted.of, wanted.from, limit),
    };
    let rows = match reader.scan(&range) {
        RowReadResult::Ready(rows) => rows,
        RowReadResult::Miss => return Err(ShardRequestError::Row(RowRequest::Rows(range))),
    };
    let mut bytes = 0;
    let fits = |(_, item): &(Bytes, Bytes)| {
        let is_first = bytes == 0;
        bytes += item.len() + 1;
        is_first || bytes <= probe::knob!(PageBytes, PAGE_BYTES_MAX)
    };
    let items = rows.into_iter().take_while(fits);
    let items = items.map(|(key, item)| Some((storage::stream_offset(&key)?, item.to_vec())));
    let items =
        items.collect::<Option<_>>().ok_or(ShardRequestError::Failure(ShardFailure::Unreadable))?;
    Ok(StreamPage { last, items })
}

fn read<D: Data>(body: &Bytes) -> Result<D, ShardRequestError> {
    D::decode(body).or(Err(ShardRequestError::Failure(ShardFailure::Malformed)))
}

fn outcome<R: Data, E: Refusal>(result: &Result<R, E>) -> EncodedOutcome {
    match result {
        Ok(reply) => EncodedOutcome::Reply(reply.encoded(ClusterRelease::NEWEST)),
        Err(refusal) => EncodedOutcome::Refusal(refusal.encoded(ClusterRelease::NEWEST)),
    }
}

/// Rows of each table in the view of a whole entity.
const FIRST_ROWS_MAX: usize = 10;

/// Most bytes of the rows, the timers or the dead letters in an answer. Any single one fits.
const INSPECTION_BYTES_MAX: usize = 256 * 1024;

/// Dead letters that one query examines.
const EXAMINED_MAX: usize = 256;

/// Reads of one [`ScanEntities`]. Each may need a fetch, during which other requests to the shard itself wait.
const SCAN_READS_MAX: usize = 32;

/// Rows of each such read. Few, because an entity needs only its first.
const SCAN_READ_ROWS: usize = 16;

impl Executor {
    /// Keys begin with slot and kind, so it skips the other kinds of each slot, and the other rows of each entity.
    fn scan_entities(
        &self,
        reader: &ShardReader<'_>,
        scan: &ScanEntities,
    ) -> Result<EntityScanStep, ShardRequestError> {
        let slots = self.setup.directory.range(self.setup.shard);
        let mut step = EntityScanStep { entities: Vec::new(), next: scan.from.clone() };
        if !scan.from.first_chunk().is_some_and(|it| slots.contains(&u16::from_be_bytes(*it))) {
            return Ok(step);
        }
        let (end, mut bytes) = (slots.end.to_bytes(), 0);
        for _ in 0..SCAN_READS_MAX {
            let (from, to) = (step.next.clone(), end.clone());
            let range = Range { from, to, order: ScanOrder::Up, limit: SCAN_READ_ROWS };
            let RowReadResult::Ready(rows) = reader.scan(&range) else {
                return Err(ShardRequestError::Row(RowRequest::Rows(range)));
            };
            for (key, row) in &rows {
                if key[..] < step.next[..] {
                    continue;
                }
                let wanted = storage::entity_of(key).filter(|it| it.1 == scan.kind);
                let Some((_, _, entity, rest)) = wanted else {
                    let (slot, kind) = <(u16, u16)>::from_bytes(&key[..4]).expect("keys have both");
                    step.next = (slot + u16::from(kind > scan.kind), scan.kind).to_bytes();
                    continue;
                };
                // The offsets of its streams outlast a deleted entity.
                if rest[0] == EntityRowType::Stream as u8 {
                    step.next = [&key[..], &[0]].concat();
                    continue;
                }
                if step.entities.len() >= usize::from(scan.limit) || bytes >= INSPECTION_BYTES_MAX {
                    return Ok(step);
                }
                let has_head = scan.wants_heads && rest[0] == EntityRowType::Head as u8;
                bytes += key.len() + if has_head { row.len() } else { 0 };
                step.entities.push((entity.to_vec(), has_head.then(|| row.to_vec())));
                step.next = [&key[..key.len() - rest.len()], &[u8::MAX]].concat();
            }
            if rows.len() < range.limit || step.next >= end {
                step.next = end;
                break;
            }
        }
        Ok(step)
    }

    /// Whether a request is a [`ReadEntity`]. A kind's own query with that tag takes precedence.
    pub(super) fn is_inspection(&self, request: &EntityRequest) -> bool {
        request.tag == ReadEntity::TAG
            && request.verb == RequestKind::Query
            && request.caller == Caller::Operator
            && self.descriptor(request.to.kind).query(request.tag).is_none()
    }

    /// Answers a [`ReadEntity`].
    pub(super) fn inspect(
        &mut self,
        ledger: &dyn Ledger,
        run: &CommandRun<'_>,
        fetched: &FetchedRows,
    ) -> Result<EncodedOutcome, ShardRequestError> {
        let read = ReadEntity::decode(run.body)
            .or(Err(ShardRequestError::Failure(ShardFailure::Malformed)))?;
        if self.holds_back(run.to) {
            return Err(ShardRequestError::Detached);
        }
        let registry = self.setup.registry.clone();
        let descriptor = registry.kind(run.to.kind).expect("checked when the query arrived");
        let has_crashed = self.quarantines.state(run.to) == Some(QuarantineState::Crashed);
        let (head, tables) = match &descriptor.format {
            Some(format) if has_crashed => {
                self.stored_state(ledger, run, fetched, format, &read)?
            }
            Some(format) => match self.make_resident(ledger, run, fetched, true) {
                Ok(()) => self.with_entity(ledger, run, fetched, run.after, |entity, scope| {
                    // The cluster's release may be unable to hold the default state of a newer one.
                    let head = entity.head(entity::Release::NEWEST).to_vec();
                    pages(format, &read, run.to, scope.state).map(|it| (head, it))
                })?,
                Err(ShardRequestError::Failure(_)) => {
                    self.stored_state(ledger, run, fetched, format, &read)?
                }
                Err(missing @ (ShardRequestError::Row(_) | ShardRequestError::Detached)) => {
                    return Err(missing);
                }
            },
            None => Default::default(),
        };
        let (timers, timer_count) =
            if read.table.is_none() { self.timers(run.to) } else { (Vec::new(), 0) };
        let (shard, quarantined_at) = (self.setup.shard.0, self.quarantines.since(run.to));
        let mut contents =
            EntityContents { shard, quarantined_at, head, tables, timers, timer_count };
        if has_crashed {
            omit_old_layouts(&mut contents, descriptor);
        }
        Ok(EncodedOutcome::Reply(contents.encoded(self.setup.release)))
    }

    /// The head and the rows of an entity that cannot be brought into memory.
    fn stored_state(
        &self,
        ledger: &dyn Ledger,
        run: &CommandRun<'_>,
        fetched: &FetchedRows,
        format: &StateFormat,
        read: &ReadEntity,
    ) -> Result<(Vec<u8>, Vec<TablePage>), ShardRequestError> {
        let (rows, key) = (&self.reader(ledger, fetched), storage::head(run.to));
        let RowReadResult::Ready(head) = rows.get(&key) else {
            return Err(ShardRequestError::Row(RowRequest::Row(key.to_vec())));
        };
        let tables = pages(format, read, run.to, &DurableRows { rows, entity: run.to })?;
        Ok((head.unwrap_or_default().to_vec(), tables))
    }

    /// The next wake-ups of an entity, and the number of all.
    fn timers(&self, of: &EntityAddress) -> (Vec<(Time, u16, Vec<u8>)>, u64) {
        let (mut timers, mut count, mut bytes) = (Vec::new(), 0, 0);
        for (key, wake_up) in self.pending(of).into_iter().filter(|it| it.1.from.is_none()) {
            let at = storage::wake_up_at(&key).expect("written by `accept`");
            count += 1;
            bytes += wake_up.body.len();
            if timers.len() < PAGE_MAX && bytes <= INSPECTION_BYTES_MAX {
                let wrapped = self.descriptor(of.kind).wrapped(wake_up.command, &wake_up.body);
                let (command, body) =
                    wrapped.map_or((wake_up.command, wake_up.body), |it| (it.0.tag, it.1));
                timers.push((at, command, body));
            }
        }
        (timers, count)
    }
}

/// Empties each value that the requesting node would upgrade to show it.
fn omit_old_layouts(contents: &mut EntityContents, descriptor: &KindDescriptor) {
    /// No type has this version. The error names the newest one that it has.
    const UNKNOWN: [u8; 2] = u16::MAX.to_le_bytes();
    let omit = |value: &mut Vec<u8>, error: Option<String>| {
        let known = value.first_chunk().map_or(0, |it| u16::from_le_bytes(*it));
        if error != Some(DataError::TooNew { version: u16::MAX, known }.to_string()) {
            value.clear();
        }
    };
    for (_, tag, body) in &mut contents.timers {
        omit(body, descriptor.command(*tag).map(|it| it.show(&UNKNOWN)));
    }
    let Some(format) = &descriptor.format else { return };
    let error = |show: ToJsonFn| show(&UNKNOWN).err().map(|it| it.to_string());
    omit(&mut contents.head, error(format.head));
    for page in &mut contents.tables {
        let table = format.tables.iter().find(|it| it.tag == page.tag).expect("it was read");
        for (_, row) in &mut page.rows {
            omit(row, error(table.row));
        }
    }
}

fn pages(
    format: &StateFormat,
    read: &ReadEntity,
    of: &EntityAddress,
    state: &dyn RowSource,
) -> Result<Vec<TablePage>, ShardRequestError> {
    let (mut pages, mut bytes) = (Vec::new(), 0);
    for table in &format.tables {
        let (from, limit) = match &read.table {
            None => (&[][..], FIRST_ROWS_MAX),
            Some((tag, from)) if *tag == table.tag => (&from[..], PAGE_MAX),
            Some(_) => continue,
        };
        let range = table.range(from, limit + 1);
        let RowReadResult::Ready(rows) = state.scan(&range) else {
            return Err(ShardRequestError::Row(absolute(of, RowRequest::Rows(range))));
        };
        let mut page = TablePage { tag: table.tag, rows: Vec::new(), next: None };
        for (key, row) in rows {
            let key = key[range.from.len() - from.len()..].to_vec();
            if page.rows.len() == limit || bytes + key.len() + row.len() > INSPECTION_BYTES_MAX {
                page.next = Some(key);
                break;
            }
            bytes += key.len() + row.len();
            page.rows.push((key, row.to_vec()));
        }
        pages.push(page);
    }
    Ok(pages)
}

fn find_dead_letters(
    reader: &ShardReader<'_>,
    find: &FindDeadLetters,
) -> Result<DeadLetterSearchStep, ShardRequestError> {
    let range = storage::dead_letters(find.after, EXAMINED_MAX);
    let RowReadResult::Ready(rows) = reader.scan(&range) else {
        return Err(ShardRequestError::Row(RowRequest::Rows(range)));
    };
    let (mut letters, mut bytes) = (Vec::new(), 0);
    for (index, (key, row)) in rows.iter().enumerate() {
        let id = storage::dead_letter_of(key).expect("written by `give_up`");
        let letter: DeadLetter = decode(row);
        if letter.to == find.entity || letter.from == find.entity {
            bytes += row.len();
            letters.push((id, letter));
        }
        if index + 1 == EXAMINED_MAX || bytes >= INSPECTION_BYTES_MAX {
            return Ok(DeadLetterSearchStep { letters, next: Some(id) });
        }
    }
    Ok(DeadLetterSearchStep { letters, next: None })
}

impl Executor {
    /// The timers and waiting messages of an entity, in their order.
    fn pending(&self, of: &EntityAddress) -> Vec<(Bytes, StoredWakeUp)> {
        let waiting = self.mailboxes.line(&of.key).chain(self.quarantines.parked(&of.key));
        let due = self.due.iter().chain(waiting);
        let due = due.filter(|(key, it)| it.to == *of && !self.discarded.contains(*key));
        let mut found: Vec<_> =
            due.map(|(key, it)| (key.clone(), it.clone())).chain(self.wake_ups.of(of)).collect();
        found.sort_by(|one, other| one.0.cmp(&other.0));
        found
    }

    /// If `after` has run meanwhile, so has everything before it, and the page begins with the first entry.
    fn pending_page(&self, of: &EntityAddress, after: Option<Id>) -> PendingPage {
        let all = self.pending(of);
        let last = all.iter().position(|it| storage::wake_up_id(&it.0) == after);
        let rest = &all[last.map_or(0, |it| it + 1)..];
        let registry = &self.setup.registry;
        let view = |(key, row): &(Bytes, StoredWakeUp)| PendingView {
            id: storage::wake_up_id(key).expect("written by the executor"),
            due_at: storage::wake_up_at(key).expect("written by the executor"),
            command: (self.descriptor(of.kind).wrapped(row.command, &row.body))
                .map_or_else(|| row.command.to_string(), |it| it.0.name.to_owned()),
            sender_kind: row.from.as_ref().map(|from| {
                registry.kind(from.kind).map_or_else(|| from.kind.to_string(), |it| it.name.into())
            }),
        };
        let pending: Vec<_> = rest.iter().take(PENDING_PAGE).map(view).collect();
        let next = pending.last().map(|it| it.id).filter(|_| rest.len() > pending.len());
        PendingPage { pending, next }
    }

    /// Deletes a timer, or refuses a waiting message. Returns whether the entity had it.
    fn discard_pending(&mut self, of: &EntityAddress, id: Id) -> bool {
        let found = self.pending(of).into_iter().find(|it| storage::wake_up_id(&it.0) == Some(id));
        let Some((key, row)) = found else {
            return false;
        };
        let (is_message, message) = (row.from.is_some(), InboundMessage::of(&key, &row));
        if is_message {
            let problem = DISCARDED.because("An operator has discarded the message.");
            self.give_up(&message, &problem);
        }
        self.batch.write(key.clone(), None);
        if !self.wake_ups.remove(WakeUpKey::of(&key)) {
            self.discarded.insert(key);
            self.unpark(&of.key);
        }
        true
    }
}
