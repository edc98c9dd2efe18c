//! Attachments from before an upgrade follow their posts and messages once it is finalized.
//!
//! Covers: `backfill`, `chat`, `media`, `moderation`, `polls`, `posts`, `streaming`, `uploads`, `videos`.

use actors::accounts::api::UserId;
use actors::chat::api::{Append, ConversationId};
use actors::media::api::{BackfillUse, FileId, FileUse, FileUses, LibraryId, ReadUses};
use actors::moderation::api::{
    AreAttachmentsBackfilled, AttachmentBackfillId, NoteScanProgress, ScanProgress,
};
use actors::posts::api::{AuthorId, Publish};
use cluster::slots::{META, Slot};
use config::Config;
use entity::{Caller, Id, Key, Release};
use rig::{Rig, User, ask, quick};
use runtime::calls::{self, call, call_as};
use serde_json::{Value, json};
use testkit::until;

use super::files::{PRIVATE, PUBLIC, addresses, becomes, does, get, picture, publish, send};
use super::files::{three, video};
use crate::files::{address, fetch, processed};
use crate::videos::with_worker;

/// As many posts or messages as the backfill examines at once.
const PAGE: usize = 100;

fn id(text: &str) -> Id {
    text.parse().expect("an id")
}

fn small(owner: &User, file: &str) -> String {
    format!("/media/{}/{file}/small", owner.id)
}

/// Finalizes the upgrade, and waits until all shards write the new release.
async fn finalize(rig: &Rig) {
    let body = json!({ "release": Release::NEWEST.0 }).to_string();
    let request = || ask("PUT /v1/operator/release").token(&rig.operator).json(&body);
    until("it is finalized", async || rig.send(request()).await.status == 204).await;
    let are_new = async || {
        let mut shards = rig.client.router().all_hosted().into_iter().filter(|it| it.0 != META);
        shards.all(|(_, it)| it.release == Some(Release::NEWEST))
    };
    until("all shards write the new release", are_new).await;
}

async fn is_backfilled(rig: &Rig) -> bool {
    let asked = calls::ask(&rig.client, &AttachmentBackfillId::ONLY, &AreAttachmentsBackfilled {});
    asked.await == Ok(Ok(true))
}

/// A group of `owner` and `member` whose first page of messages has no files.
async fn group(rig: &Rig, owner: &User, member: &User) -> String {
    let new = json!({ "name": "Birds", "invited": [member.id] });
    let group = does(rig, owner, "POST /v1/conversations", new).await.field("conversation");
    does(rig, member, &format!("POST /v1/conversations/{group}/members"), Value::Null).await;
    let (writer, conversation) = (Caller::Account(id(&owner.id)), ConversationId(id(&group)));
    for number in 0..PAGE {
        let (mentions, files, reply_to, thread) = Default::default();
        let (client_id, body) = (number.to_string(), "Hi".to_owned());
        let append = Append { client_id, body, mentions, files, reply_to, thread };
        let sent = call_as(&rig.client, writer.clone(), &conversation, &append).await;
        assert!(matches!(sent, Ok(Ok(_))), "{sent:?}");
    }
    format!("/v1/conversations/{group}")
}

/// Sends a message with a file, and yields the request that deletes it.
async fn write(rig: &Rig, user: &User, group: &str, file: &str) -> String {
    let message = json!({ "client_id": file, "body": "", "files": [file] });
    let sent = does(rig, user, &format!("POST {group}/messages"), message).await.json();
    format!("DELETE {group}/messages/{}", sent["seq"])
}

#[tokio::test]
async fn old_files_follow_their_posts_and_messages() {
    let rig = Rig::of_release_2(&quick()).await;
    let [ann, ben, cho] = three(&rig).await;
    does(&rig, &ben, &format!("PUT /v1/me/following/{}", ann.id), Value::Null).await;
    let (group, author) = (group(&rig, &ann, &ben).await, UserId(id(&ann.id)));
    for _ in 0..PAGE {
        let publish = Publish { body: "Hi".to_owned() };
        call(&rig.client, &AuthorId(author), &publish).await.unwrap().unwrap();
    }
    let mut files = Vec::new();
    for _ in 0..7 {
        files.push(picture(&rig, &ann).await);
    }
    let [public, avatar, unused, posted, sent, deleted, reused] = &files[..] else { panic!() };
    let delete_post = publish(&rig, &ann, "followers", &[public, avatar, posted]).await;
    let delete_public = publish(&rig, &ann, "public", &[public]).await;
    let delete_early = publish(&rig, &ann, "followers", &[deleted]).await;
    write(&rig, &ann, &group, public).await;
    let delete_message = write(&rig, &ann, &group, sent).await;
    does(&rig, &ann, "PUT /v1/me/profile", json!({ "avatar": avatar, "is_locked": false })).await;
    let of_locked =
        does(&rig, &cho, "POST /v1/me/feed", json!({ "body": "Hi" })).await.field("post");
    does(&rig, &cho, "PUT /v1/me/profile", json!({ "is_locked": true })).await;
    let open = [public, avatar].map(|it| small(&ann, it));
    let closed = [posted, sent, reused].map(|it| small(&ann, it));
    let (library, file) = (LibraryId(author), FileId(id(public)));
    let uses = calls::ask(&rig.client, &library, &ReadUses { file }).await;
    assert_eq!(uses, Ok(Ok(FileUses::Untracked)), "release 2 records nothing");
    becomes(&rig, None, &closed, 200).await;

    // As in the middle of the backfill: a use that is not public is found first.
    let found = BackfillUse { files: vec![file], by: FileUse::Post(Id(1)), is_public: false };
    assert_eq!(call(&rig.client, &library, &found).await, Ok(Ok(())));
    let are_open = async || {
        for address in &open {
            assert_eq!(get(&rig, None, address).await.status, 200, "{address}");
        }
    };
    are_open().await;

    finalize(&rig).await;
    does(&rig, &ann, &delete_early, Value::Null).await;
    write(&rig, &ann, &group, reused).await;
    let is_complete = async || {
        are_open().await;
        is_backfilled(&rig).await
    };
    until("the backfill is complete", is_complete).await;
    becomes(&rig, None, &closed, 404).await;
    becomes(&rig, None, &[format!("/v1/users/{}/posts/{of_locked}", cho.id)], 404).await;
    becomes(&rig, Some(&cho), &closed, 404).await;
    becomes(&rig, Some(&ben), &closed, 200).await;
    becomes(&rig, Some(&ben), &[deleted, unused].map(|it| small(&ann, it)), 404).await;
    are_open().await;
    assert_eq!(get(&rig, Some(&ben), &open[0]).await.header("cache-control"), PUBLIC);
    assert_eq!(get(&rig, Some(&ben), &closed[0]).await.header("cache-control"), PRIVATE);

    for delete in [delete_post, delete_message, delete_public] {
        does(&rig, &ann, &delete, Value::Null).await;
    }
    becomes(&rig, Some(&ben), &closed[..2], 404).await;
    becomes(&rig, Some(&ann), &closed, 200).await;
    becomes(&rig, None, &open[..1], 404).await;
    becomes(&rig, Some(&ben), &open, 200).await;
    rig.stop().await;
}

#[tokio::test]
async fn old_videos_and_polls_follow_their_posts() {
    let rig = Rig::of_release_2(&with_worker()).await;
    let [ann, ben, cho] = three(&rig).await;
    does(&rig, &ben, &format!("PUT /v1/me/following/{}", ann.id), Value::Null).await;
    let files = [&*picture(&rig, &ann).await, &*video(&rig, &ann).await];
    let plain = addresses(&rig, &ann, &ann, files).await;
    let delete_files = publish(&rig, &ann, "followers", &files).await;
    let poll = json!({ "question": "Tea?", "choices": ["Yes", "No"], "lasting_seconds": 3600 });
    let poll = does(&rig, &ann, "POST /v1/polls", poll).await.field("poll");
    let attach = async |user, visibility| {
        let post =
            json!({ "body": "?", "visibility": visibility, "attachments": [{ "poll": poll }] });
        does(&rig, user, "POST /v1/me/feed", post).await.field("post")
    };
    let delete_poll = format!("DELETE /v1/me/posts/{}", attach(&ann, "followers").await);
    // Posts of others do not count.
    attach(&cho, "public").await;
    let read = format!("GET /v1/polls/{poll}");
    let status = async |user| send(&rig, user, &read, Value::Null).await.status;
    becomes(&rig, None, &plain, 200).await;
    assert_eq!(status(&cho).await, 200);

    finalize(&rig).await;
    becomes(&rig, None, &plain, 404).await;
    becomes(&rig, Some(&ben), &plain, 200).await;
    until("the poll is closed to strangers", async || status(&cho).await == 404).await;
    assert_eq!(status(&ben).await, 200);

    for delete in [delete_files, delete_poll] {
        does(&rig, &ann, &delete, Value::Null).await;
    }
    becomes(&rig, Some(&ben), &plain, 404).await;
    until("the poll goes with its post", async || status(&ben).await == 404).await;
    rig.stop().await;
}

#[tokio::test]
async fn old_private_comments_are_no_longer_counted() {
    let rig = Rig::of_release_2(&quick()).await;
    let [ann, ben, cho] = three(&rig).await;
    let post = does(&rig, &ann, "POST /v1/me/feed", json!({ "body": "Hello" })).await.field("post");
    let of = json!({ "author": ann.id, "post": post });
    let whisper = json!({ "body": "Psst", "reply_to": of, "visibility": "mentioned" });
    does(&rig, &ben, "POST /v1/me/feed", whisper).await;
    let read = format!("GET /v1/users/{}/posts/{post}/reactions", ann.id);
    let count = async |user| does(&rig, user, &read, Value::Null).await.json()["comments"].clone();
    until("release 2 counts it", async || count(&cho).await == 1).await;

    finalize(&rig).await;
    until("it is not counted for strangers", async || count(&cho).await == 0).await;
    assert_eq!(count(&ann).await, 1);
    let all = || ask("GET /v1/operator/notifications/topics/all/broadcasts").token(&rig.operator);
    until("all accounts get broadcasts", async || rig.send(all()).await.json()["users"] == 3).await;
    rig.stop().await;
}

#[tokio::test]
async fn backfill_resumes_at_the_noted_slot() {
    let rig = Rig::of_release_2(&Config { shards: 1, ..quick() }).await;
    let mut sent = Vec::new();
    for user in three(&rig).await {
        let file = processed(&rig, &user, "a.txt", b"Hi").await;
        let file = file["file"].as_str().expect("an id");
        let new = json!({ "name": "Notes", "invited": [] });
        let group = does(&rig, &user, "POST /v1/conversations", new).await.field("conversation");
        write(&rig, &user, &format!("/v1/conversations/{group}"), file).await;
        let slot = Slot::of(&ConversationId(id(&group)).to_bytes()).0;
        sent.push((slot, LibraryId(UserId(id(&user.id))), FileId(id(file))));
    }
    sent.sort_unstable();
    let noted = sent[1].0;
    let note =
        NoteScanProgress { shard: 0, shard_count: 1, progress: ScanProgress::NextSlot(noted) };
    assert_eq!(call(&rig.client, &AttachmentBackfillId::ONLY, &note).await, Ok(Ok(())));

    finalize(&rig).await;
    until("the backfill is complete", async || is_backfilled(&rig).await).await;
    for (slot, library, file) in sent {
        let uses = calls::ask(&rig.client, &library, &ReadUses { file }).await.unwrap().unwrap();
        assert_eq!(uses == FileUses::Untracked, slot < noted, "{slot} {noted}");
    }
    rig.stop().await;
}

#[tokio::test]
async fn blobs_of_release_2_become_copies_on_the_nodes() {
    let rig = Rig::of_release_2(&quick()).await;
    let (ann, content) = (rig.register("ann").await, vec![b'a'; 20_000]);
    let file = processed(&rig, &ann, "a.txt", &content).await;
    let blobs = async || {
        rig.send(ask("GET /v1/operator/blob-store/location").token(&rig.operator)).await.json()
    };
    assert_eq!(blobs().await["location"], "place");

    finalize(&rig).await;
    until("the blob has moved", async || {
        let blobs = blobs().await;
        blobs["is_moving"] == false && blobs["nodes"][0]["report"]["copies"]["count"] == 1
    })
    .await;
    let token = format!("Authorization: Bearer {}", ann.token);
    let served = fetch(&rig, &format!("GET {}", address(&file, "upload")), &[&token]).await;
    assert!(served.body == content, "{}", served.head);
}

#[tokio::test]
async fn old_posts_are_found_by_id_and_custom_fields_wait_for_finalization() {
    let rig = Rig::of_release_2(&quick()).await;
    let [ann, ben, _] = crate::chat::person::three(&rig).await;
    let (author, mut last) = (AuthorId(UserId(id(&ann.id))), String::new());
    for _ in 0..=PAGE {
        let publish = Publish { body: "Old".to_owned() };
        let post = call(&rig.client, &author, &publish).await.unwrap().unwrap().post;
        last = format!("/v1/posts/{post}");
    }
    let group = ann.gathers("group", &[]).await;
    ann.says(&group, "Old").await;
    let writes = [
        ("POST /v1/posts".to_owned(), json!({ "body": "a", "custom": {} })),
        (format!("PATCH {last}"), json!({ "custom": {} })),
        ("POST /v1/conversations".to_owned(), json!({ "name": "a", "custom": {} })),
        (format!("POST {group}/messages"), json!({ "client_id": "a", "body": "a", "custom": {} })),
        (format!("PATCH {group}/messages/1"), json!({ "custom": {} })),
        (format!("PATCH {group}"), json!({ "custom": {} })),
    ];
    for (line, body) in writes.clone() {
        ann.cannot(&line, body, "cluster_not_finalized").await;
    }
    let read = format!("GET {last}");
    ben.cannot(&read, Value::Null, "cluster_not_finalized").await;
    assert_eq!(ann.get(&last).await["body"], "Old");

    finalize(&rig).await;
    until("it is indexed", async || ben.send(&read, Value::Null).await.status == 200).await;
    for (line, body) in writes {
        assert_eq!(ann.does(&line, body).await["custom"], json!({}), "{line}");
    }
}
