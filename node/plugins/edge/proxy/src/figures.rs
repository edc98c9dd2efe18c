//! Metrics of the edge cache, and its figures for the console.

use gateway::metrics::{add, as_float};
use prometheus::proto::MetricFamily;
use prometheus::{GaugeVec, IntCounterVec, IntGauge, Opts, Registry};
use schemars::JsonSchema;
use serde::Serialize;

use crate::http_cache::{CacheOutcome, CacheStats};
use crate::shared::SharedCounts;

/// What the cache has done and has, for Prometheus.
pub(crate) fn metrics(counts: &CacheStats, shared: Option<SharedCounts>) -> Vec<MetricFamily> {
    let registry = Registry::new();
    let requests = "Requests to the edge cache by result.";
    let requests = Opts::new("roost_cache_requests_total", requests);
    let requests = IntCounterVec::new(requests, &["result"]).expect("sound names");
    for traffic in CacheOutcome::ALL {
        requests.with_label_values(&[traffic.name()]).inc_by(counts.of(traffic));
    }
    add(&registry, requests);
    let bytes = Opts::new("roost_cache_bytes", "Size of the edge cache by tier.");
    let bytes = GaugeVec::new(bytes, &["tier"]).expect("sound names");
    for (tier, size) in [("memory", counts.memory_bytes), ("disk", counts.disk_bytes)] {
        bytes.with_label_values(&[tier]).set(as_float(size));
    }
    add(&registry, bytes);
    if let Some(shared) = shared {
        add_shared(&registry, shared);
    }
    registry.gather()
}

fn add_shared(registry: &Registry, counts: SharedCounts) {
    let SharedCounts { is_up, hits, misses, writes, errors } = counts;
    let operations = "Operations on the shared cache by result.";
    let operations = Opts::new("roost_shared_cache_operations_total", operations);
    let operations = IntCounterVec::new(operations, &["result"]).expect("sound names");
    for (result, count) in [("hit", hits), ("miss", misses), ("written", writes), ("error", errors)]
    {
        operations.with_label_values(&[result]).inc_by(count);
    }
    add(registry, operations);
    let up = IntGauge::new("roost_shared_cache_up", "Whether the node uses the shared cache.");
    let up = up.expect("sound names");
    up.set(is_up.into());
    add(registry, up);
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
    /// The shared cache, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    shared: Option<SharedCounts>,
}

impl CacheLine {
    pub(crate) fn of(counts: &CacheStats, shared: Option<SharedCounts>) -> Self {
        let sum = |all: &[CacheOutcome]| all.iter().map(|it| counts.of(*it)).sum();
        Self {
            hits: sum(&[
                CacheOutcome::Hit,
                CacheOutcome::Shared,
                CacheOutcome::Stale,
                CacheOutcome::Collapsed,
            ]),
            misses: sum(&[CacheOutcome::Miss, CacheOutcome::Bypass, CacheOutcome::Failed]),
            memory_bytes: counts.memory_bytes,
            disk_bytes: counts.disk_bytes,
            shared,
        }
    }
}
