//! Writes to etcd over gRPC: what roost is compared with.
//!
//! A unary call is a POST over HTTP/2. Source: `doc/PROTOCOL-HTTP2.md` of gRPC.

use std::io;
use std::process::Command;
use std::sync::Arc;

use axum::http::header::{CONTENT_TYPE, TE};
use axum::http::{Request, Uri};
use boot::world;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use prost::Message as _;
use tokio::time::timeout;

use super::connection::{ANSWER_MAX, NO_ANSWER, ProbeOutcome, ProbeWrite, WriteConnection};
use super::members::BaselineProcesses;
use super::operator::ServedError;

/// Client with one connection to each member. Clones share the connections.
#[derive(Clone)]
pub(super) struct Etcd {
    client: Client<HttpConnector, Full<Bytes>>,
    /// Address of `Put` at each member.
    puts: Arc<[Uri]>,
}

/// What etcd's `Put` takes, as far as it is used.
#[derive(Clone, PartialEq, prost::Message)]
struct Put {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

impl Etcd {
    /// A client that connects to a member at its first write there. `urls` is not empty.
    pub(super) fn new(urls: &[String]) -> Result<Self, ServedError> {
        let put = |url: &String| format!("{}/etcdserverpb.KV/Put", url.trim_end_matches('/'));
        let puts: Result<Arc<[Uri]>, _> = urls.iter().map(|it| put(it).parse()).collect();
        let puts = puts.map_err(|_malformed| ServedError::Other("invalid URI".to_owned()))?;
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        let client = Client::builder(TokioExecutor::new()).http2_only(true).build(connector);
        Ok(Self { client, puts })
    }

    /// Sends a write to a random member, and waits for the answer. etcd reports no count of writes.
    pub(super) async fn write(&self, write: &ProbeWrite) -> ProbeOutcome {
        match timeout(ANSWER_MAX, self.call(write)).await {
            Ok(Some(status)) if status == "0" => ProbeOutcome::Done(0),
            Ok(Some(status)) => ProbeOutcome::Again(format!("grpc_status_{status}")),
            Ok(None) => ProbeOutcome::Again("connection_broken".to_owned()),
            Err(_late) => ProbeOutcome::Again(NO_ANSWER.to_owned()),
        }
    }

    /// Calls `Put`, and yields its gRPC status, if one arrives.
    async fn call(&self, write: &ProbeWrite) -> Option<String> {
        let key = format!("probe/{}", write.probe).into_bytes();
        let put = Put { key, value: write.value.as_bytes().to_vec() }.encode_to_vec();
        let length = u32::try_from(put.len()).expect("values are small");
        // The first byte says that the message is not compressed.
        let message = [&[0][..], &length.to_be_bytes(), &put].concat();
        let member = usize::try_from(world::chance() % self.puts.len() as u64).ok()?;
        let request = Request::post(&self.puts[member])
            .header(CONTENT_TYPE, "application/grpc")
            .header(TE, "trailers")
            .body(Full::from(message))
            .expect("the address is parsed, and the headers are constants");
        let (head, body) = self.client.request(request).await.ok()?.into_parts();
        let body = body.collect().await.ok()?;
        // An error may come without a body, and then has its status among the headers.
        let status = body.trailers().unwrap_or(&head.headers).get("grpc-status")?;
        status.to_str().ok().map(str::to_owned)
    }
}

/// Starts `count` members, and waits until they take a write.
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
    let way = WriteConnection::Etcd(Box::new(Etcd::new(&members.urls)?));
    members.wait_for_writes(way, 1).await?;
    Ok(members)
}

fn not_started(error: io::Error) -> ServedError {
    if error.kind() == io::ErrorKind::NotFound {
        let what = "there is no etcd in the PATH: install etcd (Debian: etcd-server)";
        return ServedError::Other(what.to_owned());
    }
    ServedError::Io(error)
}
