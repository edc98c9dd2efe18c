//! Removal of what a deleted account leaves behind: page by page, and once more when its last requests are over.

use std::time::Duration;

use entity::{Command, Context, Entity};

use crate::accounts::api::CLOSED_SETTLES_AFTER;

/// Pause between two pages. Those who are told of each removal keep up with that, such as the fan-out that withdraws the
/// posts of an author who once had many followers.
pub const PAUSE: Duration = Duration::from_secs(1);

/// Has an entity go on with its removal: with the next page if it `had_some`, otherwise with a final pass after
/// [`CLOSED_SETTLES_AFTER`].
///
/// `next` makes the command that removes a page. Its argument says whether this is the final pass.
pub fn go_on<E: Entity, C: Command<Kind = E>>(
    had_some: bool,
    is_last: bool,
    next: fn(bool) -> C,
    cx: &mut Context<'_, E>,
) {
    if had_some {
        cx.wake_at(cx.now() + PAUSE, &next(is_last));
    } else if !is_last {
        cx.wake_at(cx.now() + CLOSED_SETTLES_AFTER, &next(true));
    }
}
