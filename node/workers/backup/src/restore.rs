//! Restore: the first founder of a new cluster verifies a backup, and imports its rows and then its blobs. The others wait.
//!
//! The stage is in the meta group, and every step can be repeated, so a restore goes on after a restart.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use blobs::{BlobName, BlobStore, ObjectClient};
use boot::assembly::{Founding, Restoring, Stamp};
use boot::world;
use cluster::backup::{BrokenLink, Cut};
use cluster::meta::backups::{RestoreStage, SetRestore};
use cluster::meta::splits::{BeginSplit, EndSplit};
use cluster::record::Record;
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use config::{Config, SettingError};
use entity::{Problem, Time};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use runtime::backup::import::{self, Import};
use runtime::client::Client;
use runtime::meta;
use tokio::runtime::Builder;
use tokio::sync::OnceCell;
use tokio::time::sleep;

use crate::archive::{Archive, BLOBS_AT_ONCE, CHUNKS_AT_ONCE, Manifest, unless_damaged};
use crate::problems::{DAMAGED, NAME_IN_USE, NOT_FOUND, TARGET_FAILED, retry, unavailable};
use crate::rows::{blob_of, is_of_store};
use crate::settings::Settings;

/// The founder that reads the backup.
const IMPORTER: NodeId = NodeId(1);

/// Pause before the meta group is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Progress is reported once for so many blobs.
const BLOBS_PER_REPORT: usize = 1_000;

/// What the command line asks for.
#[derive(Clone, Debug)]
pub struct RestoreRequest {
    /// A folder, or `s3://bucket/prefix`.
    pub target: String,
    /// The latest moment to restore.
    pub until: Option<Time>,
    /// Whether to go on without blobs that the backup has lost.
    pub skip_lost_blobs: bool,
}

impl RestoreRequest {
    /// Whether a data folder is empty, or has this very restore: the line that began it may start the node again.
    pub fn fits(&self, stamp: &Stamp) -> bool {
        let begun = stamp.founding.as_ref().and_then(|it| it.restore.as_ref());
        stamp.number.is_none()
            || begun.is_some_and(|it| (&it.target, it.until) == (&self.target, self.until))
    }
}

/// The restore of one node.
pub struct Restorer<'a> {
    settings: Settings,
    /// The name of the new cluster.
    cluster: &'a str,
    request: Option<&'a RestoreRequest>,
    report: &'a dyn Fn(&str),
    verified: OnceCell<Verified>,
}

/// A backup whose rows were all read once.
struct Verified {
    /// The chunks of each shard, in order.
    shards: Vec<Vec<String>>,
    splits: Vec<ShardId>,
    cut: Cut,
    blobs: BTreeSet<BlobName>,
}

impl<'a> Restorer<'a> {
    /// Without a request it only goes on with a restore that has begun. `report` gets the progress.
    ///
    /// # Errors
    ///
    /// The section `[backup]` is refused.
    pub fn new(
        config: &'a Config,
        request: Option<&'a RestoreRequest>,
        report: &'a dyn Fn(&str),
    ) -> Result<Self, SettingError> {
        let (settings, cluster) = (Settings::read(config)?, config.cluster.as_str());
        Ok(Self { settings, cluster, request, report, verified: OnceCell::new() })
    }

    /// Chooses the moment, verifies its rows, and has a founding restore it. Blocks.
    ///
    /// # Errors
    ///
    /// The backup is not there, or damaged; nothing has changed then.
    pub fn prepare(&self, founding: &mut Founding) -> Result<(), Problem> {
        let Some(RestoreRequest { target, until, .. }) = self.request.cloned() else {
            return Ok(());
        };
        let runtime = Builder::new_current_thread().enable_all().build();
        runtime.map_err(|it| TARGET_FAILED.because(it.to_string()))?.block_on(async {
            let archive = self.open(&target)?;
            let at = moment(&archive, &target, until).await?;
            if let Some(until) = until.filter(|it| *it > at) {
                tracing::warn!(%until, %at, "no backup covers --until; restoring the latest moment before it");
            }
            let shards = match self.verified(&archive, at).await {
                Err(it) if it.class == DAMAGED => return Err(with_alternative(&archive, at, it).await),
                verified => verified.map(|it| it.shards.len() - it.splits.len())?,
            };
            founding.shards = u32::try_from(shards).expect("as a cluster had them");
            // Positions of any other cluster have another epoch, also if it is restored from the same backup.
            founding.restore =
                Some(Restoring { target, until, at, incarnation: world::chance().max(2) });
            Ok(())
        })
    }

    /// Returns when the shards have their rows.
    ///
    /// # Errors
    ///
    /// The backup cannot be read any more.
    pub async fn rows(&self, client: &Client, restoring: &Restoring) -> Result<(), Problem> {
        let import = async |archive: Archive| {
            // A founder that came later would find a cluster that serves, and refuse to restore over it.
            let mut rosters = client.router().rosters();
            let have_started = rosters
                .wait_for(|it| it.cluster.incarnation > 0 && it.starts.len() == it.nodes.len());
            have_started.await.map(drop).map_err(unavailable)?;
            let Verified { shards, splits, cut, .. } =
                self.verified(&archive, restoring.at).await?;
            repeat_splits(client, shards.len(), splits).await?;
            for (shard, chunks) in (0..).map(ShardId).zip(shards) {
                (self.report)(&format!(
                    "restoring rows: shard {} of {}",
                    shard.0 + 1,
                    shards.len()
                ));
                let (mut import, mut records) =
                    (Import::new(client.node(), shard, restoring.at), records(&archive, chunks));
                while let Some(record) = records.try_next().await? {
                    for write in cut.writes(shard, record, restoring.incarnation) {
                        if !is_of_store(&write.key) {
                            import.write(write).await;
                        }
                    }
                }
                import.flush().await;
            }
            Ok(())
        };
        tokio::select! {
            done = self.stage(client, restoring, RestoreStage::Rows, import) => done,
            () = import::serve(client.node()) => unreachable!("no other task serves imports"),
        }
    }

    /// Returns when the blob store has the blobs, and the cluster may serve.
    ///
    /// # Errors
    ///
    /// A blob is damaged, or cannot be stored.
    pub async fn blobs(
        &self,
        objects: &ObjectClient,
        restoring: &Restoring,
    ) -> Result<(), Problem> {
        let (client, store) = (objects.client(), objects.store());
        let import = async |archive: Archive| {
            let blobs = &self.verified(&archive, restoring.at).await?.blobs;
            let copies = stream::iter(blobs).map(|it| self.copy_blob(&archive, store, *it));
            let mut copies = copies.buffer_unordered(BLOBS_AT_ONCE).enumerate();
            while let Some((done, copied)) = copies.next().await {
                copied?;
                if done % BLOBS_PER_REPORT == 0 {
                    (self.report)(&format!("restoring blobs: {} of {}", done + 1, blobs.len()));
                }
            }
            Ok(())
        };
        self.stage(client, restoring, RestoreStage::Blobs, import).await
    }

    /// Does the work of a stage if that is this node's task, and waits for the next one.
    async fn stage(
        &self,
        client: &Client,
        restoring: &Restoring,
        stage: RestoreStage,
        work: impl AsyncFnOnce(Archive) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let (router, mut rosters) = (client.router(), client.router().rosters());
        let is_past = |it: &cluster::meta::Roster| it.cluster.incarnation > 0 && it.restore > stage;
        if is_past(&router.roster()) {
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
        // The meta group is asked: after a crash the roster of this node may show a stage that is long over.
        if router.peers().me() == IMPORTER && reach(stage).await == stage {
            work(self.open(&restoring.target)?).await?;
            reach(if stage == RestoreStage::Rows {
                RestoreStage::Blobs
            } else {
                RestoreStage::Done
            })
            .await;
        }
        rosters.wait_for(|it| is_past(it)).await.map(drop).map_err(unavailable)
    }

    async fn copy_blob(
        &self,
        archive: &Archive,
        store: &BlobStore,
        name: BlobName,
    ) -> Result<(), Problem> {
        if store.size(name).await.is_ok() {
            return Ok(());
        }
        let copied = retry(async || {
            let copy = async {
                let (size, bytes) = archive.blob(name).await?;
                store.write_stored(name, size, bytes).await
            };
            let Err(error) = copy.await else { return Ok(()) };
            archive.verify_blob(name).await?;
            Err(unavailable(format!("storing {} failed: {error}", name.path())))
        });
        match copied.await {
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
        if !target.starts_with("s3://") && !Path::new(target).is_dir() {
            return Err(NOT_FOUND
                .because(format!("{target} is no folder on the machine of the first peer.")));
        }
        Archive::open(&self.settings.place(target))
    }

    async fn verified(&self, archive: &Archive, at: Time) -> Result<&Verified, Problem> {
        let verify = async || {
            let (Manifest { cluster, splits, .. }, shards) = chunks(archive, at).await?;
            // Name and secret are all that nodes know each other by.
            if cluster == self.cluster {
                return Err(NAME_IN_USE.because(format!(
                    "The backup is of the cluster {cluster}. Set another `cluster` on all new nodes and empty their data folders, so that no old node that starts again is taken for one of them."
                )));
            }
            let (mut cut, mut blobs) = (Cut::new(at), BTreeSet::new());
            for (shard, chunks) in (0..).map(ShardId).zip(&shards) {
                (self.report)(&format!(
                    "verifying the backup of {at}: shard {} of {}",
                    shard.0 + 1,
                    shards.len()
                ));
                // Of each shard apart: during a split one removes a row that another one has.
                let (mut records, mut named) = (records(archive, chunks), BTreeSet::new());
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
            Ok(Verified { shards, splits, cut, blobs })
        };
        self.verified.get_or_try_init(verify).await
    }
}

/// Gives the new cluster the shards of the old one. The last split stays open: its parent knows whether it has ended.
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

/// The latest moment up to `until` that an archive can restore.
async fn moment(archive: &Archive, target: &str, until: Option<Time>) -> Result<Time, Problem> {
    let (chains, until) = (archive.chains().await?, until.unwrap_or(Time::MAX));
    let reached = chains.range(..=until).next_back().and_then(|(_, untils)| untils.last());
    reached.map(|it| until.min(*it)).ok_or_else(|| {
        NOT_FOUND.because(match chains.keys().next() {
            Some(oldest) => format!("The oldest moment that {target} can restore is {oldest}."),
            None => format!("{target} has no complete backup."),
        })
    })
}

/// Adds the moments to try instead of one that is damaged: the backup before it, and the end of the chain before its own.
async fn with_alternative(archive: &Archive, at: Time, damage: Problem) -> Problem {
    let chains = archive.chains().await.unwrap_or_default();
    let own = chains.range(..=at).next_back().map_or(at, |(from, _)| *from);
    let ends = || chains.values().flatten();
    let before = [at, own].map(|time| ends().filter(|it| **it < time).max());
    let moments: BTreeSet<_> =
        before.into_iter().flatten().map(|it| format!("--until {it}")).collect();
    let advice = moments.into_iter().rev().collect::<Vec<_>>().join(", or else ");
    if advice.is_empty() {
        damage
    } else {
        DAMAGED.because(format!("{} Try {advice}.", damage.detail))
    }
}

/// The manifest that has a moment, and the chunks of each shard that lead to it.
async fn chunks(archive: &Archive, at: Time) -> Result<(Manifest, Vec<Vec<String>>), Problem> {
    let (chains, mut shards, mut reached) =
        (archive.chains().await?, Vec::<Vec<String>>::new(), None);
    let chain = chains.range(..=at).next_back();
    for (from, until) in chain.into_iter().flat_map(|(from, all)| all.iter().map(|it| (*from, *it)))
    {
        let manifest = archive.manifest(from, until).await?;
        if manifest.previous != reached {
            break;
        }
        shards.resize(manifest.shards.len(), Vec::new());
        for (chunks, added) in shards.iter_mut().zip(&manifest.shards) {
            chunks.extend(added.chunks().cloned());
        }
        if until >= at {
            return Ok((manifest, shards));
        }
        reached = Some(until);
    }
    Err(DAMAGED.because(format!("A manifest on the way to {at} is missing.")))
}

fn records<'a>(
    archive: &'a Archive,
    chunks: &'a [String],
) -> impl Stream<Item = Result<Record, Problem>> + Unpin {
    let chunks = stream::iter(chunks).map(|it| archive.chunk(it)).buffered(CHUNKS_AT_ONCE);
    chunks.map_ok(|it| stream::iter(it).map(Ok)).try_flatten()
}
