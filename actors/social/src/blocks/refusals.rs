//! Errors of blocks: HTTP status, stable code, and message.

use entity::refusals;

use crate::blocks::api::BARRED_MAX;

refusals! {
    /// Why a user is not blocked or muted.
    pub BlockError {
        Oneself => 422 "block_self" "You cannot block or mute yourself; name another user.",
        Full => 409 "blocks_full" "You can block {BARRED_MAX} users and mute as many; take some back first.",
    }

    /// Why something cannot be done with what belongs to another user.
    pub BlockedError {
        Blocked => 403 "user_blocked" "One of you blocks the other: neither can react to, comment on, write to or follow the other.",
    }
}
