//! Shared types of the audit log: ids, limits, replies and refusals.

use entity::builtin::prelude::*;

use crate::api_keys::api::KeyringId;
use crate::page::PageLimit;

/// The entity for changes. It shares its shard with the keyring.
pub const CHANGE_LOG: KeyringId = KeyringId::ONLY;

/// The entity for issued tokens, requests for users and reads of private data, of which there may be many more.
pub const ACCESS_LOG: KeyringId = KeyringId(1);

/// Longest target of an entry, in bytes.
pub const TARGET_BYTES_MAX: usize = 1_000;

/// Most entries of one command: the longest ones still fit.
pub const BATCH_ENTRIES_MAX: usize = 32;

/// The result of a change that has begun, until its end is recorded.
pub const UNKNOWN: &str = "unknown";

/// Most entries that each of the two entities keeps. Beyond that the oldest are removed.
#[derive(Debug)]
pub enum EntriesKept {}

impl Setting for EntriesKept {
    const NAME: &'static str = "audit.entries_kept";
    const DEFAULT: u64 = 1_000_000;
    const MIN: u64 = 10;
    const MAX: u64 = 100_000_000;
}

/// A change by an operator.
#[data(json)]
#[derive(Default)]
pub struct AuditEntry {
    /// Names the entry.
    pub id: Id,
    /// When the change began.
    // Spools that gateways have left on disk say `at`.
    #[serde(rename = "created_at", alias = "at")]
    pub at: Time,
    /// The name of the key, or `operator token`; at most 63 characters.
    pub who: String,
    /// The id of the key; none for the operator token.
    pub key: Option<Id>,
    /// The `operationId` of the route, at most 100 characters.
    pub operation: String,
    /// The resource that was changed, such as `handle=ann`; at most 1,000 bytes.
    pub target: String,
    /// The IP address of the client, as trusted proxies name it; at most 45 characters.
    pub address: String,
    /// The name of the node that served the request, at most 255 characters.
    pub node: String,
    /// The `X-Request-Id` of the response, at most 32 characters.
    pub request_id: String,
    /// `ok`, the code of a problem, or `unknown` if the request has not ended or broke off; at most 100 characters.
    pub result: String,
}

/// Searches the audit log, newest first. A page examines 1,000 entries, so it may be short and still have `next`.
#[data(json)]
#[derive(Default)]
pub struct SearchAuditLog {
    /// The name or the id of a key, at most as long as fits.
    pub who: Option<String>,
    /// An `operationId`, at most as long as fits.
    pub operation: Option<String>,
    /// A part of any text of an entry, in upper or lower case; at most as long as fits.
    pub text: Option<String>,
    /// The earliest time.
    pub from: Option<Time>,
    /// The latest time.
    pub to: Option<Time>,
    /// How many at most.
    #[serde(default)]
    pub limit: PageLimit,
    /// The `next` of the page before.
    pub cursor: Option<Id>,
}

/// A page of the audit log.
#[data(json)]
pub struct AuditPage {
    /// At most 100.
    pub items: Vec<AuditEntry>,
    /// Where to go on (`cursor`), when there may be more.
    pub next: Option<Id>,
}
