//! The warehouse: events per second that it takes in and loads, and a query beside `DuckDB` alone on the same files.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use axum::http::Method;
use boot::world;
use clap::Args;
use client::api::{ApiCall, ApiClient};
use entity::Time;
use futures::{StreamExt, TryStreamExt, stream};
use object_store::{ObjectStore, ObjectStoreExt};
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use super::files::{BUCKET, failed, service};
use super::operator::{BenchOperatorClient, ServedError};
use super::program::locate;
use super::target::{TargetOptions, register};
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

/// Events of a request: what the clients of `PostHog` send by default.
const BATCH_EVENTS: u64 = 100;

/// The events are spread evenly over this time up to now.
const SPAN: Duration = Duration::from_hours(30 * 24);

/// Users that the events are of.
const USERS: u64 = 100_000;

/// Times that each query runs; the median counts.
const ROUNDS: usize = 5;

/// Poll interval for the end of the load.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Active users of each day, and all events.
const QUERY: &str = "SELECT COUNT(*) AS events, COUNT(DISTINCT user_id) AS users FROM events WHERE source = 'posthog' GROUP BY day ORDER BY day";

/// Sends events as the clients of `PostHog` do, and queries them.
#[derive(Args, Clone, Debug)]
pub(crate) struct WarehouseBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Number of events, in batches of 100.
    #[arg(long, value_name = "NUMBER", default_value_t = 5_000_000, value_parser = clap::value_parser!(u64).range(100..=100_000_000))]
    events: u64,
    /// Requests at once.
    #[arg(long, value_name = "NUMBER", default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..))]
    in_flight: u16,
    /// The program `duckdb`: its path, or a name in the PATH.
    #[arg(long, value_name = "FILE")]
    duckdb: PathBuf,
}

impl WarehouseBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let duckdb = locate(&self.duckdb)?;
        let section = format!("{{duckdb = {}}}", json!(duckdb)).leak();
        let target = self.target.with_variable("ROOST_WAREHOUSE", section);
        let (cluster, spawned) = target.spawn("it fills the warehouse", progress).await?;
        let (urls, events) = (spawned.urls(), self.events / BATCH_EVENTS * BATCH_EVENTS);
        let (api, operator) =
            (ApiClient::any(&urls)?, BenchOperatorClient::new(&urls[0], &cluster.token)?);
        let token = register(&api, &cluster).await?;
        let me = api.send(&call(Method::GET, "/v2/me", &token)).await?;
        let settings = json!({ "owner": me["user"], "bucket": BUCKET, "load_seconds": 10 });
        operator.send(Method::PUT, "warehouse", Some(settings)).await?;
        let key = json!({ "name": "bench", "scopes": ["capture"] });
        let mut key = operator.send(Method::POST, "keys", Some(key)).await?;
        let secret: String = serde_json::from_value(key["secret"].take())?;
        // Nodes know the settings a second later.
        sleep(Duration::from_secs(1)).await;

        progress.begin(format!("sending {events} events"));
        let (began, before, first) = (Instant::now(), spawned.used(), world::id().time() - SPAN);
        let (api, capture) = (&api, &call(Method::POST, "/batch/", &secret));
        let post = |it| async move {
            api.upload(capture, batch(it, events, first).into()).await.map(drop)
        };
        let batches = stream::iter(0..events / BATCH_EVENTS).map(post);
        batches.buffer_unordered(self.in_flight.into()).try_collect::<()>().await?;
        let (sent, sent_at) = (began.elapsed(), world::id().time());
        progress.begin("loading");
        loop {
            let view: Value = operator.get("warehouse").await?;
            if let Some(error) = view["error"].as_str() {
                return Err(failed(error));
            }
            if view["loaded_until"].as_str().and_then(|it| it.parse().ok()) >= Some(sent_at) {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        let (loaded, cpu) = (began.elapsed(), spawned.used().since(before).cpu);

        progress.begin("querying");
        let folder = spawned.data().join("downloaded");
        let bytes = download(&urls[0], &token, &folder).await?;
        let [first_query, query, alone] = compare(&operator, &duckdb, &folder, events).await?;
        let (figure, events) = (
            |metric, value, unit| BenchFigure::new("warehouse", metric, value, unit),
            as_float(events),
        );
        Ok(vec![
            figure("acknowledged_per_second", events / sent.as_secs_f64(), "events/s"),
            figure("loaded_per_second", events / loaded.as_secs_f64(), "events/s"),
            figure("cpu_per_event_us", cpu.as_secs_f64() * 1e6 / events, "µs"),
            figure("bytes_per_event", as_float(bytes) / events, "bytes"),
            figure("first_query_ms", first_query.as_secs_f64() * 1e3, "ms"),
            figure("query_ms", query.as_secs_f64() * 1e3, "ms"),
            figure("duckdb_alone_ms", alone.as_secs_f64() * 1e3, "ms"),
            figure("query_to_duckdb_alone", query.div_duration_f64(alone), "times"),
        ])
    }
}

fn call(method: Method, path: &str, token: &str) -> ApiCall {
    ApiCall {
        method,
        path: path.to_owned(),
        token: Some(token.to_owned()),
        key: world::id().to_string(),
        body: None,
    }
}

/// The body of a request. Its events have random ids, as those of clients do.
fn batch(number: u64, events: u64, first: Time) -> String {
    let mut body = String::from(r#"{"batch":["#);
    for event in number * BATCH_EVENTS..(number + 1) * BATCH_EVENTS {
        let (at, hash) = (
            first + SPAN.mul_f64(as_float(event) / as_float(events)),
            blake3::hash(&event.to_le_bytes()),
        );
        let chance = u64::from_le_bytes(hash.as_bytes().as_chunks().0[3]);
        let (id, user, name, page) =
            (&hash.to_hex()[..32], chance % USERS, (chance >> 32) % 20, chance >> 54);
        write!(
            body,
            r#"{{"uuid":"{id}","event":"event {name}","distinct_id":"user-{user}","timestamp":"{at}","properties":{{"$current_url":"https://shop.example/products/{page}","$lib":"bench"}}}},"#
        )
        .expect("a string takes any text");
    }
    format!("{}]}}", body.trim_end_matches(','))
}

/// Copies the files of the events through S3, and returns their size.
async fn download(url: &str, token: &str, folder: &Path) -> Result<u64, ServedError> {
    let (store, mut bytes) = (service("roost", url, token, token)?.store, 0);
    let files: Vec<_> = store.list(Some(&"events".into())).try_collect().await.map_err(failed)?;
    for file in files {
        let path = folder.join(file.location.as_ref());
        fs::create_dir_all(path.parent().expect("it is in a folder"))?;
        fs::write(
            path,
            store.get(&file.location).await.map_err(failed)?.bytes().await.map_err(failed)?,
        )?;
        bytes += file.size;
    }
    Ok(bytes)
}

/// The time of the first query, which fetches the files, and the medians of the node and of `DuckDB` alone, in turns.
async fn compare(
    operator: &BenchOperatorClient,
    duckdb: &Path,
    folder: &Path,
    events: u64,
) -> Result<[Duration; 3], ServedError> {
    let script =
        format!("SET threads = 2; CREATE VIEW events AS FROM 'events/*/*.parquet'; {QUERY}");
    let (mut served, mut alone) = (Vec::new(), Vec::new());
    for _ in 0..=ROUNDS {
        let began = Instant::now();
        let answer = operator.send(Method::POST, "sql", Some(json!({ "sql": QUERY }))).await?;
        served.push(began.elapsed());
        let (began, mut command) = (Instant::now(), Command::new(duckdb));
        let output =
            command.args(["-no-init", "-json", "-c", &script]).current_dir(folder).output().await?;
        alone.push(began.elapsed());

        let rows: Vec<Value> = serde_json::from_slice(&output.stdout)?;
        let counted: u64 = rows.iter().filter_map(|it| it["events"].as_u64()).sum();
        let rows: Value = rows.iter().map(|it| json!([it["events"], it["users"]])).collect();
        if counted != events || rows != answer["rows"] {
            return Err(failed(format_args!(
                "{events} events were sent; the files have {rows}, the node {answer}"
            )));
        }
    }
    served[1..].sort_unstable();
    alone[1..].sort_unstable();
    Ok([served[0], served[1 + ROUNDS / 2], alone[1 + ROUNDS / 2]])
}
