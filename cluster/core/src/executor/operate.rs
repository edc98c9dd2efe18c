//! Operator commands to a shard; see [`crate::operator`].

use bytes::Bytes;
use entity::event::EventType;
use entity::inspection::HIDDEN;
use entity::limits::ENTITY_KEY_BYTES_MAX;
use entity::registry::{KindDescriptor, Outcome};
use entity::transaction::{Order, Range, Read, RowRequest};
use entity::{
    Address, Caller, Command, Data, Id, Key, Kind, Offset, Query, Refusal,
    Release as ClusterRelease,
};

use super::inspect::find_dead_letters;
use super::shard::Executor;
use super::stored::{QuarantineState, decode};
use super::view::{FetchedRows, ShardReader};
use crate::credentials::{FindLocked, Reseal};
use crate::envelope::{DeadLetter, Parcel};
use crate::events::{
    ERASED_NAME, ERASED_TAG, EVENTS_PAGE, EraseEvents, EventPage, EventView, ForgetConsumer,
    ListConsumers, Published, ReadEvents, StorePosition,
};
use crate::inspect::FindDeadLetters;
use crate::ledger::Ledger;
use crate::limits::SPLIT_PAGE_ROWS;
use crate::meta::Metas;
use crate::operator::{
    DEAD_LETTERS_PAGE, DeadLetterError, DeadLetterPage, DeadLetterView, Discard,
    DiscardPendingWork, ListDeadLetters, ListPendingWork, ListQuarantined, ManageEntityError,
    MeasureSlot, Measured, QUARANTINED_PAGE, QuarantineEntity, QuarantinedPage, QuarantinedView,
    ReadState, Redrive, Release, ReleaseError, ReportFault, ShardState, Shards, Tick,
    TrackMessages,
};
use crate::request::{Failure, Request, Verb};
use crate::slots::{SLOTS, ShardId};
use crate::storage;
use crate::stream::{
    Lengths, PAGE_BYTES_MAX, PAGE_ITEMS_MAX, POSITIONS_MAX, Positions, ReadStream, StreamId,
    StreamPage,
};

/// Whether a request is for the shard itself.
pub(super) fn is_for_shard(address: &Address) -> bool {
    address.kind == Shards::TAG
}

/// Whether a shard understands a request.
pub(super) fn is_understood(request: &Request) -> bool {
    let known: &[u16] = match request.verb {
        Verb::Command(_) => &[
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
        Verb::Query => &[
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
    Failure(Failure),
}

type Done<R, E> = Result<Result<R, E>, ShardRequestError>;

impl Executor {
    /// Executes a command that is addressed to the shard itself.
    pub(super) fn obey(
        &mut self,
        ledger: &dyn Ledger,
        request: &Request,
        fetched: &FetchedRows,
    ) -> Result<Outcome, ShardRequestError> {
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
        request: &Request,
        fetched: &FetchedRows,
    ) -> Result<Outcome, ShardRequestError> {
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
            _ => Err(ShardRequestError::Failure(Failure::Malformed)),
        }
    }

    /// Offsets of the last items of several streams.
    fn positions(
        &self,
        reader: &ShardReader<'_>,
        query: &Positions,
    ) -> Result<Lengths, ShardRequestError> {
        if query.streams.len() > POSITIONS_MAX {
            return Err(ShardRequestError::Failure(Failure::Malformed));
        }
        let lasts = query.streams.iter().map(|of| match of.entity.kind {
            Shards::TAG => Ok(self.events.last()),
            _ => self.position(reader, of),
        });
        Ok(Lengths { lasts: lasts.collect::<Result<_, _>>()? })
    }

    /// Offset of the last item of a stream.
    fn position(
        &self,
        reader: &ShardReader<'_>,
        of: &StreamId,
    ) -> Result<Offset, ShardRequestError> {
        if !self.has_key(&of.entity.key) {
            return Err(ShardRequestError::Failure(Failure::Moved));
        }
        let key = storage::stream_length(of);
        match reader.get(&key) {
            Read::Ready(None) => Ok(Offset(0)),
            Read::Ready(Some(bytes)) => {
                Offset::from_bytes(&bytes).ok_or(ShardRequestError::Failure(Failure::Unreadable))
            }
            Read::Miss => Err(ShardRequestError::Row(RowRequest::Row(key.to_vec()))),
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
            Read::Ready(rows) => rows,
            Read::Miss => return Err(ShardRequestError::Row(RowRequest::Rows(range))),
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
        let family = self.setup.registry.kind(letter.to.kind);
        let command = family.and_then(|family| family.command(letter.command));
        let (body, detail) = if family.is_some_and(KindDescriptor::hides_dead_letters) {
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

    pub(super) fn show(&self, address: &Address) -> String {
        match self.setup.registry.kind(address.kind) {
            Some(family) => format!("{} {}", family.name, (family.show_key)(&address.key)),
            None => format!("kind {}", address.kind),
        }
    }

    /// Removes a dead letter, and returns it.
    fn take_dead_letter(
        &mut self,
        ledger: &dyn Ledger,
        id: Id,
        fetched: &FetchedRows,
    ) -> Done<DeadLetter, DeadLetterError> {
        let key = storage::dead_letter(id);
        let row = match self.reader(ledger, fetched).get(&key) {
            Read::Ready(Some(row)) => row,
            Read::Ready(None) => return Ok(Err(DeadLetterError::Unknown)),
            Read::Miss => return Err(ShardRequestError::Row(RowRequest::Row(key.to_vec()))),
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
            Read::Ready(rows) => rows,
            Read::Miss => return Err(ShardRequestError::Row(RowRequest::Rows(range))),
        };
        let view = |(key, row): &(Bytes, Bytes)| {
            let offset = storage::stream_offset(key).expect("written by `log_event`");
            self.view_event(offset, decode(row))
        };
        let (events, last): (Vec<_>, _) = (rows.iter().map(view).collect(), self.events.last());
        let next = events.last().map(|it| it.offset).filter(|it| *it < last);
        Ok(EventPage { events, last, next })
    }

    fn view_event(&self, offset: Offset, published: Published) -> EventView {
        let Published { at, event, from, body } = published;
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
        let view = |(entity, since, reason): (&Address, _, &String)| {
            let family = self.family(entity.kind);
            let (kind, key) = (family.name.to_owned(), (family.show_key)(&entity.key));
            QuarantinedView { kind, key, since, panic: reason.clone() }
        };
        let entities = self.quarantines.all().map(view).take(QUARANTINED_PAGE);
        QuarantinedPage { entities: entities.collect() }
    }

    /// Executes a command about the quarantine or the pending work of an entity.
    fn manage_entity(&mut self, request: &Request) -> Result<Outcome, ShardRequestError> {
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
            _ => return Err(ShardRequestError::Failure(Failure::Malformed)),
        };
        Ok(outcome(&done))
    }

    /// The address of an entity of this shard.
    fn locate(&self, kind: &str, key: &str) -> Result<Address, ManageEntityError> {
        let family = self.setup.registry.kinds().find(|it| it.name == kind && it.tag != Metas::TAG);
        let address = family.and_then(|it| Some(Address { kind: it.tag, key: (it.key_of)(key)? }));
        let address = address.filter(|it| it.key.len() <= ENTITY_KEY_BYTES_MAX);
        let address = address.ok_or(ManageEntityError::Unknown)?;
        self.check_shard(&address).map(|()| address)
    }

    fn check_shard(&self, entity: &Address) -> Result<(), ManageEntityError> {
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
) -> Result<Measured, ShardRequestError> {
    let to = end.min(SLOTS).to_bytes();
    let range = Range { from: from.min(to.clone()), to, order: Order::Up, limit: SPLIT_PAGE_ROWS };
    let Read::Ready(mut rows) = reader.scan(&range) else {
        return Err(ShardRequestError::Row(RowRequest::Rows(range)));
    };
    let slot_of = |(key, _): &(Bytes, Bytes)| u16::from_bytes(key.first_chunk::<2>()?);
    let slot = rows.first().and_then(slot_of);
    rows.retain(|it| slot_of(it) == slot);
    let bytes = rows.iter().map(|(key, row)| (key.len() + row.len()) as u64).sum();
    let last = rows.last().filter(|_| rows.len() == range.limit);
    Ok(Measured { slot, bytes, next: last.map(|(key, _)| storage::join(key, &[0]).to_vec()) })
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
        Read::Ready(rows) => rows,
        Read::Miss => return Err(ShardRequestError::Row(RowRequest::Rows(range))),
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
        items.collect::<Option<_>>().ok_or(ShardRequestError::Failure(Failure::Unreadable))?;
    Ok(StreamPage { last, items })
}

fn read<D: Data>(body: &Bytes) -> Result<D, ShardRequestError> {
    D::decode(body).or(Err(ShardRequestError::Failure(Failure::Malformed)))
}

fn outcome<R: Data, E: Refusal>(result: &Result<R, E>) -> Outcome {
    match result {
        Ok(reply) => Outcome::Reply(reply.encoded(ClusterRelease::NEWEST)),
        Err(refusal) => Outcome::Refusal(refusal.encoded(ClusterRelease::NEWEST)),
    }
}
