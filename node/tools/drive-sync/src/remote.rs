//! The remote drive: requests with retries, the local copy of its tree, and checks of its history.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use boot::world;
use bytes::Bytes;
use client::access::ClusterAccess;
use client::api::ApiError;
use client::transport::{self, ApiTransport, SILENCE_MAX};
use drive::drive::api::{BlockHash, ChangeCursor, DrivePath, FileMode, RevisionId};
use drive::drive::reconcile::{SyncItem, SyncTree, apply, key, subtree};
use entity::{Id, Time};
use indicatif::ProgressBar;
use reqwest::{Method, RequestBuilder};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::error::at;
use crate::scan::{MODE_BITS, item_of};
use crate::state::FOLDER;
use crate::{SyncError, SyncedFolder};

/// How often a request is sent at most. With the pauses between, about half a minute.
const TRIES_MAX: u32 = 14;

/// The first pause between two tries. Each is twice the one before.
const PAUSE_MIN: Duration = Duration::from_millis(50);

const PAUSE_MAX: Duration = Duration::from_secs(4);

/// The slowest line for which the time of a request is enough, in bytes per second.
const RATE_MIN: u64 = 32 << 10;

/// Counters of network traffic.
#[derive(Debug, Default)]
pub struct TransferStats {
    /// Requests that were answered.
    pub requests: AtomicU64,
    /// Bytes of the bodies of requests.
    pub sent_bytes: AtomicU64,
    /// Bytes of the bodies of answers.
    pub received_bytes: AtomicU64,
    /// When the last blocks arrived, in microseconds since 1970.
    pub fetched_at: AtomicU64,
}

/// The drive of an account, at any of some nodes.
#[derive(Debug)]
pub(crate) struct DriveClient {
    transport: ApiTransport,
    /// The node that has answered last.
    node: AtomicUsize,
    token: String,
    pub(crate) traffic: TransferStats,
    pub(crate) progress: ProgressBar,
}

#[derive(Deserialize)]
struct DriveProblemBody {
    code: String,
    detail: String,
}

impl DriveClient {
    pub(crate) fn new(access: &ClusterAccess, progress: ProgressBar) -> Result<Self, SyncError> {
        let (transport, token) = (access.transport()?, access.token.clone());
        let (node, traffic) = Default::default();
        Ok(Self { transport, node, token, traffic, progress })
    }

    /// Shows the progress of a transfer of this many bytes.
    pub(crate) fn begin(&self, what: &'static str, bytes: u64) {
        self.progress.reset();
        self.progress.set_length(bytes);
        self.progress.set_message(what);
    }

    /// A request without a body to `/v2/drive/ROUTE`, with the parameters that have a value.
    pub(crate) async fn query<T: DeserializeOwned>(
        &self,
        method: Method,
        route: &str,
        parameters: &[(&str, Option<String>)],
    ) -> Result<T, SyncError> {
        decode(&self.send(method, &with_query(route, parameters), 0, |it| it).await?)
    }

    pub(crate) async fn post<T: DeserializeOwned>(
        &self,
        route: &str,
        body: &impl Serialize,
    ) -> Result<T, SyncError> {
        decode(&self.post_json(route, body).await?)
    }

    pub(crate) async fn post_json(
        &self,
        route: &str,
        body: &impl Serialize,
    ) -> Result<Bytes, SyncError> {
        let body = serde_json::to_vec(body).expect("plain data has a JSON form");
        self.post_bytes(route, "application/json", body.into()).await
    }

    pub(crate) async fn post_bytes(
        &self,
        route: &str,
        media_type: &str,
        body: Bytes,
    ) -> Result<Bytes, SyncError> {
        let fill = |it: RequestBuilder| it.header("content-type", media_type).body(body.clone());
        self.send(Method::POST, route, body.len() as u64, fill).await
    }

    /// Sends a request until it is answered. For each try, `fill` adds the headers, and a body of this many bytes.
    pub(crate) async fn send(
        &self,
        method: Method,
        route: &str,
        bytes: u64,
        fill: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Bytes, SyncError> {
        let (backoff, mut why) = (entity::Backoff::new(PAUSE_MIN, PAUSE_MAX), String::new());
        let (nodes, path) = (self.transport.nodes(), format!("/v2/drive/{route}"));
        for retries in 0..TRIES_MAX {
            let node = self.node.load(Relaxed);
            let request = self.transport.request(node, method.clone(), &path)?;
            why = match self.attempt(fill(request.bearer_auth(&self.token)), bytes).await {
                Ok((200..300, answer)) => return Ok(answer),
                Ok((status @ (429 | 502..=504), answer)) => {
                    // A proxy answers in a form of its own.
                    let code =
                        decode(&answer).map(|it: DriveProblemBody| format!(" ({})", it.code));
                    let code = code.unwrap_or_default();
                    format!("{} answers with status {status}{code}", nodes[node])
                }
                Ok((status, answer)) => {
                    let DriveProblemBody { code, detail } = decode(&answer)?;
                    return Err(SyncError::Refused { status, code, detail });
                }
                Err(ApiError::Unavailable { last, .. }) => format!("{}: {last}", nodes[node]),
                Err(error) => {
                    // The next run of `--watch` tries another node.
                    self.node.store((node + 1) % nodes.len(), Relaxed);
                    return Err(error.into());
                }
            };
            self.node.store((node + 1) % nodes.len(), Relaxed);
            sleep(backoff.delay(retries) / 2 + backoff.fully_jittered(retries, world::chance()))
                .await;
        }
        Err(SyncError::Unreachable(why))
    }

    async fn attempt(&self, request: RequestBuilder, sent: u64) -> Result<(u16, Bytes), ApiError> {
        let late = |_elapsed| ApiError::Unavailable {
            what: "the drive".to_owned(),
            last: "no answer came in time".to_owned(),
        };
        let limit = SILENCE_MAX.max(Duration::from_secs(sent / RATE_MIN));
        let sending = timeout(limit, Box::pin(transport::exchange(request)));
        let (_, answer) = sending.await.map_err(late)??;
        let (status, body) = (answer.status().as_u16(), transport::read(answer).await?);
        self.traffic.requests.fetch_add(1, Relaxed);
        self.traffic.sent_bytes.fetch_add(sent, Relaxed);
        self.traffic.received_bytes.fetch_add(body.len() as u64, Relaxed);
        Ok((status, body))
    }
}

/// A route with the parameters that have a value.
pub(crate) fn with_query(route: &str, parameters: &[(&str, Option<String>)]) -> String {
    let given = parameters.iter().filter_map(|(name, it)| Some((name, it.as_ref()?)));
    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish();
    format!("{route}?{query}")
}

pub(crate) fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, SyncError> {
    serde_json::from_slice(if body.is_empty() { b"null" } else { body })
        .map_err(|it| SyncError::Answer(it.to_string()))
}

// The device's copy of the tree of the drive: listed once, then kept up by the changes.

/// Most pages of changes before a pass. A drive keeps a tenth of that.
const PAGES_MAX: usize = 1_000;

/// Changes in a second from which the drive counts as busy.
const BUSY_CHANGES_MIN: usize = 100;

/// Longest wait for a busy drive.
const GATHER_MAX: Duration = Duration::from_secs(30);

#[derive(Deserialize)]
pub(crate) struct RemoteEntryBody {
    #[serde(rename = "entry")]
    pub(crate) id: Id,
    pub(crate) path: DrivePath,
    pub(crate) file: Option<RemoteFileBody>,
    mode: Option<FileMode>,
    pub(crate) is_shared: bool,
}

#[derive(Deserialize)]
pub(crate) struct RemoteFileBody {
    pub(crate) revision: RevisionId,
    content: BlockHash,
    size: u64,
    modified_at: Time,
}

#[derive(Deserialize)]
struct RemoteListingBody {
    items: Vec<RemoteEntryBody>,
    next: Option<String>,
    changes: ChangeCursor,
}

#[derive(Deserialize)]
pub(crate) struct ChangePage {
    pub(crate) items: Vec<RemoteChangeBody>,
    pub(crate) next: ChangeCursor,
    pub(crate) has_more: bool,
    latest: ChangeCursor,
}

#[derive(Deserialize)]
pub(crate) struct RemoteChangeBody {
    path: DrivePath,
    entry: Option<RemoteEntryBody>,
    is_tree: bool,
}

impl SyncedFolder {
    /// Brings the copy up to date. It takes one request if nothing has changed.
    pub(crate) async fn pull(&mut self) -> Result<(), SyncError> {
        let known = self.state.cursor;
        for _ in 0..PAGES_MAX {
            match self.pull_page().await {
                Ok(true) => return self.check_history().await,
                Ok(false) => {}
                Err(error) if error.is("drive_cursor_expired") => self.list_again(known),
                Err(error) if error.is("drive_path_unknown") => {
                    let root = &self.state.root;
                    if self.state.base.files() > 0 && !self.is_history_lost().await? {
                        return Err(SyncError::Setup(format!(
                            "{root} is gone from the drive; put it back. Nothing was deleted"
                        )));
                    }
                    self.create_root().await?;
                }
                Err(error) => {
                    // Pages show the present, which lies beyond their cursor and may yet be lost.
                    if self.state.cursor != known {
                        self.list_again(known);
                    }
                    return Err(error);
                }
            }
        }
        Err(SyncError::Changing)
    }

    /// Waits while many changes keep arriving in the drive, for at most `limit`. An error is left to the next pull.
    pub(crate) async fn await_quiet(&self, limit: Duration) {
        let Some(mut cursor) = self.state.cursor else { return };
        for _ in 0..limit.min(GATHER_MAX).as_secs() {
            let Ok(page) = self.changes(cursor, 0).await else { return };
            if page.items.len() < BUSY_CHANGES_MIN {
                return;
            }
            cursor = page.latest;
            sleep(Duration::from_secs(1)).await;
        }
    }

    /// Creates the folder in the drive. A private one stays so on the devices that have the folder above it.
    async fn create_root(&self) -> Result<(), SyncError> {
        let (folder, root) = (&self.options.folder, DrivePath::default());
        let mode = item_of(&root, &fs::metadata(folder).map_err(at(folder))?).special_mode();
        self.create_folder(&root, mode, None).await.map(drop)
    }

    /// Gives the copy up. The new listing does not prove that the drive has gone through the `known` cursor.
    fn list_again(&mut self, known: Option<ChangeCursor>) {
        self.scope.widen();
        (self.state.unproved, self.state.cursor) = (self.state.unproved.or(known), None);
    }

    /// A request without a body about the drive or share of this folder.
    pub(crate) async fn query<T: DeserializeOwned>(
        &self,
        method: Method,
        route: &str,
        given: &[(&str, Option<String>)],
    ) -> Result<T, SyncError> {
        let share = [("share", self.state.share.map(|it| it.to_string()))];
        self.remote.query(method, route, &[given, &share].concat()).await
    }

    pub(crate) async fn changes(
        &self,
        cursor: ChangeCursor,
        wait_seconds: u32,
    ) -> Result<ChangePage, SyncError> {
        let given = [
            ("path", self.state.root.to_string()),
            ("cursor", cursor.to_string()),
            ("wait_seconds", wait_seconds.to_string()),
        ];
        self.query(Method::GET, "changes", &given.map(|(name, it)| (name, Some(it)))).await
    }

    /// Applies a page of changes, and returns whether the copy is the drive as it was at one moment.
    async fn pull_page(&mut self) -> Result<bool, SyncError> {
        let Some(cursor) = self.state.cursor else {
            self.scope.widen();
            let (tree, cursor) = self.list(&self.state.root).await?;
            self.check_root().await?;
            (self.state.remote, self.state.cursor, self.is_dirty) = (tree, Some(cursor), true);
            return Ok(false);
        };
        let (page, mut trees) = (self.changes(cursor, 0).await?, Vec::new());
        if page.items.iter().any(|it| key(&it.path) == key(&self.state.root)) {
            self.check_root().await?;
        }
        if !std::mem::replace(&mut self.state.has_modes, true) {
            self.scope.widen();
            if self.state.base.files() > 0 {
                self.list_again(Some(cursor));
                return Ok(false);
            }
        }
        self.is_dirty |= page.next != cursor;
        self.state.cursor = Some(page.next);
        for RemoteChangeBody { path, entry, is_tree } in page.items {
            let (relative, item) =
                (self.relative(&path)?, entry.map(|it| self.item(&it)).transpose()?);
            self.scope.add(&key(&relative));
            apply(&mut self.state.remote, &relative, item, is_tree);
            trees.extend(is_tree.then_some(path));
        }
        for folder in &trees {
            match self.list(folder).await {
                // The folder has moved or is gone, which a later change reports.
                Err(error) if error.is("drive_path_unknown") || error.is("drive_not_folder") => {}
                listed => self.state.remote.extend(listed?.0),
            }
        }
        Ok(!page.has_more && trees.is_empty())
    }

    /// Refuses another folder that has taken the path: the files of the old one would seem deleted, and it may be shared.
    async fn check_root(&mut self) -> Result<(), SyncError> {
        let root = &self.state.root;
        let given = [("path", Some(root.to_string()))];
        let found: RemoteEntryBody = self.query(Method::GET, "entry", &given).await?;
        let entry = Some(found.id);
        let is_other = self.state.root_entry != entry && self.state.base.files() > 0;
        if is_other && (found.is_shared || !self.is_history_lost().await?) {
            return Err(SyncError::Setup(format!(
                "{root} is another folder than before; put the old one back, or delete {FOLDER}/state.json to merge with this one"
            )));
        }
        self.state.root_entry = entry;
        Ok(())
    }

    /// Lists all that is below a folder of the drive, with the cursor for later changes.
    async fn list(&self, folder: &DrivePath) -> Result<(SyncTree, ChangeCursor), SyncError> {
        let (mut items, mut cursor, mut changes) = (Vec::new(), None, None);
        loop {
            let given = [
                ("path", Some(folder.to_string())),
                ("is_recursive", Some("true".to_owned())),
                ("cursor", cursor),
            ];
            let page: RemoteListingBody = self.query(Method::GET, "entries", &given).await?;
            for entry in page.items {
                let item = self.item(&entry)?;
                items.extend((!item.path.is_root()).then(|| (key(&item.path), item)));
            }
            let first = *changes.get_or_insert(page.changes);
            cursor = page.next;
            if cursor.is_none() {
                // A map that is built at once needs no searches, and has full nodes.
                return Ok((items.into_iter().collect(), first));
            }
        }
    }

    fn item(&self, entry: &RemoteEntryBody) -> Result<SyncItem, SyncError> {
        let mut item = SyncItem {
            path: self.relative(&entry.path)?,
            id: Some(entry.id),
            mode: entry.mode.map(|it| FileMode::new(it.bits() & MODE_BITS)),
            // Only the owner gets this field.
            is_shared: entry.is_shared || self.state.share.is_some(),
            ..SyncItem::default()
        };
        if let Some(RemoteFileBody { revision, content, size, modified_at }) = entry.file {
            item = SyncItem {
                content: Some(content),
                revision: Some(revision),
                size,
                modified_at,
                ..item
            };
        }
        Ok(item)
    }

    fn relative(&self, path: &DrivePath) -> Result<DrivePath, SyncError> {
        path.within(&self.state.root)
            .ok_or_else(|| SyncError::Answer(format!("{path} is outside of the folder")))
    }

    /// The path in the drive.
    pub(crate) fn absolute(&self, path: &DrivePath) -> Result<DrivePath, SyncError> {
        self.state.root.concat(path).map_err(|it| SyncError::Setup(it.to_string()))
    }
}

// Checks that the drive still has the history on which the base rests. A cluster that was put back from a copy has not.

#[derive(Deserialize)]
struct DriveHistoryBody {
    is_known: bool,
}

#[derive(Deserialize)]
struct RevisionListBody {
    items: Vec<RevisionBody>,
}

#[derive(Deserialize)]
struct RevisionBody {
    content: BlockHash,
}

impl SyncedFolder {
    /// Takes from the base whatever the drive cannot prove. As a rule the pull has proved it all, and no request is needed.
    async fn check_history(&mut self) -> Result<(), SyncError> {
        if self.state.unproved.is_none() && self.state.uploaded.is_empty() {
            return Ok(());
        }
        let items = self.scope.roots().flat_map(|it| self.state.remote.range(subtree(it)));
        let shown: BTreeSet<_> = items.filter_map(|it| it.1.revision).collect();
        let unseen = self.state.uploaded.iter().filter(|it| !shown.contains(&it.0));
        let cursors = unseen.clone().filter_map(|it| it.1).chain(self.state.unproved);
        let cursors: BTreeMap<_, _> = cursors.map(|it| (it.to_string(), it)).collect();
        self.state.base.distrust(&unseen.filter(|it| it.1.is_none()).map(|it| it.0).collect());
        for cursor in cursors.into_values() {
            if !self.is_in_history(cursor).await? {
                self.rebase().await?;
                break;
            }
        }
        (self.state.unproved, self.state.uploaded, self.is_dirty) = (None, Vec::new(), true);
        Ok(())
    }

    /// Whether the drive has lost changes that the last pull had seen.
    pub(crate) async fn is_history_lost(&self) -> Result<bool, SyncError> {
        let Some(cursor) = self.state.unproved.or(self.state.cursor) else { return Ok(false) };
        Ok(!self.is_in_history(cursor).await?)
    }

    async fn is_in_history(&self, cursor: ChangeCursor) -> Result<bool, SyncError> {
        let given = [("cursor", Some(cursor.to_string()))];
        Ok(self.query::<DriveHistoryBody>(Method::GET, "history", &given).await?.is_known)
    }

    async fn rebase(&mut self) -> Result<(), SyncError> {
        self.scope.widen();
        let mut base = self.state.base.clone();
        for (path, content) in base.rebase(&self.state.remote) {
            let given = [("path", Some(self.absolute(&path)?.to_string()))];
            match self.query::<RevisionListBody>(Method::GET, "revisions", &given).await {
                Ok(all) if all.items.iter().any(|it| it.content == content) => {
                    base.trust(&path, content);
                }
                Err(error) if error.is_general() => return Err(error),
                // The path stays a conflict, which keeps both versions.
                Ok(_) | Err(_) => {}
            }
        }
        (self.state.base, self.summary.is_history_lost) = (base, true);
        Ok(())
    }
}
