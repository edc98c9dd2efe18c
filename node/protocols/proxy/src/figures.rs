//! Metrics of the edge cache, and its figures for the console.

use gateway::metrics::{add, as_float};
use http_cache::{Counts, Traffic};
use prometheus::proto::MetricFamily;
use prometheus::{GaugeVec, IntCounterVec, Opts, Registry};
use schemars::JsonSchema;
use serde::Serialize;

/// What the cache has done and has, for Prometheus.
pub(crate) fn metrics(counts: &Counts) -> Vec<MetricFamily> {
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

/// What the edge cache of a node has done since the node started, and has.
#[derive(Clone, Copy, Debug, JsonSchema, Serialize)]
pub(crate) struct CacheLine {
    /// Requests that were answered with stored responses.
    hits: u64,
    /// Requests that went to an origin.
    misses: u64,
    /// Bytes in memory.
    memory_bytes: u64,
    /// Bytes in files.
    disk_bytes: u64,
}

impl From<Counts> for CacheLine {
    fn from(counts: Counts) -> Self {
        let sum = |all: [Traffic; 3]| all.into_iter().map(|it| counts.of(it)).sum();
        Self {
            hits: sum([Traffic::Hit, Traffic::Stale, Traffic::Collapsed]),
            misses: sum([Traffic::Miss, Traffic::Bypass, Traffic::Failed]),
            memory_bytes: counts.memory_bytes,
            disk_bytes: counts.disk_bytes,
        }
    }
}
