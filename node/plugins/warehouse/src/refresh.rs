//! Early runs of the hourly reports: when a load brings the day's first event of some kind, they do not wait for the hour.

use std::collections::BTreeSet;
use std::sync::Arc;

use entity::{Problem, Time};
use warehouse::warehouse::api::{
    Day, HOURLY, ListSqlReports, RunSqlReport, WarehouseId, WarehouseView,
};

use crate::parquet_io::ParquetRow;
use crate::part::{TaskSchedule, WarehouseNode};

/// Shortest pause between two early runs, in seconds.
pub(crate) const PAUSE_SECONDS: u32 = 20;

/// Most kinds that cause a run on one day. Products can send any number of names.
const KINDS_MAX: usize = 200;

/// Names of events. Those of services also differ by their number of fields, as a search that has found nothing does.
type EventKinds = BTreeSet<(String, usize)>;

/// Tracks this node's loads of today.
#[derive(Default)]
pub(crate) struct RefreshTracker {
    day: Option<Day>,
    seen: EventKinds,
    /// Number of event kinds that had been seen at the last run.
    served: usize,
    requested_at: Option<Time>,
}

impl RefreshTracker {
    pub(crate) fn note(&mut self, kinds: EventKinds) {
        if self.seen.len() < KINDS_MAX {
            self.seen.extend(kinds);
        }
    }
}

pub(crate) fn kinds<'a>(rows: impl Iterator<Item = &'a ParquetRow>) -> EventKinds {
    let kinds = rows.filter_map(|row| {
        let [_, _, _, source, name, _, _, properties, _] = &row[..] else { return None };
        let fields =
            if source.text()? == "service" { properties.text()?.matches(':').count() } else { 0 };
        Some((name.text()?, fields))
    });
    let kinds: BTreeSet<_> = kinds.collect();
    kinds.into_iter().take(KINDS_MAX).map(|(name, fields)| (name.to_owned(), fields)).collect()
}

pub(crate) async fn run(
    warehouse: Arc<WarehouseNode>,
    _: WarehouseView,
) -> Result<TaskSchedule, Problem> {
    let now = warehouse.client().now();
    let today = Day::in_zone(now, &warehouse.zone().await?);
    let (seen, served, requested_at) = warehouse.refresh.with(|it| {
        let before = (it.seen.len(), it.served, it.requested_at);
        if it.day.replace(today).is_some_and(|day| day != today) {
            (it.seen, it.served) = (EventKinds::new(), 0);
        }
        before
    });
    if seen == served {
        return Ok(TaskSchedule::Later);
    }
    let mut reports = warehouse.cx.ask(&WarehouseId::ONLY, &ListSqlReports {}).await?.reports;
    reports.retain(|it| it.report.schedule.as_deref() == Some(HOURLY));
    // Runs do not pile up before a slow engine.
    if reports.iter().all(|it| it.ran_at >= requested_at) {
        warehouse.refresh.with(|it| (it.served, it.requested_at) = (it.seen.len(), Some(now)));
        for it in reports {
            warehouse.cx.call(&WarehouseId::ONLY, &RunSqlReport { name: it.report.name }).await?;
        }
    }
    Ok(TaskSchedule::Later)
}
