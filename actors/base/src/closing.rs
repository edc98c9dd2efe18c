//! Erasure of a deleted account's data: page by page, with a final pass after its last requests have ended.

use std::time::Duration;

use entity::{Command, Context, Entity};

use crate::accounts::api::CLOSED_SETTLES_AFTER;

/// Pause between two pages, so that subscribers to the removals keep up, such as the fan-out that withdraws the posts
/// of an author with many followers.
pub const PAUSE: Duration = Duration::from_secs(1);

/// Schedules the next step of an erasure: the next page if this one `had_some` rows, otherwise a final pass after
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
