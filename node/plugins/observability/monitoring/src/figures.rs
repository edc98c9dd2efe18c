//! Figures that have a history, and the route that gathers them from all nodes.

use std::collections::BTreeMap;
use std::mem::replace;
use std::ops::Add;
use std::sync::Arc;
use std::time::Duration;

use axum::response::Response;
use entity::route::Access;
use entity::{Method, Permission, Problem, Time};
use gateway::adapter::AdapterRequest;
use gateway::metrics::as_float;
use gateway::outline::Outline;
use gateway::page::Page;
use gateway::part::Mount;
use gateway::problem::{DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND};
use gateway::query::parameters;
use prometheus::proto::{Metric, MetricFamily};
use schemars::JsonSchema;
use serde::Serialize;
use tokio::time::Instant;

use crate::history::{COLUMNS, Steps};
use crate::monitor::{HISTORY, Monitor};
use crate::samples::{Labels, Samples, quantile};

const PATH: &str = "/v2/operator/metric-history";

/// Microseconds of a second.
pub(crate) const SECOND: u64 = 1_000_000;

/// A name, how the values of nodes make that of the cluster, and how it follows from a scrape.
type Figure = (&'static str, fn(f32, f32) -> f32, fn(&Scrape<'_>) -> Option<f64>);

/// The position of a figure is its column in the history file: new ones go to the end.
const FIGURES: [Figure; 14] = [
    ("requests_per_second", f32::add, |it| it.rate("roost_requests_total", |_| true)),
    ("errors_per_second", f32::add, |it| {
        it.rate("roost_requests_total", |of| of.get("status").is_some_and(|it| it.starts_with('5')))
    }),
    ("latency_p99_seconds", f32::max, |it| quantile(0.99, &it.latency)),
    ("sockets", f32::add, |it| it.max("roost_sockets")),
    ("deliveries_per_second", f32::add, |it| it.rate("roost_deliveries_total", |_| true)),
    ("jobs_ready", f32::add, |it| {
        Some(it.sum("roost_queue_jobs", None, |of| of.get("state").is_some_and(|it| it == "ready")))
    }),
    ("shards_led", f32::add, |it| Some(it.sum("roost_shard_serving", None, |_| true))),
    ("replica_lag_entries", f32::max, |it| it.max("roost_copy_lag_entries")),
    ("host_cpu_ratio", f32::max, |it| {
        let idle = it.rate("roost_host_cpu_idle_seconds_total", |_| true)?;
        Some(1.0 - idle / it.rate("roost_host_cpu_seconds_total", |_| true)?)
    }),
    ("process_cpu_cores", f32::add, |it| it.rate("roost_cpu_seconds", |_| true)),
    ("host_memory_ratio", f32::max, |it| {
        Some(it.max("roost_host_memory_used_bytes")? / it.max("roost_host_memory_bytes")?)
    }),
    ("process_memory_bytes", f32::add, |it| it.max("roost_resident_bytes")),
    ("disk_used_bytes", f32::add, |it| it.max("roost_storage_used_bytes")),
    ("disk_free_bytes", f32::min, |it| it.max("roost_storage_free_bytes")),
];

const _: () = assert!(FIGURES.len() <= COLUMNS);

/// Computes the figures of consecutive scrapes.
#[derive(Debug, Default)]
pub(crate) struct FigureMeter {
    scraped_at: Option<Instant>,
    /// Requests of all routes within each upper bound of latency.
    buckets: Vec<f64>,
}

/// The latest scrape, compared with the one before it.
struct Scrape<'a> {
    samples: &'a Samples,
    elapsed: Option<Duration>,
    /// Upper bounds of latency, each with the requests since then that were within it.
    latency: Vec<(f64, f64)>,
}

/// The mean of each step by figure; null where there was no sample.
pub(crate) type Series = BTreeMap<&'static str, Vec<Option<f32>>>;

/// Figures of the cluster and its nodes over time.
#[derive(JsonSchema, Serialize)]
struct MetricHistory {
    /// When the first step begins.
    from: Time,
    /// Length of a step.
    step_seconds: u64,
    /// Of the nodes that have answered: their sum, or the worst value where a sum means nothing.
    cluster: Series,
    /// By name of the node; null if it has not answered.
    nodes: BTreeMap<String, Option<Series>>,
}

impl FigureMeter {
    /// The value of each figure, from a scrape that the samples have just taken in.
    #[expect(clippy::cast_possible_truncation, reason = "a chart needs no more than 7 digits")]
    pub(crate) fn measure(&mut self, samples: &Samples, all: &[MetricFamily]) -> Vec<Option<f32>> {
        let mut latency: Vec<(f64, f64)> = Vec::new();
        let requests = all.iter().filter(|it| it.name() == "roost_request_seconds");
        for route in requests.flat_map(MetricFamily::get_metric).map(Metric::get_histogram) {
            let buckets = route.get_bucket().iter();
            let buckets = buckets.map(|it| (it.upper_bound(), it.cumulative_count()));
            latency.resize(route.get_bucket().len() + 1, (0.0, 0.0));
            let buckets = buckets.chain([(f64::INFINITY, route.get_sample_count())]);
            for (sum, (bound, count)) in latency.iter_mut().zip(buckets) {
                *sum = (bound, sum.1 + as_float(count));
            }
        }
        let before = replace(&mut self.buckets, latency.iter().map(|it| it.1).collect());
        latency.iter_mut().zip(before).for_each(|(it, before)| it.1 -= before);
        let before = replace(&mut self.scraped_at, samples.taken_at);
        let elapsed = samples.taken_at.zip(before).map(|(now, before)| now - before);
        let scrape = Scrape { samples, elapsed, latency };
        let value = |it: &Figure| it.2(&scrape).map(|it| it as f32).filter(|it| it.is_finite());
        FIGURES.iter().map(value).collect()
    }
}

impl Scrape<'_> {
    fn max(&self, name: &str) -> Option<f64> {
        self.samples.read(name, None).map(|it| it.1).reduce(f64::max)
    }

    fn sum(&self, name: &str, window: Option<Duration>, is_meant: fn(&Labels) -> bool) -> f64 {
        self.samples.read(name, window).filter(|it| is_meant(it.0)).fold(0.0, |sum, it| sum + it.1)
    }

    fn rate(&self, name: &str, is_meant: fn(&Labels) -> bool) -> Option<f64> {
        self.elapsed.map(|it| self.sum(name, Some(it), is_meant) / it.as_secs_f64())
    }
}

/// Adds the route.
pub(crate) fn add_figure_routes(node: &mut Mount<'_>, monitor: &Arc<Monitor>) {
    let summary =
        "Yields the main figures of the cluster and of each node over time. Needs no quorum.";
    let page = Page { access: Access::Operator, ..Page::json("MetricHistory", PATH, summary) };
    let monitor = Arc::clone(monitor);
    node.permit(Permission::of("alerts").metrics(), &[page.name]);
    node.page(&page, move |request| show_figures(Arc::clone(&monitor), request));
    // It replaces the description of the page, which has no parameters.
    Outline::new(page.name, "operator", summary)
        .secured("operator")
        .optional("query", "from", "A time of RFC 3339; an hour before `to` when not given.")
        .optional("query", "to", "A time of RFC 3339; now when not given.")
        .problems(Method::Get, &[DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND])
        .reply_json(200, "The figures.", &node.description.schema::<MetricHistory>())
        .add(&mut node.description, "get", PATH);
}

async fn show_figures(monitor: Arc<Monitor>, request: AdapterRequest) -> Result<Response, Problem> {
    let steps =
        wanted(parameters(request.head.uri.query().unwrap_or_default())?, monitor.client().now())?;
    let answers = monitor.ask_all::<Option<Vec<Vec<Option<f32>>>>>(HISTORY, &steps).await;
    let (mut cluster, mut nodes) = (Series::new(), BTreeMap::new());
    for peer in answers {
        let columns = peer.answer.flatten();
        for ((name, combine, _), column) in FIGURES.iter().zip(columns.iter().flatten()) {
            let all = cluster.entry(name).or_insert_with(|| vec![None; column.len()]);
            for (all, value) in all.iter_mut().zip(column) {
                *all = all.iter().chain(value).copied().reduce(combine);
            }
        }
        nodes.insert(peer.name, columns.map(|it| FIGURES.iter().map(|it| it.0).zip(it).collect()));
    }
    let (from, step_seconds) = (Time(steps.first * steps.seconds * SECOND), steps.seconds);
    let history = serde_json::to_string(&MetricHistory { from, step_seconds, cluster, nodes });
    Ok(Response::new(history.expect("it is plain data").into()))
}

/// The steps that a query string asks for.
pub(crate) fn wanted(mut given: BTreeMap<String, String>, now: Time) -> Result<Steps, Problem> {
    let mut time = |name: &str| {
        let time = given.remove(name).map(|it| it.parse::<Time>()).transpose();
        time.map_err(|error| INVALID_INPUT.because(format!("`{name}`: {error}.")))
    };
    let to = time("to")?.unwrap_or(now);
    let from = time("from")?.unwrap_or(Time(to.0.saturating_sub(3_600 * SECOND)));
    if let Some(name) = given.keys().next() {
        return Err(INVALID_INPUT.because(format!("There is no parameter {name:?}.")));
    }
    if from > to {
        return Err(INVALID_INPUT.because("`from` is later than `to`."));
    }
    Ok(Steps::covering(from.0 / SECOND, to.0 / SECOND, now.0 / SECOND))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_interpolated() {
        let cases = [
            ([0.0, 0.0, 0.0], None),
            ([8.0, 8.0, 8.0], Some(0.5)),
            ([2.0, 6.0, 8.0], Some(2.0)),
            ([0.0, 1.0, 8.0], Some(3.0)),
        ];
        for (counts, expected) in cases {
            let buckets: Vec<_> = [1.0, 3.0, f64::INFINITY].into_iter().zip(counts).collect();
            assert_eq!(quantile(0.5, &buckets), expected, "{counts:?}");
        }
    }
}
