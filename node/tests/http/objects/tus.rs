//! tus 1.0, request by request.

use actors::accounts::api::UserId;
use actors::media::api::{BUCKET, FileId, FileObject};
use actors::objects::api::{
    BeginUpload, JoinUpload, ListParts, ListUploads, ObjectHeaders, ObjectPlace, StorageId,
    TextPair, UploadId,
};
use entity::Id;
use rig::{Rig, TestResponse, User, ask, rig};
use testkit::{matching, until};

use crate::files::fetch;

/// A client of one account.
struct Tus {
    rig: Rig,
    user: User,
}

impl Tus {
    async fn new() -> Self {
        let rig = rig().await;
        Self { user: rig.register("ann").await, rig }
    }

    async fn send(&self, line: &str, headers: &[&str], body: &str) -> TestResponse {
        let request = ask(line).token(&self.user.token).bytes(body);
        let request = request.header("Content-Type: application/offset+octet-stream");
        self.rig.send(headers.iter().fold(request, |it, header| it.header(*header))).await
    }

    async fn create(&self, headers: &[&str], body: &str) -> String {
        let created = self.send("POST /files/tus/", headers, body).await;
        created.header("location").unwrap_or_else(|| panic!("{created:?}")).to_owned()
    }

    async fn patch(&self, upload: &str, offset: usize, body: &str) -> TestResponse {
        self.send(&format!("PATCH {upload}"), &[&format!("Upload-Offset: {offset}")], body).await
    }

    async fn head(&self, upload: &str) -> TestResponse {
        self.send(&format!("HEAD {upload}"), &[], "").await
    }

    /// The content of the file that an upload has become.
    async fn content(&self, upload: &str) -> String {
        let file = upload.rsplit('/').next().expect("it ends with the id");
        let state =
            async || self.send(&format!("GET /v2/me/files/{file}"), &[], "").await.field("state");
        until("the upload is a file", async || matching(state().await, |it| it == "ready")).await;
        let line = format!("GET /media/{}/{file}/original", self.user.id);
        let token = format!("Authorization: Bearer {}", self.user.token);
        let served = fetch(&self.rig, &line, &[&token]).await;
        assert_eq!(served.status, 200, "{}", served.head);
        String::from_utf8(served.body).expect("a text")
    }
}

#[tokio::test]
async fn a_wrong_offset_changes_nothing() {
    let tus = Tus::new().await;
    let upload = tus.create(&["Upload-Length: 10"], "first").await;
    for (offset, body) in [(10, ""), (0, ""), (4, "x")] {
        assert_eq!(tus.patch(&upload, offset, body).await.code(), "upload_offset");
    }
    assert_eq!(tus.patch(&upload, 5, "too long").await.code(), "upload_length");
    assert_eq!(tus.head(&upload).await.header("upload-offset"), Some("5"));
    assert_eq!(tus.patch(&upload, 5, " half").await.status, 204);
    // A client whose answer was lost learns where the upload is.
    assert_eq!(tus.patch(&upload, 5, " half").await.code(), "upload_offset");
    assert_eq!(tus.patch(&upload, 10, "").await.status, 204);
    assert_eq!(tus.content(&upload).await, "first half");
}

#[tokio::test]
async fn a_repeated_creation_makes_one_file_which_termination_deletes() {
    let tus = Tus::new().await;
    let headers = ["Upload-Length: 4", "Idempotency-Key: one"];
    let upload = tus.create(&headers, "once").await;
    assert_eq!(tus.create(&headers, "once").await, upload);
    let other = tus.send("POST /files/tus/", &["Upload-Length: 5", headers[1]], "").await;
    assert_eq!(other.code(), "idempotency_key_reused");
    assert_eq!(tus.content(&upload).await, "once");
    assert_eq!(tus.send(&format!("DELETE {upload}"), &[], "").await.status, 204);
    assert_eq!(tus.head(&upload).await.status, 404);
    assert_eq!(tus.send("GET /v2/me/files", &[], "").await.json()["items"], serde_json::json!([]));
}

#[tokio::test]
async fn headers_of_the_protocol_are_obeyed() {
    let tus = Tus::new().await;
    let old = tus.send("POST /files/tus", &["Tus-Resumable: 0.2.2", "Upload-Length: 1"], "").await;
    assert_eq!((old.status, old.header("tus-version")), (412, Some("1.0.0")));
    for wrong in
        [&[][..], &["Upload-Defer-Length: 2"], &["Upload-Length: 1", "Trailer: Upload-Checksum"]]
    {
        assert_eq!(tus.send("POST /files/tus", wrong, "").await.code(), "upload_header");
    }

    let metadata = format!("filename YS50eHQ=,is_draft,thumbnail {}", "////".repeat(1_000));
    let upload =
        tus.create(&["Upload-Length: 2", &format!("Upload-Metadata: {metadata}")], "").await;
    assert_eq!(tus.head(&upload).await.header("upload-metadata"), Some(&*metadata));
    let post = format!("POST {upload}");
    assert_eq!(tus.send(&post, &["Upload-Offset: 0"], "ab").await.code(), "method_not_allowed");
    let patched =
        tus.send(&post, &["X-HTTP-Method-Override: PATCH", "Upload-Offset: 0"], "ab").await;
    assert_eq!((patched.status, patched.header("upload-offset")), (204, Some("2")));
    assert_eq!(tus.head(&upload).await.header("upload-metadata"), Some(&*metadata));
    assert_eq!(tus.content(&upload).await, "ab");
}

#[tokio::test]
async fn a_length_may_be_zero_or_come_later() {
    let tus = Tus::new().await;
    assert_eq!(tus.content(&tus.create(&["Upload-Length: 0"], "").await).await, "");

    let upload = tus.create(&["Upload-Defer-Length: 1"], "live").await;
    let head = tus.head(&upload).await;
    assert_eq!(
        (head.header("upload-defer-length"), head.header("upload-length")),
        (Some("1"), None)
    );
    for (length, status) in [(3, 409), (2_u64 << 30, 413), (6, 204), (6, 204), (7, 413)] {
        let headers = ["Upload-Offset: 4", &format!("Upload-Length: {length}")];
        assert_eq!(
            tus.send(&format!("PATCH {upload}"), &headers, "").await.status,
            status,
            "{length}"
        );
    }
    assert_eq!(tus.patch(&upload, 4, "ly").await.status, 204);
    assert_eq!(tus.content(&upload).await, "lively");
}

/// An upload that is joined has the smallest budget of parts.
#[tokio::test]
async fn small_chunks_are_merged() {
    let tus = Tus::new().await;
    let text: String = ('a'..='z').cycle().take(140).collect();
    let partial = tus.create(&["Upload-Concat: partial", "Upload-Length: 140"], "").await;
    for offset in 0..text.len() {
        let patched = tus.patch(&partial, offset, &text[offset..=offset]).await;
        assert_eq!(patched.status, 204, "{patched:?}");
    }
    let owner = StorageId(UserId(tus.user.id.parse().unwrap()));
    let upload = partial.rsplit('/').next().unwrap().parse().unwrap();
    let parts =
        tus.rig.client.context().ask(&owner, &ListParts { upload, after: 0, limit: 200 }).await;
    assert!(parts.unwrap().parts.len() <= 65);

    let twice = format!("Upload-Concat: final;{partial} {partial}");
    assert_eq!(tus.send("POST /files/tus", &[&twice], "").await.code(), "upload_header");
    let concat = format!("final;{partial}");
    let joined = tus.create(&[&format!("Upload-Concat: {concat}")], "").await;
    assert_eq!(tus.head(&joined).await.header("upload-concat"), Some(&*concat));
    assert_eq!(tus.patch(&joined, 140, "").await.code(), "upload_final");
    assert_eq!(tus.content(&joined).await, text);
}

#[tokio::test]
async fn a_refused_creation_leaves_no_upload() {
    let tus = Tus::new().await;
    let refused = tus.send("POST /files/tus", &["Upload-Length: 2"], "too long").await;
    assert_eq!(refused.code(), "upload_length");
    let owner = StorageId(UserId(tus.user.id.parse().unwrap()));
    let list = ListUploads { bucket: BUCKET.to_owned(), prefix: String::new() };
    assert_eq!(tus.rig.client.context().ask(&owner, &list).await.unwrap().uploads, []);
}

#[tokio::test]
async fn an_interrupted_concatenation_is_completed_unless_a_part_is_missing() {
    let tus = Tus::new().await;
    let (cx, owner) = (tus.rig.client.context(), StorageId(UserId(tus.user.id.parse().unwrap())));
    for (number, is_missing) in [(1, false), (2, true)] {
        let headers = ["Upload-Concat: partial", "Upload-Length: 3"];
        let (one, two) = (tus.create(&headers, "one").await, tus.create(&headers, "two").await);
        // The state that a node leaves if it dies after the first of them.
        let upload = UploadId(Id(number));
        let concat = format!("final;{one} {two}");
        let metadata = [
            ("name", "a"),
            ("type", "text/plain"),
            ("upload-concat", &concat),
            ("joined-bytes", "6"),
        ];
        let begin = BeginUpload {
            upload,
            place: ObjectPlace {
                bucket: BUCKET.to_owned(),
                key: FileObject::Upload.key(FileId(upload.0)),
            },
            headers: ObjectHeaders::default(),
            metadata: metadata.map(|it| TextPair { name: it.0.into(), text: it.1.into() }).into(),
            tags: Vec::new(),
            checksum: None,
            length: None,
        };
        cx.call(&owner, &begin).await.unwrap();
        let from = one.rsplit('/').next().unwrap().parse().unwrap();
        cx.call(&owner, &JoinUpload { upload, from }).await.unwrap();

        let joined = format!("/files/tus/{upload}");
        if is_missing {
            assert_eq!(tus.send(&format!("DELETE {two}"), &[], "").await.status, 204);
            assert_eq!(
                [tus.head(&joined).await.status, tus.head(&joined).await.status],
                [409, 404]
            );
        } else {
            assert_eq!(tus.head(&joined).await.header("upload-length"), Some("6"));
            assert_eq!(tus.content(&joined).await, "onetwo");
        }
    }
}
