//! History of received metrics: a history file for each metric of each service, and the routes that read them.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use axum::response::Response;
use bytes::Bytes;
use data_encoding::HEXLOWER;
use entity::route::Access;
use entity::{Method, Permission, Problem, Time};
use gateway::adapter::AdapterRequest;
use gateway::metrics::as_float;
use gateway::outline::Outline;
use gateway::page::Page;
use gateway::part::Mount;
use gateway::problem::{
    DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND, OVERLOADED,
};
use gateway::query::parameters;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;
use telemetry::otlp::{MetricId, MetricKind};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use crate::figures::{SECOND, Series, wanted};
use crate::history::{HistoryFile, Steps};
use crate::monitor::{Monitor, encode, on_disk};
use crate::samples::{BUCKETS, Cardinality, METRICS_MAX, Samples, bucket_quantile};

/// The [service](runtime::rpc) that answers with the columns of a metric.
const CHART: &str = "monitoring.chart";

/// Rates and quantiles are those of this time: two intervals of an SDK's exporter.
const WINDOW: Duration = Duration::from_mins(2);

/// Most files. Beyond it, those go that were not written for longest.
const FILES_MAX: usize = 2 * METRICS_MAX;

const COLUMNS: usize = 5;

type Figures = Vec<Option<f32>>;

/// The folder of the files.
#[derive(Debug)]
pub(crate) struct Charts(pub(crate) PathBuf);

/// A metric that a program has sent by OTLP.
#[derive(JsonSchema, Serialize)]
struct ReceivedMetric {
    #[serde(flatten)]
    id: MetricId,
    #[serde(flatten)]
    cardinality: Cardinality,
}

/// Figures of a received metric over time.
#[derive(JsonSchema, Serialize)]
struct ReceivedMetricHistory {
    /// When the first step begins.
    from: Time,
    /// Length of a step.
    step_seconds: u64,
    /// Over all series. A counter has `per_second`; a gauge `sum`, `mean`, `min` and `max`; a histogram `per_second`,
    /// `mean`, `p50`, `p95` and `p99`.
    figures: Series,
}

impl Charts {
    fn history(&self, MetricId { service, name, kind }: &MetricId) -> HistoryFile<COLUMNS> {
        let kind = format!("{kind:?}").to_lowercase();
        HistoryFile(
            self.0.join([name.clone(), HEXLOWER.encode(service.as_bytes()), kind].join(".")),
        )
    }

    fn list(&self) -> io::Result<Vec<MetricId>> {
        let parse = |file: &str| {
            let (name, rest) = file.split_once('.')?;
            let (service, kind) = rest.split_once('.')?;
            let service = String::from_utf8(HEXLOWER.decode(service.as_bytes()).ok()?).ok()?;
            Some(MetricId {
                service,
                name: name.to_owned(),
                kind: serde_json::from_value(kind.into()).ok()?,
            })
        };
        let mut all = Vec::new();
        if self.0.try_exists()? {
            for entry in fs::read_dir(&self.0)? {
                all.extend(entry?.file_name().to_str().and_then(parse));
            }
        }
        all.sort();
        Ok(all)
    }

    fn written_at(&self, id: &MetricId) -> impl Ord + use<> {
        fs::metadata(self.history(id).0).and_then(|it| it.modified()).ok()
    }

    fn add(&self, now: Time, figures: &[(MetricId, Figures)]) -> io::Result<()> {
        fs::create_dir_all(&self.0)?;
        figures.iter().try_for_each(|(id, it)| self.history(id).add(now.0 / SECOND, it))?;
        let mut all = self.list()?;
        if all.len() > FILES_MAX {
            all.sort_by_cached_key(|it| self.written_at(it));
        }
        all.iter().rev().skip(FILES_MAX).try_for_each(|it| fs::remove_file(self.history(it).0))
    }

    /// A metric whose type has changed has the history of its latest one.
    fn read(
        &self,
        service: &str,
        name: &str,
        steps: Steps,
    ) -> io::Result<Option<(MetricKind, Vec<Figures>)>> {
        let named = self.list()?.into_iter().filter(|it| it.service == service && it.name == name);
        let Some(id) = named.max_by_key(|it| self.written_at(it)) else { return Ok(None) };
        Ok(Some((id.kind, self.history(&id).read(steps)?)))
    }
}

/// The names of the figures that [`measure`] yields.
fn names(kind: MetricKind) -> &'static [&'static str] {
    match kind {
        MetricKind::Counter => &["per_second"],
        MetricKind::Gauge => &["sum", "mean", "min", "max"],
        MetricKind::Histogram => &["per_second", "mean", "p50", "p95", "p99"],
    }
}

#[expect(clippy::cast_possible_truncation, reason = "a chart needs no more than 7 digits")]
fn measure(samples: &Samples, id: &MetricId) -> Figures {
    let window = (id.kind != MetricKind::Gauge).then_some(WINDOW);
    let read = |suffix: &str| {
        let name = format!("{}{suffix}", id.name);
        let series = samples.read(&name, window);
        series.filter(|it| it.0.get("service_name") == Some(&id.service)).collect::<Vec<_>>()
    };
    let fold =
        |suffix: &str, join: fn(f64, f64) -> f64| read(suffix).iter().map(|it| it.1).reduce(join);
    let sum = |suffix: &str| fold(suffix, |all, it| all + it);
    let rate = |suffix: &str| sum(suffix).map(|it| it / WINDOW.as_secs_f64());
    let figures = match id.kind {
        MetricKind::Counter => vec![rate("")],
        MetricKind::Gauge => {
            let mean = sum("").map(|it| it / as_float(read("").len() as u64));
            vec![sum(""), mean, fold("", f64::min), fold("", f64::max)]
        }
        MetricKind::Histogram => {
            let (mean, buckets) =
                (sum("_sum").zip(sum("_count")).map(|it| it.0 / it.1), read(BUCKETS));
            let quantiles = [0.5, 0.95, 0.99].map(|it| bucket_quantile(it, &buckets));
            [rate("_count"), mean].into_iter().chain(quantiles).collect()
        }
    };
    figures.into_iter().map(|it| it.map(|it| it as f32).filter(|it| it.is_finite())).collect()
}

/// Samples the received metrics and writes their history, for ever.
async fn record(monitor: Arc<Monitor>) {
    let mut was_failing = false;
    loop {
        sleep(monitor.interval).await;
        let (shared, now, taken_at) =
            (Arc::clone(&monitor), monitor.client().now(), Instant::now());
        let sample = move || {
            shared.received.with(|(received, samples)| {
                received.expire(now);
                samples.take_series(received.series(), taken_at);
                received.metrics().map(|it| (it.clone(), measure(samples, it))).collect::<Vec<_>>()
            })
        };
        // It fails only when the runtime shuts down.
        let figures = spawn_blocking(sample).await.unwrap_or_default();
        if figures.is_empty() || monitor.client().node().disk().is_full() {
            continue;
        }
        let added = on_disk(&monitor.charts, move |it| Charts::add(it, now, &figures)).await;
        if let (Err(error), false) = (&added, was_failing) {
            tracing::warn!(%error, "writing the history of received metrics failed");
        }
        was_failing = added.is_err();
    }
}

/// Takes data points and answers with charts, for ever.
async fn serve(monitor: Arc<Monitor>) {
    let (rpc, this) = (monitor.client().node().rpc(), &*monitor);
    let take = |body: Bytes| async move {
        let Ok(points) = serde_json::from_slice(&body) else { return Vec::new() };
        encode(&this.received.with(|it| it.0.add(points, this.client().now())))
    };
    let chart = |body: Bytes| async move {
        let Ok((service, name, steps)) = serde_json::from_slice::<(String, String, Steps)>(&body)
        else {
            return Vec::new();
        };
        let read = on_disk(&this.charts, move |it| it.read(&service, &name, steps)).await;
        read.map_or_else(|_| Vec::new(), |it| encode(&it))
    };
    tokio::join!(rpc.serve(telemetry::METRICS, take), rpc.serve(CHART, chart));
}

/// Adds the tasks and the routes.
pub(crate) fn add_chart_routes(node: &mut Mount<'_>, monitor: &Arc<Monitor>) {
    let [recorded, served, listed, shown] = [0; 4].map(|_| Arc::clone(monitor));
    monitor.client().supervisor().keep("monitoring.record", move || record(Arc::clone(&recorded)));
    monitor.client().supervisor().keep("monitoring.receive", move || serve(Arc::clone(&served)));
    node.permit(Permission::of("telemetry"), &["ListReceivedMetrics", "ReadReceivedMetricHistory"]);

    let (access, items) = (Access::Operator, node.description.schema::<Vec<ReceivedMetric>>());
    let schema =
        json!({ "type": "object", "required": ["items"], "properties": { "items": items } });
    let summary = "Lists the metrics that programs have sent by OTLP.";
    let page = Page::json("ListReceivedMetrics", "/v2/operator/received-metrics", summary);
    let page = Page { access, schema, problems: &[NOT_FOUND], list: Some("items"), ..page };
    node.page(&page, move |_| list(Arc::clone(&listed)));

    let (path, summary) =
        ("/v2/operator/received-metric-history", "Yields a metric of a program over time.");
    let page = Page { access, ..Page::json("ReadReceivedMetricHistory", path, summary) };
    node.page(&page, move |request| show_chart(Arc::clone(&shown), request));
    // It replaces the description of the page, which has no parameters.
    Outline::new(page.name, "operator", summary)
        .secured("operator")
        .required("query", "service", "The program.")
        .required("query", "name", "The metric, as it is listed.")
        .optional("query", "from", "A time of RFC 3339; an hour before `to` when not given.")
        .optional("query", "to", "A time of RFC 3339; now when not given.")
        .problems(Method::Get, &[DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND])
        .reply_json(200, "The figures.", &node.description.schema::<ReceivedMetricHistory>())
        .add(&mut node.description, "get", path);
}

async fn list(monitor: Arc<Monitor>) -> Result<Response, Problem> {
    let all = on_disk(&monitor.charts, |it| it.list()).await;
    let all =
        all.map_err(|error| OVERLOADED.because(format!("The list was not read: {error}.")))?;
    let now = monitor.client().now();
    let view = |id: MetricId| {
        let cardinality = monitor.received.with(|it| it.0.cardinality(&id, now));
        ReceivedMetric { id, cardinality }
    };
    let items: Vec<_> = all.into_iter().map(view).collect();
    Ok(Response::new(json!({ "items": items }).to_string().into()))
}

async fn show_chart(monitor: Arc<Monitor>, request: AdapterRequest) -> Result<Response, Problem> {
    let mut given = parameters(request.head.uri.query().unwrap_or_default())?;
    let (Some(service), Some(name)) = (given.remove("service"), given.remove("name")) else {
        return Err(INVALID_INPUT.because("Give `service` and `name`."));
    };
    let steps = wanted(given, monitor.client().now())?;
    let peers =
        monitor.ask_all::<Option<(MetricKind, Vec<Figures>)>>(CHART, &(service, name, steps)).await;
    if peers.iter().all(|it| it.answer.is_none()) {
        return Err(OVERLOADED.because("No node has read the history. Try again later."));
    }
    let mut figures = Series::new();
    for (kind, columns) in peers.into_iter().filter_map(|it| it.answer.flatten()) {
        for (name, column) in names(kind).iter().zip(columns) {
            // All nodes get the same points. One that was away has missed some, and has counted less.
            let all = figures.entry(name).or_insert_with(|| vec![None; column.len()]);
            for (all, value) in all.iter_mut().zip(column) {
                *all = all.iter().copied().chain(value).reduce(f32::max);
            }
        }
    }
    if figures.is_empty() {
        return Err(NOT_FOUND.because("This service has sent no such metric."));
    }
    let (from, step_seconds) = (Time(steps.first * steps.seconds * SECOND), steps.seconds);
    Ok(Response::new(encode(&ReceivedMetricHistory { from, step_seconds, figures }).into()))
}
