//! Replication of received metrics. Every node gets every data point: a load balancer may send the points of one series
//! to different nodes, and rules have to outlast the loss of any node.

use std::time::Duration;

use bytes::Bytes;
use entity::Problem;
use futures::future::join_all;
use gateway::problem::OVERLOADED;
use serde::{Deserialize, Serialize};

use crate::otlp::{AcceptedPoints, Encoding};
use crate::recorder::TelemetryRecorder;

/// The [service](runtime::rpc) that takes a list of [`crate::otlp::Point`] and answers with an [`Overflow`], both in JSON.
pub const METRICS: &str = "telemetry.metrics";

/// Most points of one call. The largest ones then fit into a message between nodes.
const CALL_POINTS_MAX: usize = 250;

/// How long a node is waited for. Exporters give up after ten seconds.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The points for whose series a node has no room.
#[derive(Debug, Default, Deserialize, Serialize)]
pub struct Overflow {
    /// How many there are.
    pub count: u64,
    /// The metric of one of them.
    pub metric: String,
}

/// Hands points to all nodes, and yields the body of the response.
pub(crate) async fn replicate(
    recorder: &TelemetryRecorder,
    batch: AcceptedPoints,
    encoding: Encoding,
) -> Result<Vec<u8>, Problem> {
    let (rpc, mut calls) = (recorder.client.node().rpc(), Vec::new());
    for points in batch.points.chunks(CALL_POINTS_MAX) {
        let body = Bytes::from(serde_json::to_vec(points).expect("plain data"));
        calls.push(rpc.ask_all(METRICS, move |_| body.clone(), CALL_TIMEOUT));
    }
    let (mut dropped, mut why) = (0, AcceptedPoints::WHY_REJECTED.to_owned());
    for answers in join_all(calls).await {
        let answers =
            answers.into_values().filter_map(|it| serde_json::from_slice::<Overflow>(&it?).ok());
        let untaken = || {
            OVERLOADED.because("The plugin `monitoring` has answered on no node. Try again later.")
        };
        let Overflow { count, metric } = answers.max_by_key(|it| it.count).ok_or_else(untaken)?;
        if count > 0 {
            dropped += count;
            why = format!(
                "There is no room for more series of {metric}. Remove attributes with unbounded values."
            );
        }
    }
    recorder.count_dropped("metrics", "invalid", batch.rejected);
    recorder.count_dropped("metrics", "cardinality", dropped);
    Ok(AcceptedPoints::response(encoding, batch.rejected + dropped, &why))
}
