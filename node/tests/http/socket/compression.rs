//! WebSocket compression (`permessage-deflate`), with Python's `websockets` as the client.
//!
//! Covers: `centrifugo`.

use std::process::Command;

use rig::{Rig, quick, rig};
use testkit::{PYTHON_ENV, tool};
use tokio::task::spawn_blocking;
use tokio_tungstenite::connect_async;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

const EXTENSIONS: &str = "sec-websocket-extensions";

const NAMESPACE: &str = "name = 'room'\nallow_accounts = true\nallow_subscribe_for_client = true
    allow_publish_for_client = true";

async fn start() -> Rig {
    let config = quick().with("realtime", "websocket_compression", true);
    Rig::start(&config.with_table("namespaces", NAMESPACE)).await
}

fn address(rig: &Rig) -> String {
    format!("{}/connection/websocket", rig.url().replace("http", "ws"))
}

async fn negotiate(rig: &Rig, offer: &str) -> Option<String> {
    let mut request = address(rig).into_client_request().expect("it is a URL");
    request.headers_mut().insert(EXTENSIONS, offer.parse().expect("it is ASCII"));
    let (_, response) = connect_async(request).await.expect("it connects");
    response.headers().get(EXTENSIONS).map(|it| it.to_str().expect("it is ASCII").to_owned())
}

#[tokio::test]
async fn compression_is_off_by_default() {
    assert_eq!(negotiate(&rig().await, "permessage-deflate").await, None);
}

#[tokio::test]
async fn the_first_valid_offer_is_accepted() {
    let rig = start().await;
    let cases = [
        ("", Some("")),
        ("; client_max_window_bits", Some("")),
        ("; server_max_window_bits=\"10\"", Some("; server_max_window_bits=10")),
        ("; unknown, other, permessage-deflate", Some("")),
        ("-other", None),
        ("; server_max_window_bits", None),
        ("; server_max_window_bits=8", None),
        ("; server_max_window_bits=16", None),
        ("; client_no_context_takeover=10", None),
        ("; client_max_window_bits; client_max_window_bits", None),
    ];
    let accepted = "permessage-deflate; server_no_context_takeover; client_no_context_takeover";
    for (offer, expected) in cases {
        let found = negotiate(&rig, &format!("permessage-deflate{offer}")).await;
        assert_eq!(found, expected.map(|it| format!("{accepted}{it}")), "{offer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_are_compressed_both_ways_within_the_limit() {
    let Some(python) = tool("ROOST_TEST_CENTRIFUGE_PYTHON") else { return };
    let rig = start().await;
    let mut command = Command::new(python);
    command.envs(PYTHON_ENV);
    command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/clients/deflate.py"));
    command.args([address(&rig), rig.register("ann").await.token]);
    let output = spawn_blocking(move || command.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
