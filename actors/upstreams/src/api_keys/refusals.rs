//! Errors of API keys: HTTP status, stable code, and message.

use entity::refusals;

refusals! {
    /// Why there is no key.
    pub ApiKeyError {
        Unknown => 401 "api_key_invalid" "The API key is unknown, deleted or expired.",
        Invalid { field: String, expected: String } => 422 "api_key_field" "The field {field} needs {expected}.",
    }
}
