//! Errors of sagas: HTTP status, stable code, and message.

use entity::refusals;

use crate::sagas::api::{NAME_BYTES_MAX, RUNNING_MAX, STEPS_MAX};

refusals! {
    /// Why a saga does not begin.
    pub BeginError {
        NameSize { bytes: u64 } => 422 "saga_name_size" "The name has {bytes} bytes; use 1 to {NAME_BYTES_MAX}.",
        StepCount { count: u64 } => 422 "saga_step_count" "There are {count} steps; use 1 to {STEPS_MAX}.",
        StepOrder => 422 "saga_step_order" "A step that may be refused follows one that cannot be undone; put it first.",
        Full => 503 "saga_full" "{RUNNING_MAX} sagas run on this coordinator; repeat later.",
    }

    /// Why there is nothing to tell of a saga.
    pub UnknownSagaError {
        Unknown => 404 "saga_unknown" "There is no such saga, or it ended long ago.",
    }
}
