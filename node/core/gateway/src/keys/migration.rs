//! The keys that stores and the warehouse have made. Those services hold them until a migration moves them into the keyring.

use std::fmt::Debug;

use entity::{Id, Problem};
use futures::future::BoxFuture;

use super::ApiKey;

/// Access to those keys, for a gateway that knows neither service.
pub trait OldKeys: Debug + Send + Sync {
    /// The key of a secret, whether it was moved or not.
    fn find<'a>(&'a self, secret: &'a str) -> BoxFuture<'a, Result<Option<ApiKey>, Problem>>;

    /// The first keys from an id on that the services still hold.
    fn list(&self, from: Id, count: usize) -> BoxFuture<'_, Result<Vec<ApiKey>, Problem>>;

    /// Removes a key from the service that holds it, and yields it.
    fn remove(&self, id: Id) -> BoxFuture<'_, Result<Option<ApiKey>, Problem>>;
}
