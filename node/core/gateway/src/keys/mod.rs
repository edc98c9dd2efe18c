//! Keys with scopes. The keyring is an entity; this is what a node does with it.
//!
//! - `cache`: the node's copy of the keyring, which verifies secrets; `upkeep`: its tasks
//! - `scopes`: the permissions and scopes that services and parts declare
//! - `listing`: the list of keys; `migration`: those that other services still hold
//! - `routes`: creation, listing and revocation
//! - `account_keys`: keys of parts that stand for an account on some routes
//! - `part`: adds the routes, and starts the tasks

mod account_keys;
mod cache;
mod listing;
mod migration;
mod part;
mod routes;
mod scopes;
mod upkeep;

pub use base::api_keys::api::{
    API_KEY_HEADER, API_SCOPE, ApiKey, ApiKeyError, CAPTURE_SCOPE, find_api_key, is_copied, is_key,
    key_id,
};
pub use cache::KeyCache;
pub use migration::OldKeys;
pub use part::Keys;
pub(crate) use scopes::{ScopeDeclarations, check_key};
pub use scopes::{ScopeForm, scope_missing};
