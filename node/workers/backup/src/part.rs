//! The part: routes for operators, the schedule, and the age of the newest backup as a metric.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use blobs::ObjectClient;
use cluster::meta::api::BackupError;
use cluster::meta::backups::RestoreStage;
use config::{Config, Section, SettingError};
use entity::{Data, Method, Problem, ProblemClass, Refusal, Release, Time, data};
use gateway::action::{Action, Nothing};
use gateway::metrics::add as register;
use gateway::part::{Mount, OpenError, Part};
use gateway::problem::INVALID_INPUT;
use prometheus::{Gauge, Registry};
use runtime::backup::export;
use rustix::process::{getpriority_process, setpriority_process};
use tasks::Shared;
use tokio::runtime::Builder;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, timeout_at};

use crate::job::{BackupReport, Job, Occasion, StartBackup};
use crate::settings::{SECTION, Settings, check_target};

const PATH: &str = "/v1/operator/backups";

/// The service by which nodes tell each other their [`Schedule`].
const SCHEDULES: &str = "backup.schedule";

/// Longest wait for the first scheduled backup after a start.
const FIRST_PAUSE_MAX: Duration = Duration::from_mins(1);

/// Added to the nice value of the threads of backups, so that requests go first.
const NICER: i32 = 10;

/// Backups by command and by schedule.
#[derive(Debug)]
pub struct Backup(Settings);

struct Backups {
    objects: ObjectClient,
    settings: Settings,
    state: Shared<State>,
    ordered: Notify,
    written_bytes: AtomicU64,
}

#[derive(Default)]
struct State {
    /// The backup that an operator waits for.
    order: Option<StartBackup>,
    ordered: Option<Result<BackupReport, BackupFailure>>,
    scheduled: Option<Result<BackupReport, BackupFailure>>,
}

/// Backups, as this node sees them.
#[data]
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
}

/// The schedule of backups. The first node that has one and is up runs it.
#[data]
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
#[data]
struct BackupFailure {
    /// A stable code.
    code: String,
    /// The cause in a sentence.
    detail: String,
}

impl Part for Backup {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        Settings::read(config).map(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let every = Duration::from_secs(self.0.every_seconds.get().into());
        let (every, started_at) =
            ((!self.0.target.is_empty()).then_some(every), node.gateway.client.now());
        let (state, ordered, written_bytes) = Default::default();
        let backups = Arc::new(Backups {
            objects: node.need(),
            settings: self.0,
            state,
            ordered,
            written_bytes,
        });

        let summary =
            "Shows the backup that was started on this node, the schedule, and the newest backup.";
        let show =
            Action { name: "ReadBackups", method: Method::Get, path: PATH, summary, problems: &[] };
        node.action(&show, &backups, |it, _, Nothing {}| async move { Ok(it.view().await) });
        let summary = "Starts a backup on this node, while the cluster serves.";
        let start = Action {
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

        let client = node.gateway.client.clone();
        let (served, run) = (Arc::clone(&backups), backups);
        client.supervisor().keep("backup.export", move || Arc::clone(&served).serve());
        client.supervisor().keep("backup.run", move || Arc::clone(&run).run_apart());
        node.gateway.metrics.add_source(move || {
            let registry = Registry::new();
            let set = |name: &str, help: &str, value: Duration| {
                let gauge = Gauge::new(name, help).expect("a sound name");
                gauge.set(value.as_secs_f64());
                register(&registry, gauge);
            };
            let newest = client.router().roster().backups.and_then(|it| it.newest);
            let age = client.now().since(newest.unwrap_or(started_at));
            if newest.is_some() {
                set("roost_backup_age_seconds", "Age of the newest complete backup of the cluster.", age);
            }
            if let Some(every) = every {
                let help = "Time since a scheduled backup was due; before the first one, counted from the start of the node.";
                set("roost_backup_overdue_seconds", help, age.saturating_sub(every));
            }
            registry.gather()
        });
        Ok(())
    }
}

impl Backups {
    fn order(&self, order: StartBackup) -> Result<(), Problem> {
        check_target(&order.target)
            .map_err(|why| INVALID_INPUT.because(format!("target: {why}.")))?;
        self.state.with(|state| match &state.order {
            Some(running) if *running == order => Ok(()),
            Some(_) => Err(BackupError::Running.problem()),
            None => {
                (state.order, state.ordered) = (Some(order), None);
                self.written_bytes.store(0, Relaxed);
                self.ordered.notify_one();
                Ok(())
            }
        })
    }

    async fn view(&self) -> BackupsView {
        let schedule = self.active_schedule().await;
        let newest = self.objects.client().router().roster().backups.and_then(|it| it.newest);
        let (running, (last, failure)) =
            self.state.with(|it| (it.order.is_some(), split(it.ordered.clone())));
        BackupsView {
            running,
            written_bytes: self.written_bytes.load(Relaxed),
            last,
            failure,
            newest,
            schedule,
        }
    }

    fn schedule(&self) -> Option<BackupSchedule> {
        let router = self.objects.client().router();
        let node = router.roster().nodes.get(&router.peers().me())?.name.clone();
        let (last, failure) = split(self.state.with(|it| it.scheduled.clone()));
        let target = Some(self.settings.target.clone()).filter(|it| !it.is_empty())?;
        Some(BackupSchedule { node, target, last, failure })
    }

    async fn active_schedule(&self) -> Option<BackupSchedule> {
        self.objects.client().node().rpc().gather(SCHEDULES).await.into_values().flatten().next()
    }

    async fn serve(self: Arc<Self>) {
        let node = self.objects.client().node();
        let tell = |_| {
            ready(self.schedule().map_or_else(Vec::new, |it| it.encoded(Release::NEWEST).to_vec()))
        };
        tokio::join!(export::serve(node), node.rpc().serve(SCHEDULES, tell));
    }

    /// Runs backups on a thread of their own, which ends with this task: they compress, hash and wait for disks.
    async fn run_apart(self: Arc<Self>) {
        let (mut alive, ended) = oneshot::channel::<()>();
        let runtime = Builder::new_current_thread().enable_all().thread_name("backup").build();
        let started = runtime.and_then(|runtime| {
            let run = move || async move {
                // Without the lower priority a backup only competes more with requests.
                getpriority_process(None).and_then(|it| setpriority_process(None, it + NICER)).ok();
                tokio::select! {
                    () = self.run() => {}
                    () = alive.closed() => {}
                }
            };
            thread::Builder::new().name("backup".to_owned()).spawn(move || runtime.block_on(run()))
        });
        match started {
            Ok(_) => ended.await.unwrap_or_default(),
            Err(error) => tracing::error!(%error, "starting the thread for backups failed"),
        }
    }

    async fn run(&self) {
        let Settings { target, every_seconds, keep_days, .. } = &self.settings;
        let scheduled =
            StartBackup { target: target.clone(), verify: false, keep_days: Some(*keep_days) };
        let period = Duration::from_secs(every_seconds.get().into());
        let mut due = Instant::now() + period.min(FIRST_PAUSE_MAX);
        loop {
            if let Some(order) = self.state.with(|it| it.order.clone()) {
                let done = self.make(&order, Occasion::Command, &self.written_bytes).await;
                self.state.with(|it| (it.order, it.ordered) = (None, Some(done)));
            }
            if timeout_at(due, self.ordered.notified()).await.is_ok() {
                continue;
            }
            due = Instant::now() + period;
            if self.objects.client().router().roster().restore == RestoreStage::Done
                && let Some(own) = self.schedule()
                && self.active_schedule().await.is_some_and(|it| it.node == own.node)
            {
                let done = self.make(&scheduled, Occasion::Schedule, &AtomicU64::new(0)).await;
                self.state.with(|it| it.scheduled = Some(done));
            }
        }
    }

    async fn make(
        &self,
        order: &StartBackup,
        occasion: Occasion,
        written_bytes: &AtomicU64,
    ) -> Result<BackupReport, BackupFailure> {
        let job = Job {
            objects: &self.objects,
            settings: &self.settings,
            order,
            occasion,
            written_bytes,
        };
        job.run().await.map_err(|Problem { class: ProblemClass { code, .. }, detail }| {
            tracing::error!(target = order.target, code, detail, "backup failed");
            BackupFailure { code: code.to_owned(), detail }
        })
    }
}

fn split<T, E>(result: Option<Result<T, E>>) -> (Option<T>, Option<E>) {
    result.map_or((None, None), |it| {
        it.map_or_else(|error| (None, Some(error)), |it| (Some(it), None))
    })
}
