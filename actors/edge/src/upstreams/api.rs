//! Contract of upstreams: commands, queries, and limits.

use entity::{Offset, Stream, Time, contract, data};

pub use crate::upstreams::definition::{
    Balancing, Canary, CircuitBreaker, ClientKey, HealthCheck, Mirror, SetUpstream,
    UpstreamProtocol, UpstreamRelease, UpstreamServer,
};
use crate::upstreams::old_layouts::StoredUpstreamV1;
pub use crate::upstreams::refusals::UpstreamError;
pub use crate::upstreams::route::{
    ApiKeyRule, FieldAction, FieldRule, HeaderMatch, HeaderRule, JwtRule, ProxyRoute, RedirectRule,
    WafMode, WafRule,
};

contract! {
    /// The family of the one entity that has all upstreams.
    pub Catalogs(CatalogId) "upstreams.catalog" {
        commands {
            #[frees_space]
            1: SetUpstream -> StoredUpstream | UpstreamError,
            #[frees_space]
            2: DeleteUpstream -> (),
            #[frees_space]
            3: SetUpstreamRelease -> StoredUpstream | UpstreamError,
            #[frees_space]
            4: RollBackUpstream -> () | UpstreamError,
            #[frees_space]
            5: AbortCanary -> (),
        }
        queries {
            1: ListUpstreams -> UpstreamList,
            2: ReadUpstream -> StoredUpstream | UpstreamError,
        }
    }
}

/// Names the entity, of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct CatalogId(pub u8);

entity::key! { CatalogId(u8) }

impl CatalogId {
    /// The only one.
    pub const ONLY: Self = Self(0);
}

/// Most upstreams. All of them fit into one answer.
pub const UPSTREAMS_MAX: usize = 100;

/// Largest upstream as it is stored, in bytes: about 150 servers, or 45 routes.
pub const UPSTREAM_BYTES_MAX: usize = 9_000;

/// Name the client of a request to a server: account, API key, subject and issuer of a JWT, and scopes. The proxy removes them
/// from what clients send.
pub const IDENTITY_HEADERS: [&str; 5] =
    ["roost-user", "roost-api-key", "roost-subject", "roost-issuer", "roost-scopes"];

/// How the URL of a server begins that is a function: `function://NAME`, or with a version `function://NAME:7`.
pub const FUNCTION_SCHEME: &str = "function://";

/// How the URL of a server on a Unix socket begins: `unix:/run/shop.sock`.
pub const UNIX_SCHEME: &str = "unix:";

/// Tells nodes to read the upstreams again. The offset of an item is the revision.
#[derive(Debug)]
pub enum UpstreamChanges {}

impl Stream for UpstreamChanges {
    const NAME: &'static str = "changes";
    const TAG: u8 = 3;
    const ITEMS_MAX: u64 = 16;
    type Item = UpstreamChange;
}

/// An upstream has changed.
#[data]
pub struct UpstreamChange {
    /// Its name, at most 63 characters.
    pub name: String,
}

/// An upstream as it holds now.
#[data(version = 2, previous = StoredUpstreamV1)]
pub struct StoredUpstream {
    /// Grows with each change.
    pub revision: Offset,
    /// When it was changed.
    pub changed_at: Time,
    /// What was set.
    pub upstream: SetUpstream,
    /// Why a node has taken its canary away, if that was the last change.
    pub aborted: Option<AbortReason>,
}

/// Removes an upstream. Requests in flight go on. A repeat changes nothing.
#[data]
pub struct DeleteUpstream {
    /// Its name, at most 63 characters.
    pub name: String,
}

/// Says which servers of an upstream get its requests: switches between blue and green, starts or ends a canary.
#[data]
pub struct SetUpstreamRelease {
    /// The name of the upstream, at most 63 characters.
    pub name: String,
    /// The version that gets the requests, at most 63 characters; the servers without one when not given.
    #[serde(default)]
    pub version: String,
    /// Another version that gets some of the requests.
    pub canary: Option<Canary>,
    /// Another version that gets copies of requests.
    pub mirror: Option<Mirror>,
}

/// Takes back the last change of an upstream, also its creation or deletion. That is a change too.
#[data]
pub struct RollBackUpstream {
    /// Its name, at most 63 characters.
    pub name: String,
}

/// Removes a canary that a node has found worse than the version beside it.
#[data]
pub struct AbortCanary {
    /// The name of the upstream, at most 63 characters.
    pub name: String,
    /// The revision that was judged. A later one stays as it is.
    pub revision: Offset,
    /// Why.
    pub reason: AbortReason,
}

/// Why a canary is removed.
#[data]
#[derive(Copy)]
pub enum AbortReason {
    /// Too many of its requests have failed.
    Errors,
    /// Too many were slow.
    Latency,
}

/// Asks for the upstreams that operators have set. Those of the settings are not among them.
#[data]
pub struct ListUpstreams {}

/// Upstreams.
#[data(version = 2)]
pub struct UpstreamList {
    /// At most [`UPSTREAMS_MAX`], by name.
    #[serde(rename = "items")]
    pub upstreams: Vec<StoredUpstream>,
}

/// Asks for an upstream.
#[data]
pub struct ReadUpstream {
    /// Its name, at most 63 characters.
    pub name: String,
}
