//! The part: the section `[warehouse]`, the tasks of a node, the worker of reports, and the routes.

use std::fmt::Display;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::zone::Zone;
use blobs::ObjectClient;
use config::{Config, Section, SettingError};
use entity::{Problem, ProblemClass, Refusal, RequestContext};
use gateway::job_runner::Worker;
use gateway::part::{Mount, OpenError, Part};
use prometheus::{IntCounter, IntCounterVec, Opts};
use runtime::client::Client;
use tasks::Shared;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use warehouse::warehouse::api::{
    ReadReportZone, ReadWarehouse, WarehouseError, WarehouseId, WarehouseSettings, WarehouseView,
    reports_queue,
};

use crate::engine::WarehouseSection;
use crate::identity::{self, ErasedCache};
use crate::intake::{EventIntake, LatencyRecorder};
use crate::refresh::{self, RefreshTracker};
use crate::{bucket, capture, consumer, loader, query, remote_config, report, snapshot};

const SECTION: Section = Section::table("warehouse");

/// The folder for copies of files and for queries, within the data folder.
const FOLDER: &str = "warehouse";

/// Poll interval for the settings.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Longest pause between two reads of the event logs, in seconds.
const CONSUME_SECONDS_MAX: u32 = 5;

/// Pauses between loads after which a node notes its latency, and removes the copies of files that are gone.
const SLOW_LOADS: u32 = 5;

/// For this long after the warehouse is turned on or the node starts, no pause is longer than that between early runs
/// of reports.
const WARM_UP: Duration = Duration::from_mins(10);

/// Requests of a node that are inflated and parsed at once.
const PARSED_AT_ONCE: usize = 4;

/// Queries of operators that a node runs at once. It runs one report beside them.
const QUERIES_AT_ONCE: usize = 2;

/// A failure that is not the caller's fault.
pub(crate) const FAILED: ProblemClass = ProblemClass { status: 503, code: "warehouse_failed" };

/// The warehouse plugin: events, files and SQL.
#[derive(Debug)]
pub struct WarehousePart(WarehouseSection);

/// The warehouse on one node.
pub(crate) struct WarehouseNode {
    pub(crate) cx: RequestContext,
    pub(crate) objects: ObjectClient,
    pub(crate) folder: PathBuf,
    pub(crate) engine: WarehouseSection,
    pub(crate) intake: EventIntake,
    pub(crate) erased: ErasedCache,
    pub(crate) latency: LatencyRecorder,
    pub(crate) refresh: Shared<RefreshTracker>,
    pub(crate) dropped: IntCounter,
    failures: IntCounterVec,
    pub(crate) parsers: Semaphore,
    pub(crate) queries: Semaphore,
    /// One permit for each process of `DuckDB` that fits the memory budget.
    pub(crate) processes: Semaphore,
}

impl Part for WarehousePart {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let mut engine: WarehouseSection = SECTION.read(config)?;
        if config.tables.get(SECTION.name).is_none_or(|it| !it.contains_key("memory_mib")) {
            engine.memory_mib = config.memory_shares().query_mib;
        }
        engine.check().map_err(|why| SECTION.refuse(why))?;
        Ok(Self(engine))
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let unusable = |error| OpenError::Io("the folder of the warehouse".to_owned(), error);
        let folder = std::path::absolute(node.config.data.join(FOLDER)).map_err(unusable)?;
        if folder.exists() {
            fs::remove_dir_all(&folder).map_err(unusable)?;
        }
        let fitting = node.config.memory_shares().queries_mib / u64::from(self.0.memory_mib);
        let fitting = usize::try_from(fitting).unwrap_or(usize::MAX);
        let help = "Events of products that were refused as invalid.";
        let dropped =
            IntCounter::new("roost_warehouse_dropped_events_total", help).expect("a sound name");
        let failures =
            Opts::new("roost_warehouse_failures_total", "Failed steps of the warehouse, by task.");
        let failures = IntCounterVec::new(failures, &["task"]).expect("sound names");
        node.gateway.metrics.add(dropped.clone());
        node.gateway.metrics.add(failures.clone());
        let warehouse = Arc::new(WarehouseNode {
            cx: node.gateway.client.context(),
            objects: node.need(),
            folder,
            engine: self.0,
            intake: EventIntake::default(),
            erased: ErasedCache::default(),
            latency: LatencyRecorder::of(&node.gateway),
            refresh: Shared::default(),
            dropped,
            failures,
            parsers: Semaphore::new(PARSED_AT_ONCE),
            queries: Semaphore::new(QUERIES_AT_ONCE),
            processes: Semaphore::new(fitting.clamp(1, QUERIES_AT_ONCE + 1)),
        });
        capture::mount(node, &warehouse);
        identity::mount(node, &warehouse);
        remote_config::mount(node);
        query::mount(node, &warehouse);

        let own = Arc::clone(&warehouse);
        warehouse.client().supervisor().keep("warehouse.intake", move || {
            let warehouse = Arc::clone(&own);
            async move { warehouse.intake.write_batches(&warehouse).await }
        });
        warehouse.repeat("warehouse.consume", |it| it.min(CONSUME_SECONDS_MAX), consumer::consume);
        warehouse.repeat("warehouse.load", |it| it, loader::load);
        warehouse.repeat("warehouse.refresh", |_| refresh::PAUSE_SECONDS, refresh::run);
        warehouse.repeat("warehouse.snapshot", |it| it, snapshot::take);
        warehouse.repeat("warehouse.latency", |it| it * SLOW_LOADS, LatencyRecorder::note);
        warehouse.repeat("warehouse.copies", |it| it * SLOW_LOADS, bucket::prune);
        let mut reports =
            Worker::new(reports_queue(), move |job, _| report::run(Arc::clone(&warehouse), job));
        reports.at_once = 1;
        node.workers.push(reports);
        Ok(())
    }
}

/// Whether a task has more to do at once.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum TaskSchedule {
    Now,
    Later,
}

impl WarehouseNode {
    /// Runs a step again and again, with a pause in seconds that follows from `load_seconds`. While the warehouse is off it
    /// does not run, but for once after it was on.
    fn repeat<F>(
        self: &Arc<Self>,
        name: &'static str,
        pause: fn(u32) -> u32,
        step: fn(Arc<Self>, WarehouseView) -> F,
    ) where
        F: Future<Output = Result<TaskSchedule, Problem>> + Send + 'static,
    {
        let warehouse = Arc::clone(self);
        let repeat = move |warehouse: Arc<Self>| async move {
            let (mut ended, mut next) = (None::<Instant>, TaskSchedule::Later);
            let (mut on_since, failures) =
                (None::<Instant>, warehouse.failures.with_label_values(&[name]));
            loop {
                if next == TaskSchedule::Later {
                    warehouse.client().router().peers().context().tick(POLL_INTERVAL).await;
                }
                // The cache would have the shard polled more often than this.
                let view = warehouse.cx.ask(&WarehouseId::ONLY, &ReadWarehouse {}).await;
                let was_urged =
                    std::mem::replace(&mut next, TaskSchedule::Later) == TaskSchedule::Now;
                let Ok(view) = view else { continue };
                let is_on = view.settings.is_some();
                on_since = is_on.then(|| on_since.unwrap_or_else(Instant::now));
                let is_new = on_since.is_some_and(|it| it.elapsed() < WARM_UP);
                let pause_max = if is_new { refresh::PAUSE_SECONDS } else { u32::MAX };
                let is_due = view.settings.as_ref().map_or(ended.is_some(), |it| {
                    let pause = Duration::from_secs(pause(it.load_seconds).min(pause_max).into());
                    was_urged || ended.is_none_or(|it| it.elapsed() >= pause)
                });
                if is_due {
                    next = step(Arc::clone(&warehouse), view).await.unwrap_or_else(|problem| {
                        failures.inc();
                        tracing::warn!(
                            task = name,
                            error = problem.detail,
                            "warehouse task failed"
                        );
                        TaskSchedule::Later
                    });
                    ended = is_on.then(Instant::now);
                }
            }
        };
        self.client().supervisor().keep(name, move || repeat(Arc::clone(&warehouse)));
    }

    pub(crate) fn client(&self) -> &Client {
        self.objects.client()
    }

    /// The warehouse, at most a second ago.
    pub(crate) async fn view(&self) -> Result<WarehouseView, Problem> {
        let Ok(view) = self.cx.ask_recent_as_caller(WarehouseId::ONLY, ReadWarehouse {}).await?;
        Ok(view)
    }

    /// The time zone of queries and reports.
    pub(crate) async fn zone(&self) -> Result<Zone, Problem> {
        Ok(self.cx.ask(&WarehouseId::ONLY, &ReadReportZone {}).await?.zone)
    }

    /// The settings. Fails if the warehouse is off.
    pub(crate) async fn settings(&self) -> Result<WarehouseSettings, Problem> {
        let view = self.cx.ask(&WarehouseId::ONLY, &ReadWarehouse {}).await?;
        view.settings.ok_or_else(|| WarehouseError::Off.problem())
    }
}

pub(crate) fn failed(error: impl Display) -> Problem {
    FAILED.because(format!("The warehouse has failed: {error}."))
}

/// Runs work that would hold up the runtime on a thread of its own.
pub(crate) async fn offload<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    tokio::task::spawn_blocking(work).await.map_err(failed)?
}
