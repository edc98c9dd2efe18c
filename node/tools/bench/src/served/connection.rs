//! Client connections of load generators: HTTP/1.1, WebSocket or etcd.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io, iter};

use axum::http::header::{CONTENT_TYPE, TE};
use axum::http::{HeaderValue, Method, Request, StatusCode, Uri};
use boot::world::TimeUsage;
use bytes::Bytes;
use clap::ValueEnum;
use futures::{SinkExt, StreamExt};
use h2::client::SendRequest;
use prost::Message as _;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use testkit::local_cluster::{OwnedProcess, ReservedPorts};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinSet, yield_now};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{Message, Utf8Bytes};

use super::http1::{Http1Client, Http1Response, request_head};
use super::operator::ServedError;
use super::wire::{connect, connect_securely, dial, place};
use crate::scratch::BenchFolder;

/// Longest wait for an answer: above what a node allows itself.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(15);

/// What carries requests.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum WireProtocol {
    /// HTTP/1.1 and JSON, one request on a connection at a time.
    Http,
    /// WebSocket and JSON, many requests on a connection.
    Socket,
    /// The `Put` or `Range` of etcd over gRPC, many requests on a connection: to compare with.
    Etcd,
    /// HTTP/1.1 and JSON to a virtual object of Restate: to compare with.
    Restate,
}

/// The code of a write that was not answered in time.
pub(super) const NO_ANSWER: &str = "no_answer";

#[derive(Clone, Debug)]
pub struct ProbeWrite {
    pub(super) probe: u64,
    pub(super) value: Arc<str>,
    /// The idempotency key; empty for none.
    pub key: String,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ProbeOutcome {
    /// Success, with the probe's write count.
    Done(u64),
    /// A retryable error. Its code says whether the write may have happened.
    Again(String),
    /// A permanent refusal.
    Refused(String),
}

impl ProbeOutcome {
    /// The code of any failure.
    pub(super) fn into_result(self) -> Result<(), String> {
        match self {
            Self::Done(_) => Ok(()),
            Self::Again(code) | Self::Refused(code) => Err(code),
        }
    }
}

/// Error codes after which a client retries under the same key.
const PASSING: [&str; 6] =
    ["shard_moved", "outcome_unknown", "timeout", "overloaded", "not_ready", "too_many_requests"];

/// Pause before a retry: the `Retry-After` of an overloaded node, which a socket's errors do not carry.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// How long a request is retried. Back-pressure may refuse one for many seconds on a busy machine.
const RETRY_TIME_MAX: Duration = Duration::from_mins(1);

/// Repeats an attempt until it succeeds, is refused for good, or the time is up. Returns the last outcome.
pub async fn retry_while_transient<F: Future<Output = ProbeOutcome>>(
    mut attempt: impl FnMut() -> F,
) -> ProbeOutcome {
    let deadline = Instant::now() + RETRY_TIME_MAX;
    loop {
        let outcome = attempt().await;
        if !matches!(outcome, ProbeOutcome::Again(_)) || Instant::now() >= deadline {
            return outcome;
        }
        sleep(RETRY_AFTER).await;
    }
}

/// A connection to one node, or to one member of etcd.
pub(super) enum WriteConnection {
    Etcd(Box<Etcd>),
    Http(HttpLoadConnection),
    Socket(MultiplexedSocket),
}

impl WriteConnection {
    /// Sends a write, and waits for the answer.
    pub(super) async fn write(&mut self, write: &ProbeWrite) -> ProbeOutcome {
        match self {
            Self::Etcd(etcd) => etcd.write(write).await,
            Self::Http(http) => http.write(write).await,
            Self::Socket(socket) => socket.write(write).await,
        }
    }

    /// Sends a linearizable read, and waits for the answer.
    pub(super) async fn read(&mut self, probe: u64) -> ProbeOutcome {
        match self {
            Self::Etcd(etcd) => etcd.read(probe).await,
            Self::Http(http) => http.read(probe).await,
            Self::Socket(socket) => socket.read(probe).await,
        }
    }
}

/// Classifies an error by its code.
fn judge(code: &str) -> ProbeOutcome {
    if PASSING.contains(&code) {
        ProbeOutcome::Again(code.to_owned())
    } else {
        ProbeOutcome::Refused(code.to_owned())
    }
}

/// The outcome for the reply to a write or a read.
pub(super) fn done(reply: &Value) -> ProbeOutcome {
    reply
        .as_u64()
        .or_else(|| reply["writes"].as_u64())
        .map_or_else(|| ProbeOutcome::Refused(reply.to_string()), ProbeOutcome::Done)
}

/// A plain HTTP/1.1 connection to one node, reopened when it breaks: one request at a time, without the costs of a
/// pool.
pub(super) struct HttpLoadConnection {
    /// As `host:port`.
    place: String,
    token: String,
    /// The method and the path of a write to a probe.
    route: fn(u64) -> (Method, String),
    /// Taken during a request, so one that fails or is cancelled closes the connection.
    open: Option<Http1Client<TcpStream>>,
}

const JSON: &str = "application/json";

impl HttpLoadConnection {
    /// The connection is opened on first use.
    pub(super) fn new(url: &str, token: &str) -> Self {
        let route = |probe| (Method::PUT, probe_path(probe));
        Self { place: place(url).to_owned(), token: token.to_owned(), route, open: None }
    }

    /// A connection to a node of Restate.
    pub(super) fn restate(url: &str) -> Self {
        Self {
            route: |probe| (Method::POST, format!("/Probe/{probe}/write")),
            ..Self::new(url, "")
        }
    }

    pub(super) async fn write(&mut self, write: &ProbeWrite) -> ProbeOutcome {
        let (method, path) = (self.route)(write.probe);
        let body = serde_json::to_vec(&ProbeBody { value: &write.value }).expect("a text");
        let head = self.head((&method, &path), &self.token, (JSON, body.len()), &write.key);
        self.ask(&head, &body).await
    }

    async fn read(&mut self, probe: u64) -> ProbeOutcome {
        let head = self.head((&Method::GET, &probe_path(probe)), &self.token, ("", 0), "");
        self.ask(&head, &[]).await
    }

    /// Sends any request, with a token unless that is empty, and waits for the answer without a limit.
    pub(super) async fn exchange(
        &mut self,
        method: Method,
        path: &str,
        token: &str,
        body: String,
    ) -> Result<(StatusCode, Bytes), String> {
        let content_type = if body.is_empty() { "" } else { JSON };
        let head = self.head((&method, path), token, (content_type, body.len()), "");
        self.send(&head, body.as_bytes()).await
    }

    /// Uploads a file, and waits for the answer without a limit.
    pub(super) async fn upload(
        &mut self,
        token: &str,
        content: Bytes,
    ) -> Result<(StatusCode, Bytes), String> {
        let route = (&Method::POST, "/files/upload?name=bench");
        let head = self.head(route, token, ("", content.len()), "");
        self.send(&head, &content).await
    }

    /// Sends a request to a probe.
    async fn ask(&mut self, head: &str, body: &[u8]) -> ProbeOutcome {
        let (status, body) = match timeout(ANSWER_MAX, self.send(head, body)).await {
            Ok(Ok(response)) => response,
            Ok(Err(code)) => return ProbeOutcome::Again(code),
            Err(_late) => return ProbeOutcome::Again(NO_ANSWER.to_owned()),
        };
        let Ok(body) = serde_json::from_slice::<Value>(&body) else {
            return ProbeOutcome::Refused(format!("not_json_{status}"));
        };
        if status == StatusCode::OK {
            done(&body)
        } else {
            judge(body["code"].as_str().unwrap_or(status.as_str()))
        }
    }

    async fn send(&mut self, head: &str, body: &[u8]) -> Result<(StatusCode, Bytes), String> {
        let mut open = if let Some(open) = self.open.take() {
            open
        } else {
            Http1Client::new(dial(&self.place).await.map_err(|_refused| "no_connection")?)
        };
        let Http1Response { status, body, is_reusable } =
            open.exchange(head, body).await.map_err(|_broken| "connection_broken")?;
        self.open = is_reusable.then_some(open);
        Ok((status, body))
    }

    /// The head of a request. An empty token, content type or idempotency key is left out.
    fn head(
        &self,
        (method, path): (&Method, &str),
        token: &str,
        (content_type, body_bytes): (&str, usize),
        key: &str,
    ) -> String {
        let bearer = if token.is_empty() { String::new() } else { ["Bearer ", token].concat() };
        let length = if method == Method::GET { String::new() } else { body_bytes.to_string() };
        let headers = [
            ("host", &*self.place),
            ("authorization", &bearer),
            ("content-type", content_type),
            ("content-length", &length),
            ("idempotency-key", key),
        ];
        request_head(method.as_str(), path, &headers)
    }
}

#[derive(Serialize)]
struct ProbeBody<'a> {
    value: &'a str,
}

fn probe_path(probe: u64) -> String {
    format!("/v2/operator/probes/{probe}")
}

/// A node's ping, and the client's answer to it.
const PING: &str = "{}";

/// Most writes that wait to be sent on a connection.
const WAITING_MAX: usize = 4_096;

/// Most commands of one frame.
const COMMANDS_MAX: usize = 64;

/// A request to a probe, and the channel for its answer.
type PendingProbeRequest = (ProbeRequest, oneshot::Sender<ProbeOutcome>);

enum ProbeRequest {
    Write(ProbeWrite),
    /// Reads the probe with this number.
    Read(u64),
}

/// A WebSocket to one node, shared by many concurrent requests.
#[derive(Clone)]
pub(super) struct MultiplexedSocket {
    requests: mpsc::Sender<PendingProbeRequest>,
    /// The task that drives the socket. It ends with the last clone.
    _connection: Arc<JoinSet<()>>,
}

impl MultiplexedSocket {
    /// Connects and authenticates. A broken connection is not reopened.
    pub(super) async fn open(
        url: &str,
        token: &str,
        tls: Option<&TlsConnector>,
    ) -> Result<Self, String> {
        match tls {
            None => Self::on(connect(url).await?, token).await,
            Some(tls) => Self::on(connect_securely(url, tls).await?, token).await,
        }
    }

    async fn on<S>(mut wire: WebSocketStream<S>, token: &str) -> Result<Self, String>
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let hello = json!({ "id": 1, "connect": { "token": token } }).to_string();
        wire.send(Message::text(hello)).await.map_err(|error| error.to_string())?;
        match timeout(ANSWER_MAX, wire.next()).await {
            Ok(Some(Ok(Message::Text(text)))) if text.contains("\"connect\"") => {}
            other => return Err(format!("the node does not say hello: {other:?}")),
        }
        let (sender, requests) = mpsc::channel(WAITING_MAX);
        let mut connection = JoinSet::new();
        connection.spawn(converse(wire, requests));
        Ok(Self { requests: sender, _connection: Arc::new(connection) })
    }

    pub(super) async fn write(&self, write: &ProbeWrite) -> ProbeOutcome {
        self.ask(ProbeRequest::Write(write.clone())).await
    }

    /// Reads the write count of a probe.
    pub(super) async fn read(&self, probe: u64) -> ProbeOutcome {
        self.ask(ProbeRequest::Read(probe)).await
    }

    async fn ask(&self, request: ProbeRequest) -> ProbeOutcome {
        let (sender, outcome) = oneshot::channel();
        if self.requests.send((request, sender)).await.is_err() {
            return ProbeOutcome::Again("no_connection".to_owned());
        }
        match timeout(ANSWER_MAX, outcome).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) => ProbeOutcome::Again("connection_broken".to_owned()),
            Err(_late) => ProbeOutcome::Again(NO_ANSWER.to_owned()),
        }
    }
}

/// Sends requests, and passes each reply to its caller, until one side has ended.
async fn converse<S>(
    mut wire: WebSocketStream<S>,
    mut requests: mpsc::Receiver<PendingProbeRequest>,
) where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let (mut waiting, mut last) = (BTreeMap::new(), 1);
    loop {
        let first = tokio::select! {
            heard = wire.next() => match heard {
                Some(Ok(Message::Text(text))) if text.as_str() == PING => {
                    if wire.send(Message::text(PING)).await.is_err() {
                        return;
                    }
                    continue;
                }
                Some(Ok(Message::Text(text))) => {
                    if let Err(error) = hear(&text, &mut waiting) {
                        tracing::warn!(%error, "a node sent malformed JSON");
                        return;
                    }
                    continue;
                }
                Some(Ok(_)) => continue,
                Some(Err(_)) | None => return,
            },
            request = requests.recv() => request,
        };
        let Some(first) = first else { return };
        // Let callers that were answered in one frame send their next requests in one.
        yield_now().await;
        let others = iter::from_fn(|| requests.try_recv().ok()).take(COMMANDS_MAX - 1);
        let mut frame = String::new();
        for (request, asks) in iter::once(first).chain(others) {
            last += 1;
            frame.push_str(&command(last, &request));
            frame.push('\n');
            waiting.insert(last, asks);
        }
        if wire.send(Message::Text(Utf8Bytes::from(frame))).await.is_err() {
            return;
        }
    }
}

/// A command of the protocol. The benchmark's own CPU time is taken from the nodes' cores.
#[derive(Serialize)]
struct RpcCommandFrame<'a> {
    id: u64,
    rpc: RpcFrame<'a>,
}

#[derive(Serialize)]
struct RpcFrame<'a> {
    method: &'static str,
    data: ProbeRpcData<'a>,
}

#[derive(Serialize)]
struct ProbeRpcData<'a> {
    number: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<&'a str>,
    #[serde(skip_serializing_if = "str::is_empty")]
    idempotency_key: &'a str,
}

/// The reply to a command.
#[derive(Deserialize)]
struct RpcReplyFrame<'a> {
    id: Option<u64>,
    rpc: Option<RpcResult>,
    #[serde(borrow)]
    error: Option<RpcErrorFrame<'a>>,
}

#[derive(Deserialize)]
struct RpcResult {
    data: Value,
}

/// Why a command was refused.
#[derive(Deserialize)]
pub(super) struct RpcErrorFrame<'a> {
    #[serde(borrow)]
    message: Cow<'a, str>,
}

impl RpcErrorFrame<'_> {
    /// Its message begins with a code.
    pub(super) fn outcome(&self) -> ProbeOutcome {
        judge(self.message.split(':').next().unwrap_or_default())
    }
}

fn command(id: u64, request: &ProbeRequest) -> String {
    let (method, data) = match request {
        ProbeRequest::Write(ProbeWrite { probe, value, key }) => {
            let data = ProbeRpcData { number: *probe, value: Some(value), idempotency_key: key };
            ("WriteProbe", data)
        }
        ProbeRequest::Read(probe) => {
            ("ReadProbe", ProbeRpcData { number: *probe, value: None, idempotency_key: "" })
        }
    };
    let command = RpcCommandFrame { id, rpc: RpcFrame { method, data } };
    serde_json::to_string(&command).expect("numbers and texts")
}

/// Passes each reply to its caller.
fn hear(
    frame: &str,
    waiting: &mut BTreeMap<u64, oneshot::Sender<ProbeOutcome>>,
) -> Result<(), serde_json::Error> {
    for line in frame.lines() {
        let RpcReplyFrame { id, rpc, error } = serde_json::from_str(line)?;
        let Some(asks) = id.and_then(|id| waiting.remove(&id)) else { continue };
        let outcome = match error {
            Some(refused) => refused.outcome(),
            None => done(&rpc.map_or(Value::Null, |it| it.data)),
        };
        // The caller may have given up.
        asks.send(outcome).ok();
    }
    Ok(())
}

/// Longest wait for one step of the start.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Pause between attempts.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The file with the output of all processes.
const LOG: &str = "log";

/// Temporary processes of etcd or Restate for a comparison, in a folder of their own.
pub(super) struct BaselineProcesses {
    // Dropped before their folder.
    processes: Vec<OwnedProcess>,
    /// The addresses for clients.
    pub(super) urls: Vec<String>,
    pub(super) ports: ReservedPorts,
    folder: BenchFolder,
}

impl BaselineProcesses {
    pub(super) fn new() -> io::Result<Self> {
        let (processes, urls, ports) = Default::default();
        Ok(Self { processes, urls, ports, folder: BenchFolder::new()? })
    }

    pub(super) fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub(super) fn spawn(&mut self, command: &mut Command) -> io::Result<()> {
        let process = OwnedProcess::start(command, &self.folder().join(LOG))?;
        self.processes.push(process);
        Ok(())
    }

    pub(super) fn used(&self) -> TimeUsage {
        let all = self.processes.iter().filter_map(|it| TimeUsage::by(it.0.id().cast_signed()));
        let none = TimeUsage { cpu: Duration::ZERO, wall: TimeUsage::now().wall };
        all.fold(none, |sum, one| TimeUsage { cpu: sum.cpu + one.cpu, wall: sum.wall })
    }

    /// Waits until each of the first `count` probes has taken a write.
    pub(super) async fn wait_for_writes(
        &mut self,
        mut way: WriteConnection,
        count: u64,
    ) -> Result<(), ServedError> {
        for probe in 0..count {
            let write = ProbeWrite { probe, value: "".into(), key: String::new() };
            self.retry(async || way.write(&write).await.into_result()).await?;
        }
        Ok(())
    }

    /// Repeats a step of the start until it succeeds. Fails with the log if a process ends or the time is up.
    pub(super) async fn retry(
        &mut self,
        mut attempt: impl AsyncFnMut() -> Result<(), String>,
    ) -> Result<(), ServedError> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let result = timeout_at(deadline, attempt()).await;
            let Err(error) = result.unwrap_or_else(|_late| Err(NO_ANSWER.to_owned())) else {
                return Ok(());
            };
            let all_run = self.processes.iter_mut().all(|it| matches!(it.0.try_wait(), Ok(None)));
            if !all_run || Instant::now() + POLL_INTERVAL >= deadline {
                let log = fs::read_to_string(self.folder().join(LOG))?;
                return Err(ServedError::Other(format!(
                    "the cluster does not start: {error}\n{log}"
                )));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// Bytes that etcd may send ahead on a connection, so that flow control never delays a response.
const ETCD_WINDOW_BYTES: u32 = 64 << 20;

/// A gRPC connection to one member of etcd, shared by many concurrent requests. Clones share it.
///
/// A unary call is a POST over HTTP/2. Source: `doc/PROTOCOL-HTTP2.md` of gRPC.
#[derive(Clone)]
pub(super) struct Etcd {
    requests: SendRequest<Bytes>,
    put: Uri,
    range: Uri,
    /// The task that drives the connection. It ends with the last clone.
    _connection: Arc<JoinSet<()>>,
}

/// The used fields of etcd's `Put` request. Without a value it is a `Range` request for one key, which is linearizable.
#[derive(Clone, PartialEq, prost::Message)]
struct EtcdRequest {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(string, tag = "2")]
    value: String,
}

impl Etcd {
    /// Connects. A broken connection is not reopened.
    pub(super) async fn open(url: &str) -> Result<Self, String> {
        let method = |name| {
            let uri = format!("http://{}/etcdserverpb.KV/{name}", place(url));
            uri.parse::<Uri>().map_err(|error| error.to_string())
        };
        let (put, range) = (method("Put")?, method("Range")?);
        let mut builder = h2::client::Builder::new();
        builder.initial_connection_window_size(ETCD_WINDOW_BYTES);
        let handshake = builder.handshake(dial(url).await?);
        let (requests, driver) = handshake.await.map_err(|error| error.to_string())?;
        let mut connection = JoinSet::new();
        connection.spawn(async move {
            // The next request reports that it has broken.
            driver.await.ok();
        });
        Ok(Self { requests, put, range, _connection: Arc::new(connection) })
    }

    async fn write(&mut self, write: &ProbeWrite) -> ProbeOutcome {
        self.ask(self.put.clone(), write.probe, &write.value).await
    }

    async fn read(&mut self, probe: u64) -> ProbeOutcome {
        self.ask(self.range.clone(), probe, "").await
    }

    /// Sends a request, and waits for the answer. etcd reports no count of writes.
    async fn ask(&mut self, method: Uri, probe: u64, value: &str) -> ProbeOutcome {
        let request = EtcdRequest { key: format!("probe/{probe}"), value: value.to_owned() };
        match timeout(ANSWER_MAX, self.call(method, &request)).await {
            Ok(Ok(Some(status))) if status == "0" => ProbeOutcome::Done(0),
            Ok(Ok(Some(status))) => {
                ProbeOutcome::Again(format!("grpc_status_{}", status.as_bytes().escape_ascii()))
            }
            Ok(Ok(None) | Err(_)) => {
                // A broken connection fails without waiting, so a client in a loop would hold the thread.
                yield_now().await;
                ProbeOutcome::Again("connection_broken".to_owned())
            }
            Err(_late) => ProbeOutcome::Again(NO_ANSWER.to_owned()),
        }
    }

    /// Calls a method, and returns its gRPC status, if one arrives.
    async fn call(
        &mut self,
        method: Uri,
        request: &EtcdRequest,
    ) -> Result<Option<HeaderValue>, h2::Error> {
        let encoded = request.encode_to_vec();
        let length = u32::try_from(encoded.len()).expect("values are small");
        // The first byte says that the message is not compressed.
        let message = [&[0][..], &length.to_be_bytes(), &encoded].concat();
        let head = Request::post(method)
            .header(CONTENT_TYPE, HeaderValue::from_static("application/grpc"))
            .header(TE, HeaderValue::from_static("trailers"))
            .body(())
            .expect("the address is parsed, and the headers are constants");
        poll_fn(|cx| self.requests.poll_ready(cx)).await?;
        let (response, mut stream) = self.requests.send_request(head, false)?;
        stream.send_data(message.into(), true)?;
        let (head, mut body) = response.await?.into_parts();
        while let Some(data) = body.data().await {
            body.flow_control().release_capacity(data?.len())?;
        }
        // An error may come without a body, and then has its status among the headers.
        Ok(body.trailers().await?.unwrap_or(head.headers).remove("grpc-status"))
    }
}

/// Starts `count` members, and waits until each takes a write.
pub(super) async fn start_etcd(count: u16) -> Result<BaselineProcesses, ServedError> {
    let (mut members, mut nodes) = (BaselineProcesses::new()?, Vec::new());
    for number in 1..=count {
        let mut url = || members.ports.reserve().map(|it| format!("http://{it}"));
        nodes.push((format!("m{number}"), url()?, url()?));
    }
    let all: Vec<_> = nodes.iter().map(|(name, _, peer)| format!("{name}={peer}")).collect();
    for (name, client, peer) in nodes {
        let mut etcd = Command::new("etcd");
        etcd.args(["--name", &name, "--initial-cluster", &all.join(","), "--log-level", "error"]);
        etcd.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        etcd.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        etcd.arg("--data-dir").arg(members.folder().join(name));
        members.spawn(&mut etcd).map_err(not_started)?;
        members.urls.push(client);
    }
    let write = ProbeWrite { probe: 0, value: "".into(), key: String::new() };
    for url in members.urls.clone() {
        members.retry(async || Etcd::open(&url).await?.write(&write).await.into_result()).await?;
    }
    Ok(members)
}

fn not_started(error: io::Error) -> ServedError {
    if error.kind() == io::ErrorKind::NotFound {
        let what = "there is no etcd in the PATH: install etcd (Debian: etcd-server)";
        return ServedError::Other(what.to_owned());
    }
    ServedError::Io(error)
}
