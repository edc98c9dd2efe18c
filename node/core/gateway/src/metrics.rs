//! Prometheus metrics of the gateway and its parts.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::http::StatusCode;
use prometheus::core::Collector;
use prometheus::proto::MetricFamily;
use prometheus::{
    Gauge, GaugeVec, Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, Opts,
    Registry,
};
use runtime::traffic::TrafficCounters;
use tasks::Shared;

/// Upper bounds of the latency histogram's buckets, in seconds.
const SECONDS: [f64; 12] =
    [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0];

/// Reads metrics when they are scraped.
type MetricsSource = Arc<dyn Fn() -> Vec<MetricFamily> + Send + Sync>;

#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    /// The names of the metrics in the registry.
    names: Shared<Vec<String>>,
    sources: Shared<Vec<MetricsSource>>,
    requests: IntCounterVec,
    seconds: HistogramVec,
    /// The counters that are reported to other nodes.
    counters: Arc<TrafficCounters>,
}

/// The series of one route, looked up at their first use: a series exists only once it has a sample.
#[derive(Debug, Default)]
pub(crate) struct RouteSeries {
    seconds: OnceLock<Histogram>,
    /// The status of its first success, and the counter of that.
    usual: OnceLock<(u16, IntCounter)>,
}

impl Metrics {
    pub(crate) fn new(counters: Arc<TrafficCounters>) -> Self {
        let requests =
            Opts::new("roost_requests_total", "HTTP and WebSocket requests by route and status.");
        let requests = IntCounterVec::new(requests, &["route", "status"]).expect("sound names");
        let seconds = HistogramOpts::new("roost_request_seconds", "Request latency in seconds.");
        let seconds = seconds.buckets(SECONDS.to_vec());
        let seconds = HistogramVec::new(seconds, &["route"]).expect("sound names");
        let (registry, names, sources) = Default::default();
        let metrics = Self { registry, names, sources, requests, seconds, counters };
        metrics.add(metrics.requests.clone());
        metrics.add(metrics.seconds.clone());
        metrics
    }

    /// Registers a part's metric.
    pub fn add(&self, collector: impl Collector + 'static) {
        self.names.with(|all| all.extend(collector.desc().iter().map(|it| it.fq_name.clone())));
        add(&self.registry, collector);
    }

    /// The names of the metrics that parts keep, and that have no series yet.
    pub fn names_without_series(&self) -> Vec<String> {
        let (mut names, shown) = (self.names.with(|it| it.clone()), self.registry.gather());
        names.retain(|name| shown.iter().all(|it| it.name() != name));
        names
    }

    /// Records a response of a route.
    pub fn answered(&self, route: &str, status: u16, took: Duration) {
        self.answered_at(&RouteSeries::default(), route, status, took);
    }

    /// As [`Metrics::answered`], for a caller that keeps the series of the route.
    pub(crate) fn answered_at(
        &self,
        series: &RouteSeries,
        route: &str,
        status: u16,
        took: Duration,
    ) {
        let counter = || {
            let code = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
            self.requests.with_label_values(&[route, code.as_str()])
        };
        let usual = (status < 400).then(|| series.usual.get_or_init(|| (status, counter())));
        match usual.filter(|it| it.0 == status) {
            Some((_, usual)) => usual.inc(),
            None => counter().inc(),
        }
        let seconds = series.seconds.get_or_init(|| self.seconds.with_label_values(&[route]));
        seconds.observe(took.as_secs_f64());
        self.counters.answered(status);
    }

    /// Registers metrics that are read at scrape time.
    pub fn add_source(&self, read: impl Fn() -> Vec<MetricFamily> + Send + Sync + 'static) {
        self.sources.with(|it| it.push(Arc::new(read)));
    }

    pub fn gather(&self) -> Vec<MetricFamily> {
        let sources = self.sources.with(|it| it.clone());
        self.registry.gather().into_iter().chain(sources.iter().flat_map(|read| read())).collect()
    }
}

/// Adds a metric whose name is new to a registry.
pub fn add(registry: &Registry, collector: impl Collector + 'static) {
    registry.register(Box::new(collector)).expect("each name once");
}

/// Adds a gauge with its value, for a registry that is built at each scrape.
pub fn add_gauge(registry: &Registry, name: &str, help: &str, value: f64) {
    let gauge = Gauge::new(name, help).expect("sound names");
    gauge.set(value);
    add(registry, gauge);
}

/// Adds a gauge with labels, and returns it for setting its series.
pub fn add_gauges(registry: &Registry, name: &str, help: &str, labels: &[&str]) -> GaugeVec {
    let gauges = GaugeVec::new(Opts::new(name, help), labels).expect("sound names");
    add(registry, gauges.clone());
    gauges
}

/// A count as the value of a gauge.
#[expect(clippy::cast_precision_loss, reason = "a figure needs no more than 15 digits")]
pub fn as_float(number: u64) -> f64 {
    number as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_status_of_a_route_has_its_own_count() {
        let (metrics, series) = (Metrics::new(Arc::default()), RouteSeries::default());
        for status in [404, 200, 304, 200, 404, 200] {
            metrics.answered_at(&series, "Read", status, Duration::ZERO);
        }
        let count = |status| metrics.requests.with_label_values(&["Read", status]).get();
        assert_eq!(["200", "304", "404"].map(count), [3, 1, 2]);
        assert_eq!(metrics.seconds.with_label_values(&["Read"]).get_sample_count(), 6);
    }
}
