//! Errors of feeds: HTTP status, stable code, and message.

use entity::refusals;

use crate::feeds::api::TASKS_MAX;

refusals! {
    /// Why nothing is spread.
    pub SpreadError {
        Full => 429 "fan_out_full" "{TASKS_MAX} pushes are waiting; redrive this one once they are done.",
    }

    /// Why a page of followers is of no use.
    pub FollowersPageError {
        NotAsked => 409 "fan_out_page_not_asked" "The fan-out expects another page of followers, or none.",
    }

    /// Why there is no page.
    pub HomeFeedError {
        CursorInvalid => 422 "invalid_input" "The cursor is not the `next` of a page; begin without one.",
    }
}
