//! Intake: the events that come to a node at about one time become one batch, an object. They are acknowledged when it is stored.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use entity::Problem;
use files::objects::api::ObjectPrecondition;
use gateway::Gateway;
use gateway::problem::OVERLOADED;
use serde_json::json;
use tasks::Shared;
use tokio::sync::{Notify, oneshot};
use tokio::time::sleep;
use warehouse::warehouse::api::WarehouseView;

use crate::bucket::bytes_of;
use crate::event::{COLUMNS, EventRow};
use crate::parquet_io::{ParquetRow, ParquetTable};
use crate::part::{TaskSchedule, WarehouseNode, failed};

/// Shortest time from one batch of a node to the next. It bounds the objects that a load has to read.
const BATCH_INTERVAL: Duration = Duration::from_millis(50);

/// Memory of the rows that wait for the next batch, in bytes, from which on no more are taken.
const WAITING_BYTES_MAX: usize = 32 << 20;

/// The rows that wait, and their senders.
#[derive(Default)]
pub(crate) struct EventIntake {
    waiting: Shared<IntakeBatch>,
    arrived: Notify,
}

#[derive(Default)]
struct IntakeBatch {
    rows: Vec<ParquetRow>,
    bytes: usize,
    senders: Vec<oneshot::Sender<Result<(), Problem>>>,
}

impl EventIntake {
    /// Stores the rows of events durably. After an error they may be stored all the same.
    pub(crate) async fn store(&self, rows: Vec<ParquetRow>) -> Result<(), Problem> {
        if rows.is_empty() {
            return Ok(());
        }
        let ((sender, stored), bytes) = (oneshot::channel(), bytes_of(&rows));
        self.waiting.with(|batch| {
            if batch.bytes >= WAITING_BYTES_MAX {
                return Err(OVERLOADED.because("Too many events wait to be stored. Try again."));
            }
            batch.rows.extend(rows);
            batch.bytes += bytes;
            batch.senders.push(sender);
            Ok(())
        })?;
        self.arrived.notify_one();
        stored.await.map_err(failed)?
    }

    /// Writes batches until the node ends.
    pub(crate) async fn write_batches(&self, warehouse: &WarehouseNode) {
        loop {
            self.arrived.notified().await;
            let IntakeBatch { rows, senders, .. } = self.waiting.with(std::mem::take);
            if rows.is_empty() {
                continue;
            }
            let (pause, stored) = (sleep(BATCH_INTERVAL), write(warehouse, rows).await);
            for sender in senders {
                // A client that has gone sends its events again.
                sender.send(stored.clone()).ok();
            }
            pause.await;
        }
    }
}

async fn write(warehouse: &WarehouseNode, rows: Vec<ParquetRow>) -> Result<(), Problem> {
    let (settings, key) = (warehouse.settings().await?, warehouse.objects.id().to_string());
    let table = ParquetTable::new(COLUMNS, rows);
    warehouse
        .batches(&settings)
        .interactive()
        .write(&key, table, Vec::new(), ObjectPrecondition::Any)
        .await
}

// Latency as events: what the gateway's histogram of each route has gained, with one event for each bucket.

const HISTOGRAM: &str = "roost_request_seconds";

/// Requests by route and by the upper end of their bucket. The last bucket has none.
type LatencyBuckets = BTreeMap<(String, Option<Duration>), u64>;

/// The counts that were noted last.
pub(crate) struct LatencyRecorder {
    gateway: Weak<Gateway>,
    noted: Shared<LatencyBuckets>,
}

impl LatencyRecorder {
    pub(crate) fn of(gateway: &Arc<Gateway>) -> Self {
        Self { gateway: Arc::downgrade(gateway), noted: Shared::default() }
    }

    /// Notes the requests since the last time. If that fails they are left out, and never counted twice.
    pub(crate) async fn note(
        warehouse: Arc<WarehouseNode>,
        view: WarehouseView,
    ) -> Result<TaskSchedule, Problem> {
        let (counts, id) = (warehouse.latency.counts(), warehouse.objects.id());
        let before = warehouse.latency.noted.with(|it| std::mem::replace(it, counts.clone()));
        let gained = counts.into_iter().filter_map(|(key, count)| {
            let gained = count.saturating_sub(before.get(&key).copied().unwrap_or(0));
            (gained > 0).then_some((key, gained))
        });
        let events = gained.enumerate().map(|(number, ((route, within), requests))| {
            let within_us = within.map(|it| it.as_micros());
            let properties =
                json!({ "route": route, "within_us": within_us, "requests": requests });
            EventRow::of_node(id, number, "requests.timed", properties.to_string())
        });
        if view.settings.is_some() {
            warehouse.intake.store(events.map(Into::into).collect()).await?;
        }
        Ok(TaskSchedule::Later)
    }

    fn counts(&self) -> LatencyBuckets {
        let families = self.gateway.upgrade().map_or_default(|it| it.metrics.gather());
        let mut counts = LatencyBuckets::new();
        let family = families.iter().find(|it| it.name() == HISTOGRAM);
        for metric in family.map_or(&[][..], |it| it.get_metric()) {
            let Some(route) = metric.get_label().iter().find(|it| it.name() == "route") else {
                continue;
            };
            let (histogram, mut below) = (metric.get_histogram(), 0);
            let buckets = histogram.get_bucket().iter();
            let ends = buckets.map(|it| {
                (Duration::try_from_secs_f64(it.upper_bound()).ok(), it.cumulative_count())
            });
            for (within, count) in ends.chain([(None, histogram.get_sample_count())]) {
                *counts.entry((route.value().to_owned(), within)).or_default() += count - below;
                below = count;
            }
        }
        counts
    }
}
