//! An entity in memory. All code of a service runs where its panics are caught.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;

use crate::limits::{ANSWER_BYTES_MAX, HEAD_BYTES_MAX, LONG_ANSWER_BYTES_MAX, REPLY_BYTES_MAX};
use crate::registry::{
    ChangedState, EncodedOutcome, EntityActivation, Handler, HandlerResult, UndecodableRequest,
};
use crate::session::{self, SessionEvents};
use crate::system::{self, EntityWork, SystemCommand, Transact, no_reply};
use crate::transaction::{
    HandlerEffects, Transaction, TransactionLimit, TransactionScope, UnwindReason,
};
use crate::{Context, DataError, Entity, Problem, Release, Stream};

/// Brings an entity into memory. If `Default` or an upgrade panics, it counts as unreadable.
pub(crate) fn load<E>(head: Option<&[u8]>) -> Result<Box<dyn EntityActivation>, DataError>
where
    E: Entity,
{
    let is_stored = head.is_some();
    let head = catch_unwind(|| head.map_or_else(|| Ok(E::default()), E::decode));
    Ok(Box::new(TypedActivation { head: head.unwrap_or(Err(DataError::Invalid))?, is_stored }))
}

struct TypedActivation<E> {
    head: E,
    /// Whether a command has changed the head since the entity was new or deleted.
    is_stored: bool,
}

impl<E: Entity> Transact for TypedActivation<E> {
    fn transact(
        &self,
        scope: &TransactionScope<'_>,
        effects: &mut HandlerEffects,
        work: EntityWork<'_>,
    ) -> HandlerResult {
        let mut changed = None;
        let ran = caught(REPLY_BYTES_MAX, &mut || {
            let (mut next, mut cx) =
                (self.head.clone(), Context::new(Transaction::new(scope, effects)));
            let outcome = match work {
                EntityWork::Command(tag, body) => Handler::handle(&mut next, &mut cx, tag, body)?,
                EntityWork::Delete => {
                    cx.delete();
                    no_reply()
                }
                EntityWork::Refresh => no_reply(),
            };
            if matches!(outcome, EncodedOutcome::Reply(_)) {
                changed = self.complete(next, &mut cx.transaction, work);
            }
            Ok(outcome)
        });
        let HandlerResult::Done { outcome, .. } = ran else { return ran };
        let head = changed.as_ref().and_then(|it| it.head.as_ref());
        if head.is_some_and(|it| it.len() > HEAD_BYTES_MAX) {
            return HandlerResult::Limit(TransactionLimit::HeadBytes);
        }
        HandlerResult::Done { outcome, changed }
    }

    fn problem(&self, tag: u16, is_query: bool, refusal: &[u8]) -> Problem {
        let problem = Handler::<E>::describe(tag, is_query).expect("it has run").problem;
        problem(refusal).expect("its handler has encoded it")
    }
}

impl<E: Entity> TypedActivation<E> {
    /// Does what follows every accepted command, and returns the new head if it has changed.
    fn complete(
        &self,
        next: E,
        transaction: &mut Transaction<'_>,
        work: EntityWork<'_>,
    ) -> Option<ChangedState> {
        let is_refresh = matches!(work, EntityWork::Refresh);
        if transaction.is_deleted() {
            if const { !E::INDEXES.is_empty() } {
                transaction.retract_entries(E::NAME);
            }
            if session::is_declared::<E>() && transaction.has_listeners() {
                // Nodes may have missed the last events, so a timer removes those.
                transaction.remove_all(Some(SessionEvents::TAG));
                transaction.end_sessions(None, !matches!(work, EntityWork::Delete));
            } else {
                transaction.remove_all(None);
            }
            let live = Box::new(Self { head: E::default(), is_stored: false });
            return Some(ChangedState { head: None, live });
        }
        if let Some(idle) = E::EXPIRES_AFTER
            && (!is_refresh || transaction.lacks_expiry(self.is_stored))
        {
            transaction.expire_after(idle);
        }
        let is_changed = next != self.head;
        if const { !E::INDEXES.is_empty() } {
            if is_changed || is_refresh && self.is_stored {
                transaction.publish_entries(&next);
            }
            if is_refresh {
                transaction.fill_table_indexes::<E>();
            }
        }
        is_changed.then(|| ChangedState {
            head: Some(next.encoded(transaction.release())),
            live: Box::new(Self { head: next, is_stored: true }),
        })
    }
}

impl<E: Entity> EntityActivation for TypedActivation<E> {
    fn run(
        &self,
        scope: &TransactionScope<'_>,
        effects: &mut HandlerEffects,
        command: u16,
        body: &[u8],
    ) -> HandlerResult {
        if command == SystemCommand::TAG {
            system::run(self, scope, effects, body)
        } else {
            self.transact(scope, effects, EntityWork::Command(command, body))
        }
    }

    fn ask(&self, scope: &TransactionScope<'_>, query: u16, body: &[u8]) -> HandlerResult {
        let mut effects = HandlerEffects::default();
        caught(
            if E::HAS_LONG_ANSWERS { LONG_ANSWER_BYTES_MAX } else { ANSWER_BYTES_MAX },
            &mut || {
                let cx = Context::new(Transaction::new(scope, &mut effects));
                Handler::answer(&self.head, &cx, query, body)
            },
        )
    }

    fn head(&self, release: Release) -> Bytes {
        // No panic is caught here, so no conversion of an application may run.
        self.head.encoded(release.with_application(crate::data::APPLICATION_RELEASE_MAX))
    }
}

/// Runs a handler, and turns an unwind or a panic into a result.
pub(crate) fn caught(
    bytes_max: usize,
    run: &mut dyn FnMut() -> Result<EncodedOutcome, UndecodableRequest>,
) -> HandlerResult {
    // State that the handler may leave half changed is a clone, or is discarded by the caller.
    match catch_unwind(AssertUnwindSafe(run)) {
        Ok(Ok(outcome)) if outcome.bytes().len() > bytes_max => {
            HandlerResult::Limit(TransactionLimit::ReplyBytes)
        }
        Ok(Ok(outcome)) => HandlerResult::Done { outcome, changed: None },
        Ok(Err(UndecodableRequest)) => HandlerResult::Malformed,
        Err(payload) if payload.is::<UndecodableRequest>() => HandlerResult::Malformed,
        Err(payload) => match payload.downcast::<UnwindReason>().map(|it| *it) {
            Ok(UnwindReason::Miss(want)) => HandlerResult::Miss(want),
            Ok(UnwindReason::Limit(limit)) => HandlerResult::Limit(limit),
            Err(payload) => HandlerResult::Panicked(panic_text(&*payload)),
        },
    }
}

/// The message of a panic.
pub fn panic_text(payload: &(dyn Any + Send)) -> String {
    let text = payload.downcast_ref::<String>().map(String::as_str);
    text.or(payload.downcast_ref::<&str>().copied()).unwrap_or("a panic without a text").into()
}
