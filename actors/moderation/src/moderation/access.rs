//! Access rule of moderation: the operator, and active accounts with the role of a moderator.

use base::accounts::api::{ReadStanding, Standing, UserId};
use entity::operation::NO_ACCOUNT;
use entity::{Caller, Operating, ProblemClass, Refusal, Stop};

use crate::moderation::api::{DeskId, IsModerator, ModeratorError};

/// Refuses callers that may not moderate. It reads no cache, so a suspension or a lost role counts at once.
pub(super) fn authorize(cx: &mut Operating<'_>) -> Result<(), Stop> {
    if *cx.caller() == Caller::Operator {
        return Ok(());
    }
    let user = UserId(cx.account()?);
    if may_moderate(user, cx)? { Ok(()) } else { Err(ModeratorError::NoModerator.into()) }
}

/// Whether an account is an active moderator.
pub(super) fn may_moderate(user: UserId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
    Ok(cx.ask(&DeskId::ONLY, &IsModerator { user })??
        && cx.ask(&user, &ReadStanding {})? == Ok(Standing::Active))
}

/// The problems of an operation that calls [`authorize`], and has some of its own.
pub(super) fn problems(own: &[ProblemClass]) -> Vec<ProblemClass> {
    let mut all = [&[NO_ACCOUNT][..], ModeratorError::PROBLEMS, own].concat();
    all.sort_unstable();
    all.dedup();
    all
}
