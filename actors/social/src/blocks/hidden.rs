//! Whom the caller of an operation is not to see.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use entity::Command;
use entity::builtin::prelude::*;

use crate::blocks::types::{BlockedError, BlockerId, FOUND_MAX, FindHidden, HiddenUser};

/// Changes nothing, and is refused while one of the two users blocks the other.
#[data(release = 5)]
pub struct RequireUnblocked {
    /// The other user.
    pub user: UserId,
}

/// Which of some users the caller is not to see: one question, and none for a caller without an account.
pub async fn hidden(
    users: &BTreeSet<UserId>,
    cx: &RequestContext,
) -> Result<BTreeSet<UserId>, Problem> {
    Ok(find(users, cx).await?.into_iter().map(|it| it.user).collect())
}

/// Refuses what neither side of a block can do with what belongs to the other.
///
/// # Errors
///
/// [`BlockedError`].
pub async fn check_blocked(user: UserId, cx: &RequestContext) -> Result<(), Problem> {
    if relation(user, cx).await?.is_some_and(|it| it.is_blocked || it.is_blocking) {
        return Err(BlockedError::Blocked.into());
    }
    Ok(())
}

/// Makes a tie to a user that a block ends, such as a place on a list. A block that comes at the same moment may find
/// nothing to end yet, so the block is checked for again, and `undo` ends the tie. The handler of `make` calls
/// [`undo_if_blocked`], in case the request ends in between.
///
/// # Errors
///
/// As [`check_blocked`], and those of the two steps.
pub async fn unless_blocked(
    user: UserId,
    cx: &RequestContext,
    make: impl FnOnce(&RequestContext) -> Result<(), Problem>,
    undo: impl FnOnce(&RequestContext) -> Result<(), Problem>,
) -> Result<(), Problem> {
    check_blocked(user, cx).await?;
    make(cx).await?;
    let checked = check_blocked(user, cx).await;
    if matches!(checked, Err(Stop::Refused(_))) {
        undo(cx)?;
    }
    checked
}

/// The second check of [`unless_blocked`], as a message of the handler that makes the tie.
pub fn undo_if_blocked<E: Entity, U: Command<Kind = E::Kind>>(
    (owner, user): (UserId, UserId),
    undo: &U,
    cx: &mut Context<'_, E>,
) {
    cx.send_or(&BlockerId(owner), &RequireUnblocked { user }, undo);
}

/// Why the caller is not to see a user; nothing if they are.
pub async fn relation(user: UserId, cx: &RequestContext) -> Result<Option<HiddenUser>, Problem> {
    Ok(find(&BTreeSet::from([user]), cx).await?.pop())
}

async fn find(users: &BTreeSet<UserId>, cx: &RequestContext) -> Result<Vec<HiddenUser>, Problem> {
    let Caller::Account(reader) = *cx.caller() else { return Ok(Vec::new()) };
    let reader = BlockerId(UserId(reader));
    let users: Vec<UserId> = users.iter().copied().collect();
    let questions = users.chunks(FOUND_MAX).map(|it| (reader, FindHidden { users: it.to_vec() }));
    let mut found = Vec::new();
    for answer in cx.ask_many(questions).await? {
        found.extend(answer?.users);
    }
    Ok(found)
}
