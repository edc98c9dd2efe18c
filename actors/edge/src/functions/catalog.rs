//! Catalog entity: functions with their versions, secrets and source code.

use std::collections::BTreeMap;
use std::time::Duration;

use entity::builtin::prelude::*;
use entity::sealing::{Credentials, is_sealed};

use crate::functions::types::{
    AddFunctionVersion, ExpireUpload, FUNCTIONS_MAX, FunctionError, FunctionList, FunctionVersion,
    FunctionVersions, FunctionView, IDENTIFIER, LoadedFunction, NAMES_MAX, SETTINGS_BYTES_MAX,
    SOURCE_BYTES_MAX, SOURCE_CHUNK_BYTES_MAX, SetFunctionSecret, Subscribed, VERSIONS_MAX,
    VersionAddition, is_identifier,
};
use crate::syntax::{is_name, need};
use crate::upstreams::api::{CatalogId, FUNCTION_SCHEME, ListUpstreams};

type Cx<'a> = Context<'a, FunctionCatalog>;

/// How long an upload waits for its version.
pub(super) const UPLOAD_TTL: Duration = Duration::from_mins(10);

/// Most chunks of an upload: those of the longest source code, cut between characters.
const CHUNKS_MAX: u32 = 51;

/// All functions; they are in tables.
#[data]
#[derive(Default)]
pub struct FunctionCatalog {}

/// The functions by name.
pub(super) enum Functions {}

impl Table for Functions {
    const NAME: &'static str = "functions";
    const TAG: u8 = 1;
    type Key = String;
    type Row = StoredFunction;
    const CREDENTIALS: Credentials<StoredFunction> = Some(|row, visit| {
        for (name, value) in &mut row.secrets {
            visit(&format!("secret {name}"), value);
        }
    });
}

#[data(secret)]
pub(super) struct StoredFunction {
    active: u32,
    /// Those that are kept, oldest first.
    versions: Vec<u32>,
    secrets: Vec<(String, String)>,
    events: Vec<Subscribed>,
}

tables! {
    /// The versions by function and number.
    2: pub(super) Versions "versions": (String, u32) => FunctionVersion;
    /// Source code by upload and index.
    3: pub(super) Chunks "chunks": (Id, u32) => String;
    /// How many chunks the uploads without a version have.
    4: pub(super) Uploads "uploads": Id => u32;
}

#[actor("functions.catalog", key = CatalogId, tables(Functions, Versions, Chunks, Uploads))]
impl FunctionCatalog {
    /// Stores a piece of source code. It is removed unless a version names its upload within ten minutes.
    #[command(1)]
    fn store_source_chunk(
        &mut self,
        cx: &mut Context,
        /// Names the source code.
        upload: Id,
        /// Which piece, from 0.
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
            Err(_) if cx.scan_all::<Functions>(FUNCTIONS_MAX).len() == FUNCTIONS_MAX => {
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
        cx.put::<Functions>(&name, &function);
        self.handle(ActivateFunction { name, version: active }, cx)
    }

    /// Adds a version, unless that would remove a pinned one.
    #[command(8)]
    fn add_unless_pinned(
        &mut self,
        cx: &mut Context,
        /// The new version.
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
        self.handle(add, cx).map(VersionAddition::Added)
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
        cx.put::<Functions>(&name, &function);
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
            cx.remove::<Functions>(&name);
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
        cx.put::<Functions>(&it.name, &function);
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
        cx.put::<Functions>(&name, &function);
        Ok(())
    }

    /// Asks for all functions.
    #[query(1, json)]
    fn list_functions(&self, cx: &Context) -> FunctionList {
        let all = cx.scan_all::<Functions>(FUNCTIONS_MAX).into_iter();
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

    /// Asks for all that a node needs to run a function but its source code. Never leaves the cluster.
    #[query(3)]
    fn load_function(
        &self,
        cx: &Context,
        /// Its name, at most 63 characters.
        name: String,
        /// Which version; the active one when not given.
        version: Option<u32>,
    ) -> Result<LoadedFunction, FunctionError> {
        let StoredFunction { active, secrets, .. } = find(&name, cx)?;
        let version = find_version(&name, version.unwrap_or(active), cx)?;
        Ok(LoadedFunction { version, secrets })
    }

    /// Asks for a piece of source code.
    #[query(4)]
    fn read_source_chunk(
        &self,
        cx: &Context,
        /// Names the source code.
        upload: Id,
        /// Which piece.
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
    is_name(name).then(|| cx.get::<Functions>(name)).flatten().ok_or(FunctionError::Unknown)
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
///
/// # Errors
///
/// [`FunctionError`], or [`REFUSED`] if an upstream names the version that this one would remove.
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
        cx.call(&CatalogId::ONLY, &chunk).await?;
        (add.chunks, source) = (add.chunks + 1, rest);
    }
    let pins = pins(&add.name, cx).await?;
    let guarded = AddUnlessPinned { add, pinned: pins.keys().copied().collect() };
    match cx.call(&CatalogId::ONLY, &guarded).await? {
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
    let all = cx.ask(&CatalogId::ONLY, &ListUpstreams {}).await?;
    for stored in all.upstreams {
        let servers = stored.upstream.servers.iter();
        for version in servers.filter_map(|it| it.url.strip_prefix(&prefix)?.parse::<u32>().ok()) {
            pins.insert(version, stored.upstream.name.clone());
        }
    }
    Ok(pins)
}

/// Reads the source code of a version.
///
/// # Errors
///
/// [`FunctionError::Unknown`] if it has just been removed.
pub async fn read_source(
    version: &FunctionVersion,
    cx: &RequestContext,
) -> Result<String, Problem> {
    let chunk = async |index| {
        cx.try_ask(&CatalogId::ONLY, &ReadSourceChunk { upload: version.upload, index }).await
    };
    (0..version.chunks).map(chunk).map(|it| Ok(it??)).collect()
}
