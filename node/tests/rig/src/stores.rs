//! A node with the Redis port, and a client that shows replies as text.

use std::pin::Pin;

use config::Config;
use gateway::own_port::ConnectionIo;
use serde_json::{Value, json};
use testkit::{TIMEOUT, matching, until};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::{Rig, TestResponse, ask, quick};

/// The result of [`Client::read`] when the server has closed the connection.
pub const CLOSED: &str = "closed";

/// A node with the Redis port.
pub struct Site {
    pub rig: Rig,
    /// The address of its Redis port.
    pub address: String,
}

/// A connection that speaks RESP.
pub struct Client(BufReader<Box<dyn ConnectionIo>>);

impl Site {
    /// Starts a node without stores.
    pub async fn start() -> Self {
        Self::configured(quick()).await
    }

    /// Starts a node with these settings.
    pub async fn configured(config: Config) -> Self {
        let rig = Rig::start(&config.with("stores", "listen", "127.0.0.1:0")).await;
        let mut site = Self { rig, address: String::new() };
        let ports = site.operate("GET /v2/operator/store-ports", &Value::Null).await.json();
        site.address = ports["ports"][0]["address"].as_str().expect("it is on").into();
        site
    }

    /// A node with a store of these fields, and a client of it.
    pub async fn with(fields: Value) -> (Self, Client) {
        let site = Self::start().await;
        let client = site.client(&site.create("a", fields).await).await;
        (site, client)
    }

    /// Sends an HTTP request as the operator.
    pub async fn operate(&self, line: &str, body: &Value) -> TestResponse {
        let asked = ask(line).token(&self.rig.operator);
        self.rig.send(if body.is_null() { asked } else { asked.json(body.to_string()) }).await
    }

    /// Creates a store, and returns the secret of a key for it.
    pub async fn create(&self, name: &str, mut fields: Value) -> String {
        fields["store"] = name.into();
        let created = self.operate("POST /v2/stores", &fields).await;
        assert_eq!(created.status, 201, "{created:?}");
        self.key(name, false).await.1
    }

    /// The id and the secret of a new key for a store.
    pub async fn key(&self, store: &str, is_read_only: bool) -> (String, String) {
        let scope = format!("stores:{store}{}", if is_read_only { ":read" } else { "" });
        let key = json!({ "name": "tests", "scopes": [scope] });
        let key = self.operate("POST /v2/operator/keys", &key).await;
        (key.json()["key"]["id"].as_str().expect("it is created").to_owned(), key.field("secret"))
    }

    /// Connects without authentication.
    pub async fn stranger(&self) -> Client {
        Client::new(TcpStream::connect(&self.address).await.expect("it listens"))
    }

    /// Connects with a key.
    pub async fn client(&self, secret: &str) -> Client {
        let mut client = self.stranger().await;
        client.check(&[(&format!("AUTH {secret}"), "OK")]).await;
        client
    }

    /// One more client of the store of [`Site::with`].
    pub async fn other(&self) -> Client {
        self.client(&self.key("a", false).await.1).await
    }

    /// Waits until a figure of that store is as wanted.
    pub async fn await_usage(&self, name: &str, is_wanted: impl Fn(u64) -> bool) {
        until(&format!("{name} is as wanted"), async || {
            let store = self.operate("GET /v2/stores/a", &Value::Null).await.json();
            matching(store["usage"][name].as_u64(), |it| it.is_some_and(&is_wanted))
        })
        .await;
    }
}

/// A call in RESP.
pub fn encode(words: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let mut bytes = format!("*{}\r\n", words.len()).into_bytes();
    for word in words.iter().map(AsRef::as_ref) {
        bytes.extend_from_slice(
            &[format!("${}\r\n", word.len()).as_bytes(), word, b"\r\n"].concat(),
        );
    }
    bytes
}

impl Client {
    /// Wraps an open connection.
    pub fn new(stream: impl ConnectionIo + 'static) -> Self {
        Self(BufReader::new(Box::new(stream)))
    }

    /// Sends bytes, as far as the server takes them.
    pub async fn send(&mut self, bytes: impl AsRef<[u8]>) {
        drop(self.0.write_all(bytes.as_ref()).await);
    }

    /// Sends a call, and returns its reply.
    pub async fn call(&mut self, words: &[impl AsRef<[u8]>]) -> String {
        self.send(encode(words)).await;
        self.read().await
    }

    /// Sends an inline call.
    pub async fn line(&mut self, line: &str) -> String {
        self.send(format!("{line}\r\n")).await;
        self.read().await
    }

    /// Sends inline calls at once, and returns their replies.
    pub async fn pipeline(&mut self, lines: impl IntoIterator<Item = String>) -> Vec<String> {
        let lines: Vec<_> = lines.into_iter().map(|it| it + "\r\n").collect();
        self.send(lines.concat()).await;
        let mut replies = Vec::new();
        for _ in lines {
            replies.push(self.read().await);
        }
        replies
    }

    /// Checks the reply of each inline call; of an error only the beginning.
    pub async fn check(&mut self, cases: &[(&str, &str)]) {
        for (line, expected) in cases {
            let reply = self.line(line).await;
            assert!(
                reply == *expected
                    || reply.starts_with('-')
                        && expected.starts_with('-')
                        && reply.starts_with(expected),
                "{line}: {reply}"
            );
        }
    }

    /// Waits until this many calls of the store block.
    pub async fn await_blocked(&mut self, count: usize) {
        let wanted = format!("blocked_clients:{count}\r");
        let waiting = async { while !self.line("INFO clients").await.contains(&wanted) {} };
        assert!(timeout(TIMEOUT, waiting).await.is_ok(), "{wanted}");
    }

    /// The next reply: a text, a number, `nil`, `-` and an error, or `[a, b]`.
    pub async fn read(&mut self) -> String {
        timeout(TIMEOUT, self.reply()).await.expect("it answers").unwrap_or(CLOSED.to_owned())
    }

    fn reply(&mut self) -> Pin<Box<dyn Future<Output = Option<String>> + Send + '_>> {
        Box::pin(async {
            let mut line = String::new();
            self.0.read_line(&mut line).await.ok()?;
            let (kind, text) = line.trim_end().split_at_checked(1)?;
            Some(match (kind, text.parse::<usize>()) {
                ("$" | "=", Ok(length)) => {
                    let mut bytes = vec![0; length + 2];
                    self.0.read_exact(&mut bytes).await.ok()?;
                    String::from_utf8_lossy(&bytes[..length]).into_owned()
                }
                ("*" | "~" | ">" | "%", Ok(count)) => {
                    let mut items = Vec::new();
                    for _ in 0..if kind == "%" { 2 * count } else { count } {
                        items.push(self.reply().await?);
                    }
                    format!("[{}]", items.join(", "))
                }
                ("$" | "*" | "_", _) => "nil".to_owned(),
                ("-", _) => format!("-{text}"),
                _ => text.to_owned(),
            })
        })
    }
}
