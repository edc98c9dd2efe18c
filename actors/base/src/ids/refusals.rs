//! Errors of ids: HTTP status, stable code, and message.

use entity::refusals;

use crate::ids::api::IDS_MAX;

refusals! {
    /// Why no places are given out.
    pub TakeError {
        Count { count: u64 } => 422 "id_count" "{count} ids were asked for; ask for 1 to {IDS_MAX} at once.",
        Ahead => 429 "ids_too_fast" "More ids were made than a clock has room for. Wait for a second.",
    }

    /// Why an id is not decoded.
    pub DecodeError {
        Unknown => 422 "id_unknown" "This is neither a 64-bit id of roost, nor a ULID in capitals, nor a UUID of version 7.",
    }
}
