//! Restore: the first founder of a new cluster verifies a backup, and imports its rows and then its blobs. The others wait.
//!
//! The stage is in the meta group, and every step can be repeated, so a restore continues after a restart.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use base::accounts::api::{Account, ForceClose, UserId};
use base::api_keys::api::{DeleteApiKey, Keyring, KeyringId};
use blob_store::{BlobName, BlobSource, BlobStore};
use boot::assembly::{DataDirIdentity, FoundingParameters, RestoreMarker};
use boot::secret::ClusterSecret;
use boot::world;
use cluster::backup::{BrokenLink, ConsistentCut};
use cluster::executor::EventGap;
use cluster::meta::application::InheritCatalog;
use cluster::meta::backups::{RestoreStage, SetRestore};
use cluster::meta::entity::SetPause;
use cluster::meta::splits::{BeginSplit, EndSplit};
use cluster::record::{Record, RowWrite};
use cluster::recovery::ADVICE;
use cluster::slots::ShardId;
use cluster::storage::entity_of;
use cluster::transport::NodeId;
use config::{Config, SettingError};
use entity::application::ApplicationCatalog;
use entity::kind::tag_of;
use entity::transaction::EntityRowType;
use entity::{Data, Id, Key, Kind, Problem, Refusal, Release, Time};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use runtime::backup::import::{self, ShardImporter};
use runtime::client::Client;
use runtime::meta;
use tokio::runtime::Builder;
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep, timeout};

use crate::archive::{Archive, CHUNKS_AT_ONCE, unless_damaged};
use crate::capture::BackupExtras;
use crate::manifest::Manifest;
use crate::problems::{
    DAMAGED, FOLDER_FAILED, NAME_IN_USE, NOT_FOUND, PEERS_DIFFER, TARGET_FAILED, retry,
    store_missing, unavailable,
};
use crate::recover::write::raised;
use crate::rows::{blob_of, is_of_store};
use crate::settings::BackupSettings;
use crate::verification::{lost_ends, with_alternative};

/// The founder that reads the backup.
const IMPORTER: NodeId = NodeId(1);

/// The folder of a node's rows.
const ROWS: &str = "rows";

/// Pause before a request to the meta group is retried.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Shards and blobs that are imported at once. Each waits for syncs most of the time.
const SHARDS_AT_ONCE: usize = 4;
const BLOBS_AT_ONCE: usize = 16;

/// Timeout for listing the backups in the schedule's target.
const LISTING_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub struct RestoreRequest {
    /// A folder, or `s3://bucket/prefix`.
    pub target: String,
    /// The latest moment to restore.
    pub until: Option<Time>,
    /// Whether to continue without blobs that the backup has lost.
    pub skip_lost_blobs: bool,
    /// A file with the age identity of an encrypted backup.
    pub identity: Option<PathBuf>,
    /// Whether the new cluster begins paused.
    pub is_paused: bool,
    /// Whether accounts and keys come back that were deleted after the moment.
    pub undoes_deletions: bool,
}

impl RestoreRequest {
    /// Whether a data folder is empty, or has this very restore: the line that began it may start the node again.
    pub fn fits(&self, stamp: &DataDirIdentity) -> bool {
        let begun = stamp.founding.as_ref().and_then(|it| it.restore.as_ref());
        stamp.number.is_none()
            || begun.is_some_and(|it| {
                (&it.target, it.until, it.undoes_deletions)
                    == (&self.target, self.until, self.undoes_deletions)
            })
    }
}

/// The restore of one node.
pub struct Restorer<'a> {
    settings: BackupSettings,
    config: &'a Config,
    secret: &'a ClusterSecret,
    request: Option<&'a RestoreRequest>,
    report: &'a dyn Fn(&str),
    /// Whether the node has never run.
    is_first_start: bool,
    verified: OnceCell<VerifiedBackup>,
}

/// A backup whose rows were all read once.
struct VerifiedBackup {
    moment: RestorePoint,
    extras: BackupExtras,
    cut: ConsistentCut,
    blobs: BTreeSet<BlobName>,
    deletions: LaterDeletions,
}

impl<'a> Restorer<'a> {
    /// Without a request it only resumes an interrupted restore. `report` receives the progress.
    pub fn new(
        config: &'a Config,
        secret: &'a ClusterSecret,
        request: Option<&'a RestoreRequest>,
        report: &'a dyn Fn(&str),
    ) -> Result<Self, SettingError> {
        let settings = BackupSettings::read(config)?;
        let is_first_start = !config.data.join(ROWS).exists();
        Ok(Self {
            settings,
            config,
            secret,
            request,
            report,
            is_first_start,
            verified: OnceCell::new(),
        })
    }

    /// Chooses the moment, verifies its rows, and has a founding restore it. Blocks.
    ///
    /// On failure nothing has changed: the backup is missing, damaged or incompatible with this program.
    pub fn prepare(
        &self,
        founding: &mut FoundingParameters,
        program: Option<&ApplicationCatalog>,
    ) -> Result<(), Problem> {
        let Some(RestoreRequest { target, until, is_paused, undoes_deletions, .. }) =
            self.request.cloned()
        else {
            return Ok(());
        };
        if let Some(it) = founding.founders.iter().find(|it| it.release < Release::NEWEST.0) {
            let why = format!("{} runs an older release. Restore with one on all peers.", it.name);
            return Err(PEERS_DIFFER.because(why));
        }
        let runtime = Builder::new_current_thread().enable_all().build();
        runtime.map_err(|it| TARGET_FAILED.because(it.to_string()))?.block_on(async {
            let archive = self.open(&target)?;
            let at = RestorePoint::latest(&archive, &target, until).await?;
            if let Some(until) = until.filter(|it| *it > at) {
                tracing::warn!(%until, %at, "no backup covers --until; restoring the latest moment before it");
            }
            for lost in lost_ends(&archive).await? {
                tracing::warn!(manifest = %lost.path(), "backup_damaged: the target has lost the last backups of a chain");
            }
            let verified = self.verified(&archive, at, undoes_deletions).await;
            let VerifiedBackup { moment, deletions, .. } = match verified {
                Err(it) if it.class == DAMAGED => return Err(with_alternative(&archive, at, it).await),
                verified => verified?,
            };
            ApplicationCatalog::check(program, moment.manifest.application.as_ref()).map_err(|it| it.problem())?;
            deletions.log();
            founding.shards = moment.founded();
            // Positions of any other cluster have another epoch, also if it is restored from the same backup.
            let incarnation = world::chance().max(2);
            founding.restore = Some(RestoreMarker { target, until, at, incarnation, is_paused, undoes_deletions });
            Ok(())
        })
    }

    /// Checks that a node which requests a pause gets one. No restore begins before all founders have passed this.
    ///
    /// Fails if the first peer has begun the restore without a pause.
    pub fn check(&self, founding: Option<&FoundingParameters>) -> Result<(), Problem> {
        let is_paused = founding.and_then(|it| it.restore.as_ref()).is_some_and(|it| it.is_paused);
        if self.request.is_some_and(|it| it.is_paused) && !is_paused {
            return Err(PEERS_DIFFER.because(
                "The first peer has begun this restore without --paused. Empty all data folders, and start all peers with it.",
            ));
        }
        Ok(())
    }

    /// Returns when the shards have their rows.
    pub async fn rows(&self, client: &Client, restoring: &RestoreMarker) -> Result<(), Problem> {
        if self.is_first_start {
            self.warn_of_foreign_target().await;
        }
        let import = async |archive: Archive| {
            // A founder that started later would find a cluster that serves, and refuse to restore over it.
            let mut metadata_updates = client.router().metadata_updates();
            let have_started = metadata_updates
                .wait_for(|it| it.cluster.incarnation > 0 && it.starts.len() == it.nodes.len());
            have_started.await.map(drop).map_err(unavailable)?;
            let verified =
                self.verified(&archive, restoring.at, restoring.undoes_deletions).await?;
            if restoring.is_paused {
                let pause = SetPause { is_paused: true };
                let set = async || meta::once(client.router(), "pause", &pause).await;
                retry(async || set().await.map_err(unavailable)).await?;
            }
            verified.extras.unpack(&self.config.data).map_err(|error| {
                FOLDER_FAILED.because(format!("{}: {error}", self.config.data.display()))
            })?;
            let moment = &verified.moment;
            if let Some(catalog) = moment.manifest.application.clone() {
                let inherit = InheritCatalog { catalog };
                let set = async || meta::once(client.router(), "catalog", &inherit).await;
                retry(async || set().await.map_err(unavailable)).await?;
            }
            repeat_splits(client, moment.shards.len(), &moment.manifest.splits).await?;
            let chunks = moment.chunk_count(moment.shard_ids());
            let progress = ProgressReporter::new(self.report, "restoring rows", chunks);
            let imports = stream::iter(moment.shard_ids())
                .map(|it| verified.import(client, it, restoring.incarnation, &progress));
            imports.buffer_unordered(SHARDS_AT_ONCE).try_collect::<()>().await
        };
        tokio::select! {
            done = self.stage(client, restoring, RestoreStage::Rows, import) => done,
            () = import::serve(client.node()) => unreachable!("no other task serves imports"),
        }
    }

    /// Returns when the blob store has the blobs, later deletions are repeated, and the cluster may serve.
    pub async fn blobs(
        &self,
        client: &Client,
        source: Option<&BlobSource>,
        restoring: &RestoreMarker,
    ) -> Result<(), Problem> {
        let import = async |archive: Archive| {
            let VerifiedBackup { moment, blobs, deletions, .. } =
                self.verified(&archive, restoring.at, restoring.undoes_deletions).await?;
            if let Some(BlobSource { store, .. }) = source {
                let progress = ProgressReporter::new(self.report, "restoring blobs", blobs.len());
                let copies =
                    stream::iter(blobs).map(|it| self.restore_blob(&moment.archive, store, *it));
                let copies = copies.buffer_unordered(BLOBS_AT_ONCE);
                copies.map_ok(|()| progress.add(1)).try_collect::<()>().await?;
            } else if !blobs.is_empty() {
                return Err(store_missing());
            }
            deletions.repeat(client).await
        };
        self.stage(client, restoring, RestoreStage::Blobs, import).await
    }

    /// A cluster that is being restored has made no backup, so any in the target of its schedule is another's.
    async fn warn_of_foreign_target(&self) {
        let target = &self.settings.target;
        let chains = async { Archive::read(&self.settings.place(target), None)?.chains().await };
        // The schedule itself reports a target that does not work.
        if !target.is_empty()
            && matches!(timeout(LISTING_TIMEOUT, chains).await, Ok(Ok(it)) if !it.is_empty())
        {
            tracing::warn!(
                target,
                "backup_target_foreign: the target of the schedule has the backups of another cluster, so this one will make none; set an empty `target` in [backup]"
            );
        }
    }

    /// Says what the new cluster will lack, before it is founded.
    fn warn_of_losses(&self, extras: &BackupExtras) {
        for what in &extras.left_out {
            tracing::warn!(what, "restore_left_out: set this again if the new cluster needs it");
        }
        match extras.has_secret(self.secret) {
            Some(true) => {}
            Some(false) => tracing::warn!(
                "restore_secret_differs: the old cluster had another secret, so its operator token, signed addresses and subscriptions to Web Push end; `roost credentials status` lists what must be issued anew, see docs/secrets.md"
            ),
            None => tracing::warn!(
                "restore_secret_unknown: the backup does not say which secret the old cluster had; with another one, signed addresses and subscriptions to Web Push end, and `roost credentials status` lists what must be issued anew"
            ),
        }
    }

    /// Does the work of a stage if that is this node's task, and waits for the next one.
    async fn stage(
        &self,
        client: &Client,
        restoring: &RestoreMarker,
        stage: RestoreStage,
        work: impl AsyncFnOnce(Archive) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let (router, mut metadata_updates) = (client.router(), client.router().metadata_updates());
        let is_past =
            |it: &cluster::meta::ClusterMetadata| it.cluster.incarnation > 0 && it.restore > stage;
        if is_past(&router.metadata()) {
            return Ok(());
        }
        (self.report)(&format!(
            "the first peer restores {} as of {}",
            restoring.target, restoring.at
        ));
        let reach = async |stage| loop {
            let set = SetRestore { incarnation: restoring.incarnation, stage };
            match meta::once(router, "restore", &set).await {
                Ok(reached) => break reached,
                Err(error) => {
                    tracing::info!(%error, "noting the stage of the restore failed; retrying");
                }
            }
            sleep(RETRY_PAUSE).await;
        };
        // Query the meta group: after a crash the metadata of this node may show a stage that is long over.
        if router.peers().me() == IMPORTER && reach(stage).await == stage {
            work(self.open(&restoring.target)?).await?;
            reach(if stage == RestoreStage::Rows {
                RestoreStage::Blobs
            } else {
                RestoreStage::Done
            })
            .await;
        }
        metadata_updates.wait_for(|it| is_past(it)).await.map(drop).map_err(unavailable)
    }

    async fn restore_blob(
        &self,
        archive: &Archive,
        store: &BlobStore,
        name: BlobName,
    ) -> Result<(), Problem> {
        match copy_blob(archive, name, store, name).await {
            Err(lost) if self.request.is_some_and(|it| it.skip_lost_blobs) => {
                unless_damaged::<()>(Err(lost))?;
                tracing::error!(blob = %name.path(), "the backup has lost this blob; restoring without it");
                Ok(())
            }
            Err(lost) if lost.class == DAMAGED => Err(DAMAGED.because(format!(
                "{} Put a sound copy there and start this node again, or add --skip-lost-blobs.",
                lost.detail
            ))),
            copied => copied,
        }
    }

    fn open(&self, target: &str) -> Result<Archive, Problem> {
        let identity = self.request.and_then(|it| it.identity.as_deref());
        Ok(Archive::read(&self.settings.place(target), identity)?.with_secret(self.secret))
    }

    async fn verified(
        &self,
        archive: &Archive,
        at: Time,
        undoes_deletions: bool,
    ) -> Result<&VerifiedBackup, Problem> {
        let verify = async || {
            let moment = RestorePoint::open(archive, at).await?;
            let cluster = &moment.manifest.cluster;
            // Name and secret are all that nodes know each other by.
            if *cluster == self.config.cluster {
                return Err(NAME_IN_USE.because(format!(
                    "The backup is of the cluster {cluster}. Set another `cluster` on all new nodes and empty their data folders, so that no old node that starts again is taken for one of them."
                )));
            }
            let (mut cut, mut blobs) = (ConsistentCut::new(at), BTreeSet::new());
            let extras = BackupExtras::load(&moment.archive, &moment.extras).await?;
            self.warn_of_losses(&extras);
            let what = format!("verifying the backup of {at}");
            let progress =
                ProgressReporter::new(self.report, &what, moment.chunk_count(moment.shard_ids()));
            for shard in moment.shard_ids() {
                // Per shard: during a split one shard removes a row that another one has.
                let (mut records, mut named) = (moment.records(shard, &progress), BTreeSet::new());
                while let Some(record) = records.try_next().await? {
                    cut.note(shard, &record);
                    for write in record.writes.iter().filter(|_| cut.has(&record)) {
                        let Some(blob) = blob_of(&write.key) else { continue };
                        _ = if write.value.is_some() {
                            named.insert(blob)
                        } else {
                            named.remove(&blob)
                        };
                    }
                }
                blobs.append(&mut named);
            }
            cut.check().map_err(|BrokenLink { from, to }| {
                DAMAGED.because(format!(
                    "Shards {} and {} disagree about their messages at {at}.",
                    from.0, to.0
                ))
            })?;
            let deletions =
                LaterDeletions::find(archive, &moment, !undoes_deletions, self.report).await?;
            Ok(VerifiedBackup { moment, extras, cut, blobs, deletions })
        };
        self.verified.get_or_try_init(verify).await
    }
}

impl VerifiedBackup {
    async fn import(
        &self,
        client: &Client,
        shard: ShardId,
        incarnation: u64,
        progress: &ProgressReporter<'_>,
    ) -> Result<(), Problem> {
        let (at, mut gap) = (self.moment.at, EventGap::default());
        let (now, mut import) =
            (client.now().max(at), ShardImporter::new(client.node(), shard, at));
        let mut records = self.moment.records(shard, progress);
        while let Some(record) = records.try_next().await? {
            for write in self.cut.writes(shard, record, incarnation) {
                if !is_of_store(&write.key) && !self.deletions.leaves_out(&write) {
                    gap.note(&write);
                    import.write(raised(write, now)).await;
                }
            }
        }
        import.write(gap.until(now)).await;
        import.flush().await;
        Ok(())
    }
}

/// Copies a blob from an archive, unless the store has it.
pub async fn copy_blob(
    archive: &Archive,
    from: BlobName,
    store: &BlobStore,
    to: BlobName,
) -> Result<(), Problem> {
    if store.size(to).await.is_ok() {
        return Ok(());
    }
    let attempt = async || {
        let copy = async {
            let (size, bytes) = archive.blob(from).await?;
            store.write_stored(to, size, bytes).await
        };
        let Err(error) = copy.await else { return Ok(()) };
        archive.verify_blob(from).await?;
        Err(unavailable(format!("storing {} failed: {error}", to.path())))
    };
    retry(attempt).await
}

/// Repeats the old cluster's splits in the new one. The last split stays open: its parent knows whether it has ended.
async fn repeat_splits(client: &Client, shards: usize, splits: &[ShardId]) -> Result<(), Problem> {
    let children = (0..).map(ShardId).take(shards).skip(shards - splits.len());
    let mut before = None;
    for (child, &parent) in children.zip(splits) {
        let (end, begin) =
            (before.replace(child).map(|child| EndSplit { child }), BeginSplit { parent, child });
        let split = async || {
            if let Some(end) = &end {
                meta::once(client.router(), "end split", end).await.map_err(unavailable)?;
            }
            meta::once(client.router(), "split", &begin).await.map_err(unavailable)
        };
        retry(split).await?;
    }
    Ok(())
}

// Deletions after a restored moment: the accounts and keys that it has, and the newest backup of its target lacks.

/// The tables of the keyring that have a row for each key, by its id.
const KEY_TABLES: [u8; 3] = [1, 3, 7];

/// The table of the keyring with the ids of revoked keys that a store or the warehouse may have held at an earlier moment.
const REVOKED_TABLE: u8 = 8;

/// The kind and the table of users' access keys. The crate that has them is not part of every application.
const ACCESS_KEYS: (u16, u8) = (tag_of("objects.storage"), 11);

/// Deletions that are sent at once.
const DELETIONS_AT_ONCE: usize = 16;

#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum AccountOrKey {
    Account(UserId),
    Key(Id),
    /// The record that a key is revoked.
    Revocation(Id),
    /// Owner and key number.
    AccessKey(UserId, u32),
}

/// Accounts with their handles, and keys.
type ExistingAccountsAndKeys = BTreeMap<AccountOrKey, String>;

/// The deletions after a restored moment.
#[derive(Default)]
pub(crate) struct LaterDeletions {
    deleted: ExistingAccountsAndKeys,
    are_repeated: bool,
}

impl LaterDeletions {
    /// Compares a moment with the newest one that can be read. If they `are_repeated`, only damage excuses a later backup.
    pub(crate) async fn find(
        archive: &Archive,
        moment: &RestorePoint,
        are_repeated: bool,
        report: &dyn Fn(&str),
    ) -> Result<Self, Problem> {
        let chains = archive.chains().await?;
        let ends = chains.values().rev().filter_map(|it| it.last().copied());
        for end in ends.filter(|it| *it > moment.at) {
            match existing_at(archive, end, report).await {
                Ok(later) => {
                    let mut deleted = existing(moment, report).await?;
                    let revoked: Vec<_> = later
                        .keys()
                        .filter(|it| !deleted.contains_key(it))
                        .copied()
                        .filter_map(revoked_key)
                        .collect();
                    deleted.retain(|it, _| !later.contains_key(it));
                    deleted.extend(revoked.into_iter().map(|it| (it, String::new())));
                    return Ok(Self { deleted, are_repeated });
                }
                Err(problem) if problem.class == TARGET_FAILED => return Err(problem),
                Err(problem) if are_repeated && problem.class != DAMAGED => {
                    return Err(problem.class.because(format!(
                        "{} That backup tells which accounts and keys were deleted later. With --undo-deletions it is not needed, and they come back.",
                        problem.detail
                    )));
                }
                Err(problem) => tracing::warn!(
                    %end,
                    error = problem.detail,
                    "restore_deletions_unknown: a later backup cannot be read, so the accounts and keys that it lacks may come back"
                ),
            }
        }
        Ok(Self::default())
    }

    /// Logs the deletions.
    pub(crate) fn log(&self) {
        let fate = if self.are_repeated {
            "restore_deletion_repeated: this was deleted after the restored moment, and is deleted again; --undo-deletions would bring it back"
        } else {
            "restore_deletion_undone: this was deleted after the restored moment, and comes back"
        };
        for (deleted, handle) in &self.deleted {
            match deleted {
                AccountOrKey::Account(account) => tracing::warn!(%account, handle, "{fate}"),
                AccountOrKey::Key(key) | AccountOrKey::Revocation(key) => {
                    tracing::warn!(%key, "{fate}");
                }
                AccountOrKey::AccessKey(account, access_key) => {
                    tracing::warn!(%account, access_key, "{fate}");
                }
            }
        }
    }

    /// Whether a write is not to be restored. An access key is one row, so that deletes it.
    fn leaves_out(&self, write: &RowWrite) -> bool {
        self.are_repeated && access_key_of(write).is_some_and(|it| self.deleted.contains_key(&it))
    }

    /// Repeats the remaining deletions in the new cluster, unless they are to be undone. Idempotent.
    pub(crate) async fn repeat(&self, client: &Client) -> Result<(), Problem> {
        let cx = client.context();
        let send = async |deleted: AccountOrKey| {
            let sent = match deleted {
                AccountOrKey::Account(user) => cx.try_call(&user, &ForceClose {}).await,
                AccountOrKey::Key(id) => cx.try_call(&KeyringId::ONLY, &DeleteApiKey { id }).await,
                AccountOrKey::AccessKey(..) | AccountOrKey::Revocation(_) => return Ok(()),
            };
            sent.map(drop).map_err(unavailable)
        };
        let repeated = self.deleted.keys().filter(|_| self.are_repeated);
        let all = stream::iter(repeated).map(|it| retry(async || send(*it).await));
        all.buffer_unordered(DELETIONS_AT_ONCE).try_collect().await
    }
}

async fn existing_at(
    archive: &Archive,
    at: Time,
    report: &dyn Fn(&str),
) -> Result<ExistingAccountsAndKeys, Problem> {
    existing(&RestorePoint::open(archive, at).await?, report).await
}

async fn existing(
    moment: &RestorePoint,
    report: &dyn Fn(&str),
) -> Result<ExistingAccountsAndKeys, Problem> {
    let what = format!("reading the accounts and keys of {}", moment.at);
    let progress = ProgressReporter::new(report, &what, moment.chunk_count(moment.shard_ids()));
    let mut all = ExistingAccountsAndKeys::new();
    for shard in moment.shard_ids() {
        // Per shard: during a split one shard removes a row that another one has.
        let (mut records, mut found) =
            (moment.records(shard, &progress), ExistingAccountsAndKeys::new());
        while let Some(record) = records.try_next().await? {
            let writes = record.writes.iter().filter(|_| record.time <= moment.at);
            for (deletable, handle) in writes.filter_map(state_of) {
                match handle {
                    Some(handle) => found.insert(deletable, handle),
                    None => found.remove(&deletable),
                };
            }
        }
        all.append(&mut found);
    }
    Ok(all)
}

/// The account or key that a write is about, with its entry in [`ExistingAccountsAndKeys`] unless it is gone then.
fn state_of(write: &RowWrite) -> Option<(AccountOrKey, Option<String>)> {
    let (_, kind, entity, rest) = entity_of(&write.key)?;
    let (&part, rest) = rest.split_first()?;
    if kind == Account::TAG && part == EntityRowType::Head as u8 {
        let handle = match write.value.as_deref().map(Account::decode).transpose().ok()? {
            Some(Account::Active { handle, .. }) => Some(handle.to_string()),
            Some(Account::Nobody | Account::Opening { .. } | Account::Refused { .. }) | None => {
                None
            }
        };
        return Some((AccountOrKey::Account(UserId::from_bytes(entity)?), handle));
    }
    let (table, id) = rest.split_first()?;
    let is_keyring = kind == Keyring::TAG && part == EntityRowType::Row as u8;
    let key = match *table {
        REVOKED_TABLE if is_keyring => AccountOrKey::Revocation(Id::from_bytes(id)?),
        _ if is_keyring && KEY_TABLES.contains(table) => AccountOrKey::Key(Id::from_bytes(id)?),
        _ => access_key_of(write)?,
    };
    Some((key, write.value.as_ref().map(|_| String::new())))
}

fn revoked_key(existing: AccountOrKey) -> Option<AccountOrKey> {
    if let AccountOrKey::Revocation(id) = existing { Some(AccountOrKey::Key(id)) } else { None }
}

fn access_key_of(write: &RowWrite) -> Option<AccountOrKey> {
    let (_, kind, owner, rest) = entity_of(&write.key)?;
    let number = rest.strip_prefix(&[EntityRowType::Row as u8, ACCESS_KEYS.1])?;
    let number = u32::from_bytes(number).filter(|_| kind == ACCESS_KEYS.0)?;
    Some(AccountOrKey::AccessKey(UserId::from_bytes(owner)?, number))
}

/// Least time between two reports of progress.
const REPORT_PERIOD: Duration = Duration::from_secs(1);

/// The backup of a moment.
pub struct RestorePoint {
    pub at: Time,
    /// Reads the chunks and blobs of the chain.
    pub archive: Archive,
    /// The first manifest that covers the moment.
    pub(crate) manifest: Manifest,
    /// The chunks of each shard, in order.
    pub(crate) shards: Vec<Vec<String>>,
    /// The chunks of the last extras up to the moment.
    pub(crate) extras: Vec<String>,
}

/// Counts the steps of some work, and reports them as `WHAT: N of M`.
pub struct ProgressReporter<'a> {
    report: &'a dyn Fn(&str),
    what: &'a str,
    total: usize,
    done: Cell<usize>,
    due: Cell<Instant>,
}

impl RestorePoint {
    /// The latest time up to `until` that an archive can restore.
    pub async fn latest(
        archive: &Archive,
        target: &str,
        until: Option<Time>,
    ) -> Result<Time, Problem> {
        let (chains, until) = (archive.chains().await?, until.unwrap_or(Time::MAX));
        let reached = chains.range(..=until).next_back().and_then(|(_, untils)| untils.last());
        reached.map(|it| until.min(*it)).ok_or_else(|| {
            NOT_FOUND.because(match chains.keys().next() {
                Some(oldest) => format!("The oldest moment that {target} can restore is {oldest}."),
                None if Path::new(target).join("stamp.json").exists() => {
                    format!("{target} is the data folder of a node, not a backup. {ADVICE}")
                }
                None => format!("{target} has no complete backup."),
            })
        })
    }

    /// Reads the manifests up to a time.
    pub async fn open(archive: &Archive, at: Time) -> Result<Self, Problem> {
        let (chains, mut reached) = (archive.chains().await?, None);
        let (mut shards, mut extras) = (Vec::<Vec<String>>::new(), Vec::new());
        let chain = chains.range(..=at).next_back().into_iter();
        for (from, until) in chain.flat_map(|(from, all)| all.iter().map(|it| (*from, *it))) {
            let manifest = archive.manifest(from, until).await?;
            if manifest.previous != reached {
                break;
            }
            shards.resize(manifest.shards.len(), Vec::new());
            for (chunks, added) in shards.iter_mut().zip(&manifest.shards) {
                chunks.extend(added.chunks().cloned());
            }
            if until <= at || extras.is_empty() {
                extras.clone_from(&manifest.extras);
            }
            if until >= at {
                let archive = archive.unlock(&manifest)?;
                return Ok(Self { at, archive, manifest, shards, extras });
            }
            reached = Some(until);
        }
        Err(DAMAGED.because(format!("A manifest on the way to {at} is missing.")))
    }

    /// Number of shards with which the cluster was founded.
    pub fn founded(&self) -> u32 {
        u32::try_from(self.shards.len() - self.manifest.splits.len()).expect("a cluster had them")
    }

    /// The parent of each split since then, in order.
    pub fn splits(&self) -> &[ShardId] {
        &self.manifest.splits
    }

    fn shard_ids(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..).map(ShardId).take(self.shards.len())
    }

    /// Total number of chunks of `shards`.
    pub fn chunk_count(&self, shards: impl Iterator<Item = ShardId>) -> usize {
        shards.map(|it| self.shards[it.0 as usize].len()).sum()
    }

    /// The records of a shard; the last ones may be later than the moment. Each chunk is a step of `progress`.
    pub fn records<'a>(
        &'a self,
        shard: ShardId,
        progress: &'a ProgressReporter<'a>,
    ) -> impl Stream<Item = Result<Record, Problem>> + Unpin {
        let chunks = stream::iter(&self.shards[shard.0 as usize]).map(|it| self.archive.chunk(it));
        let chunks = chunks.buffered(CHUNKS_AT_ONCE).inspect_ok(|_| progress.add(1));
        chunks.map_ok(|it| stream::iter(it).map(Ok)).try_flatten()
    }
}

impl<'a> ProgressReporter<'a> {
    /// Begins work of `total` steps.
    pub fn new(report: &'a dyn Fn(&str), what: &'a str, total: usize) -> Self {
        Self { report, what, total, done: Cell::new(0), due: Cell::new(Instant::now()) }
    }

    /// Counts steps that are done.
    pub fn add(&self, steps: usize) {
        let done = self.done.get() + steps;
        self.done.set(done);
        if done == self.total || self.due.get() <= Instant::now() {
            self.due.set(Instant::now() + REPORT_PERIOD);
            (self.report)(&format!("{}: {done} of {}", self.what, self.total));
        }
    }
}
