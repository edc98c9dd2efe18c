//! One backup, from the lease to its report.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use blob_store::BlobSource;
use boot::secret::ClusterSecret;
use cluster::meta::MetaKey;
use cluster::meta::api::{BackupError, ClusterDescription, Describe};
use cluster::meta::backups::{BACKUP_LEASE, EndBackup, LeaseBackup};
use cluster::slots::META;
use entity::{Id, Problem, Time, data};
use runtime::backup::export::ShardExporter;
use runtime::client::Client;
use tokio::time::{Instant, sleep, timeout};

use crate::archive::{Archive, unless_damaged};
use crate::capture::{BackupCapture, BackupExtras, CaptureContext, ReadThrottle};
use crate::chain::{BackupChain, collect_garbage, expire};
use crate::local;
use crate::manifest::Manifest;
use crate::offline::summaries;
use crate::problems::{
    INCOMPLETE, LOG_PURGED, RETENTION_FAILED, TARGET_FAILED, UNAVAILABLE, retry, unavailable,
};
use crate::settings::{BackupSettings, local_folder};
use crate::verification::{BackupFindings, DamagedObjects, verify};

const DAY: Duration = Duration::from_hours(24);

/// A chain ends at this age, or when its log is longer than its snapshots and than [`CHAIN_LOG_BYTES_MIN`]: a restore
/// replays all of it.
const CHAIN_AGE_MAX: Duration = DAY;

const CHAIN_LOG_BYTES_MIN: u64 = 1 << 30;

/// For how long replicas keep their logs for a backup that runs, beyond the interval of its schedule.
const HOLD_SECONDS: u32 = 10 * 60;

/// Pause before the lease is requested again, while another node holds it.
const LEASE_PAUSE: Duration = Duration::from_millis(250);

/// Most objects that the schedule lists of each folder on S3, for each begun minute of its interval: five requests.
const LISTED_ON_S3_MAX: usize = 5_000;

/// The same limit for a target on a disk, where a listing costs only time.
const LISTED_ON_DISK_MAX: usize = 50_000;

/// Interval at which the schedule looks for expired chains, which takes a listing of all manifests.
const RETENTION_PERIOD: Duration = Duration::from_hours(1);

/// Makes a backup.
#[data(json)]
pub(crate) struct StartBackup {
    /// An absolute folder on the machine of this node, or `s3://bucket/prefix`.
    pub(crate) target: String,
    /// Whether all of the target is read first. What is damaged is written again if the cluster still has it.
    #[serde(default)]
    pub(crate) verify: bool,
    /// Removes backups that are older than so many days. Without it none is removed.
    pub(crate) keep_days: Option<u32>,
}

/// A complete backup.
#[data(json)]
pub(crate) struct BackupReport {
    /// The moment that it restores.
    until: Time,
    /// The oldest moment that its target can restore.
    oldest: Time,
    /// What it has added to the target.
    written_bytes: u64,
    /// Damaged or missing objects that were found in the target. This backup needs none of them; earlier ones may.
    damaged: u64,
    /// Blobs that are in use, and that the cluster itself has lost.
    lost_blobs: u64,
}

/// The trigger of a backup.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum BackupTrigger {
    /// An operator, who gets new snapshots: they have every chunk verified.
    Command,
    /// The schedule, which mostly copies the logs.
    Schedule,
}

/// Cached contents of a target, so that not every backup lists and reads all of it.
#[derive(Default)]
pub(crate) struct TargetCache {
    chain: BackupChain,
    /// The oldest restorable moment of the target, and when the retention pass that found it ran.
    oldest: Option<(Time, Instant)>,
}

pub(crate) struct BackupJob<'a> {
    pub(crate) client: &'a Client,
    pub(crate) blobs: Option<&'a BlobSource>,
    pub(crate) settings: &'a BackupSettings,
    pub(crate) secret: &'a ClusterSecret,
    /// The data folder of the node.
    pub(crate) folder: &'a Path,
    pub(crate) findings: &'a BackupFindings,
    /// Damage that scheduled verification has found since the last backup.
    pub(crate) suspects: DamagedObjects,
    pub(crate) order: &'a StartBackup,
    pub(crate) occasion: BackupTrigger,
    pub(crate) written_bytes: &'a AtomicU64,
}

impl BackupJob<'_> {
    pub(crate) async fn run(&self, cache: &mut TargetCache) -> Result<BackupReport, Problem> {
        let router = self.client.router();
        if let Some(why) = router.lost_quorum(META..) {
            return Err(UNAVAILABLE.because(why));
        }
        self.run_leased(cache).await.map_err(|problem| {
            let lost = router.lost_quorum(..).filter(|_| problem.class == UNAVAILABLE);
            lost.map_or(problem, |why| UNAVAILABLE.because(why))
        })
    }

    async fn run_leased(&self, cache: &mut TargetCache) -> Result<BackupReport, Problem> {
        let client = self.client;
        let cluster = self.take_lease().await?;
        let done = tokio::select! {
            done = self.work(cluster, cache) => done,
            lost = self.keep_lease() => Err(lost),
            low = local::out_of_room(client.node().disk()), if self.is_local() => Err(low),
        };
        let end = EndBackup {
            node: client.router().peers().me(),
            reached: done.as_ref().ok().map(|(it, _)| it.until),
        };
        let cx = client.context();
        let ended = retry(async || cx.try_call(&MetaKey, &end).await.map_err(unavailable)).await;
        let (report, unremoved) = done?;
        ended??;
        let unremoved = unremoved.filter(|_| self.occasion == BackupTrigger::Command);
        unremoved.map_or(Ok(report), |why| Err(RETENTION_FAILED.because(why)))
    }

    /// Waits for as long as a lease lasts: scheduled backups are short, and a node that has died does not renew its lease.
    async fn take_lease(&self) -> Result<Id, Problem> {
        let deadline = Instant::now() + BACKUP_LEASE + LEASE_PAUSE;
        loop {
            match retry(async || self.lease().await).await? {
                Err(BackupError::Running) if Instant::now() < deadline => sleep(LEASE_PAUSE).await,
                leased => return Ok(leased?),
            }
        }
    }

    /// Renews the lease. Returns before another node could take it.
    async fn keep_lease(&self) -> Problem {
        loop {
            sleep(BACKUP_LEASE / 6).await;
            let renewed = timeout(BACKUP_LEASE / 3, retry(async || self.lease().await)).await;
            if !matches!(renewed, Ok(Ok(Ok(_)))) {
                return unavailable("the lease of the backup could not be renewed");
            }
        }
    }

    async fn lease(&self) -> Result<Result<Id, BackupError>, Problem> {
        let lease = LeaseBackup { node: self.client.router().peers().me() };
        self.client.context().try_call(&MetaKey, &lease).await.map_err(unavailable)
    }

    /// Also returns the error of retention, if any, which does not invalidate the new backup.
    async fn work(
        &self,
        cluster: Id,
        cache: &mut TargetCache,
    ) -> Result<(BackupReport, Option<String>), Problem> {
        let Self { client, blobs, settings, order, written_bytes, .. } = *self;
        self.check_folder()?;
        let archive = &Archive::open(&settings.place(&order.target))?
            .encrypting(&settings.recipients, self.secret);
        archive.claim(cluster).await?;
        let mut damage = if order.verify {
            verify(archive, async |_| {}).await?.damage
        } else {
            self.suspects.clone()
        };
        let is_scheduled = order.target == settings.target;
        let export = ShardExporter {
            node: client.node().clone(),
            target: order.target.clone(),
            hold_seconds: HOLD_SECONDS
                .saturating_add(u32::from(is_scheduled) * settings.every_seconds.get()),
        };
        let pace = Arc::new(ReadThrottle::new(u64::from(settings.mib_per_second.get()) << 20));
        let folders = [self.folder.to_owned()];
        let extras = BackupExtras::of(&client.router().metadata(), &folders, Some(self.secret));
        let cx = CaptureContext { archive, client, blobs, export, extras, pace, written_bytes };
        let captured = self.capture(&cx, cache, &mut damage).await;
        if !is_scheduled {
            // No next backup is near, so the logs need not wait for one.
            let metadata = client.router().metadata();
            cx.export.hold(metadata.shards().map(|it| (it, u64::MAX)).collect()).await;
        }
        captured?;
        let Manifest { until, missing, lost, .. } =
            cache.chain.last.clone().expect("it was just written");
        if missing.len() > lost {
            return Err(INCOMPLETE.because(format!(
                "The backup of {until} lacks blobs that cannot be read now: {}. The log of the node names them; see `roost blobs status`.",
                missing.len() - lost
            )));
        }
        let mut unremoved = None;
        if cache.oldest.is_none_or(|(_, at)| at.elapsed() >= RETENTION_PERIOD) {
            unremoved = self.expire(archive, until, cache.oldest.is_none()).await;
            cache.oldest = self.survey(archive, until).await?.map(|it| (it, Instant::now()));
        }
        let report = BackupReport {
            until,
            oldest: cache.oldest.map_or(until, |(it, _)| it),
            written_bytes: written_bytes.load(Relaxed),
            damaged: damage.len() as u64,
            lost_blobs: lost as u64,
        };
        Ok((report, unremoved))
    }

    /// Removes expired backups if the order sets a retention. Returns the reason of a failure.
    async fn expire(&self, archive: &Archive, until: Time, is_first: bool) -> Option<String> {
        let before = until - DAY * self.order.keep_days?;
        let has_failed = self.findings.has(&self.order.target, RETENTION_FAILED.code);
        let failure = match expire(archive, before).await {
            Ok(has_expired) if has_expired || has_failed => collect_garbage(archive).await.err(),
            // After a start, and with each new chain: a process may have ended before its sweep.
            Ok(_) if is_first => unless_damaged(collect_garbage(archive).await).err(),
            expired => expired.err(),
        };
        let why = failure.map(|Problem { detail, .. }| {
            format!(
                "The backup of {until} is complete, but expired ones were not removed. {detail}"
            )
        });
        self.findings.set(&self.order.target, RETENTION_FAILED.code, until, why.clone());
        why
    }

    /// Warns of chains for other recipients than today's, and returns the oldest moment of the target.
    async fn survey(&self, archive: &Archive, now: Time) -> Result<Option<Time>, Problem> {
        let (chains, target) = (summaries(archive).await?, &self.order.target);
        let other =
            chains.iter().rfind(|it| it.cluster.is_some() && it.recipients != archive.recipients());
        let detail = other.map(|it| {
            format!(
                "{target} has backups up to {} that are not encrypted, or to other recipients. They stay so until they expire; `roost backups list` shows them.",
                it.until
            )
        });
        self.findings.set(target, "backup_recipients_changed", now, detail);
        Ok(chains.first().map(|it| it.from))
    }

    fn is_local(&self) -> bool {
        Path::new(&self.order.target) == local_folder(self.folder)
    }

    /// Refuses a folder whose disk may not be mounted: a backup on the disk below would go unnoticed.
    fn check_folder(&self) -> Result<(), Problem> {
        let target = Path::new(&self.order.target);
        if self.is_local() {
            return local::check_room(self.client.node().disk());
        }
        let needed = if self.occasion == BackupTrigger::Command {
            target.parent().unwrap_or(target)
        } else {
            target
        };
        if target.is_absolute() && !needed.is_dir() {
            return Err(TARGET_FAILED.because(format!("There is no folder {}.", needed.display())));
        }
        Ok(())
    }

    /// Continues the newest chain if it is sound and the replicas have the logs for it. Begins a new one otherwise, or if
    /// that is due, a shard was split, or the recipients have changed.
    async fn capture(
        &self,
        cx: &CaptureContext<'_>,
        cache: &mut TargetCache,
        damage: &mut DamagedObjects,
    ) -> Result<(), Problem> {
        // No split begins during the lease. This node may not know yet of one that has begun just before.
        let client = cx.client;
        let describe =
            async || client.context().ask(&MetaKey, &Describe {}).await.map_err(unavailable);
        let ClusterDescription { assignments, .. } = retry(describe).await?;
        let mut metadata_updates = client.router().metadata_updates();
        let known = metadata_updates.wait_for(|it| it.shards().count() >= assignments.len());
        let splits = known.await.map_err(unavailable)?.splits.len();

        let (archive, chain) = (cx.archive, &mut cache.chain);
        let listed = if archive.is_on_s3() { LISTED_ON_S3_MAX } else { LISTED_ON_DISK_MAX };
        let minutes = self.settings.every_seconds.get().div_ceil(60) as usize;
        chain.refresh(archive).await?;
        chain.confirm(archive, damage.values().cloned().collect()).await?;
        chain.check(archive, listed.saturating_mul(minutes)).await?;
        if chain.damaged.is_empty()
            && chain.recipients() == archive.recipients()
            && chain.last.as_ref().is_some_and(|it| it.splits.len() == splits)
        {
            match BackupCapture::extend(cx, chain).await {
                Ok(increment) => {
                    chain.add(increment);
                    if self.occasion == BackupTrigger::Schedule && !chain.last.iter().any(is_long) {
                        return Ok(());
                    }
                }
                Err(it) if it.class == LOG_PURGED => {
                    tracing::info!("the log since the last backup is purged; taking snapshots");
                }
                Err(problem) => return Err(problem),
            }
        }

        chain.check_all(archive).await?;
        damage.extend(archive.for_recipients(chain.recipients()).locate(chain.damaged.clone()));
        self.findings.note_damage(&self.order.target, client.now(), damage);
        let first = BackupCapture::begin(cx, chain).await?;
        *cache = TargetCache::default();
        cache.chain.add(first);
        Ok(())
    }
}

fn is_long(chain: &Manifest) -> bool {
    chain.until.since(chain.from) > CHAIN_AGE_MAX
        || chain.log_bytes > chain.snapshot_bytes.max(CHAIN_LOG_BYTES_MIN)
}
