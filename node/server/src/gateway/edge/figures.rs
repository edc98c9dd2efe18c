//! Metrics of the edge cache.

use http_cache::{Counts, Traffic};
use prometheus::proto::MetricFamily;
use prometheus::{GaugeVec, IntCounterVec, Opts, Registry};

use crate::gateway::metrics::{add, as_float};

/// What the cache has done and has, for Prometheus.
pub(crate) fn figures(counts: &Counts) -> Vec<MetricFamily> {
    let registry = Registry::new();
    let requests = "Requests to the edge cache by result.";
    let requests = Opts::new("roost_cache_requests_total", requests);
    let requests = IntCounterVec::new(requests, &["result"]).expect("sound names");
    for traffic in Traffic::ALL {
        requests.with_label_values(&[traffic.name()]).inc_by(counts.of(traffic));
    }
    add(&registry, requests);
    let bytes = Opts::new("roost_cache_bytes", "Size of the edge cache by tier.");
    let bytes = GaugeVec::new(bytes, &["tier"]).expect("sound names");
    for (tier, size) in [("memory", counts.memory_bytes), ("disk", counts.disk_bytes)] {
        bytes.with_label_values(&[tier]).set(as_float(size));
    }
    add(&registry, bytes);
    registry.gather()
}
