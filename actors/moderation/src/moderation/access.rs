//! Access rule of moderation: the operator, and active accounts with the role of a moderator.

use base::accounts::api::{ReadStanding, Standing, UserId};
use entity::builtin::prelude::*;
use entity::operation::NO_ACCOUNT;

use crate::moderation::desk::IsModerator;
use crate::moderation::refusals::ModeratorError;
use crate::moderation::values::ModerationId;

/// Refuses callers that may not moderate. It reads no cache, so a suspension or a lost role counts at once.
pub(super) async fn authorize(cx: &RequestContext) -> Result<(), Problem> {
    if *cx.caller() == Caller::Operator {
        return Ok(());
    }
    let user = UserId(cx.account()?);
    if may_moderate(user, cx).await? { Ok(()) } else { Err(ModeratorError::NoModerator.into()) }
}

/// Whether an account is an active moderator.
pub(super) async fn may_moderate(user: UserId, cx: &RequestContext) -> Result<bool, Problem> {
    Ok(cx.ask(&ModerationId::ONLY, &IsModerator { user }).await?
        && cx.try_ask(&user, &ReadStanding {}).await? == Ok(Standing::Active))
}

/// The problems of an operation that calls [`authorize`], and has some of its own.
pub(super) fn problems(own: &[ProblemClass]) -> Vec<ProblemClass> {
    let mut all = [&[NO_ACCOUNT][..], ModeratorError::PROBLEMS, own].concat();
    all.sort_unstable();
    all.dedup();
    all
}
