//! Connection of a load generator: plain HTTP/1.1, one request at a time, without the costs of a pool.

use std::error::Error;

use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use axum::http::{Method, Request, StatusCode};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::way::{ANSWER_MAX, NO_ANSWER, ProbeOutcome, ProbeWrite, done, judge};

/// A connection to one node, reopened when it breaks.
pub(super) struct HttpLoadConnection {
    /// As `host:port`.
    place: String,
    token: String,
    /// The method and the path of a write to a probe.
    route: fn(u64) -> (Method, String),
    open: Option<SendRequest<Full<Bytes>>>,
    /// The task that drives the connection.
    connection: JoinSet<()>,
}

impl HttpLoadConnection {
    /// One that is opened when it is needed.
    pub(super) fn new(url: &str, token: &str) -> Self {
        let place = url.trim_start_matches("http://").trim_end_matches('/').to_owned();
        let route = |probe: u64| (Method::PUT, format!("/v2/operator/probes/{probe}"));
        Self { place, token: token.to_owned(), route, open: None, connection: JoinSet::new() }
    }

    /// A connection to a node of Restate.
    pub(super) fn restate(url: &str) -> Self {
        Self {
            route: |probe| (Method::POST, format!("/Probe/{probe}/write")),
            ..Self::new(url, "")
        }
    }

    /// Sends a write, and waits for the answer.
    pub(super) async fn write(&mut self, write: &ProbeWrite) -> ProbeOutcome {
        let outcome = match timeout(ANSWER_MAX, self.attempt(write)).await {
            Ok(outcome) => outcome,
            Err(_late) => Err(NO_ANSWER.to_owned()),
        };
        outcome.unwrap_or_else(|code| {
            self.open = None;
            ProbeOutcome::Again(code)
        })
    }

    /// Sends any request, with a token unless that is empty, and waits for the answer without a limit.
    pub(super) async fn exchange(
        &mut self,
        method: Method,
        path: &str,
        token: &str,
        body: String,
    ) -> Result<(StatusCode, Bytes), String> {
        self.send(self.request(method, path, token, body)).await
    }

    /// Uploads a file, and waits for the answer without a limit.
    pub(super) async fn upload(
        &mut self,
        token: &str,
        content: Bytes,
    ) -> Result<(StatusCode, Bytes), String> {
        let request = self.request(Method::POST, "/files/upload?name=bench", token, String::new());
        self.send(request.map(|_empty| Full::new(content))).await
    }

    async fn attempt(&mut self, write: &ProbeWrite) -> Result<ProbeOutcome, String> {
        let ((method, path), body) = ((self.route)(write.probe), json!({ "value": &*write.value }));
        let mut request = self.request(method, &path, &self.token, body.to_string());
        if !write.key.is_empty() {
            request
                .headers_mut()
                .insert("idempotency-key", write.key.parse().expect("it is plain ASCII"));
        }
        let (status, body) = self.send(request).await?;
        let Ok(body) = serde_json::from_slice::<Value>(&body) else {
            return Ok(ProbeOutcome::Refused(format!("not_json_{status}")));
        };
        Ok(if status == StatusCode::OK {
            done(&body)
        } else {
            judge(body["code"].as_str().unwrap_or(status.as_str()))
        })
    }

    async fn send(&mut self, request: Request<Full<Bytes>>) -> Result<(StatusCode, Bytes), String> {
        let mut open = match self.open.take() {
            Some(open) => open,
            None => self.connect().await.map_err(|_refused| "no_connection".to_owned())?,
        };
        let broken = |_: hyper::Error| "connection_broken".to_owned();
        open.ready().await.map_err(broken)?;
        let answer = open.send_request(request).await.map_err(broken)?;
        let status = answer.status();
        let body = answer.into_body().collect().await.map_err(broken)?.to_bytes();
        self.open = Some(open);
        Ok((status, body))
    }

    fn request(
        &self,
        method: Method,
        path: &str,
        token: &str,
        body: String,
    ) -> Request<Full<Bytes>> {
        let mut request = Request::builder().method(method).uri(path).header(HOST, &self.place);
        if !token.is_empty() {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        if !body.is_empty() {
            request = request.header(CONTENT_TYPE, "application/json");
        }
        request.body(Full::new(body.into())).expect("paths and headers are plain ASCII")
    }

    async fn connect(&mut self) -> Result<SendRequest<Full<Bytes>>, Box<dyn Error + Send + Sync>> {
        let stream = TcpStream::connect(&self.place).await?;
        stream.set_nodelay(true)?;
        let (open, connection) = handshake(TokioIo::new(stream)).await?;
        self.connection.abort_all();
        self.connection.spawn(async move {
            // The next send reports that it has broken.
            connection.await.ok();
        });
        Ok(open)
    }
}
