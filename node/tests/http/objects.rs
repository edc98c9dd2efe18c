//! Unmodified clients of S3 use the object storage of an account.
//!
//! Covers: `blob-maintenance`, `blob-store`, `blobs`, `media`, `s3`.

mod tus;

use std::fs;
use std::path::Path;
use std::process::Command;

use actors::accounts::api::UserId;
use actors::objects::api::{
    BeginUpload, BlobForm, BlobId, BlobRef, CompleteUpload, ContentHash, ObjectHeaders,
    ObjectPlace, ObjectPrecondition, PutPart, StorageId, StoredBlob, UploadId, UploadPartContent,
};
use entity::Id;
use futures::future::join_all;
use rig::{Rig, ask, quick, rig};
use serde_json::{Value, json};
use testkit::{PYTHON_ENV, folder, tool};
use tokio::task::spawn_blocking;

use crate::files::{address, fetch, processed};

/// Runs a client, and yields its output. It uses this storage and no other.
async fn run(mut command: Command) -> String {
    command
        .env("AWS_EC2_METADATA_DISABLED", "true")
        .env_remove("AWS_PROFILE")
        .env_remove("AWS_CA_BUNDLE");
    let ran = spawn_blocking(move || command.output()).await.expect("no panic");
    let output = ran.expect("it can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    String::from_utf8(output.stdout).expect("it writes text")
}

pub(crate) async fn create_key(rig: &Rig, token: &str, body: Value) -> [String; 2] {
    let asked = ask("POST /v2/me/access-keys").token(token).json(body.to_string());
    let created = rig.send(asked).await;
    assert_eq!(created.status, 201, "{created:?}");
    ["access_key_id", "secret_access_key"]
        .map(|it| created.json()[it].as_str().expect("a text").to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn boto3_uses_objects() {
    let Some(python) = tool("ROOST_TEST_SQS_PYTHON") else { return };
    let rig = rig().await;
    let token = rig.register("ann").await.token;
    let scope = json!({"label": "reports", "is_read_only": true, "bucket": "photos"});
    let key = create_key(&rig, &token, scope).await;
    let mut command = Command::new(python);
    command.envs(PYTHON_ENV);
    command.arg(format!("{}/clients/objects.py", env!("CARGO_MANIFEST_DIR")));
    command.args([rig.url(), token]).args(key);
    run(command).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_is_restored_with_all_its_versions() {
    let Some(python) = tool("ROOST_TEST_SQS_PYTHON") else { return };
    let (rig, mut command) = (rig().await, Command::new(python));
    command.arg(format!("{}/clients/objects_restore.py", env!("CARGO_MANIFEST_DIR")));
    command.args([rig.url(), rig.register("ann").await.token, rig.operator.clone()]);
    command.arg(folder("objects-restore")).envs(PYTHON_ENV);
    run(command).await;
}

/// A node whose blobs are in this folder.
async fn with_store(store: &Path) -> Rig {
    Rig::start(&quick().with("blobs", "place", store.display().to_string())).await
}

#[tokio::test(flavor = "multi_thread")]
async fn what_boto3_asks_for_is_done_or_refused() {
    let Some(python) = tool("ROOST_TEST_SQS_PYTHON") else { return };
    let store = folder("objects-exact");
    let rig = with_store(&store).await;
    let ann = rig.register("ann").await;
    let mut command = Command::new(python);
    command.arg(format!("{}/clients/objects_exact.py", env!("CARGO_MANIFEST_DIR")));
    command.args([rig.url(), ann.token, ann.id]).arg(store);
    run(command).await;
}

#[tokio::test]
async fn a_file_whose_blob_is_lost_is_an_error() {
    let store = folder("objects-lost");
    let rig = with_store(&store).await;
    let ann = rig.register("ann").await;
    let file = processed(&rig, &ann, "a.txt", &vec![b'a'; 20_000]).await;
    fs::remove_dir_all(store.join("blobs")).unwrap();
    let token = format!("Authorization: Bearer {}", ann.token);
    let served = fetch(&rig, &format!("GET {}", address(&file, "original")), &[&token]).await;
    assert!(served.status >= 500, "{}", served.head);
}

/// rclone with the storage of `key` as the remote `roost:`.
fn rclone(program: &str, rig: &Rig, key: &[String; 2], home: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(program);
    let settings = [
        ("TYPE", "s3"),
        ("PROVIDER", "Other"),
        ("ENDPOINT", &rig.url()),
        ("ACCESS_KEY_ID", &key[0]),
        ("SECRET_ACCESS_KEY", &key[1]),
    ];
    command.env("HOME", home).envs(
        settings.map(|(name, value)| (format!("RCLONE_CONFIG_ROOST_{name}"), value.to_owned())),
    );
    command.args(arguments);
    command
}

#[tokio::test(flavor = "multi_thread")]
async fn rclone_synchronises_a_folder() {
    let Some(program) = tool("ROOST_TEST_RCLONE") else { return };
    let rig = rig().await;
    let token = rig.register("ann").await.token;
    let key = create_key(&rig, &token, json!({})).await;
    let home = folder("rclone");
    let files = home.join("files");
    for (name, bytes) in
        [("a.txt", 3), ("sub/ü ñ.txt", 70_000), ("sub/empty", 0), ("large.bin", 6 << 20)]
    {
        let path = files.join(name);
        fs::create_dir_all(path.parent().expect("it is in a folder")).unwrap();
        fs::write(path, vec![7; bytes]).unwrap();
    }
    let (from, to) = (files.to_str().expect("plain"), "roost:backup/today");
    for arguments in [["sync", from, to], ["check", from, to]] {
        run(rclone(&program, &rig, &key, &home, &arguments)).await;
    }
    fs::remove_file(files.join("a.txt")).unwrap();
    run(rclone(&program, &rig, &key, &home, &["sync", from, to])).await;
    let listed = run(rclone(&program, &rig, &key, &home, &["lsf", "-R", to])).await;
    let mut listed: Vec<_> = listed.lines().collect();
    listed.sort_unstable();
    assert_eq!(listed, ["large.bin", "sub/", "sub/empty", "sub/ü ñ.txt"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn s3cmd_stores_a_file_in_parts() {
    let Some(program) = tool("ROOST_TEST_S3CMD") else { return };
    let rig = rig().await;
    let [key, secret] = create_key(&rig, &rig.register("ann").await.token, json!({})).await;
    let (home, host, content) = (folder("s3cmd"), rig.address, vec![7; 6 << 20]);
    let settings = format!(
        "[default]\naccess_key = {key}\nsecret_key = {secret}\nhost_base = {host}\nhost_bucket = {host}\n\
         use_https = False\nbucket_location = us-east-1\nmultipart_chunk_size_mb = 5\n"
    );
    fs::write(home.join("settings"), settings).unwrap();
    fs::write(home.join("sent"), &content).unwrap();
    for line in [
        "mb s3://backup",
        "put sent s3://backup/a",
        "get s3://backup/a back",
        "rb --recursive s3://backup",
    ] {
        let mut command = Command::new(&program);
        command.current_dir(&home).args(["--config", "settings"]).args(line.split(' '));
        run(command).await;
    }
    assert!(fs::read(home.join("back")).unwrap() == content);
}

#[tokio::test]
async fn usage_and_keys_are_shown() {
    let rig = rig().await;
    let token = rig.register("ann").await.token;
    let [id, secret] = create_key(&rig, &token, json!({"label": "laptop"})).await;
    assert_eq!(secret.len(), 64);
    let keys = rig.send(ask("GET /v2/me/access-keys").token(&token)).await.json();
    assert_eq!(keys["items"][0]["access_key_id"], json!(id));
    assert!(keys["items"][0].get("secret").is_none());
    let usage = rig.send(ask("GET /v2/me/storage").token(&token)).await.json();
    assert_eq!(usage, json!({"used_bytes": 0, "quota_bytes": 10_737_418_240_u64, "objects": 0}));
    let path = format!("DELETE /v2/me/access-keys/{id}");
    assert_eq!(rig.send(ask(&path).token(&token)).await.status, 204);
    let keys = rig.send(ask("GET /v2/me/access-keys").token(&token)).await.json();
    assert_eq!(keys, json!({"items": [], "next": null}));
}

#[tokio::test]
async fn an_upload_is_completed_while_a_later_one_has_a_thousand_parts() {
    let rig = rig().await;
    let owner = StorageId(UserId(rig.register("ann").await.id.parse().unwrap()));
    let blob = BlobRef { id: BlobId(Id(1)), size: 1, form: BlobForm::Plain };
    let part = UploadPartContent {
        stored: StoredBlob { blob, hash: ContentHash([0; 32]) },
        md5: [0; 16],
        checksum: None,
    };
    let (first, later) = (UploadId(Id(1)), UploadId(Id(2)));
    for (upload, parts) in [(first, 1), (later, 1_000)] {
        let place = ObjectPlace { bucket: ".test".to_owned(), key: upload.to_string() };
        let (headers, (metadata, tags, checksum, length)) =
            (ObjectHeaders::default(), Default::default());
        let begin = BeginUpload { upload, place, headers, metadata, tags, checksum, length };
        rig.client.context().call(&owner, &begin).await.unwrap();
        let put = async |number: &u16| {
            let put = PutPart { upload, number: *number, part: part.clone() };
            rig.client.context().call(&owner, &put).await.unwrap();
        };
        for numbers in (1..=parts).collect::<Vec<_>>().chunks(50) {
            join_all(numbers.iter().map(&put)).await;
        }
    }
    let (parts, etag, checksum) = Default::default();
    let complete = CompleteUpload {
        upload: first,
        changes: 1,
        parts,
        etag,
        checksum,
        condition: ObjectPrecondition::Any,
    };
    rig.client.context().call(&owner, &complete).await.unwrap();
}
