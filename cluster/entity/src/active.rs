//! An entity in memory. All code of a service runs where its panics are caught.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;

use crate::limits::{ANSWER_BYTES_MAX, HEAD_BYTES_MAX, LONG_ANSWER_BYTES_MAX, REPLY_BYTES_MAX};
use crate::registry::{Changed, CommandSet, Live, NotInContract, Outcome, QuerySet, Ran};
use crate::transaction::{Effects, Halt, Limit, Scope, Transaction};
use crate::{Context, DataError, Entity, Kind, Release};

/// Brings an entity into memory. If `Default` or an upgrade panics, it counts as unreadable.
pub(crate) fn load<E>(head: Option<&[u8]>) -> Result<Box<dyn Live>, DataError>
where
    E: Entity,
{
    let head = catch_unwind(|| head.map_or_else(|| Ok(E::default()), E::decode));
    Ok(Box::new(Active { head: head.unwrap_or(Err(DataError::Invalid))? }))
}

struct Active<E> {
    head: E,
}

impl<E> Live for Active<E>
where
    E: Entity,
{
    fn run(&self, scope: &Scope<'_>, effects: &mut Effects, command: u16, body: &[u8]) -> Ran {
        let mut changed = None;
        let ran = caught(REPLY_BYTES_MAX, &mut || {
            let (mut next, mut cx) =
                (self.head.clone(), Context::new(Transaction::new(scope, effects)));
            let outcome = <E::Kind as Kind>::Commands::run(&mut next, &mut cx, command, body)?;
            if matches!(outcome, Outcome::Reply(_)) && next != self.head {
                let head = next.encoded(cx.release());
                changed = Some(Changed { head, live: Box::new(Self { head: next }) });
            }
            Ok(outcome)
        });
        let Ran::Done { outcome, .. } = ran else { return ran };
        if changed.as_ref().is_some_and(|it| it.head.len() > HEAD_BYTES_MAX) {
            return Ran::Limit(Limit::HeadBytes);
        }
        Ran::Done { outcome, changed }
    }

    fn ask(&self, scope: &Scope<'_>, query: u16, body: &[u8]) -> Ran {
        let mut effects = Effects::default();
        caught(
            if E::HAS_LONG_ANSWERS { LONG_ANSWER_BYTES_MAX } else { ANSWER_BYTES_MAX },
            &mut || {
                let cx = Context::new(Transaction::new(scope, &mut effects));
                <E::Kind as Kind>::Queries::run(&self.head, &cx, query, body)
            },
        )
    }

    fn head(&self, release: Release) -> Bytes {
        // No panic is caught here, so no conversion of an application may run.
        self.head.encoded(release.with_application(crate::data::APPLICATION_RELEASE_MAX))
    }
}

/// Runs a handler, and turns an unwind or a panic into a result.
fn caught(bytes_max: usize, run: &mut dyn FnMut() -> Result<Outcome, NotInContract>) -> Ran {
    // State that the handler may leave half changed is a clone, or is discarded by the caller.
    match catch_unwind(AssertUnwindSafe(run)) {
        Ok(Ok(outcome)) if outcome.bytes().len() > bytes_max => Ran::Limit(Limit::ReplyBytes),
        Ok(Ok(outcome)) => Ran::Done { outcome, changed: None },
        Ok(Err(NotInContract)) => Ran::Malformed,
        Err(payload) if payload.is::<NotInContract>() => Ran::Malformed,
        Err(payload) => match payload.downcast::<Halt>().map(|it| *it) {
            Ok(Halt::Miss(want)) => Ran::Miss(want),
            Ok(Halt::Limit(limit)) => Ran::Limit(limit),
            Err(payload) => Ran::Panicked(panic_text(&*payload)),
        },
    }
}

fn panic_text(payload: &(dyn Any + Send)) -> String {
    let text = payload.downcast_ref::<String>().map(String::as_str);
    text.or(payload.downcast_ref::<&str>().copied()).unwrap_or("a panic without a text").into()
}
