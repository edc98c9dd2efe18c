//! Errors of functions: HTTP status, stable code, and message.

use entity::refusals;

use crate::functions::api::FUNCTIONS_MAX;

refusals! {
    /// Why a function stays as it is.
    pub FunctionError {
        Unknown => 404 "function_unknown" "There is no such function, or no such version of it.",
        Invalid { field: String, expected: String } => 422 "function_invalid" "The field {field} needs {expected}.",
        Full => 409 "functions_full" "There are at most {FUNCTIONS_MAX} functions; delete one.",
        Incomplete => 409 "function_incomplete" "The upload has taken too long; send it again.",
    }
}
