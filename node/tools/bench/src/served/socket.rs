//! Writes and reads over a WebSocket, many at once.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::iter;
use std::sync::Arc;

use futures::{SinkExt, StreamExt};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinSet, yield_now};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{Message, Utf8Bytes};

use super::way::{ANSWER_MAX, NO_ANSWER, ProbeOutcome, ProbeWrite, done, judge};
use super::wire::{connect, connect_securely};

/// A node's ping, and the client's answer to it.
const PING: &str = "{}";

/// Most writes that wait to be sent on a connection.
const WAITING_MAX: usize = 4_096;

/// Most commands of one frame.
const COMMANDS_MAX: usize = 64;

/// A request to a probe, and the channel for its answer.
type PendingProbeRequest = (ProbeRequest, oneshot::Sender<ProbeOutcome>);

/// A request to a probe.
enum ProbeRequest {
    Write(ProbeWrite),
    /// Reads the probe with this number.
    Read(u64),
}

/// A connection to one node, that many use.
#[derive(Clone)]
pub(super) struct MultiplexedSocket {
    requests: mpsc::Sender<PendingProbeRequest>,
    /// What moves the bytes. It ends with the last clone.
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

    /// Sends a write, and waits for the answer.
    pub(super) async fn write(&self, write: &ProbeWrite) -> ProbeOutcome {
        self.ask(ProbeRequest::Write(write.clone())).await
    }

    /// Asks how often a probe was written, and waits for the answer.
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

/// A command of the protocol. What the bench does itself costs the nodes time on their cores.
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

/// What a command is answered with.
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
