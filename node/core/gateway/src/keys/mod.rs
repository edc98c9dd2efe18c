//! The node's side of scoped API keys: verification, scopes and routes. The keyring itself is an entity.

mod cache;
mod routes;
mod scopes;

pub use base::api_keys::api::{
    API_KEY_HEADER, API_SCOPE, ApiKey, ApiKeyError, CAPTURE_SCOPE, find_api_key, is_copied, is_key,
    key_id,
};
pub use cache::{KeyCache, LegacyKeySource};
pub use routes::ApiKeysPart;
pub(crate) use scopes::{ScopeDeclarations, check_key};
pub use scopes::{ScopeForm, scope_missing};
