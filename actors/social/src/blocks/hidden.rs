//! Whom the caller of an operation is not to see.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use entity::{Caller, Command, Context, Entity, Operating, Stop, data};

use crate::blocks::api::{BlockedError, BlockerId, FOUND_MAX, FindHidden, HiddenUser};

/// Changes nothing, and is refused while one of the two users blocks the other.
#[data(release = 5)]
pub struct RequireUnblocked {
    /// The other user.
    pub user: UserId,
}

/// Which of some users the caller is not to see: one question, and none for a caller without an account.
pub fn hidden(users: &BTreeSet<UserId>, cx: &mut Operating<'_>) -> Result<BTreeSet<UserId>, Stop> {
    Ok(find(users, cx)?.into_iter().map(|it| it.user).collect())
}

/// Refuses what neither side of a block can do with what belongs to the other.
///
/// # Errors
///
/// [`Stop::Suspended`], then perhaps [`BlockedError`].
pub fn check_blocked(user: UserId, cx: &mut Operating<'_>) -> Result<(), Stop> {
    if relation(user, cx)?.is_some_and(|it| it.is_blocked || it.is_blocking) {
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
pub fn unless_blocked(
    user: UserId,
    cx: &mut Operating<'_>,
    make: impl FnOnce(&mut Operating<'_>) -> Result<(), Stop>,
    undo: impl FnOnce(&mut Operating<'_>) -> Result<(), Stop>,
) -> Result<(), Stop> {
    check_blocked(user, cx)?;
    make(cx)?;
    let checked = check_blocked(user, cx);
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
pub fn relation(user: UserId, cx: &mut Operating<'_>) -> Result<Option<HiddenUser>, Stop> {
    Ok(find(&BTreeSet::from([user]), cx)?.pop())
}

fn find(users: &BTreeSet<UserId>, cx: &mut Operating<'_>) -> Result<Vec<HiddenUser>, Stop> {
    let Caller::Account(reader) = *cx.caller() else { return Ok(Vec::new()) };
    let reader = BlockerId(UserId(reader));
    let users: Vec<UserId> = users.iter().copied().collect();
    let questions = users.chunks(FOUND_MAX).map(|it| (reader, FindHidden { users: it.to_vec() }));
    let mut found = Vec::new();
    for answer in cx.ask_many(questions)? {
        found.extend(answer?.users);
    }
    Ok(found)
}
