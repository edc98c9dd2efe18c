//! Catalog entity: functions with their versions, secrets and source code.

use std::collections::BTreeMap;
use std::time::Duration;

use base::jobs::api::QueueId;
use entity::builtin::prelude::*;
use entity::sealing::{CredentialVisitor, is_sealed};
use entity::{Data, Release};

use crate::json::AnyJson;
use crate::syntax::{
    FieldCheckResult, NAME, NAME_CHARS_MAX, from_invalid, is_host, is_name, need, number, within,
};
use crate::upstreams::api::{FUNCTION_SCHEME, ListUpstreams, UpstreamCatalogId};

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
#[data(json)]
pub struct FunctionJob {
    /// The name of the function, at most 63 characters.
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

/// Adds a version. The oldest one that is not active is removed when there are too many.
#[data]
pub struct AddFunctionVersion {
    /// The function, at most 63 characters.
    pub name: String,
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

/// Most events of a function, and most secrets.
const NAMES_MAX: usize = 50;

const IDENTIFIER: &str = "at most 63 letters, digits and _";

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

    /// Whether `fetch` may contact a host, which is in lower case.
    pub fn allows(&self, host: &str) -> bool {
        let fits = |it: &String| it.strip_prefix('*').map_or(it == host, |end| host.ends_with(end));
        self.allowed_hosts.iter().any(fits)
    }

    fn check_bindings(&self) -> FieldCheckResult {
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

fn is_identifier(text: &str) -> bool {
    (1..=NAME_CHARS_MAX).contains(&text.len())
        && text.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_')
}

type Cx<'a> = Context<'a, FunctionCatalog>;

/// How long an upload waits for its version.
pub(super) const UPLOAD_TTL: Duration = Duration::from_mins(10);

/// Most chunks of an upload: those of the longest source code, cut between characters.
const CHUNKS_MAX: u32 = 51;

/// All functions; they are in tables.
#[data]
#[derive(Default)]
pub struct FunctionCatalog {}

pub enum FunctionsTable {}

impl Table for FunctionsTable {
    const NAME: &'static str = "functions";
    const TAG: u8 = 1;
    type Key = String;
    type Row = StoredFunction;
    const CREDENTIALS: CredentialVisitor<StoredFunction> = Some(|row, visit| {
        for (name, value) in &mut row.secrets {
            visit(&format!("secret {name}"), value);
        }
    });
}

#[data(secret)]
pub struct StoredFunction {
    active: u32,
    /// The retained versions, oldest first.
    versions: Vec<u32>,
    secrets: Vec<(String, String)>,
    events: Vec<Subscribed>,
}

tables! {
    /// The versions by function and number.
    2: pub Versions "versions": (String, u32) => FunctionVersion;
    /// Source code by upload and index.
    3: pub Chunks "chunks": (Id, u32) => String;
    /// How many chunks the uploads without a version have.
    4: pub Uploads "uploads": Id => u32;
}

#[actor("functions.catalog", key = UpstreamCatalogId, tables(FunctionsTable, Versions, Chunks, Uploads))]
impl FunctionCatalog {
    /// Stores a piece of source code. It is removed unless a version names its upload within ten minutes.
    #[command(1)]
    fn store_source_chunk(
        &mut self,
        cx: &mut Context,
        /// Names the source code.
        upload: Id,
        /// Counted from 0.
        index: u32,
        /// At most [`SOURCE_CHUNK_BYTES_MAX`] bytes.
        text: String,
    ) -> Result<(), FunctionError> {
        need(text.len() <= SOURCE_CHUNK_BYTES_MAX && index < CHUNKS_MAX, "source", "fewer bytes")?;
        let is_next = cx.get::<Uploads>(&upload).unwrap_or(0) == index;
        if !is_next || cx.get::<Chunks>(&(upload, index)).is_some() {
            return Err(FunctionError::Incomplete);
        }

        cx.put::<Chunks>(&(upload, index), &text);
        cx.put::<Uploads>(&upload, &(index + 1));
        if index == 0 {
            cx.wake_at(cx.now() + UPLOAD_TTL, &ExpireUpload(upload));
        }
        Ok(())
    }

    #[command(7, frees_space)]
    fn expire_upload(&mut self, ExpireUpload(upload): ExpireUpload, cx: &mut Context) {
        if let Some(chunks) = cx.get::<Uploads>(&upload) {
            cx.remove::<Uploads>(&upload);
            (0..chunks).for_each(|index| cx.remove::<Chunks>(&(upload, index)));
        }
    }

    #[command(2)]
    fn add_function_version(
        &mut self,
        add: AddFunctionVersion,
        cx: &mut Context,
    ) -> Result<FunctionView, FunctionError> {
        let AddFunctionVersion { name, upload, chunks, settings, is_staged } = add;
        settings.check(&name)?;
        if cx.get::<Uploads>(&upload) != Some(chunks) {
            return Err(FunctionError::Incomplete);
        }
        let mut function = match find(&name, cx) {
            Ok(function) => function,
            Err(_) if cx.scan_all::<FunctionsTable>(FUNCTIONS_MAX).len() == FUNCTIONS_MAX => {
                return Err(FunctionError::Full);
            }
            Err(_) => {
                StoredFunction { active: 1, versions: vec![], secrets: vec![], events: vec![] }
            }
        };

        let version = function.versions.last().map_or(1, |it| it + 1);
        let row = FunctionVersion { version, created_at: cx.now(), upload, chunks, settings };
        cx.remove::<Uploads>(&upload);
        cx.put::<Versions>(&(name.clone(), version), &row);
        let is_staged = is_staged && !probe::mutant!(StagedVersionActivated);
        let active = if is_staged { function.active } else { version };
        if let Some(oldest) = function.displaced(Some(active)) {
            function.versions.retain(|it| *it != oldest);
            remove_version(&name, oldest, cx);
        }
        function.versions.push(version);
        cx.put::<FunctionsTable>(&name, &function);
        self.activate_function(cx, name, active)
    }

    /// Adds a version, unless that would remove a pinned one.
    #[command(8)]
    fn add_unless_pinned(
        &mut self,
        cx: &mut Context,
        add: AddFunctionVersion,
        /// The versions that upstreams name: at most one for each of their servers.
        pinned: Vec<u32>,
    ) -> Result<VersionAddition, FunctionError> {
        if let Ok(function) = find(&add.name, cx)
            && let Some(oldest) = function.displaced(add.is_staged.then_some(function.active))
            && pinned.contains(&oldest)
        {
            return Ok(VersionAddition::Pinned(oldest));
        }
        self.add_function_version(add, cx).map(VersionAddition::Added)
    }

    /// Makes a version the active one: it holds on all nodes within a second.
    #[command(3, frees_space, json)]
    fn activate_function(
        &mut self,
        cx: &mut Context,
        /// The function, at most 63 characters.
        name: String,
        /// Which version.
        version: u32,
    ) -> Result<FunctionView, FunctionError> {
        let function = find(&name, cx)?;
        let mut names = find_version(&name, version, cx)?.settings.events;
        names.sort();
        names.dedup();

        let subscribe = |name| {
            let before = function.events.iter().find(|it| it.name == name);
            Subscribed { since: before.map_or(cx.now(), |it| it.since), name }
        };
        let events = names.into_iter().map(subscribe).collect();
        let function = StoredFunction { active: version, events, ..function };
        cx.put::<FunctionsTable>(&name, &function);
        Ok(function.view(name))
    }

    /// Deletes a function with its versions and secrets. A repeat changes nothing.
    #[command(4, frees_space, json)]
    fn delete_function(
        &mut self,
        cx: &mut Context,
        /// Its name, at most 63 characters.
        name: String,
    ) {
        if let Ok(function) = find(&name, cx) {
            for version in function.versions {
                remove_version(&name, version, cx);
            }
            cx.remove::<FunctionsTable>(&name);
        }
    }

    #[command(5)]
    fn set_function_secret(
        &mut self,
        it: SetFunctionSecret,
        cx: &mut Context,
    ) -> Result<(), FunctionError> {
        let mut function = find(&it.name, cx)?;
        need(is_identifier(&it.secret), "secret", IDENTIFIER)?;
        need(!is_sealed(&it.value), "value", "a text that is not sealed")?;
        function.secrets.retain(|other| other.0 != it.secret);
        function.secrets.push((it.secret, it.value));
        function.secrets.sort();
        // Locked values are longer than they were, and must not keep each other from being replaced.
        let open = function.secrets.iter().filter(|it| !is_sealed(&it.1));
        let bytes: usize = open.map(|it| it.1.len()).sum();
        need(
            bytes <= SETTINGS_BYTES_MAX && function.secrets.len() <= NAMES_MAX,
            "value",
            &format!(
                "room: a function has {NAMES_MAX} secrets of {SETTINGS_BYTES_MAX} bytes in all"
            ),
        )?;
        cx.put::<FunctionsTable>(&it.name, &function);
        Ok(())
    }

    /// Deletes a secret. A repeat changes nothing.
    #[command(6, frees_space, json)]
    fn delete_function_secret(
        &mut self,
        cx: &mut Context,
        /// The function, at most 63 characters.
        name: String,
        /// The name of the secret, at most 63 characters.
        secret: String,
    ) -> Result<(), FunctionError> {
        let mut function = find(&name, cx)?;
        function.secrets.retain(|other| other.0 != secret);
        cx.put::<FunctionsTable>(&name, &function);
        Ok(())
    }

    /// Asks for all functions.
    #[query(1, json)]
    fn list_functions(&self, cx: &Context) -> FunctionList {
        let all = cx.scan_all::<FunctionsTable>(FUNCTIONS_MAX).into_iter();
        FunctionList { functions: all.map(|(name, it)| it.view(name)).collect() }
    }

    /// Asks for the versions of a function that are kept.
    #[query(2, json)]
    fn list_function_versions(
        &self,
        cx: &Context,
        /// Its name, at most 63 characters.
        name: String,
    ) -> Result<FunctionVersions, FunctionError> {
        let versions = find(&name, cx)?.versions.into_iter().map(|it| find_version(&name, it, cx));
        Ok(FunctionVersions { items: versions.collect::<Result<_, _>>()? })
    }

    /// Reads all that a node needs to run a function but its source code. Never leaves the cluster.
    #[query(3)]
    fn load_function(
        &self,
        cx: &Context,
        /// Its name, at most 63 characters.
        name: String,
        /// The active version when not given.
        version: Option<u32>,
    ) -> Result<LoadedFunction, FunctionError> {
        let StoredFunction { active, secrets, .. } = find(&name, cx)?;
        let version = find_version(&name, version.unwrap_or(active), cx)?;
        Ok(LoadedFunction { version, secrets })
    }

    /// Reads a piece of source code.
    #[query(4)]
    fn read_source_chunk(
        &self,
        cx: &Context,
        /// Names the source code.
        upload: Id,
        index: u32,
    ) -> Result<String, FunctionError> {
        cx.get::<Chunks>(&(upload, index)).ok_or(FunctionError::Unknown)
    }
}

impl StoredFunction {
    /// The version that a further one removes: the oldest but `spared`.
    fn displaced(&self, spared: Option<u32>) -> Option<u32> {
        let oldest = self.versions.iter().copied().find(|it| Some(*it) != spared);
        oldest.filter(|_| self.versions.len() >= VERSIONS_MAX)
    }

    fn view(self, name: String) -> FunctionView {
        FunctionView {
            name,
            active_version: self.active,
            last_version: self.versions.last().copied().unwrap_or(self.active),
            secrets: self.secrets.into_iter().map(|it| it.0).collect(),
            events: self.events,
        }
    }
}

fn find(name: &String, cx: &Cx<'_>) -> Result<StoredFunction, FunctionError> {
    is_name(name).then(|| cx.get::<FunctionsTable>(name)).flatten().ok_or(FunctionError::Unknown)
}

fn find_version(name: &str, version: u32, cx: &Cx<'_>) -> Result<FunctionVersion, FunctionError> {
    cx.get::<Versions>(&(name.to_owned(), version)).ok_or(FunctionError::Unknown)
}

fn remove_version(name: &str, version: u32, cx: &mut Cx<'_>) {
    let row = find_version(name, version, cx).expect("its function names it");
    (0..row.chunks).for_each(|index| cx.remove::<Chunks>(&(row.upload, index)));
    cx.remove::<Versions>(&(name.to_owned(), version));
}

// Upload and download of source code, which is larger than a command.

/// A version cannot be deployed.
pub const REFUSED: ProblemClass = ProblemClass { status: 422, code: "function_refused" };

/// Stores source code as the upload of a version, and adds that.
/// Fails with [`REFUSED`] if an upstream names the version that this one would remove.
pub async fn deploy(
    mut add: AddFunctionVersion,
    mut source: &str,
    cx: &RequestContext,
) -> Result<FunctionView, Problem> {
    let expected = format!("1 to {SOURCE_BYTES_MAX} bytes");
    need((1..=SOURCE_BYTES_MAX).contains(&source.len()), "source", &expected)
        .map_err(FunctionError::from)?;
    while !source.is_empty() {
        let (text, rest) = source.split_at(source.floor_char_boundary(SOURCE_CHUNK_BYTES_MAX));
        let chunk = StoreSourceChunk { upload: add.upload, index: add.chunks, text: text.into() };
        cx.call(&UpstreamCatalogId::ONLY, &chunk).await?;
        (add.chunks, source) = (add.chunks + 1, rest);
    }
    let pins = pins(&add.name, cx).await?;
    let guarded = AddUnlessPinned { add, pinned: pins.keys().copied().collect() };
    match cx.call(&UpstreamCatalogId::ONLY, &guarded).await? {
        VersionAddition::Added(function) => Ok(function),
        VersionAddition::Pinned(version) => Err(REFUSED.because(format!(
            "A new version would remove version {version}, which the upstream {} names. Change that upstream first.",
            pins[&version]
        ))),
    }
}

/// The versions of a function that upstreams name, each with one of those upstreams.
async fn pins(name: &str, cx: &RequestContext) -> Result<BTreeMap<u32, String>, Problem> {
    let (prefix, mut pins) = (format!("{FUNCTION_SCHEME}{name}:"), BTreeMap::new());
    let all = cx.ask(&UpstreamCatalogId::ONLY, &ListUpstreams {}).await?;
    for stored in all.upstreams {
        let servers = stored.upstream.servers.iter();
        for version in servers.filter_map(|it| it.url.strip_prefix(&prefix)?.parse::<u32>().ok()) {
            pins.insert(version, stored.upstream.name.clone());
        }
    }
    Ok(pins)
}

/// Reads the source code of a version. Fails with [`FunctionError::Unknown`] if it has just been removed.
pub async fn read_source(
    version: &FunctionVersion,
    cx: &RequestContext,
) -> Result<String, Problem> {
    let mut source = String::new();
    for index in 0..version.chunks {
        source += &cx
            .ask(&UpstreamCatalogId::ONLY, &ReadSourceChunk { upload: version.upload, index })
            .await?;
    }
    Ok(source)
}
