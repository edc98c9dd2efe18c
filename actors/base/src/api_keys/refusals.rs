//! Errors of API keys: HTTP status, stable code, and message.

use entity::refusals;

use crate::api_keys::api::SCOPED_KEYS_MAX;

refusals! {
    /// Why there is no key.
    pub ApiKeyError {
        Unknown => 401 "api_key_invalid" "The API key is unknown, deleted or expired.",
        Invalid { field: String, expected: String } => 422 "api_key_field" "The field {field} needs {expected}.",
    }

    /// Why a scoped key is not added.
    pub KeyringError {
        Invalid { field: String, expected: String } => 422 "api_key_field" "The field {field} needs {expected}.",
        Full => 409 "keyring_full" "The nodes have copies of {SCOPED_KEYS_MAX} keys. Revoke one first, such as one that has expired.",
        #[retired]
        Upgrade => 409 "keyring_upgrade" "The cluster was being upgraded; send a new request.",
    }
}
