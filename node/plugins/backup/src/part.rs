//! The part: routes for operators, the schedules of backups and verification, and metrics.

use std::future::ready;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::Duration;

use blob_store::BlobSource;
use boot::secret::ClusterSecret;
use cluster::meta::api::BackupError;
use cluster::meta::backups::RestoreStage;
use config::{Config, Section, SettingError};
use entity::{Data, Method, Permission, Problem, ProblemClass, Refusal, Release, Time, data};
use gateway::action::{ActionSpec, EmptyBody};
use gateway::metrics::add as register;
use gateway::part::{Mount, OpenError, Part};
use gateway::problem::INVALID_INPUT;
use prometheus::{Gauge, Registry};
use runtime::backup::export;
use runtime::client::Client;
use runtime::router::ATTEMPT_TIMEOUT;
use tasks::{Shared, ThreadPriority};
use tokio::runtime::Builder;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep, timeout_at};

use crate::archive::Archive;
use crate::capture::ReadThrottle;
use crate::job::{BackupJob, BackupReport, BackupTrigger, StartBackup, TargetCache};
use crate::local;
use crate::settings::{BackupSettings, SECTION, check_target, local_folder};
use crate::verification::{
    BackupFindings, BackupWarning, DamagedObjects, ManualBackup, manual_failure, unless_recent,
    verify, warning,
};

const PATH: &str = "/v2/operator/backups";

/// RPC service that returns the [`BackupSchedule`] of a node.
const SCHEDULES: &str = "backup.schedule";

/// RPC service that returns the [`NodeFindings`] of a node.
const FINDINGS: &str = "backup.findings";

/// Interval at which the findings of all nodes are gathered while a console is open.
const GATHER_PERIOD: Duration = Duration::from_secs(5);

/// Pause after a scheduled verification that could not read the target.
const VERIFY_PAUSE: Duration = Duration::from_hours(1);

/// Longest wait for the first scheduled backup after a start.
const FIRST_PAUSE_MAX: Duration = Duration::from_mins(1);

/// Backups by command and by schedule.
#[derive(Debug)]
pub struct Backup(BackupSettings);

struct BackupService {
    client: Client,
    blobs: Option<BlobSource>,
    settings: BackupSettings,
    state: Shared<BackupServiceState>,
    secret: ClusterSecret,
    folder: PathBuf,
    findings: BackupFindings,
    ordered: Notify,
    /// Notified by each complete scheduled backup.
    backed_up: Notify,
    /// Notified when a console has read the status.
    watched: Notify,
    written_bytes: AtomicU64,
}

#[derive(Default)]
struct BackupServiceState {
    /// The backup that an operator waits for.
    order: Option<StartBackup>,
    ordered: Option<Result<BackupReport, BackupFailure>>,
    manual: Option<ManualBackup>,
    scheduled: Option<Result<BackupReport, BackupFailure>>,
    /// Damage that scheduled verification has found, until a backup has dealt with it.
    suspects: Option<DamagedObjects>,
    verified: Option<Time>,
    /// The findings of the nodes that are up, in node order.
    gathered: Vec<NodeFindings>,
}

/// One node's view of the health of backups.
#[data]
struct NodeFindings {
    /// The interval of the node's backup schedule.
    every_seconds: Option<u32>,
    /// When the target of the schedule was last verified.
    verified: Option<Time>,
    warnings: Vec<BackupWarning>,
    /// The node's last manual backup.
    manual: Option<ManualBackup>,
}

/// The health of the backups of a cluster.
#[data(json)]
struct BackupStatus {
    /// The moment of the newest complete backup of the cluster, to any target.
    newest: Option<Time>,
    /// Empty if there is a recent backup, and nothing else to look at.
    warnings: Vec<BackupWarning>,
}

/// Backups, as this node sees them.
#[data(json)]
struct BackupsView {
    /// Whether the backup that was started here last has not ended.
    running: bool,
    /// What it has written so far.
    written_bytes: u64,
    /// Its report, if it is complete.
    last: Option<BackupReport>,
    /// Why it has failed.
    failure: Option<BackupFailure>,
    /// The moment of the newest complete backup of the cluster, to any target.
    newest: Option<Time>,
    /// The schedule, if a node that is up has one.
    schedule: Option<BackupSchedule>,
    /// Whether this node encrypts its backups.
    is_encrypted: bool,
    /// When the schedule has last read all of its target.
    verified: Option<Time>,
    /// Empty if there is a recent backup, and nothing else to look at.
    warnings: Vec<BackupWarning>,
}

/// The schedule of backups. The first node that has one and is up runs it.
#[data(json)]
struct BackupSchedule {
    /// The name of that node.
    node: String,
    /// Where backups go.
    target: String,
    /// The report of the last one, if it is complete.
    last: Option<BackupReport>,
    /// Why it has failed.
    failure: Option<BackupFailure>,
}

/// Why a backup has failed.
#[data(json)]
struct BackupFailure {
    /// A stable code.
    code: String,
    /// The cause in a sentence.
    detail: String,
}

impl Part for Backup {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        BackupSettings::read(config).map(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let (state, findings, ordered, backed_up, watched, written_bytes) = Default::default();
        let backups = Arc::new(BackupService {
            client: node.gateway.client.clone(),
            blobs: node.find(),
            settings: self.0.with_secret(node.secret)?,
            state,
            secret: node.secret.clone(),
            folder: node.config.data.clone(),
            findings,
            ordered,
            backed_up,
            watched,
            written_bytes,
        });

        let summary =
            "Shows the backup that was started on this node, the schedule, and the newest backup.";
        let show = ActionSpec {
            name: "ReadBackups",
            method: Method::Get,
            path: PATH,
            summary,
            problems: &[],
        };
        node.permit(Permission::of("cluster").metrics(), &["ReadBackups"]);
        node.permit(Permission::ALL.essential().naming(&["target", "keep_days"]), &["StartBackup"]);
        node.action(&show, &backups, |it, _, EmptyBody {}| async move { Ok(it.view().await) });
        let summary = "Starts a backup on this node, while the cluster serves.";
        let start = ActionSpec {
            name: "StartBackup",
            method: Method::Post,
            path: PATH,
            summary,
            problems: BackupError::PROBLEMS,
        };
        node.action(&start, &backups, |it, _, order| async move {
            it.order(order)?;
            Ok(it.view().await)
        });

        let shown = Arc::clone(&backups);
        node.figures("backups", "The newest backup, and warnings about backups.", move || {
            shown.watched.notify_one();
            shown.status()
        });

        let client = node.gateway.client.clone();
        let (served, run) = (Arc::clone(&backups), Arc::clone(&backups));
        client.supervisor().keep("backup.export", move || Arc::clone(&served).serve());
        client.supervisor().keep("backup.run", move || Arc::clone(&run).run_apart());
        let started_at = client.now();
        node.gateway.metrics.add_source(move || backups.metrics(started_at).gather());
        Ok(())
    }
}

impl BackupService {
    fn order(&self, order: StartBackup) -> Result<(), Problem> {
        check_target(&order.target)
            .map_err(|why| INVALID_INPUT.because(format!("target: {why}.")))?;
        self.state.with(|state| match &state.order {
            Some(running) if *running == order => Ok(()),
            Some(_) => Err(BackupError::Running.problem()),
            None => {
                (state.order, state.ordered) = (Some(order), None);
                state.manual = Some(ManualBackup { at: self.client.now(), failure: None });
                self.written_bytes.store(0, Relaxed);
                self.ordered.notify_one();
                Ok(())
            }
        })
    }

    async fn view(&self) -> BackupsView {
        let (schedule, ()) = tokio::join!(self.active_schedule(), self.gather());
        let BackupStatus { newest, warnings } = self.status();
        let (running, (last, failure)) =
            self.state.with(|it| (it.order.is_some(), split(it.ordered.clone())));
        BackupsView {
            running,
            written_bytes: self.written_bytes.load(Relaxed),
            last,
            failure,
            newest,
            schedule,
            is_encrypted: !self.settings.recipients.is_empty(),
            verified: self.state.with(|it| it.gathered.iter().find_map(|it| it.verified)),
            warnings,
        }
    }

    fn status(&self) -> BackupStatus {
        let (client, nodes) = (&self.client, self.state.with(|it| it.gathered.clone()));
        let newest = client.router().metadata().backups.and_then(|it| it.newest);
        let every = nodes.iter().find_map(|it| it.every_seconds).or(self.every_seconds());
        let late = unless_recent(newest, every.map(seconds), client.now());
        let manual = manual_failure(nodes.iter().filter_map(|it| it.manual.clone()), client.now());
        let found = nodes.into_iter().flat_map(|it| it.warnings);
        BackupStatus { newest, warnings: late.into_iter().chain(found).chain(manual).collect() }
    }

    fn metrics(&self, started_at: Time) -> Registry {
        let (client, registry) = (&self.client, Registry::new());
        let set = |name: &str, help: &str, value: f64| {
            let gauge = Gauge::new(name, help).expect("a sound name");
            gauge.set(value);
            register(&registry, gauge);
        };
        let newest = client.router().metadata().backups.and_then(|it| it.newest);
        let age = client.now().since(newest.unwrap_or(started_at));
        if newest.is_some() {
            let help = "Age of the newest complete backup of the cluster.";
            set("roost_backup_age_seconds", help, age.as_secs_f64());
        }
        if let Some(every) = self.every_seconds().map(seconds) {
            let help = "Time since a scheduled backup was due; before the first one, counted from the start of the node.";
            set("roost_backup_overdue_seconds", help, age.saturating_sub(every).as_secs_f64());
        }
        let damaged = u32::try_from(self.findings.current(client.now()).1).unwrap_or(u32::MAX);
        let help =
            "Objects of backup targets that this node has found damaged or missing within a day.";
        set("roost_backup_damaged_objects", help, damaged.into());
        registry
    }

    fn every_seconds(&self) -> Option<u32> {
        (!self.settings.target.is_empty()).then_some(self.settings.every_seconds.get())
    }

    fn own_findings(&self) -> NodeFindings {
        let (mut warnings, _) = self.findings.current(self.client.now());
        let (scheduled, verified) = self.state.with(|it| (it.scheduled.clone(), it.verified));
        if let Some(Err(BackupFailure { code, detail })) = scheduled {
            warnings
                .push(warning(&code, format!("The last scheduled backup has failed. {detail}")));
        }
        let manual = self.state.with(|it| it.manual.clone());
        NodeFindings { every_seconds: self.every_seconds(), verified, warnings, manual }
    }

    fn note_manual_failure(&self, detail: &str) {
        let (router, at) = (self.client.router(), self.client.now());
        let node = router.metadata().nodes.get(&router.peers().me()).map(|it| it.name.clone());
        let node = node.as_deref().unwrap_or("a removed node");
        let failure = Some(format!("The last manual backup has failed on {node}. {detail}"));
        self.state.with(|it| it.manual = Some(ManualBackup { at, failure }));
    }

    async fn gather(&self) {
        let all = self.client.node().rpc().gather::<NodeFindings>(FINDINGS).await;
        self.state.with(|it| it.gathered = all.into_values().flatten().collect());
    }

    async fn gather_while_watched(&self) {
        loop {
            self.watched.notified().await;
            self.gather().await;
            sleep(GATHER_PERIOD).await;
        }
    }

    fn schedule(&self) -> Option<BackupSchedule> {
        let router = self.client.router();
        let node = router.metadata().nodes.get(&router.peers().me())?.name.clone();
        let (last, failure) = split(self.state.with(|it| it.scheduled.clone()));
        let target = Some(self.settings.target.clone()).filter(|it| !it.is_empty())?;
        Some(BackupSchedule { node, target, last, failure })
    }

    async fn active_schedule(&self) -> Option<BackupSchedule> {
        let rpc = self.client.node().rpc();
        rpc.elect(SCHEDULES, ATTEMPT_TIMEOUT, |_, it| BackupSchedule::decode(&it).ok()).await
    }

    async fn serve(self: Arc<Self>) {
        let node = self.client.node();
        let tell = |_| {
            ready(self.schedule().map_or_else(Vec::new, |it| it.encoded(Release::NEWEST).to_vec()))
        };
        let findings = |_| ready(self.own_findings().encoded(Release::NEWEST).to_vec());
        tokio::join!(
            export::serve(node),
            node.rpc().serve(SCHEDULES, tell),
            node.rpc().serve(FINDINGS, findings),
            self.gather_while_watched()
        );
    }

    /// Runs backups on a thread of their own, which ends with this task: they compress, hash and wait for disks.
    async fn run_apart(self: Arc<Self>) {
        let work = move || async move {
            tokio::join!(Box::pin(self.run()), Box::pin(self.verify_by_schedule()));
        };
        run_apart(work).await;
    }

    async fn run(&self) {
        let BackupSettings { target, every_seconds, keep_days, .. } = &self.settings;
        let scheduled =
            StartBackup { target: target.clone(), verify: false, keep_days: Some(*keep_days) };
        let (period, mut cache) = (seconds(every_seconds.get()), TargetCache::default());
        let mut due = Instant::now() + period.min(FIRST_PAUSE_MAX);
        loop {
            if let Some(order) = self.state.with(|it| it.order.clone()) {
                let mut other = TargetCache::default();
                let cache = if order.target == *target { &mut cache } else { &mut other };
                let done =
                    self.make(&order, BackupTrigger::Command, cache, DamagedObjects::new()).await;
                if let Err(failure) = &done {
                    self.note_manual_failure(&failure.detail);
                }
                self.state.with(|it| (it.order, it.ordered) = (None, Some(done)));
            }
            if timeout_at(due, self.ordered.notified()).await.is_ok() {
                continue;
            }
            due = Instant::now() + period;
            if self.client.router().metadata().restore == RestoreStage::Done
                && let Some(own) = self.schedule()
                && self.active_schedule().await.is_some_and(|it| it.node == own.node)
            {
                let suspects = self.state.with(|it| it.suspects.clone());
                let damage = suspects.clone().unwrap_or_default();
                let done = self.make(&scheduled, BackupTrigger::Schedule, &mut cache, damage).await;
                if done.is_ok() {
                    self.state.with(|it| it.suspects.take_if(|_| suspects.is_some()));
                    self.backed_up.notify_waiters();
                }
                self.state.with(|it| it.scheduled = Some(done));
            } else {
                cache = TargetCache::default();
                self.state.with(|it| it.scheduled = None);
            }
            self.expire_local().await;
        }
    }

    /// Keeps to `keep_days` after another node or target has taken over from the local backups of this one.
    async fn expire_local(&self) {
        let folder = local_folder(&self.folder);
        let is_continued = folder == Path::new(&self.settings.target)
            && self.state.with(|it| it.scheduled.is_some());
        let newest = self.client.router().metadata().backups.and_then(|it| it.newest);
        if let Some(newest) = newest.filter(|_| !is_continued)
            && let Err(Problem { detail, .. }) =
                local::expire(&folder, &self.settings, newest).await
        {
            tracing::warn!(detail, "expired local backups were not removed");
        }
    }

    /// Verifies the target beside the scheduled backups, which do not wait for it.
    async fn verify_by_schedule(&self) {
        let (client, target) = (&self.client, &self.settings.target);
        loop {
            self.backed_up.notified().await;
            let failure = self.verify_if_due().await.err();
            let detail = failure
                .as_ref()
                .map(|it| format!("The scheduled verification has failed. {}", it.detail));
            self.findings.set(target, "backup_unverified", client.now(), detail);
            if failure.is_some() {
                sleep(VERIFY_PAUSE).await;
            }
        }
    }

    async fn verify_if_due(&self) -> Result<(), Problem> {
        let BackupSettings { target, verify_every_seconds, mib_per_second, .. } = &self.settings;
        let (client, period) = (&self.client, seconds(*verify_every_seconds));
        let is_due = |last: Option<Time>| last.is_none_or(|it| client.now().since(it) >= period);
        if period.is_zero() || !is_due(self.state.with(|it| it.verified)) {
            return Ok(());
        }
        let archive = Archive::read(&self.settings.place(target), None)?;
        let last = archive.verified().await?;
        self.state.with(|it| it.verified = last);
        if !is_due(last) {
            return Ok(());
        }
        let pace = ReadThrottle::new(u64::from(mib_per_second.get()) << 20);
        let damage = verify(&archive, async |bytes| pace.wait(bytes).await).await?.damage;
        let now = client.now();
        self.findings.note_damage(target, now, &damage);
        // The time is noted after the repair, so that a node that restarts before it finds the damage again.
        self.state.with(|it| it.suspects = Some(damage).filter(|it| !it.is_empty()));
        while self.state.with(|it| it.suspects.is_some()) {
            self.backed_up.notified().await;
        }
        self.state.with(|it| it.verified = Some(now));
        archive.put_verified(now).await
    }

    async fn make(
        &self,
        order: &StartBackup,
        occasion: BackupTrigger,
        cache: &mut TargetCache,
        suspects: DamagedObjects,
    ) -> Result<BackupReport, BackupFailure> {
        let unwatched = AtomicU64::new(0);
        let written_bytes =
            if occasion == BackupTrigger::Command { &self.written_bytes } else { &unwatched };
        let job = BackupJob {
            client: &self.client,
            blobs: self.blobs.as_ref(),
            settings: &self.settings,
            secret: &self.secret,
            folder: &self.folder,
            findings: &self.findings,
            suspects,
            order,
            occasion,
            written_bytes,
        };
        Box::pin(job.run(cache)).await.map_err(
            |Problem { class: ProblemClass { code, .. }, detail }| {
                tracing::error!(target = order.target, code, detail, "backup failed");
                BackupFailure { code: code.to_owned(), detail }
            },
        )
    }
}

fn seconds(count: u32) -> Duration {
    Duration::from_secs(count.into())
}

fn split<T, E>(result: Option<Result<T, E>>) -> (Option<T>, Option<E>) {
    result.map_or((None, None), |it| {
        it.map_or_else(|error| (None, Some(error)), |it| (Some(it), None))
    })
}

/// Runs work on a thread of its own, which ends with this task.
pub async fn run_apart<F: Future<Output = ()>>(work: impl FnOnce() -> F + Send + 'static) {
    let (mut alive, ended) = oneshot::channel::<()>();
    let runtime = Builder::new_current_thread().enable_all().thread_name("backup").build();
    let started = runtime.and_then(|runtime| {
        let run = move || async move {
            ThreadPriority::Bulk.apply();
            tokio::select! {
                () = work() => {}
                () = alive.closed() => {}
            }
        };
        thread::Builder::new().name("backup".to_owned()).spawn(move || runtime.block_on(run()))
    });
    match started {
        Ok(_) => ended.await.unwrap_or_default(),
        Err(error) => tracing::error!(%error, "starting a thread for backups failed"),
    }
}
