//! One backup, from the lease to its report.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use blobs::ObjectClient;
use cluster::meta::MetaKey;
use cluster::meta::api::BackupError;
use cluster::meta::api::{Describe, Description};
use cluster::meta::backups::{BACKUP_LEASE, EndBackup, LeaseBackup};
use cluster::meta::moves::is_finalized;
use entity::{Id, Problem, Refusal, Time, data};
use runtime::backup::export::Export;
use runtime::calls::{ask, call};
use tokio::time::{Instant, sleep, timeout};

use crate::archive::{Archive, Manifest, unless_damaged};
use crate::capture::{Capture, Context, Pace};
use crate::problems::{INCOMPLETE, LOG_PURGED, TARGET_FAILED, retry, unavailable};
use crate::settings::Settings;
use crate::upkeep;

const DAY: Duration = Duration::from_hours(24);

/// A chain ends at this age, or when its log is longer than its snapshots and than [`CHAIN_LOG_BYTES_MIN`]: a restore
/// replays all of it.
const CHAIN_AGE_MAX: Duration = DAY;

const CHAIN_LOG_BYTES_MIN: u64 = 1 << 30;

/// For how long replicas keep their logs for a backup that runs, beyond the interval of its schedule.
const HOLD_SECONDS: u32 = 10 * 60;

/// Pause before the lease is asked for again, while another node has it.
const LEASE_PAUSE: Duration = Duration::from_millis(250);

/// Makes a backup.
#[data]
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
#[data]
pub(crate) struct BackupReport {
    /// The moment that it restores.
    until: Time,
    /// The oldest moment that its target can restore.
    oldest: Time,
    /// What it has added to the target.
    written_bytes: u64,
    /// Damaged objects that verification has found in the target. This backup needs none of them; earlier ones may.
    damaged: u64,
    /// Blobs that are in use, and that the cluster itself has lost.
    lost_blobs: u64,
}

/// Who wants a backup.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum Occasion {
    /// An operator, who gets new snapshots: they have every chunk verified.
    Command,
    /// The schedule, which mostly copies the logs.
    Schedule,
}

pub(crate) struct Job<'a> {
    pub(crate) objects: &'a ObjectClient,
    pub(crate) settings: &'a Settings,
    pub(crate) order: &'a StartBackup,
    pub(crate) occasion: Occasion,
    pub(crate) written_bytes: &'a AtomicU64,
}

impl Job<'_> {
    pub(crate) async fn run(&self) -> Result<BackupReport, Problem> {
        let client = self.objects.client();
        if !is_finalized(&client.router().roster().cluster) {
            return Err(BackupError::NotFinalized.problem());
        }
        let cluster = self.take_lease().await?;
        let done = tokio::select! {
            done = self.work(cluster) => done,
            lost = self.keep_lease() => Err(lost),
        };
        let end = EndBackup {
            node: client.router().peers().me(),
            reached: done.as_ref().ok().map(|it| it.until),
        };
        let ended = retry(async || call(client, &MetaKey, &end).await.map_err(unavailable)).await;
        let report = done?;
        ended?.map_err(|it| it.problem())?;
        Ok(report)
    }

    /// Waits for as long as a lease lasts: scheduled backups are short, and a node that has died does not renew its lease.
    async fn take_lease(&self) -> Result<Id, Problem> {
        let deadline = Instant::now() + BACKUP_LEASE + LEASE_PAUSE;
        loop {
            match retry(async || self.lease().await).await? {
                Err(BackupError::Running) if Instant::now() < deadline => sleep(LEASE_PAUSE).await,
                leased => return leased.map_err(|it| it.problem()),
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
        let client = self.objects.client();
        call(client, &MetaKey, &LeaseBackup { node: client.router().peers().me() })
            .await
            .map_err(unavailable)
    }

    async fn work(&self, cluster: Id) -> Result<BackupReport, Problem> {
        let Self { objects, settings, order, written_bytes, .. } = *self;
        self.check_folder()?;
        let archive = &Archive::open(&settings.place(&order.target))?;
        archive.claim(cluster).await?;
        let damaged = if order.verify { upkeep::verify(archive).await? as u64 } else { 0 };
        let is_scheduled = order.target == settings.target;
        let export = Export {
            node: objects.client().node().clone(),
            target: order.target.clone(),
            hold_seconds: HOLD_SECONDS
                .saturating_add(u32::from(is_scheduled) * settings.every_seconds.get()),
        };
        let pace = Arc::new(Pace::new(u64::from(settings.mib_per_second.get()) << 20));
        let cx = Context { archive, objects, export, pace, written_bytes };
        let captured = self.capture(&cx).await;
        if !is_scheduled {
            // No next backup is near, so the logs need not wait for one.
            let roster = objects.client().router().roster();
            cx.export.hold(roster.assignments.keys().map(|it| (*it, u64::MAX)).collect()).await;
        }
        let Manifest { from, until, missing, lost, .. } = captured?;
        if missing.len() > lost {
            return Err(INCOMPLETE.because(format!(
                "The backup of {until} lacks blobs that cannot be read now: {}. The log of the node names them; see `roost blobs`.",
                missing.len() - lost
            )));
        }
        if let Some(days) = order.keep_days {
            upkeep::expire(archive, until - DAY * days).await?;
        }
        let oldest = archive.chains().await?.into_keys().next().unwrap_or(from);
        let written_bytes = written_bytes.load(Relaxed);
        Ok(BackupReport { until, oldest, written_bytes, damaged, lost_blobs: lost as u64 })
    }

    /// Refuses a folder whose disk may not be mounted: a backup on the disk below would go unnoticed.
    fn check_folder(&self) -> Result<(), Problem> {
        let target = Path::new(&self.order.target);
        let needed = if self.occasion == Occasion::Command {
            target.parent().unwrap_or(target)
        } else {
            target
        };
        if target.is_absolute() && !needed.is_dir() {
            return Err(TARGET_FAILED.because(format!("There is no folder {}.", needed.display())));
        }
        Ok(())
    }

    /// Continues the newest chain if the replicas have the logs for it, and begins a new one if that is due, or a shard
    /// was split.
    async fn capture(&self, cx: &Context<'_>) -> Result<Manifest, Problem> {
        // No split begins during the lease. This node may not know yet of one that has begun just before.
        let client = cx.objects.client();
        let describe = async || ask(client, &MetaKey, &Describe {}).await.map_err(unavailable);
        let Ok(Description { assignments, .. }) = retry(describe).await?;
        let mut rosters = client.router().rosters();
        let known = rosters.wait_for(|it| it.assignments.len() >= assignments.len());
        let splits = known.await.map_err(unavailable)?.splits.len();
        let newest =
            cx.archive.chains().await?.pop_last().and_then(|(from, it)| Some((from, *it.last()?)));
        if let Some((from, until)) = newest
            && let Some(last) = unless_damaged(cx.archive.manifest(from, until).await)?
            && last.splits.len() == splits
        {
            match Capture::extend(cx, last).await {
                Ok(it) if self.occasion == Occasion::Schedule && !is_long(&it) => return Ok(it),
                Ok(_) => {}
                Err(it) if it.class == LOG_PURGED => {
                    tracing::info!(%until, "the log since the last backup is purged; taking snapshots");
                }
                Err(problem) => return Err(problem),
            }
        }
        Capture::begin(cx).await
    }
}

fn is_long(chain: &Manifest) -> bool {
    chain.until.since(chain.from) > CHAIN_AGE_MAX
        || chain.log_bytes > chain.snapshot_bytes.max(CHAIN_LOG_BYTES_MIN)
}
