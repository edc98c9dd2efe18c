//! The blob store of a cluster is on S3: here that of another cluster.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;

use axum::http::Method;
use serde_json::{Value, json};
use testkit::until;
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::author::Author;
use crate::client::Client;
use crate::cluster::Cluster;
use crate::machines::Machines;

/// Numbers in the file. It is larger than what is stored without a blob, and is sent in parts.
const NUMBERS: u64 = 300_000;

pub(crate) async fn register(cluster: &Cluster) -> (Client, watch::Sender<Vec<String>>) {
    let (sender, urls) = watch::channel(cluster.urls());
    let anybody = Client::new(&urls);
    let author = Author::register(&anybody, 0).await;
    (anybody.with(author.token()), sender)
}

async fn used_bytes(client: &Client) -> u64 {
    let usage = client.send(Method::GET, "/v2/me/storage", "", &Value::Null).await;
    usage.body["used_bytes"].as_u64().unwrap_or_else(|| panic!("{usage:?}"))
}

/// Waits until an uploaded file was processed.
async fn wait_until_ready(client: &Client, file: &str) {
    let path = format!("/v2/me/files/{file}");
    let read = async || client.send(Method::GET, &path, "", &Value::Null).await.body;
    until("the file is processed", async || read().await["state"] == "ready").await;
}

/// Makes a bucket, and returns the section `[blobs]` that names it.
pub(crate) fn place(service: &Cluster, operator: &Client, runtime: &Runtime) -> String {
    let settings = json!({});
    let bucket = operator.send(Method::PUT, "/v2/me/buckets/blobs", "bucket", &settings);
    let bucket = runtime.block_on(bucket);
    assert!((200..300).contains(&bucket.status), "{bucket:?}");
    let secret = PathBuf::from(service.data("s3-secret"));
    fs::write(&secret, operator.token()).expect("the folder is ours");
    format!(
        r#"{{place = "s3://blobs/roost", endpoint = "{}", access_key_id = "{}", secret_access_key_file = "{}"}}"#,
        service.urls()[0],
        operator.token(),
        secret.display(),
    )
}

#[test]
fn blobs_move_to_s3_and_back() {
    /// One request to S3, and several parts.
    const SIZES: [usize; 2] = [20_000, 9_000_000];
    let runtime = Runtime::new().expect("the system has threads");
    let service = Cluster::new("moved-service", 1);
    let (operator, _urls) = runtime.block_on(register(&service));
    let mut machines = Machines::new("moved-to-s3");
    machines.put('a', SIZES[1]);
    machines.settings = vec![("ROOST_BLOBS", place(&service, &operator, &runtime).leak())];
    for name in ['a', 'b', 'c'] {
        machines.stop(name);
        machines.start(&name.to_string());
    }
    let is_on_s3 = |bytes: Range<u64>| bytes.contains(&runtime.block_on(used_bytes(&operator)));

    machines.json("blobs move place --no-wait");
    machines.put('b', SIZES[0]);
    assert_eq!(machines.json("blobs move place")["is_moving"], false);
    machines.wait_for_copies(0, 0);
    machines.check(&SIZES);
    assert!(is_on_s3(1_000_000..10_000_000));

    assert_eq!(machines.json("blobs move nodes")["location"], "nodes");
    machines.wait_for_copies(6, 0);
    machines.check(&SIZES);
    assert!(is_on_s3(0..1_000), "only the id of the store is left");
}

#[test]
fn blobs_are_on_s3() {
    let runtime = Runtime::new().expect("the system has threads");
    let service = Cluster::new("remote-service", 1);
    let (operator, _urls) = runtime.block_on(register(&service));
    let settings = place(&service, &operator, &runtime);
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
