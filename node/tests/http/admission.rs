//! Admission: a rate limit by account or token holds for every protocol.
//!
//! Covers: `centrifugo`, `gateway`, `media`, `proxy`, `s3`, `sqs`.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use actors::accounts::api::Me;
use config::{Config, Section, SettingError};
use entity::Operation;
use entity::route::Access;
use gateway::Gateway;
use gateway::admission::{AdmissionRequest, Credentials, LimitTarget};
use gateway::limiter::{LimitScope, RequestClient};
use gateway::middleware::RequestArrival;
use gateway::own_port::{AcceptedConnection, PortSpec};
use gateway::part::{Mount, OpenError, Part};
use rig::{Rig, ask, quick};
use serde::Deserialize;
use serde_json::json;
use testkit::curl_signed;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::access::keys::Key;
use crate::socket::Socket;

/// Requests that the rule allows in an hour. Making an access key may take one.
const LIMIT: usize = 2;

fn limited(by: &str) -> Config {
    let rule = format!("name = 'few'\nlimit = {LIMIT}\nwindow_seconds = 3600\nby = ['{by}']");
    quick().with_table("limits", &rule)
}

/// Checks that the first request passes, and that one above the limit is refused.
async fn check(what: &str, refusal: &str, mut request: impl AsyncFnMut() -> String) {
    let mut answer = request().await;
    assert!(!answer.contains(refusal), "{what}: {answer}");
    for _ in 0..LIMIT {
        answer = request().await;
    }
    assert!(answer.contains(refusal), "{what}: {answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_by_account_or_token_refuses_a_request_of_each_protocol() {
    for by in ["account", "token"] {
        let config =
            limited(by).with_table("upstreams", "host = 'img.example'\nurl = 'http://127.0.0.1:1'");
        let trusted_proxies = vec!["127.0.0.1".parse().unwrap()];
        let rig = Rig::start(&Config { trusted_proxies, ..config }).await;
        let plain = [
            ("route", ask("GET /v2/me")),
            ("upload", ask("POST /files/upload").bytes("a file")),
            ("tus", ask("POST /files/tus").header("Upload-Length: 1")),
            ("download", ask("GET /media/a/b/original")),
            ("streaming", ask("GET /video/a/b/master.m3u8")),
            ("proxy", ask("GET /").header("X-Forwarded-Host: img.example")),
        ];
        for (name, asked) in plain {
            let asked = asked.token(&rig.register(&format!("by_{name}")).await.token);
            check(name, "too_many_requests", async || {
                rig.send(asked.clone()).await.text().to_owned()
            })
            .await;
            let refused = rig.send(asked).await;
            let wait: u64 = refused.header("retry-after").unwrap().parse().unwrap();
            assert!(wait > 1 && refused.header("ratelimit").is_some(), "{name}: {refused:?}");
        }

        let mut socket = Socket::connected(&rig, &rig.register("by_socket").await.token).await;
        check("rpc", "too_many_requests", async || {
            socket.rpc(2, "ReadOwnAccount", json!({})).await.to_string()
        })
        .await;

        let (url, token) = (rig.url(), rig.register("by_sqs").await.token);
        let list = ["--header", "x-amz-target: AmazonSQS.ListQueues", "--data", "{}", &url];
        check("sqs", "RequestThrottled", async || curl_signed("sqs", [&token; 2], &list).await)
            .await;

        let token = rig.register("by_s3").await.token;
        check("s3", "SlowDown", async || curl_signed("s3", [&token; 2], &[&url]).await).await;

        let token = rig.register("by_key").await.token;
        let key =
            rig.send(ask("POST /v2/me/access-keys").token(&token).json(r#"{"label":"a"}"#)).await;
        let (id, secret) = (key.field("access_key_id"), key.field("secret_access_key"));
        check("s3 with a key", "SlowDown", async || {
            curl_signed("s3", [&id, &secret], &[&url]).await
        })
        .await;
        rig.stop().await;
    }
}

#[tokio::test]
async fn a_rule_by_token_refuses_the_server_api() {
    let rig = Rig::start(&limited("token")).await;
    let key = Key::new(&rig, &["realtime"]).await.secret;
    let asked = ask("POST /api/info").header(format!("X-API-Key: {key}")).json("{}");
    check("server API", "too_many_requests", async || {
        rig.send(asked.clone()).await.text().to_owned()
    })
    .await;
}

#[tokio::test]
async fn a_token_that_is_not_valid_keeps_no_download_from_its_client() {
    let rig = Rig::start(&limited("account")).await;
    let answer = rig.send(ask("GET /media/a/b/original").token("of_another_site")).await;
    assert_eq!(answer.code(), "not_found");
}

/// A protocol on a port of its own: a client sends its token as a line, and gets its handle.
#[derive(Deserialize)]
struct WhoAmI {
    listen: SocketAddr,
}

const SECTION: Section = Section::table("whoami");

/// Where it listens.
static ADDRESS: OnceLock<SocketAddr> = OnceLock::new();

impl Part for WhoAmI {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        SECTION.read(config)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let gateway = Arc::clone(&node.gateway);
        let port =
            PortSpec { name: "whoami", address: self.listen, plain_refusal: Some(b"use TLS") };
        let address = node.listen(port, move |it| answer(Arc::clone(&gateway), it))?;
        ADDRESS.set(address).expect("one test opens it");
        Ok(())
    }
}

async fn answer(gateway: Arc<Gateway>, client: AcceptedConnection) {
    let (mut stream, mut token) = (BufReader::new(client.stream), String::new());
    stream.read_line(&mut token).await.expect("the client sends a line");
    let entry = AdmissionRequest {
        arrival: RequestArrival::untraced(&gateway),
        visitor: &RequestClient::of_socket(client.from.ip()),
        target: LimitTarget { method: "GET", path: "/whoami", handle: None },
        access: Access::Account,
        scope: LimitScope::All,
    };
    let handle = async {
        let pass = gateway.enter(entry, Credentials::Token(token.trim())).await?;
        pass.run(async |cx| Me {}.run(&cx).await).await.map(|it| it.handle.to_string())
    };
    let line = handle.await.unwrap_or_else(|problem| problem.class.code.to_owned());
    stream.write_all(line.as_bytes()).await.expect("the client reads");
}

#[tokio::test]
async fn a_protocol_with_a_port_of_its_own_enters_as_the_caller() {
    let rig =
        Rig::with_part::<WhoAmI>(&limited("account").with("whoami", "listen", "127.0.0.1:0")).await;
    let token = rig.register("ann").await.token;
    let cases = [
        ("wrong", "token_invalid"),
        (&token, "ann"),
        (&token, "ann"),
        (&token, "too_many_requests"),
    ];
    for (token, expected) in cases {
        let (mut stream, mut line) =
            (TcpStream::connect(ADDRESS.get().unwrap()).await.unwrap(), String::new());
        stream.write_all(format!("{token}\n").as_bytes()).await.unwrap();
        stream.read_to_string(&mut line).await.unwrap();
        assert_eq!(line, expected);
    }
}
