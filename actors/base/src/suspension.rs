//! Propagation of a suspension to the counts of other entities.
//!
//! An entity of the suspended user runs a [`SuspensionSweep`] over its rows, and sends a [`SuspensionMark`] to each entity that counts one of
//! them. No row is deleted, so the end of the suspension is another sweep. A repeated mark changes nothing.

use std::time::Duration;

use entity::Command;
use entity::builtin::prelude::*;

use crate::accounts::api::UserId;

/// Rows in a page of a sweep. A post with all its tags is 31 messages, and a command sends 1,024 at most.
pub const PAGE_ROWS: usize = 32;

/// Pause between two pages, so that a sweep of a large account leaves time for requests.
pub const PAGE_PAUSE: Duration = Duration::from_millis(15);

/// The progress of a pass over a table, from the largest key down.
#[data(json)]
#[derive(Copy)]
pub struct SuspensionSweep {
    /// Whether the sweep propagates a suspension, rather than its end.
    pub is_suspended: bool,
    /// The last row of the page before; none for the first page.
    pub before: Option<Id>,
}

/// Tells an entity whether one of the users that it counts is suspended.
#[data(json)]
#[derive(Copy)]
pub struct SuspensionMark {
    /// Which user.
    pub user: UserId,
    /// Whether the user is left out from now on.
    pub is_suspended: bool,
}

tables! {
    /// Has one row while the account of the entity's user is suspended.
    41: pub Suspension "suspension": () => ();
    /// The users that an entity leaves out of its count.
    44: pub Marked "marked": UserId => ();
    /// The number of rows of [`Marked`], unless there are none.
    43: pub MarkedCount "marked_count": () => u32;
}

impl SuspensionSweep {
    /// Reads a page and schedules the `next` one. A sweep ends when one in the other direction has begun.
    ///
    /// `key` and `id` convert between the keys of the table and positions.
    pub fn page<T: Table, E: Entity, C: Command<Kind = E>>(
        self,
        key: impl FnOnce(Id) -> T::Key,
        id: impl FnOnce(&T::Key) -> Id,
        next: impl FnOnce(Self) -> C,
        cx: &mut Context<'_, E>,
    ) -> Vec<(T::Key, T::Row)> {
        if self.is_suspended != is_suspended(cx) {
            match (self.before, self.is_suspended) {
                (Some(_), _) => return Vec::new(),
                (None, true) => cx.put::<Suspension>(&(), &()),
                (None, false) => cx.remove::<Suspension>(&()),
            }
        }
        let rows = cx.scan_back::<T>(&key(self.before.unwrap_or(Id::MAX)), PAGE_ROWS);
        if let Some((last, _)) = rows.get(PAGE_ROWS - 1) {
            cx.wake_at(cx.now() + PAGE_PAUSE, &next(Self { before: Some(id(last)), ..self }));
        }
        rows
    }

    /// The mark that it spreads for its user.
    pub fn mark(self, user: UserId) -> SuspensionMark {
        SuspensionMark { user, is_suspended: self.is_suspended }
    }
}

impl SuspensionMark {
    /// Updates [`Marked`], and returns whether that has changed.
    pub fn store<E: Entity>(self, cx: &mut Context<'_, E>) -> bool {
        let count = marked_count(cx);
        if self.is_suspended == (count > 0 && cx.get::<Marked>(&self.user).is_some()) {
            return false;
        }
        if self.is_suspended {
            cx.put::<Marked>(&self.user, &());
            cx.put::<MarkedCount>(&(), &(count + 1));
        } else {
            cx.remove::<Marked>(&self.user);
            match count - 1 {
                0 => cx.remove::<MarkedCount>(&()),
                left => cx.put::<MarkedCount>(&(), &left),
            }
        }
        true
    }
}

/// Removes the mark of a user whose row is removed, and returns whether there was one.
pub fn unmark<E: Entity>(user: UserId, cx: &mut Context<'_, E>) -> bool {
    SuspensionMark { user, is_suspended: false }.store(cx)
}

/// How many users the entity leaves out of its count.
pub fn marked_count<E: Entity>(cx: &Context<'_, E>) -> u32 {
    cx.get::<MarkedCount>(&()).unwrap_or(0)
}

/// Whether the account of the entity's user is suspended.
pub fn is_suspended<E: Entity>(cx: &Context<'_, E>) -> bool {
    cx.get::<Suspension>(&()).is_some()
}

/// Forgets that a deleted account was suspended.
pub fn forget_suspension<E: Entity>(cx: &mut Context<'_, E>) {
    if is_suspended(cx) {
        cx.remove::<Suspension>(&());
    }
}
