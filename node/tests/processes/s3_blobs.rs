//! The blob store of a cluster is on S3: here that of another cluster.

use std::fs;
use std::path::Path;

use axum::http::Method;
use serde_json::{Value, json};
use testkit::{POLL_INTERVAL, POLLS_MAX};
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::author::Author;
use crate::client::Client;
use crate::cluster::Cluster;

/// Numbers in the file. It is larger than what is stored without a blob, and is sent in parts.
const NUMBERS: u64 = 300_000;

async fn register(cluster: &Cluster) -> (Client, watch::Sender<Vec<String>>) {
    let (sender, urls) = watch::channel(cluster.urls());
    let anybody = Client::new(&urls);
    let author = Author::register(&anybody, 0).await;
    (anybody.with(author.token()), sender)
}

async fn used_bytes(client: &Client) -> u64 {
    let usage = client.send(Method::GET, "/v1/me/storage", "", &Value::Null).await;
    usage.body["used_bytes"].as_u64().unwrap_or_else(|| panic!("{usage:?}"))
}

/// Waits until an uploaded file was processed.
async fn wait_until_ready(client: &Client, file: &str) {
    let path = format!("/v1/me/files/{file}");
    for _ in 0..POLLS_MAX {
        let file = client.send(Method::GET, &path, "", &Value::Null).await;
        if file.body["state"] == "ready" {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
    panic!("it is not processed");
}

#[test]
fn blobs_are_on_s3() {
    let runtime = Builder::new_multi_thread().enable_all().build().expect("the system has threads");
    let service = Cluster::new("remote-service", 1);
    let (operator, _urls) = runtime.block_on(register(&service));
    let settings = json!({});
    let bucket = operator.send(Method::PUT, "/v1/me/buckets/blobs", "bucket", &settings);
    let bucket = runtime.block_on(bucket);
    assert!((200..300).contains(&bucket.status), "{bucket:?}");
    let secret = Path::new(env!("CARGO_TARGET_TMPDIR")).join("remote-secret");
    fs::write(&secret, operator.token()).expect("the folder is ours");
    let settings = format!(
        r#"{{place = "s3://blobs/roost", endpoint = "{}", access_key_id = "{}", secret_access_key_file = "{}"}}"#,
        service.urls()[0],
        operator.token(),
        secret.display(),
    );

    let cluster = Cluster::with("remote", 1, &[("BLOBS", &settings)]);
    runtime.block_on(async {
        let (ann, _urls) = register(&cluster).await;
        let content: Value =
            (0..NUMBERS).map(|it| it.wrapping_mul(0x9E37_79B9_7F4A_7C15)).collect();
        let file =
            ann.send(Method::POST, "/files/upload?name=numbers.json", "file", &content).await;
        assert_eq!(file.status, 201, "{file:?}");
        let part = |name: &str| file.body[name].as_str().expect("an id").to_owned();
        wait_until_ready(&ann, &part("file")).await;
        let path = format!("/media/{}/{}/original", part("owner"), part("file"));
        let read = ann.send(Method::GET, &path, "", &Value::Null).await;
        assert_eq!(read.status, 200);
        assert!(read.body == content, "the file has other content");
        assert!(used_bytes(&operator).await > NUMBERS, "its content is elsewhere");
    });
}
