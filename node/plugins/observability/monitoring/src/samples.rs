//! Latest metrics of this node, and the last hour of its counters.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use gateway::metrics::as_float;
use prometheus::proto::{MetricFamily, MetricType};
use tokio::time::Instant;

use crate::received::BUCKETS;
use crate::rule::{Labels, WINDOW_SECONDS_MAX};

/// Series by metric and labels. Each has its changes, the latest last.
#[derive(Debug, Default)]
pub(crate) struct Samples {
    metrics: BTreeMap<String, BTreeMap<Labels, VecDeque<(Instant, f64)>>>,
    /// When the latest were taken.
    pub(crate) taken_at: Option<Instant>,
}

/// Whether a metric only grows: by the naming conventions of Prometheus, and one that was released without them.
pub(crate) fn is_counter(name: &str) -> bool {
    ["_total", "_count", "_sum", BUCKETS].iter().any(|it| name.ends_with(it))
        || name == "roost_cpu_seconds"
}

impl Samples {
    /// Takes in a scrape. Series that it lacks are forgotten.
    pub(crate) fn take(&mut self, families: &[MetricFamily], now: Instant) {
        self.take_series(flatten(families), now);
    }

    /// As [`Samples::take`], of series with their names, labels and values.
    pub(crate) fn take_series(
        &mut self,
        series: impl Iterator<Item = (String, Labels, f64)>,
        now: Instant,
    ) {
        let mut before = std::mem::take(&mut self.metrics);
        let window = Duration::from_secs(WINDOW_SECONDS_MAX.into());
        for (name, labels, value) in series.filter(|it| it.2.is_finite()) {
            let changes = before.get_mut(&name).and_then(|it| it.remove(&labels));
            let mut changes = changes.unwrap_or_default();
            if !is_counter(&name) || changes.back().is_some_and(|it| it.1 > value) {
                changes.clear();
            }
            if changes.back().is_none_or(|it| it.1 < value) {
                changes.push_back((now, value));
            }
            // The last change before the window says what the counter was at its beginning.
            while changes.get(1).is_some_and(|it| now - it.0 >= window) {
                changes.pop_front();
            }
            self.metrics.entry(name).or_default().insert(labels, changes);
        }
        self.taken_at = Some(now);
    }

    /// The metrics that have series.
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.metrics.keys()
    }

    /// The series of a metric with their values, or with their increase within a window. Counters begin at 0.
    pub(crate) fn read(
        &self,
        name: &str,
        window: Option<Duration>,
    ) -> impl Iterator<Item = (&Labels, f64)> + use<'_> {
        self.metrics.get(name).into_iter().flatten().filter_map(move |(labels, changes)| {
            let (now, latest) = (self.taken_at?, changes.back()?.1);
            let before = window.and_then(|window| changes.iter().rfind(|it| now - it.0 >= window));
            Some((labels, latest - before.map_or(0.0, |it| it.1)))
        })
    }
}

/// All series. Of histograms they are count and sum.
pub(crate) fn flatten(families: &[MetricFamily]) -> impl Iterator<Item = (String, Labels, f64)> {
    let metrics = families.iter().flat_map(|it| it.get_metric().iter().map(move |of| (it, of)));
    metrics.flat_map(|(family, metric)| {
        let values = match family.get_field_type() {
            MetricType::COUNTER => vec![("", metric.get_counter().get_value())],
            MetricType::GAUGE => vec![("", metric.get_gauge().get_value())],
            MetricType::HISTOGRAM => {
                let all = metric.get_histogram();
                vec![("_count", as_float(all.get_sample_count())), ("_sum", all.get_sample_sum())]
            }
            MetricType::SUMMARY | MetricType::UNTYPED => Vec::new(),
        };
        values.into_iter().map(move |(suffix, value)| {
            let labels = metric.get_label().iter().map(|it| (it.name().into(), it.value().into()));
            (format!("{}{suffix}", family.name()), labels.collect(), value)
        })
    })
}

#[cfg(test)]
mod tests {
    use prometheus::Counter;
    use prometheus::core::Collector;

    use super::*;

    #[test]
    fn counters_have_their_increase_within_a_window() {
        let (mut samples, begun) = (Samples::default(), Instant::now());
        // Seconds, counter, increase in a minute and in an hour, changes that are kept.
        let cases = [
            (0, 3.0, [3.0, 3.0], 1),
            (30, 5.0, [5.0, 5.0], 2),
            (60, 5.0, [2.0, 5.0], 2),
            (90, 5.0, [0.0, 5.0], 2),
            (3_600, 6.0, [1.0, 3.0], 3),
            (3_630, 6.0, [1.0, 1.0], 2),
            (3_640, 2.0, [2.0, 2.0], 1),
        ];
        for (seconds, value, expected, kept) in cases {
            let counter = Counter::new("a_total", "A.").unwrap();
            counter.inc_by(value);
            samples.take(&counter.collect(), begun + Duration::from_secs(seconds));
            let read = |it| samples.read("a_total", Some(Duration::from_secs(it))).map(|it| it.1);
            assert_eq!(read(60).chain(read(3_600)).collect::<Vec<_>>(), expected, "{seconds}");
            assert_eq!(samples.metrics["a_total"][&Labels::new()].len(), kept, "{seconds}");
        }
        samples.take(&[], begun + Duration::from_hours(2));
        assert_eq!(samples.read("a_total", None).count(), 0);
    }
}
