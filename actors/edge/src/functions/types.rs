//! Shared types of functions: ids, limits, replies and refusals.

use base::jobs::api::QueueId;
use entity::builtin::prelude::*;
use entity::{Data, Release};

use crate::json::AnyJson;
use crate::syntax::{Checked, NAME, NAME_CHARS_MAX, from_invalid, is_host, is_name, need, within};

/// Most functions.
pub const FUNCTIONS_MAX: usize = 100;

/// Versions of a function that are kept.
pub const VERSIONS_MAX: usize = 10;

/// Longest source code, in bytes. An operation has a step for each chunk.
pub const SOURCE_BYTES_MAX: usize = 3_000_000;

/// Longest chunk of source code, in bytes.
pub const SOURCE_CHUNK_BYTES_MAX: usize = 60_000;

/// Most bytes of the settings of a version, and of all secrets of a function.
pub const SETTINGS_BYTES_MAX: usize = 24_000;

/// The URL at which a function gets a draft to check. Its host is reserved (RFC 2606), and nothing connects to it.
pub const CHECK_URL: &str = "http://roost.invalid/check";

/// The service by which a node forgets calls. Its input is the JSON of a list of deleted [`base::erasure::TextSource`]s.
pub const FORGET_CALLS: &str = "functions.forget";

/// The queue of the calls that no client waits for. A payload is a [`FunctionJob`], or refers to a large event.
pub fn calls_queue() -> QueueId {
    QueueId::system("functions.calls")
}

/// A call of the handler `queue` if it has a body, otherwise of `scheduled`.
#[data]
pub struct FunctionJob {
    /// Which function, at most 63 characters.
    pub function: String,
    /// The name of the event or of the sending function, or the rule of the schedule; at most as long as fits.
    #[serde(default)]
    pub cause: String,
    /// The message.
    pub body: Option<AnyJson>,
}

/// Removes an upload that no version has taken. The catalog sends this to itself.
#[data]
pub struct ExpireUpload(pub Id);

/// Adds a version. The oldest one that is not active goes when there are too many.
#[data]
pub struct AddFunctionVersion {
    /// The function, at most 63 characters.
    pub name: String,
    /// Its source code.
    pub upload: Id,
    /// How many chunks that has.
    pub chunks: u32,
    pub settings: FunctionSettings,
    /// Whether the active version stays the active one.
    pub is_staged: bool,
}

/// The result of an [`AddUnlessPinned`].
#[data]
pub enum VersionAddition {
    /// The function has the new version.
    Added(FunctionView),
    /// Nothing has changed, because this version would have been removed.
    Pinned(u32),
}

/// Sets a secret, which all versions of a function find in `env`. No route shows its value.
#[data(json, secret)]
pub struct SetFunctionSecret {
    /// The function, at most 63 characters.
    pub name: String,
    /// The name of the secret: at most 63 letters, digits and `_`.
    pub secret: String,
    /// Its value. All secrets of a function have at most 24,000 bytes.
    pub value: String,
}

/// Functions.
#[data(json)]
pub struct FunctionList {
    /// At most [`FUNCTIONS_MAX`], by name.
    #[serde(rename = "items")]
    pub functions: Vec<FunctionView>,
}

/// A function.
#[data(json)]
pub struct FunctionView {
    /// Its name, at most 63 characters.
    pub name: String,
    /// The version that is called.
    pub active_version: u32,
    /// The newest one.
    pub last_version: u32,
    /// The names of its secrets, at most 50.
    pub secrets: Vec<String>,
    /// The events that the active version gets, at most 50.
    pub events: Vec<Subscribed>,
}

/// A subscription to an event.
#[data(json)]
pub struct Subscribed {
    /// The name of the event, at most 63 characters.
    pub name: String,
    /// Earlier events are not delivered.
    pub since: Time,
}

/// Versions of a function.
#[data(json)]
pub struct FunctionVersions {
    /// At most [`VERSIONS_MAX`], oldest first.
    pub items: Vec<FunctionVersion>,
}

/// A version of a function. It never changes.
#[data(json)]
pub struct FunctionVersion {
    /// Its number, from 1.
    pub version: u32,
    /// When it was added.
    pub created_at: Time,
    /// Names its source code.
    pub upload: Id,
    /// How many chunks that has.
    pub chunks: u32,
    /// Its settings.
    pub settings: FunctionSettings,
}

/// A version with the secrets of its function.
#[data(secret)]
pub struct LoadedFunction {
    pub version: FunctionVersion,
    /// Names and values, at most 50.
    pub secrets: Vec<(String, String)>,
}

refusals! {
    /// Why a function stays as it is.
    pub FunctionError {
        Unknown => 404 "function_unknown" "There is no such function, or no such version of it.",
        Invalid { field: String, expected: String } => 422 "function_invalid" "The field {field} needs {expected}.",
        Full => 409 "functions_full" "There are at most {FUNCTIONS_MAX} functions; delete one.",
        Incomplete => 409 "function_incomplete" "The upload has taken too long; send it again.",
    }
}

// Settings of a version of a function, and their validation.

/// Most events of a function, and most secrets.
pub(super) const NAMES_MAX: usize = 50;

pub(super) const IDENTIFIER: &str = "at most 63 letters, digits and _";

/// What a version may use, and its limits.
#[data(json)]
pub struct FunctionSettings {
    /// The fields of `env`; at most as many as fit into 24,000 bytes.
    #[serde(default)]
    pub bindings: Vec<FunctionBinding>,
    /// Hosts that `fetch` may ask, such as `api.example.com`, `*.example.com` or `*`; at most as many as fit.
    #[serde(default)]
    pub allowed_hosts: Vec<String>,
    /// Events that the handler `queue` gets, such as `posts.published`; at most 50.
    #[serde(default)]
    pub events: Vec<String>,
    /// Memory of a process, 8 to 1,024 MiB: 128 when not given.
    #[serde(default = "number::<128>")]
    pub memory_mib: u32,
    /// Time that a call may compute since its request or response last moved, up to 300,000 ms: 10,000 when not given.
    #[serde(default = "number::<10_000>")]
    pub cpu_ms: u32,
    /// Time that a call may take since its request or response last moved, up to 900 seconds: 30 when not given.
    #[serde(default = "number::<30>")]
    pub timeout_seconds: u32,
    /// Calls that run at once on a node, besides those that only stream or run `waitUntil`, up to 256: 16 when not given.
    #[serde(default = "number::<16>")]
    pub concurrency: u32,
}

/// A field of `env`.
#[data(json)]
pub struct FunctionBinding {
    /// Its name: at most 63 letters, digits and `_`.
    pub name: String,
    /// What it is.
    pub to: BindingTarget,
}

/// What a binding is.
#[data(json)]
pub enum BindingTarget {
    /// This text, at most as long as fits.
    Text(String),
    /// The key-value store of this name, at most 63 characters, as a namespace of Workers KV.
    Store(String),
    /// A producer for this job queue.
    Queue(QueueId),
    /// A producer for the handler `queue` of the function of this name, at most 63 characters.
    Function(String),
}

from_invalid!(FunctionError);

impl Default for FunctionSettings {
    fn default() -> Self {
        serde_json::from_str("{}").expect("each field has a default")
    }
}

impl FunctionSettings {
    /// Checks the name of a function and these settings.
    pub fn check(&self, name: &str) -> Result<(), FunctionError> {
        need(is_name(name), "name", NAME)?;
        let fits = self.encoded(Release::NEWEST).len() <= SETTINGS_BYTES_MAX;
        need(fits, "settings", &format!("at most {SETTINGS_BYTES_MAX} bytes"))?;
        self.check_bindings()?;
        let is_pattern = |it: &String| it == "*" || is_host(it.strip_prefix("*.").unwrap_or(it));
        let hosts = "hosts in lower case, without a port";
        need(self.allowed_hosts.iter().all(is_pattern), "allowed_hosts", hosts)?;
        let is_event = |it: &String| it.len() <= NAME_CHARS_MAX && is_host(it);
        let are_events = self.events.len() <= NAMES_MAX && self.events.iter().all(is_event);
        need(are_events, "events", "at most 50 names such as posts.published")?;
        within(self.memory_mib, 8, 1_024, "memory_mib")?;
        within(self.cpu_ms, 1, 300_000, "cpu_ms")?;
        within(self.timeout_seconds, 1, 900, "timeout_seconds")?;
        Ok(within(self.concurrency, 1, 256, "concurrency")?)
    }

    /// Whether `fetch` may ask a host, which is in lower case.
    pub fn allows(&self, host: &str) -> bool {
        let fits = |it: &String| it.strip_prefix('*').map_or(it == host, |end| host.ends_with(end));
        self.allowed_hosts.iter().any(fits)
    }

    fn check_bindings(&self) -> Checked {
        for (at, FunctionBinding { name, to }) in self.bindings.iter().enumerate() {
            let is_own = !self.bindings[..at].iter().any(|it| it.name == *name);
            need(is_identifier(name), "bindings.name", IDENTIFIER)?;
            need(is_own, "bindings", "each name once")?;
            if let BindingTarget::Store(name) | BindingTarget::Function(name) = to {
                need(is_name(name), "bindings.to", NAME)?;
            }
        }
        Ok(())
    }
}

pub(super) fn is_identifier(text: &str) -> bool {
    (1..=NAME_CHARS_MAX).contains(&text.len())
        && text.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_')
}
