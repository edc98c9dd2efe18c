//! The metrics that rules can name, and the rules that match no series.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Serialize;

use crate::alert::{BUILT_IN, UP};
use crate::monitor::Monitor;
use crate::samples::{BUCKETS, flatten};

/// Metrics that are read at a scrape, and have series only at some times or on some nodes. Those of the built-in rules are
/// known anyway.
const OCCASIONAL: &str = "\
    roost_backup_age_seconds roost_blob_bytes roost_blob_copies roost_certificate_remaining_seconds \
    roost_clock_ahead_seconds roost_consumer_lag_events roost_copy_applied_index roost_copy_term \
    roost_cost_seconds_total roost_node_load roost_nodes_recommended roost_queue_jobs roost_shard_activation \
    roost_shard_entities_in_memory roost_shard_lag_max_entries roost_shard_outbox_bytes roost_shard_queued \
    roost_shard_wake_ups roost_shared_cache_operations_total roost_upstream_server_requests roost_wait_max_seconds";

/// A metric that rules can name.
#[derive(JsonSchema, Serialize)]
pub(crate) struct AlertMetric {
    name: String,
    /// The rules on it that match no series on any node that answers.
    rules_without_series: Vec<String>,
}

/// The names of roost's own metrics, also of those that have no series yet.
pub(crate) async fn own_names(monitor: &Monitor) -> BTreeSet<String> {
    let families = operator::metrics(&monitor.gateway).await;
    let mut names: BTreeSet<_> = flatten(&families).map(|it| it.0).collect();
    for name in monitor.gateway.metrics.names_without_series() {
        // Of those that are kept with labels, only histograms end in their unit.
        if name.ends_with("_seconds") {
            names.extend(["_count", "_sum"].map(|it| format!("{name}{it}")));
        } else {
            names.insert(name);
        }
    }
    names.extend(BUILT_IN.values().filter_map(|it| Some(it.metric.as_ref()?.name.clone())));
    names.extend(OCCASIONAL.split(' ').map(str::to_owned));
    names
}

/// roost's own metrics, the received ones, and those that rules name.
pub(crate) async fn list_metrics(monitor: &Monitor) -> Vec<AlertMetric> {
    let (mut names, peers) = tokio::join!(own_names(monitor), monitor.exchange());
    let received: Vec<_> = monitor.received.with(|it| it.1.names().cloned().collect());
    names.extend(received.iter().map(|it| it.strip_suffix(BUCKETS).unwrap_or(it).to_owned()));
    let readings: Vec<_> =
        peers.iter().filter_map(|it| it.answer.as_ref()?.readings.as_ref()).collect();
    let (state, mut unmatched) = (monitor.state.with(|it| it.clone()), Vec::new());
    for (name, rule) in state.all_rules() {
        let Some(query) = rule.metric.as_ref().filter(|it| it.name != UP) else { continue };
        // A node reads nothing for a rule that is disabled, or before its first sample.
        let mut read = readings.iter().filter_map(|it| it.get(name)).peekable();
        if read.peek().is_some() && read.all(Vec::is_empty) {
            names.insert(query.name.clone());
            unmatched.push((&query.name, name));
        }
    }
    let metric = |name: String| {
        let rules = unmatched.iter().filter(|it| *it.0 == name).map(|it| it.1.clone());
        AlertMetric { rules_without_series: rules.collect(), name }
    };
    names.into_iter().map(metric).collect()
}
