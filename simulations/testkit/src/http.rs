//! A raw HTTP client, which can also send malformed requests.

use std::net::SocketAddr;

use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

#[derive(Clone, Debug)]
pub struct TestRequest {
    line: String,
    headers: Vec<String>,
    body: Vec<u8>,
}

/// A request to a method and path: `ask("GET /livez")`.
pub fn ask(line: &str) -> TestRequest {
    TestRequest { line: line.to_owned(), headers: Vec::new(), body: Vec::new() }
}

impl TestRequest {
    /// With a header, `Name: value`.
    #[must_use]
    pub fn header(mut self, header: impl Into<String>) -> Self {
        self.headers.push(header.into());
        self
    }

    #[must_use]
    pub fn token(self, token: &str) -> Self {
        self.header(format!("Authorization: Bearer {token}"))
    }

    #[must_use]
    pub fn key(self, key: &str) -> Self {
        self.header(format!("Idempotency-Key: {key}"))
    }

    /// With a body of JSON.
    #[must_use]
    pub fn json(self, body: impl AsRef<[u8]>) -> Self {
        self.header("Content-Type: application/json").bytes(body)
    }

    /// With a body of no declared type.
    #[must_use]
    pub fn bytes(mut self, body: impl AsRef<[u8]>) -> Self {
        self.body = body.as_ref().to_vec();
        self
    }

    fn encode(&self) -> Vec<u8> {
        let mut lines = vec![format!("{} HTTP/1.1", self.line)];
        lines.extend(["Host: test", "Connection: close"].map(ToOwned::to_owned));
        lines.extend(self.headers.clone());
        if !self.body.is_empty() {
            lines.push(format!("Content-Length: {}", self.body.len()));
        }
        [lines.join("\r\n").as_bytes(), b"\r\n\r\n", &self.body].concat()
    }

    /// Sends it and waits for the answer.
    pub async fn send(&self, to: SocketAddr) -> TestResponse {
        let text = exchange(to, &self.encode()).await;
        TestResponse::parse(&text).unwrap_or_else(|| panic!("{self:?}: no answer in {text:?}"))
    }
}

/// Sends bytes and reads all that comes back.
pub async fn exchange(to: SocketAddr, bytes: &[u8]) -> String {
    let mut stream = TcpStream::connect(to).await.expect("the server listens");
    // A server that refuses early may close before all is written.
    stream.write_all(bytes).await.ok();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await.ok();
    String::from_utf8(answer).expect("answers are UTF-8")
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TestResponse {
    pub status: u16,
    headers: Vec<(String, String)>,
    body: String,
}

impl TestResponse {
    /// Reads the last answer of an exchange.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.strip_prefix("HTTP/1.1 100 Continue\r\n\r\n").unwrap_or(text);
        let (head, body) = text.split_once("\r\n\r\n")?;
        let mut lines = head.lines();
        let status = lines.next()?.split(' ').nth(1)?.parse().ok()?;
        let header = |line: &str| {
            let (name, value) = line.split_once(": ")?;
            Some((name.to_lowercase(), value.to_owned()))
        };
        Some(Self { status, headers: lines.filter_map(header).collect(), body: body.to_owned() })
    }

    /// The value of a header, whose name is in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|it| it.0 == name).map(|it| it.1.as_str())
    }

    pub fn text(&self) -> &str {
        &self.body
    }

    /// The body as JSON, null when there is none.
    pub fn json(&self) -> Value {
        if self.body.is_empty() {
            return Value::Null;
        }
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.body))
    }

    /// A field of the body that is a string; empty when there is none.
    pub fn field(&self, name: &str) -> String {
        self.json()[name].as_str().unwrap_or_default().to_owned()
    }

    /// The code of a problem, whose form is checked.
    pub fn code(&self) -> String {
        assert_eq!(self.header("content-type"), Some("application/problem+json"), "{self:?}");
        let problem = self.json();
        let code = problem["code"].as_str().expect("problems have codes");
        assert_eq!(problem["status"], self.status, "{self:?}");
        assert_eq!(problem["type"], format!("urn:roost:problem:{code}"), "{self:?}");
        assert_eq!(problem["request_id"].as_str(), self.header("x-request-id"), "{self:?}");
        assert!(["none", "unknown"].iter().any(|it| problem["effect"] == *it), "{self:?}");
        assert!(problem["detail"].as_str().is_some_and(|it| it.ends_with('.')), "{self:?}");
        code.to_owned()
    }
}
