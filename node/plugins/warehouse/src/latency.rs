//! Latency as events: what the gateway's histogram of each route has gained, with one event for each bucket.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use entity::Problem;
use gateway::Gateway;
use serde_json::json;
use tasks::Shared;
use warehouse::warehouse::api::WarehouseView;

use crate::event::EventRow;
use crate::part::{TaskSchedule, WarehouseNode};

const HISTOGRAM: &str = "roost_request_seconds";

/// Requests by route and by the upper end of their bucket. The last bucket has none.
type Counts = BTreeMap<(String, Option<Duration>), u64>;

/// The counts that were noted last.
pub(crate) struct LatencyRecorder {
    gateway: Weak<Gateway>,
    noted: Shared<Counts>,
}

impl LatencyRecorder {
    pub(crate) fn of(gateway: &Arc<Gateway>) -> Self {
        Self { gateway: Arc::downgrade(gateway), noted: Shared::default() }
    }

    /// Notes the requests since the last time. If that fails they are left out, and never counted twice.
    pub(crate) async fn note(
        running: Arc<WarehouseNode>,
        view: WarehouseView,
    ) -> Result<TaskSchedule, Problem> {
        let (counts, id) = (running.latency.counts(), running.objects.id());
        let before = running.latency.noted.with(|it| std::mem::replace(it, counts.clone()));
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
            running.intake.store(events.map(Into::into).collect()).await?;
        }
        Ok(TaskSchedule::Later)
    }

    fn counts(&self) -> Counts {
        let families = self.gateway.upgrade().map_or_default(|it| it.metrics.gather());
        let mut counts = Counts::new();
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
