//! Metrics of `FoundationDB` as this node sees it, for the console and for Prometheus.

use fdb::Fdb;
use fdb::store::FdbHealth;
use gateway::metrics::{add, add_gauge, as_float};
use gateway::part::Mount;
use prometheus::proto::MetricFamily;
use prometheus::{Counter, IntCounterVec, Opts, Registry};
use schemars::JsonSchema;
use serde::Serialize;

/// `FoundationDB`, since the node has started.
#[derive(JsonSchema, Serialize)]
struct LedgerLine {
    /// `available`, `throttled`, `locked`, `foreign` or `unreachable`.
    state: &'static str,
    /// How long the last probe took, in milliseconds: a read version and one read.
    latency_ms: f64,
    /// Transactions that have committed records.
    commits: u64,
    /// Attempts that have conflicted.
    conflicts: u64,
    /// Attempts that were refused for load.
    throttled: u64,
}

pub(crate) fn add_figures(node: &mut Mount<'_>) {
    let fdb = node.gateway.client.node().fdb().cloned();
    if let Some(fdb) = fdb.clone() {
        node.gateway.metrics.add_source(move || metrics(&fdb.health()));
    }
    node.figures(
        "ledger",
        "FoundationDB as the node that says so sees it, if it is the ledger.",
        move || {
            fdb.as_ref().map(Fdb::health).map(|it| {
                let FdbHealth { latency, commits, conflicts, throttled, .. } = it;
                LedgerLine {
                    state: it.state(),
                    latency_ms: latency.as_secs_f64() * 1e3,
                    commits,
                    conflicts,
                    throttled,
                }
            })
        },
    );
}

fn metrics(health: &FdbHealth) -> Vec<MetricFamily> {
    let registry = Registry::new();
    let gauges = [
        (
            "roost_ledger_up",
            "0 if FoundationDB is locked or foreign, or has answered no probe for 10 seconds.",
            as_float(health.failure.is_none().into()),
        ),
        (
            "roost_ledger_latency_seconds",
            "Duration of the last probe. It rises when FoundationDB throttles.",
            health.latency.as_secs_f64(),
        ),
        (
            "roost_ledger_cache_bytes",
            "Memory of the cache of rows.",
            as_float(health.cache_bytes as u64),
        ),
    ];
    for (name, help, value) in gauges {
        add_gauge(&registry, name, help, value);
    }
    let counters = [
        (
            "roost_ledger_commit_seconds_total",
            "Duration of all transactions that have committed.",
            health.commit_time.as_secs_f64(),
        ),
        (
            "roost_ledger_pages_total",
            "Range reads for rows that the cache lacked.",
            as_float(health.pages),
        ),
    ];
    for (name, help, value) in counters {
        let counter = Counter::new(name, help).expect("sound names");
        counter.inc_by(value);
        add(&registry, counter);
    }
    let results = Opts::new(
        "roost_ledger_transactions_total",
        "Commits, and failed transactions of any kind, by result.",
    );
    let results = IntCounterVec::new(results, &["result"]).expect("sound names");
    let FdbHealth { commits, conflicts, throttled, timeouts, errors, .. } = *health;
    for (result, count) in [
        ("committed", commits),
        ("conflict", conflicts),
        ("throttled", throttled),
        ("timeout", timeouts),
        ("error", errors),
    ] {
        results.with_label_values(&[result]).inc_by(count);
    }
    add(&registry, results);
    registry.gather()
}
