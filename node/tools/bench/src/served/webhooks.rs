//! Webhooks: deliveries per second to a receiver in this process, while the receiver of a second webhook hangs.

use std::collections::BTreeSet;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderMap, Method};
use axum::routing::post;
use boot::world;
use bytes::Bytes;
use clap::Args;
use client::api::{ApiCall, ApiClient};
use futures::future::try_join_all;
use serde_json::{Value, json};
use tasks::Shared;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::operator::{BenchOperatorClient, ServedError};
use super::target::{TargetOptions, register};
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

/// Accounts that publish at once.
const AUTHORS: usize = 64;

/// Poll interval for deliveries.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A delivery that has not come after this time counts as lost.
const TIMEOUT: Duration = Duration::from_mins(3);

/// Measures deliveries while their posts are published, and then alone, as a replay.
#[derive(Args, Clone, Debug)]
pub(crate) struct WebhooksBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Number of posts.
    #[arg(long, value_name = "NUMBER", default_value_t = 20_000,
          value_parser = clap::value_parser!(u64).range(1..=100_000))]
    count: u64,
}

/// The ids that have arrived, and the number of repeats among the requests.
type ReceivedDeliveries = Arc<Shared<(BTreeSet<Vec<u8>>, u64)>>;

impl WebhooksBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let (cluster, spawned) =
            self.target.spawn("the receiver listens on loopback", progress).await?;
        let urls = spawned.urls();
        let (api, operator) =
            (ApiClient::any(&urls)?, BenchOperatorClient::new(&urls[0], &cluster.token)?);
        let (listener, received) =
            (TcpListener::bind("127.0.0.1:0").await?, ReceivedDeliveries::default());
        for name in ["live", "dead"] {
            let url = format!("http://{}/{name}", listener.local_addr()?);
            let settings = json!({ "url": url, "events": ["posts.published"] });
            operator.send(Method::PUT, &format!("webhooks/{name}"), Some(settings)).await?;
        }
        let mut server = JoinSet::new();
        server.spawn(axum::serve(listener, router(Arc::clone(&received))).into_future());
        let mut tokens = Vec::new();
        for _ in 0..AUTHORS {
            tokens.push(register(&api, &cluster).await?);
        }

        let mut figures = Vec::new();
        for case in ["with their posts", "replayed"] {
            progress.begin(format!("delivering {} events, {case}", self.count));
            let (began, idle) = (Instant::now(), spawned.used());
            if figures.is_empty() {
                try_join_all((0..).zip(&tokens).map(|(first, it)| self.publish(&api, it, first)))
                    .await?;
            } else {
                let replay = Some(json!({ "state": "delivered" }));
                operator.send(Method::POST, "webhooks/live/replay", replay).await?;
            }
            while began.elapsed() < TIMEOUT && !self.is_done(&received, &operator).await? {
                sleep(POLL_INTERVAL).await;
            }
            let (ids, repeats) = received.with(std::mem::take);
            let (count, cpu) = (as_float(ids.len() as u64), spawned.used().since(idle).cpu);
            let measured = [
                ("rate", count / began.elapsed().as_secs_f64(), "1/s"),
                ("cpu_us_per_op", cpu.as_secs_f64() * 1e6 / count.max(1.0), "us"),
                ("lost", as_float(self.count) - count, "1"),
                ("duplicates", as_float(repeats), "1"),
            ];
            for (metric, value, unit) in measured {
                figures.push(BenchFigure {
                    case: case.to_owned(),
                    ..BenchFigure::new("webhooks", metric, value, unit)
                });
            }
        }
        Ok(figures)
    }

    async fn publish(&self, api: &ApiClient, token: &str, first: u64) -> Result<(), ServedError> {
        for number in (first..self.count).step_by(AUTHORS) {
            let (token, key) = (Some(token.to_owned()), world::id().to_string());
            let body = Some(json!({ "body": format!("Post {number} of the benchmark.") }));
            api.send(&ApiCall {
                method: Method::POST,
                path: "/v2/posts".to_owned(),
                token,
                key,
                body,
            })
            .await?;
        }
        Ok(())
    }

    /// Whether all events have arrived, and the log shows that.
    async fn is_done(
        &self,
        received: &ReceivedDeliveries,
        operator: &BenchOperatorClient,
    ) -> Result<bool, ServedError> {
        Ok(received.with(|it| it.0.len() as u64) >= self.count
            && operator.get::<Value>("webhooks/live/deliveries").await?["counts"]["pending"] == 0)
    }
}

fn router(received: ReceivedDeliveries) -> Router {
    let accept = move |headers: HeaderMap, _body: Bytes| {
        if let Some(id) = headers.get("webhook-id") {
            received
                .with(|(ids, repeats)| *repeats += u64::from(!ids.insert(id.as_bytes().to_vec())));
        }
        std::future::ready(())
    };
    Router::new().route("/live", post(accept)).route("/dead", post(pending::<()>))
}
