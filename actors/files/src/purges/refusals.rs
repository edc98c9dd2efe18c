//! Errors of purges: HTTP status, stable code, and message.

use entity::refusals;

use crate::purges::api::TARGET_BYTES_MAX;

refusals! {
    /// Why nothing is purged.
    pub PurgeError {
        Target => 422 "purge_target" "Give one of `url`, `tag` and `all`: {{\"tag\": \"news\"}}.",
        Size { bytes: u64 } => 422 "purge_size" "The address or tag has {bytes} bytes; use 1 to {TARGET_BYTES_MAX}.",
        Url => 422 "purge_url" "The address begins with http://, https:// or a slash.",
    }
}
