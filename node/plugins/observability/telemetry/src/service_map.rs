//! Service map: who calls whom, from the newest spans.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;

use crate::otlp::{LogLevel, OtlpSpanKind, TelemetryRecord, TelemetrySignal};
use crate::query::TelemetryFilter;
use crate::recorder::SERVICE;
use crate::search::{ResultGaps, TRACE_RECORDS_MAX, Telemetry, drop_repeats};

/// The calls among the newest 10,000 spans.
#[derive(JsonSchema, Serialize)]
pub(crate) struct ServiceMap {
    /// In the order of their names.
    pub(crate) edges: Vec<ServiceEdge>,
    #[serde(flatten)]
    pub(crate) gaps: ResultGaps,
}

/// The calls of one service to another. roost is shown by its components: `roost/gateway`, `roost/jobs`,
/// `roost/sockets`, and one for each kind of entity.
#[derive(Default, JsonSchema, Serialize)]
pub(crate) struct ServiceEdge {
    pub(crate) from: String,
    pub(crate) to: String,
    pub(crate) calls: u64,
    /// How many of them have failed.
    errors: u64,
    /// Their total duration, in microseconds.
    duration_us: u64,
}

pub(crate) async fn read(telemetry: &Telemetry, filter: &TelemetryFilter) -> ServiceMap {
    let mut found =
        telemetry.newest(TelemetrySignal::Traces, filter, None, TRACE_RECORDS_MAX).await;
    drop_repeats(&mut found.records);
    let by_id: BTreeMap<_, _> =
        found.records.iter().map(|it| ((&it.trace, &it.span), it)).collect();
    let mut edges: BTreeMap<_, ServiceEdge> = BTreeMap::new();
    for span in &found.records {
        let from = by_id.get(&(&span.trace, &span.parent)).and_then(|it| component(it));
        if let Some(names) = from.zip(component(span)).filter(|(from, to)| from != to) {
            let edge = edges.entry(names).or_default();
            edge.calls += 1;
            edge.errors += u64::from(span.level == LogLevel::Error);
            edge.duration_us = edge.duration_us.saturating_add(span.duration_us.unwrap_or(0));
        }
    }
    let edges = edges.into_iter().map(|((from, to), it)| ServiceEdge { from, to, ..it });
    ServiceMap { edges: edges.collect(), gaps: found.gaps }
}

/// None for steps within a component of roost.
fn component(span: &TelemetryRecord) -> Option<String> {
    if span.service != SERVICE {
        return Some(span.service.clone());
    }
    let component = match span.kind? {
        OtlpSpanKind::Internal | OtlpSpanKind::Client => return None,
        OtlpSpanKind::Producer => "sockets",
        _ if span.attributes.contains_key("roost.shard") => match span.text.rsplit_once('.')?.0 {
            // Requests to a shard itself have the kind 0, which has no name.
            "0" => "shards",
            kind => kind,
        },
        OtlpSpanKind::Server => "gateway",
        OtlpSpanKind::Consumer => "jobs",
    };
    Some(format!("{SERVICE}/{component}"))
}
