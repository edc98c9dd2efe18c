//! Traces and logs: what sampling costs, how quickly OTLP is taken in, and how quickly records are found.

use std::time::Duration;

use axum::http::Method;
use boot::world;
use clap::Args;
use client::api::{ApiCall, ApiClient};
use cluster::trace::span_id;
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::durable::DurableBench;
use super::load::Latencies;
use super::operator::{BenchOperatorClient, ServedError};
use super::target::TargetOptions;
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

/// Records of a batch, as an SDK sends them.
const BATCH_RECORDS: u64 = 500;

/// Batches in flight.
const IN_FLIGHT: usize = 4;

/// Spans, and log lines, of a trace.
const TRACE_RECORDS: u64 = 10;

/// Searches of each kind.
const SEARCHES: u64 = 100;

/// Time for the last segments to be indexed.
const SETTLE: Duration = Duration::from_secs(5);

/// Measures traces and logs.
#[derive(Args, Clone, Debug)]
pub(crate) struct ObserveBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Spans that are sent, and as many log lines, in OTLP's JSON.
    #[arg(long, value_name = "NUMBER", default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(BATCH_RECORDS..=100_000_000))]
    records: u64,
    /// How often durable commands are measured without sampling and with its default, in turn.
    #[arg(long, value_name = "NUMBER", default_value_t = 3)]
    rounds: u8,
}

impl ObserveBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let target = self.target.with_variable("ROOST_TELEMETRY", "{disk_mib = 65536}");
        let (cluster, spawned) = target.spawn("it fills the stores", progress).await?;
        let (api, operator) = (
            ApiClient::any(&spawned.urls())?,
            BenchOperatorClient::new(&spawned.urls()[0], &cluster.token)?,
        );
        let (batches, mut figures) = (self.records / BATCH_RECORDS, Vec::new());
        let count = batches * BATCH_RECORDS;
        for (signal, metric) in [("traces", "spans_per_second"), ("logs", "lines_per_second")] {
            progress.begin(format!("sending {count} records to /v1/{signal}"));
            let send = async |number| {
                let (path, token) = (format!("/v1/{signal}"), Some(cluster.token.clone()));
                let (key, body) = ("batch".to_owned(), Some(batch(signal, number)));
                api.send(&ApiCall { method: Method::POST, path, token, key, body }).await
            };
            let began = Instant::now();
            stream::iter(0..batches)
                .map(send)
                .buffer_unordered(IN_FLIGHT)
                .map_ok(drop)
                .try_collect::<()>()
                .await?;
            let rate = as_float(count) / began.elapsed().as_secs_f64();
            figures.push(BenchFigure::new("observe", metric, rate, "1/s"));
        }
        progress.begin("searching");
        sleep(SETTLE).await;
        let searches = [
            (
                "trace_by_id",
                (|it| format!("traces/{}", trace(it))) as fn(u64) -> String,
                ("spans", TRACE_RECORDS),
            ),
            ("rare_word", |it| format!("logs?text=order{it}"), ("items", 1)),
            ("common_word", |_| "logs?text=warehouse".to_owned(), ("items", 100)),
        ];
        for (case, path, (list, expected)) in searches {
            let mut took = Latencies::default();
            for _ in 0..SEARCHES {
                let (path, began) = (path(world::chance() % count), Instant::now());
                let found: Value = operator.get(&path).await?;
                took.push(began.elapsed());
                if found[list].as_array().map(|it| it.len() as u64) != Some(expected) {
                    return Err(ServedError::Other(format!(
                        "{path} has not found {expected} {list}"
                    )));
                }
            }
            let took = took.sorted();
            let figure = |(metric, at)| BenchFigure {
                case: case.to_owned(),
                ..BenchFigure::new("observe", metric, took.ms(at), "ms")
            };
            figures.extend([("p50_ms", 500), ("p99_ms", 990)].map(figure));
        }
        drop(spawned);
        figures.extend(self.sampling(progress).await?);
        Ok(figures)
    }

    async fn sampling(&self, progress: &BenchProgress) -> Result<Vec<BenchFigure>, ServedError> {
        let mut figures = Vec::new();
        for _ in 0..self.rounds {
            for (case, settings) in [("unsampled", "{traces_per_second = 0}"), ("sampled", "{}")] {
                let durable = DurableBench::by_default(
                    self.target.with_variable("ROOST_TELEMETRY", settings),
                );
                let measured = durable.run(progress).await?.into_iter();
                let kept = measured.filter(|it| ["rate", "cpu_us_per_op"].contains(&it.metric));
                figures.extend(kept.map(|it| BenchFigure { case: case.to_owned(), ..it }));
            }
        }
        Ok(figures)
    }
}

/// The id of the trace of a record.
fn trace(record: u64) -> String {
    format!(
        "{:016x}{:016x}",
        span_id(1, record / TRACE_RECORDS),
        span_id(2, record / TRACE_RECORDS)
    )
}

fn batch(signal: &str, number: u64) -> Value {
    let text = |key: &str, it: String| json!({ "key": key, "value": { "stringValue": it } });
    let (now, first) = (world::now().0 * 1_000, number * BATCH_RECORDS);
    let records = (first..first + BATCH_RECORDS).map(|it| {
        let (id, time) = (format!("{:016x}", span_id(3, it)), now + (it - first) * 1_000);
        let attributes = [text("http.route", format!("/orders/step{}", it % 40)), text("user.id", format!("u{}", span_id(4, it) % 100_000))];
        if signal == "logs" {
            let body = format!("order{it} has left warehouse {} after {} ms", it % 17, span_id(5, it) % 900);
            return json!({ "traceId": trace(it), "spanId": id, "timeUnixNano": time.to_string(), "severityNumber": 9,
                "body": { "stringValue": body }, "attributes": attributes });
        }
        json!({ "traceId": trace(it), "spanId": id, "name": format!("step {}", it % 40), "kind": 2, "attributes": attributes,
            "startTimeUnixNano": time.to_string(), "endTimeUnixNano": (time + span_id(5, it) % 9_000_000).to_string() })
    });
    let names = if signal == "logs" {
        ["resourceLogs", "scopeLogs", "logRecords"]
    } else {
        ["resourceSpans", "scopeSpans", "spans"]
    };
    let mut batch = json!({ names[0]: [{ "resource": { "attributes": [text("service.name", "shop".to_owned())] }, names[1]: [{}] }] });
    batch[names[0]][0][names[1]][0][names[2]] = records.collect();
    batch
}
