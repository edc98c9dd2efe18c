//! Contract of API keys: commands, queries, and limits.

use base::accounts::api::Digest;
use base::page::PageLimit;
use entity::{Id, Time, contract, data};

pub use crate::api_keys::operations::{find_api_key, verify_api_key};
pub use crate::api_keys::refusals::ApiKeyError;
use crate::upstreams::api::CatalogId;

contract! {
    /// The family of the one entity that has all keys.
    pub Keyrings(CatalogId) "api_keys.keyring" {
        commands {
            1: AddApiKey -> ApiKey | ApiKeyError,
            #[frees_space]
            2: DeleteApiKey -> (),
        }
        queries {
            1: FindApiKey -> ApiKey | ApiKeyError,
            2: ListApiKeys -> ApiKeyPage,
        }
    }
}

/// How every secret begins, so that scanners of leaked secrets find it.
pub const API_KEY_PREFIX: &str = "roost_key_";

/// The header with a secret.
pub const API_KEY_HEADER: &str = "x-api-key";

/// A key without its secret.
#[data]
pub struct ApiKey {
    /// Names the key.
    pub id: Id,
    /// Names its holder to servers, at most 63 characters.
    pub name: String,
    /// The scopes that it grants, at most 50.
    pub scopes: Vec<String>,
    /// When it is deleted.
    pub expires_at: Option<Time>,
}

/// Adds a key.
#[data]
pub struct AddApiKey {
    /// The key.
    pub key: ApiKey,
    /// The digest of its secret.
    pub digest: Digest,
}

/// Deletes a key: all nodes refuse it within a second. A repeat changes nothing.
#[data]
pub struct DeleteApiKey {
    /// Which key.
    pub id: Id,
}

/// Asks for the key whose secret has this digest.
#[data]
pub struct FindApiKey(pub Digest);

/// Asks for the keys, oldest first.
#[data]
pub struct ListApiKeys {
    /// How many at most.
    #[serde(default)]
    pub limit: PageLimit,
    /// The `next` of the page before.
    pub cursor: Option<Id>,
}

/// A page of keys.
#[data]
pub struct ApiKeyPage {
    /// At most 100.
    pub api_keys: Vec<ApiKey>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Id>,
}
