//! Files follow the posts and messages that show them, and take-downs, at every address.
//!
//! Covers: `chat`, `media`, `moderation`, `posts`, `videos`.

use std::time::Duration;

use actors::accounts::api::UserId;
use actors::media::api::{FileId, LibraryId, RestoreFile, TakeDownFile};
use rig::{Rig, TestResponse, User, ask, rig};
use serde_json::{Value, json};
use testkit::{matching, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::files::{Served, fetch, photo, processed};
use crate::socket::Socket;
use crate::videos::{ended, with_worker};

/// Delay of a late body. One that follows its head sooner is not authenticated again.
const BODY_DELAY: Duration = Duration::from_millis(100);

const PUBLIC: Option<&str> = Some("public, max-age=31536000, immutable");
pub(super) const PRIVATE: Option<&str> = Some("private, no-cache");

async fn send(rig: &Rig, user: &User, line: &str, body: Value) -> TestResponse {
    let request = ask(line).token(&user.token);
    rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
}

pub(super) async fn does(rig: &Rig, user: &User, line: &str, body: Value) -> TestResponse {
    let answer = send(rig, user, line, body).await;
    assert!(answer.status < 300, "{line}: {answer:?}");
    answer
}

/// Fetches an address as a browser does: with the session cookie, if there is a user.
pub(super) async fn get(rig: &Rig, user: Option<&User>, address: &str) -> Served {
    let cookie = user.map(|it| format!("Cookie: roost_session={}", it.token));
    fetch(rig, &format!("GET {address}"), cookie.as_deref().as_slice()).await
}

/// Waits until each address has this status for a user.
pub(super) async fn becomes(rig: &Rig, user: Option<&User>, addresses: &[String], status: u16) {
    for address in addresses {
        let what = format!("{address} has status {status} for {user:?}");
        until(&what, async || get(rig, user, address).await.status == status).await;
    }
}

/// Checks how many texts a user finds with each value of `has:`.
async fn finds_attached(rig: &Rig, user: &User, counts: [(&str, u64); 4]) {
    for (what, count) in counts {
        let line = format!("GET /v2/search?q=has:{what}");
        let is_found = async || send(rig, user, &line, Value::Null).await.json()["total"] == count;
        until(&line, is_found).await;
    }
}

async fn picture(rig: &Rig, user: &User) -> String {
    let file = processed(rig, user, "a.jpg", &photo(500, 300)).await;
    file["file"].as_str().expect("an id").to_owned()
}

async fn video(rig: &Rig, user: &User) -> String {
    ended(rig, user, "good").await["video"].as_str().expect("an id").to_owned()
}

/// The addresses of a picture and a video of `owner`, as `viewer` gets them. The first two are never signed.
async fn addresses(rig: &Rig, owner: &User, viewer: &User, files: [&str; 2]) -> Vec<String> {
    let [picture, video] = files;
    let sign = format!("GET /v2/users/{}/files/{picture}/address?width=100", owner.id);
    let signed = does(rig, viewer, &sign, Value::Null).await.field("address");
    let watch = format!("GET /v2/videos/{video}");
    let parts = does(rig, viewer, &watch, Value::Null).await.field("address");
    let sizes = ["small", "original"].map(|it| format!("/media/{}/{picture}/{it}", owner.id));
    let parts = ["master.m3u8", "manifest.mpd", "v0/0.m4s", "poster.jpg", "captions-0.vtt"]
        .map(|it| format!("{parts}{it}"));
    sizes.into_iter().chain([signed]).chain(parts).collect()
}

/// The addresses that files have in a public post, which is then deleted. This fills the edge cache.
async fn public_addresses(rig: &Rig, owner: &User, files: [&str; 2]) -> Vec<String> {
    let delete = publish(rig, owner, "public", &files).await;
    let has_no_viewer = |all: &Vec<String>| {
        all[2..]
            .iter()
            .all(|it| it.matches(&owner.id).count() == usize::from(it.starts_with("/media/")))
    };
    let plain = async || matching(addresses(rig, owner, owner, files).await, has_no_viewer);
    let plain = until("the addresses name no viewer", plain).await;
    becomes(rig, None, &plain, 200).await;
    does(rig, owner, &delete, Value::Null).await;
    plain
}

/// Publishes a post, and returns the request that deletes it.
async fn publish(rig: &Rig, user: &User, visibility: &str, files: &[&str]) -> String {
    let post = json!({ "body": "", "visibility": visibility, "attachments": [{ "files": files }] });
    let published = does(rig, user, "POST /v2/posts", post).await;
    format!("DELETE /v2/posts/{}", published.field("post"))
}

pub(super) async fn three(rig: &Rig) -> [User; 3] {
    [rig.register("ann").await, rig.register("ben").await, rig.register("cho").await]
}

#[tokio::test]
async fn files_of_a_post_are_served_to_its_readers() {
    let rig = Rig::start(&with_worker()).await;
    let [ann, ben, cho] = three(&rig).await;
    let files = [&*picture(&rig, &ann).await, &*video(&rig, &ann).await];
    let unattached = addresses(&rig, &ann, &ann, files).await;
    becomes(&rig, Some(&ann), &unattached, 200).await;
    assert_eq!(get(&rig, Some(&ann), &unattached[0]).await.header("cache-control"), PRIVATE);
    assert_eq!(get(&rig, None, &unattached[0]).await.status, 404);
    let plain = public_addresses(&rig, &ann, files).await;

    let follow = format!("/v2/me/following/{}", ann.id);
    does(&rig, &ben, &format!("PUT {follow}"), Value::Null).await;
    let for_followers = publish(&rig, &ann, "followers", &files).await;
    becomes(&rig, None, &plain, 404).await;
    becomes(&rig, Some(&cho), &plain, 404).await;
    becomes(&rig, Some(&ben), &plain, 200).await;
    for address in &plain {
        assert_eq!(get(&rig, Some(&ben), address).await.header("cache-control"), PRIVATE);
    }
    let watch = format!("GET /v2/videos/{}", files[1]);
    assert_eq!(send(&rig, &cho, &watch, Value::Null).await.code(), "video_unknown");
    let sign = format!("GET /v2/users/{}/files/{}/address?width=100", ann.id, files[0]);
    assert_eq!(send(&rig, &cho, &sign, Value::Null).await.code(), "file_unknown");
    for (user, is_reader) in [(&ben, true), (&cho, false)] {
        let mut socket = Socket::connected(&rig, &user.token).await;
        let channel = format!("video:{}", files[1]);
        socket.say(&json!({ "id": 2, "subscribe": { "channel": channel } })).await;
        let reply = socket.hear().await;
        assert_eq!(reply["subscribe"].is_object(), is_reader, "{reply}");
    }

    finds_attached(&rig, &ben, [("image", 1), ("video", 1), ("media", 1), ("file", 0)]).await;

    // Signed addresses need no token, and work for as long as their viewer is a reader.
    let of_ben = addresses(&rig, &ann, &ben, files).await.split_off(2);
    becomes(&rig, None, &of_ben, 200).await;
    for address in &of_ben {
        let forged = get(&rig, None, &address.replace(&ben.id, &ann.id)).await;
        assert!([403, 404].contains(&forged.status), "{}", forged.head);
    }
    does(&rig, &ben, &format!("DELETE {follow}"), Value::Null).await;
    becomes(&rig, None, &of_ben, 404).await;
    becomes(&rig, Some(&ben), &plain, 404).await;

    let for_all = publish(&rig, &ann, "public", &files).await;
    does(&rig, &ann, &for_followers, Value::Null).await;
    becomes(&rig, None, &plain, 200).await;
    assert_eq!(get(&rig, Some(&cho), &plain[0]).await.header("cache-control"), PUBLIC);
    does(&rig, &ann, &for_all, Value::Null).await;
    becomes(&rig, None, &plain, 404).await;
    becomes(&rig, Some(&ann), &plain, 200).await;

    let profile = json!({ "avatar": files[0] });
    does(&rig, &ann, "PATCH /v2/me/profile", profile).await;
    becomes(&rig, None, &plain[..3], 200).await;
    rig.stop().await;
}

#[tokio::test]
async fn a_banner_is_public_while_the_profile_has_it() {
    let rig = rig().await;
    let [ann, ben] = [rig.register("ann").await, rig.register("ben").await];
    let (file, patch) = (picture(&rig, &ann).await, "PATCH /v2/me/profile");
    let small = [format!("/media/{}/{file}/small", ann.id)];
    publish(&rig, &ann, "followers", &[&file]).await;
    becomes(&rig, None, &small, 404).await;

    assert_eq!(send(&rig, &ben, patch, json!({ "banner": file })).await.code(), "file_unknown");
    does(&rig, &ann, patch, json!({ "banner": file })).await;
    does(&rig, &ann, "PATCH /v2/me/profile", json!({ "is_locked": false })).await;
    assert_eq!(does(&rig, &ann, patch, json!({ "custom": null })).await.field("banner"), file);
    becomes(&rig, None, &small, 200).await;
    does(&rig, &ann, patch, json!({ "banner": null })).await;
    becomes(&rig, None, &small, 404).await;
    rig.stop().await;
}

#[tokio::test]
async fn the_media_of_a_user_are_listed_for_their_readers() {
    let rig = rig().await;
    let [ann, ben] = [rig.register("ann").await, rig.register("ben").await];
    let file = picture(&rig, &ann).await;
    for visibility in ["public", "followers"] {
        publish(&rig, &ann, visibility, &[&file]).await;
        does(&rig, &ann, "POST /v2/posts", json!({ "body": "only text" })).await;
    }
    let first = format!("GET /v2/posts?author={}&filter=media&limit=1", ann.id);
    let newest = does(&rig, &ann, &first, Value::Null).await;
    assert_eq!(newest.json()["items"][0]["visibility"], "followers");
    let second = format!("{first}&cursor={}", newest.field("next"));
    for (reader, line) in [(&ann, &second), (&ben, &first)] {
        let page = does(&rig, reader, line, Value::Null).await.json();
        let post = &page["items"][0];
        let seen = json!([post["visibility"], post["body"], page["next"]]);
        assert_eq!(seen, json!(["public", "", null]));
    }
    rig.stop().await;
}

#[tokio::test]
async fn files_of_a_message_are_served_to_the_members() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let new = json!({ "name": "Birds", "invited": [ben.id, cho.id] });
    let group = does(&rig, &ann, "POST /v2/conversations", new).await.field("conversation");
    let group = format!("/v2/conversations/{group}");
    for member in [&ben, &cho] {
        does(&rig, member, &format!("POST {group}/members"), Value::Null).await;
    }
    let file = picture(&rig, &ben).await;
    let small = [format!("/media/{}/{file}/small", ben.id)];
    for client_id in ["first", "second"] {
        let message = json!({ "client_id": client_id, "body": "", "files": [file] });
        does(&rig, &ben, &format!("POST {group}/messages"), message).await;
    }
    becomes(&rig, None, &small, 404).await;
    let token = format!("Authorization: Bearer {}", cho.token);
    let served = fetch(&rig, &format!("GET {}", small[0]), &[&token]).await;
    assert_eq!((served.status, served.header("cache-control")), (200, PRIVATE));
    finds_attached(&rig, &cho, [("image", 2), ("file", 2), ("media", 2), ("video", 0)]).await;

    does(&rig, &ann, &format!("DELETE {group}/members/{}", cho.id), Value::Null).await;
    let known = format!("If-None-Match: {}", served.header("etag").expect("a tag"));
    assert_eq!(fetch(&rig, &format!("GET {}", small[0]), &[&token, &known]).await.status, 404);
    for (method, status) in [("PUT", 404), ("DELETE", 200)] {
        does(&rig, &ben, &format!("{method} /v2/me/blocks/{}", ann.id), Value::Null).await;
        becomes(&rig, Some(&ann), &small, status).await;
    }
    let avatar = picture(&rig, &ben).await;
    does(&rig, &ben, "PATCH /v2/me/profile", json!({ "avatar": avatar })).await;
    let avatar = [format!("/media/{}/{avatar}/small", ben.id)];
    for (action, status) in [("suspend", 404), ("unsuspend", 200)] {
        let action = json!({ "action": action, "subject": { "account": ben.id } }).to_string();
        let done = rig.send(ask("POST /v2/moderation/actions").token(&rig.operator).json(action));
        assert!(done.await.status < 300);
        becomes(&rig, Some(&ann), &small, status).await;
        becomes(&rig, None, &avatar, status).await;
    }
    for (seq, status) in [(2, 200), (1, 404)] {
        does(&rig, &ann, &format!("DELETE {group}/messages/{seq}"), Value::Null).await;
        assert_eq!(get(&rig, Some(&ann), &small[0]).await.status, status, "{seq}");
    }
    rig.stop().await;
}

#[tokio::test]
async fn a_file_that_is_taken_down_is_neither_served_nor_attached() {
    let rig = Rig::start(&with_worker()).await;
    let ann = rig.register("ann").await;
    let files = [&*picture(&rig, &ann).await, &*video(&rig, &ann).await];
    publish(&rig, &ann, "public", &files).await;
    let mut all = addresses(&rig, &ann, &ann, files).await;
    all.push(format!("/media/{}/{}/original", ann.id, files[1]));
    becomes(&rig, Some(&ann), &all, 200).await;

    let library = LibraryId(UserId(ann.id.parse().unwrap()));
    let ids = files.map(|it| FileId(it.parse().unwrap()));
    for file in ids {
        rig.client.context().call(&library, &TakeDownFile { file }).await.unwrap();
    }
    becomes(&rig, None, &all, 404).await;
    becomes(&rig, Some(&ann), &all, 404).await;
    let group = does(&rig, &ann, "POST /v2/conversations", json!({ "name": "Birds" })).await;
    let messages = format!("POST /v2/conversations/{}/messages", group.field("conversation"));
    for file in files {
        let post = json!({ "body": "", "attachments": [{ "files": [file] }] });
        let message = json!({ "client_id": "a", "body": "", "files": [file] });
        let profile = json!({ "avatar": file });
        let refused = [
            ("POST /v2/posts", post, "post_no_picture"),
            (&messages, message, "message_file_not_ready"),
            ("PATCH /v2/me/profile", profile, "profile_avatar"),
        ];
        for (line, body, code) in refused {
            assert_eq!(send(&rig, &ann, line, body).await.code(), code);
        }
    }

    for file in ids {
        rig.client.context().call(&library, &RestoreFile { file }).await.unwrap();
    }
    becomes(&rig, Some(&ann), &all, 200).await;
    publish(&rig, &ann, "public", &files).await;
    rig.stop().await;
}

#[tokio::test]
async fn moderators_watch_a_private_video_once_it_is_reported() {
    let rig = Rig::start(&with_worker()).await;
    let [ann, ben, cho] = three(&rig).await;
    let granted = rig.send(ask("PUT /v2/operator/moderators/cho").token(&rig.operator)).await;
    assert_eq!(granted.status, 204, "{granted:?}");
    let files = [&*picture(&rig, &ann).await, &*video(&rig, &ann).await];
    let plain = public_addresses(&rig, &ann, files).await.split_off(3);
    does(&rig, &ben, &format!("PUT /v2/me/following/{}", ann.id), Value::Null).await;
    publish(&rig, &ann, "followers", &files).await;
    becomes(&rig, Some(&cho), &plain, 404).await;
    becomes(&rig, Some(&ben), &plain, 200).await;

    let subject = json!({ "file": { "owner": ann.id, "file": files[1] } });
    does(&rig, &ben, "POST /v2/reports", json!({ "subject": subject, "reason": "spam" })).await;
    becomes(&rig, Some(&cho), &plain, 200).await;
    does(&rig, &cho, &format!("GET /v2/videos/{}", files[1]), Value::Null).await;
    assert_eq!(
        get(&rig, Some(&cho), &format!("/media/{}/{}/original", ann.id, files[1])).await.status,
        403
    );
    rig.stop().await;
}

#[tokio::test]
async fn a_streamed_request_does_not_outlast_its_session() {
    let rig = rig().await;
    let tus = "POST /files/tus HTTP/1.1\r\nUpload-Length: 15\r\nContent-Type: application/offset+octet-stream";
    let bulk = "POST /v2/me/lists HTTP/1.1\r\nContent-Type: application/x-ndjson";
    let body = r#"{"name":"late"}"#;
    let (upload, plain) = ("POST /files/upload HTTP/1.1", bulk.replace("x-ndjson", "json"));
    for (handle, start) in [("ann", upload), ("ben", tus), ("cho", bulk), ("dan", &plain)] {
        let user = rig.register(handle).await;
        let mut stream = TcpStream::connect(rig.address).await.unwrap();
        let head = format!(
            "{start}\r\nHost: test\r\nConnection: close\r\nExpect: 100-continue\r\nContent-Length: 15\r\n\
            Authorization: Bearer {}\r\n\r\n",
            user.token
        );
        stream.write_all(head.as_bytes()).await.unwrap();
        // Once it has admitted the request, the node requests the body, or begins the answer to a bulk request.
        let mut status = [0; 12];
        stream.read_exact(&mut status).await.unwrap();
        assert!([b"HTTP/1.1 100", b"HTTP/1.1 200"].contains(&&status));

        let sessions = does(&rig, &user, "GET /v2/me/sessions", Value::Null).await.json();
        let session = sessions["items"][0]["session"].as_str().expect("an id");
        does(&rig, &user, &format!("DELETE /v2/me/sessions/{session}"), Value::Null).await;
        let is_over =
            async || send(&rig, &user, "GET /v2/me/files", Value::Null).await.status == 401;
        until("the session ends", is_over).await;
        sleep(BODY_DELAY).await;
        stream.write_all(body.as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        assert!(answer.contains(r#""code":"token_invalid""#), "{answer}");
    }
    rig.stop().await;
}

#[tokio::test]
async fn the_picture_of_a_group_is_served_to_those_who_see_its_name() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let new = json!({ "name": "Birds", "invited": [ben.id] });
    let group = does(&rig, &ann, "POST /v2/conversations", new).await.field("conversation");
    let (patch, file) = (format!("PATCH /v2/conversations/{group}"), picture(&rig, &ann).await);
    let changed = does(&rig, &ann, &patch, json!({ "picture": file })).await.json();
    assert_eq!(changed["picture"], json!({ "owner": ann.id, "file": file }));
    let address = [format!("/media/{}/{file}/avatar", ann.id)];
    becomes(&rig, Some(&cho), &address, 404).await;
    becomes(&rig, Some(&ben), &address, 200).await;
    does(&rig, &ann, &patch, json!({ "picture": null })).await;
    becomes(&rig, Some(&ben), &address, 404).await;
    rig.stop().await;
}
