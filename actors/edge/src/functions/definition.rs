//! Settings of a version of a function, and their validation.

use base::jobs::api::QueueId;
use entity::{Data, Release, data};

use crate::functions::api::{FunctionError, SETTINGS_BYTES_MAX};
use crate::syntax::{
    Checked, NAME, NAME_CHARS_MAX, from_invalid, is_host, is_name, need, number, within,
};

/// Most events of a function, and most secrets.
pub(super) const NAMES_MAX: usize = 50;

pub(super) const IDENTIFIER: &str = "at most 63 letters, digits and _";

/// What a version may use, and its limits.
#[data]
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
#[data]
pub struct FunctionBinding {
    /// Its name: at most 63 letters, digits and `_`.
    pub name: String,
    /// What it is.
    pub to: BindingTarget,
}

/// What a binding is.
#[data]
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
