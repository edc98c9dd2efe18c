//! Intake of OTLP: over HTTP with Protobuf or JSON, and over gRPC. Spans and log lines are in the node's files when
//! they are answered.

use std::convert::Infallible;
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::http::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use bytes::Bytes;
use entity::route::Access;
use entity::{Method, Permission, Problem};
use flate2::read::MultiGzDecoder;
use futures::future::join_all;
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Credentials;
use gateway::middleware::UntracedMarker;
use gateway::outline::Outline;
use gateway::part::Mount;
use gateway::problem::{
    BODY_INCOMPLETE, BODY_TOO_LARGE, MALFORMED_JSON, MALFORMED_PROTOBUF, OVERLOADED, TOKEN_INVALID,
    UNSUPPORTED_MEDIA_TYPE, respond,
};
use http_body_util::{BodyExt, Full};
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::time::timeout_at;

use crate::otlp::{
    AcceptedPoints, DecodeError, OtlpBatch, OtlpEncoding, SanitizedBatch, TelemetrySignal,
};
use crate::recorder::TelemetryRecorder;

/// Longest batch in bytes, before and after decompression. A collector takes 20 MiB over HTTP and 4 over gRPC.
const BATCH_BYTES_MAX: usize = 16 << 20;

/// Most batches that are read or wait to be decoded. More are refused, and their clients retry.
const BATCHES_MAX: usize = 32;

/// Most batches that are decoded at once: each keeps a core busy.
const DECODING_MAX: usize = 2;

const INGEST: Permission = Permission::of("ingest").unaudited();

const PROTOBUF: &str = "application/x-protobuf";
const JSON: &str = "application/json";
const GRPC: &str = "application/grpc";

const GRPC_PATHS: [(&str, IntakeContent); 3] = [
    (
        "/opentelemetry.proto.collector.trace.v1.TraceService/Export",
        IntakeContent::Records(TelemetrySignal::Traces),
    ),
    (
        "/opentelemetry.proto.collector.logs.v1.LogsService/Export",
        IntakeContent::Records(TelemetrySignal::Logs),
    ),
    ("/opentelemetry.proto.collector.metrics.v1.MetricsService/Export", IntakeContent::Metrics),
];

/// The content of a batch.
#[derive(Clone, Copy)]
enum IntakeContent {
    Records(TelemetrySignal),
    Metrics,
}

struct OtlpIntake {
    recorder: Arc<TelemetryRecorder>,
    batches: Semaphore,
    decoding: Arc<Semaphore>,
}

/// A batch as it has come.
struct OtlpPayload {
    signal: IntakeContent,
    encoding: OtlpEncoding,
    is_gzip: bool,
    bytes: Bytes,
}

pub(crate) fn add(node: &mut Mount<'_>, recorder: Arc<TelemetryRecorder>) {
    let (batches, decoding) = (Semaphore::new(BATCHES_MAX), Arc::new(Semaphore::new(DECODING_MAX)));
    let intake = Arc::new(OtlpIntake { recorder, batches, decoding });
    let problems = [
        BODY_INCOMPLETE,
        BODY_TOO_LARGE,
        MALFORMED_JSON,
        MALFORMED_PROTOBUF,
        TOKEN_INVALID,
        UNSUPPORTED_MEDIA_TYPE,
    ];
    for (name, path, what) in [
        ("ExportTraces", "/v1/traces", "spans"),
        ("ExportLogs", "/v1/logs", "log lines"),
        ("ExportMetrics", "/v1/metrics", "metrics"),
    ] {
        node.permit(INGEST, &[name]);
        node.adapter(Adapter { name, method: MethodFilter::POST, path }, &intake, http);
        let text = format!("Takes {what} by OTLP.");
        Outline::new(name, "operator", &text)
            .secured("operator")
            .body(&[PROTOBUF, JSON])
            .reply(200, "Stored, but for those that it counts as rejected.", &[PROTOBUF, JSON])
            .problems(Method::Post, &problems)
            .add(&mut node.description, "post", path);
    }
    for (path, _) in GRPC_PATHS {
        node.permit_path(INGEST, "POST", path);
    }
    node.claim("ExportByGrpc", |head| grpc_signal(head).is_some(), &intake, grpc);
}

async fn http(
    intake: Arc<OtlpIntake>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let headers = &request.head.headers;
    let signal = match request.head.uri.path().split('/').nth(2) {
        Some("logs") => IntakeContent::Records(TelemetrySignal::Logs),
        Some("metrics") => IntakeContent::Metrics,
        _ => IntakeContent::Records(TelemetrySignal::Traces),
    };
    let media_type = text(headers, CONTENT_TYPE.as_str()).split(';').next().unwrap_or_default();
    let is_json = media_type.trim().eq_ignore_ascii_case(JSON);
    let (encoding, content_type) =
        if is_json { (OtlpEncoding::Json, JSON) } else { (OtlpEncoding::Protobuf, PROTOBUF) };
    let unpack = |bytes| {
        if !media_type.trim().eq_ignore_ascii_case(content_type) {
            return Err(UNSUPPORTED_MEDIA_TYPE.because(format!("Send {PROTOBUF} or {JSON}.")));
        }
        Ok(OtlpPayload {
            signal,
            encoding,
            is_gzip: is_gzip(headers, CONTENT_ENCODING.as_str())?,
            bytes,
        })
    };
    let response = match intake.take(&request, body, unpack).await {
        Ok(response) => ([(CONTENT_TYPE, content_type)], response).into_response(),
        Err(problem) => respond(&problem, request.arrival.trace),
    };
    Ok((Extension(UntracedMarker), response).into_response())
}

fn grpc_signal(head: &Parts) -> Option<IntakeContent> {
    let (_, signal) = GRPC_PATHS.iter().find(|it| it.0 == head.uri.path())?;
    text(&head.headers, CONTENT_TYPE.as_str()).starts_with(GRPC).then_some(*signal)
}

async fn grpc(
    intake: Arc<OtlpIntake>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let signal = grpc_signal(&request.head).expect("it is claimed by that");
    // One message: whether it is compressed, its length, and its bytes.
    let unpack = |body: Bytes| {
        let is_one = |&(&[_, length @ ..], rest): &(&[u8; 5], &[u8])| {
            u32::from_be_bytes(length) as usize == rest.len()
        };
        let message = body.split_first_chunk().filter(is_one);
        let (head, _) =
            message.ok_or_else(|| MALFORMED_PROTOBUF.because("Send one gRPC message."))?;
        let is_gzip = head[0] == 1 && is_gzip(&request.head.headers, "grpc-encoding")?;
        Ok(OtlpPayload {
            signal,
            encoding: OtlpEncoding::Protobuf,
            is_gzip,
            bytes: body.slice(5..),
        })
    };
    let mut status = HeaderMap::new();
    let head = (
        Extension(UntracedMarker),
        [(CONTENT_TYPE.as_str(), GRPC), ("grpc-accept-encoding", "gzip")],
    );
    match intake.take(&request, body, unpack).await {
        Ok(response) => {
            let length = u32::try_from(response.len()).expect("a sentence").to_be_bytes();
            let message = Full::new(Bytes::from([&[0], &length[..], &response].concat()));
            status.insert("grpc-status", 0.into());
            let trailers = std::future::ready(Some(Ok::<_, Infallible>(status)));
            Ok((head.0, head.1, Body::new(message.with_trailers(trailers))).into_response())
        }
        Err(Problem { class, detail }) => {
            // UNAUTHENTICATED, PERMISSION_DENIED, RESOURCE_EXHAUSTED, UNAVAILABLE, INVALID_ARGUMENT.
            let code = match class.status {
                401 => 16,
                403 => 7,
                413 => 8,
                408 | 429 | 500.. => 14,
                _ => 3,
            };
            let detail = detail.replace(|it: char| it == '%' || !(' '..='~').contains(&it), " ");
            status.insert("grpc-status", code.into());
            status.insert("grpc-message", HeaderValue::try_from(detail).expect("visible ASCII"));
            Ok((head.0, head.1, status, ()).into_response())
        }
    }
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or_default()
}

fn is_gzip(headers: &HeaderMap, name: &str) -> Result<bool, Problem> {
    match &*text(headers, name).to_ascii_lowercase() {
        "" | "identity" => Ok(false),
        "gzip" => Ok(true),
        _ => Err(UNSUPPORTED_MEDIA_TYPE.because("Compress with gzip, or not at all.")),
    }
}

impl OtlpIntake {
    /// Admits a request and stores its batch. Returns the body of the response.
    async fn take(
        &self,
        request: &AdapterRequest,
        body: Body,
        unpack: impl FnOnce(Bytes) -> Result<OtlpPayload, Problem>,
    ) -> Result<Vec<u8>, Problem> {
        let headers = &request.head.headers;
        // Routes for operators hide behind 404, which the user of an SDK would take for a wrong URL.
        let refused = |it: Problem| match it.class.status {
            404 if headers.contains_key(AUTHORIZATION) => {
                TOKEN_INVALID.because("Send a key with the scope `ingest`.")
            }
            _ => it,
        };
        request.enter(Access::Operator, Credentials::Headers(headers)).await.map_err(refused)?;
        let busy = || OVERLOADED.because("Too many batches are waiting. Try again later.");
        let _place = self.batches.try_acquire().map_err(|_none| busy())?;
        let payload = unpack(request.read_at_most(body, BATCH_BYTES_MAX).await?)?;
        let turn = timeout_at(request.arrival.deadline, Arc::clone(&self.decoding).acquire_owned());
        let turn = turn.await.map_err(|_late| busy())?;
        let encoding = payload.encoding;
        let IntakeContent::Records(signal) = payload.signal else {
            let decode = move |it: &TelemetryRecorder| {
                (
                    payload
                        .decode(|bytes| AcceptedPoints::decode(encoding, bytes, it.client.now())),
                    turn,
                )
            };
            let (points, turn) = self.recorder.blocking(decode).await;
            drop(turn);
            return replicate(&self.recorder, points?, encoding).await;
        };
        let store = move |recorder: &TelemetryRecorder| {
            // Held here, since the work continues after its client has disconnected.
            let _turn = turn;
            let batch = payload.decode(|bytes| OtlpBatch::decode(signal, encoding, bytes))?;
            let accepted = recorder.write(signal, batch).map_err(|error| {
                OVERLOADED.because(format!("The batch was not stored: {error}. Try again later."))
            })?;
            Ok(signal.response(encoding, accepted.rejected, SanitizedBatch::WHY_REJECTED))
        };
        self.recorder.blocking(store).await
    }
}

impl OtlpPayload {
    fn decode<T>(self, parse: impl FnOnce(&[u8]) -> Result<T, DecodeError>) -> Result<T, Problem> {
        let mut inflated = Vec::new();
        if self.is_gzip {
            let mut gzip = MultiGzDecoder::new(&*self.bytes).take(BATCH_BYTES_MAX as u64 + 1);
            let read = gzip.read_to_end(&mut inflated);
            read.map_err(|error| {
                BODY_INCOMPLETE.because(format!("The body is no gzip: {error}."))
            })?;
        }
        if inflated.len() > BATCH_BYTES_MAX {
            let detail = format!("The body inflates to more than {BATCH_BYTES_MAX} bytes.");
            return Err(BODY_TOO_LARGE.because(detail));
        }
        let bytes = if self.is_gzip { &inflated[..] } else { &self.bytes[..] };
        parse(bytes).map_err(|error| {
            let class = match error {
                DecodeError::TooLarge => BODY_TOO_LARGE,
                DecodeError::Protobuf(_) => MALFORMED_PROTOBUF,
                DecodeError::Json(_) => MALFORMED_JSON,
            };
            class.because(format!("The body is no batch of OTLP: {:.200}.", error.to_string()))
        })
    }
}

// Replication of received metrics. Every node gets every data point: a load balancer may send the points of one series
// to different nodes, and rules have to outlast the loss of any node.

/// The [service](runtime::rpc) that takes a list of [`crate::otlp::MetricPoint`] and answers with an [`RejectedPoints`], both in JSON.
pub const METRICS: &str = "telemetry.metrics";

/// Most points of one call. The largest ones then fit into a message between nodes.
const CALL_POINTS_MAX: usize = 250;

/// Timeout for one node. Exporters give up after ten seconds.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The points for whose series a node has no room.
#[derive(Debug, Default, Deserialize, Serialize)]
pub struct RejectedPoints {
    pub count: u64,
    pub metric: String,
}

/// Sends points to all nodes, and returns the body of the response.
async fn replicate(
    recorder: &TelemetryRecorder,
    batch: AcceptedPoints,
    encoding: OtlpEncoding,
) -> Result<Vec<u8>, Problem> {
    let (rpc, mut calls) = (recorder.client.node().rpc(), Vec::new());
    for points in batch.points.chunks(CALL_POINTS_MAX) {
        let body = Bytes::from(serde_json::to_vec(points).expect("plain data"));
        calls.push(rpc.ask_all(METRICS, move |_| body.clone(), CALL_TIMEOUT));
    }
    let (mut dropped, mut why) = (0, AcceptedPoints::WHY_REJECTED.to_owned());
    for answers in join_all(calls).await {
        let answers = answers
            .into_values()
            .filter_map(|it| serde_json::from_slice::<RejectedPoints>(&it?).ok());
        let untaken = || {
            OVERLOADED.because("The plugin `monitoring` has answered on no node. Try again later.")
        };
        let RejectedPoints { count, metric } =
            answers.max_by_key(|it| it.count).ok_or_else(untaken)?;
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
