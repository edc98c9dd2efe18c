//! The operator exports and erases a suspended account, and the erasure reaches the logs.
//!
//! Covers: `maintenance`.

use actors::jobs::api::{Enqueue, JobId, ListJobs, ListedJobs, NewJob, QueueId};
use actors::notifications::api::{
    Category, Delivery, Language, NotificationId, NotificationSummary,
};
use entity::{Id, Time};
use rig::{Rig, ask, quick, rig};
use serde_json::{Value, json};
use testkit::{matching, until};

use crate::access::keys::Key;
use crate::chat::person::{NONE, three};
use crate::files::{fetch, photo, processed};
use crate::jobs::counts;

async fn operate(rig: &Rig, line: &str, body: Value) -> Value {
    let request = ask(line).token(&rig.operator);
    let answer =
        rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await;
    assert!(answer.status < 300, "{line}: {answer:?}");
    answer.json()
}

async fn items(rig: &Rig, path: &str) -> Vec<Value> {
    let page = operate(rig, &format!("GET /v2/operator/{path}?limit=100"), NONE).await;
    assert!(page["next"].is_null(), "{path}");
    page["items"].as_array().expect("a list").clone()
}

/// The text of all events, whose offsets must have no gap.
async fn events(rig: &Rig) -> String {
    let mut all = Vec::new();
    for shard in 0..4 {
        let log = items(rig, &format!("shards/{shard}/events")).await;
        assert!(log.iter().zip(1_u64..).all(|(it, offset)| it["offset"] == offset), "{log:?}");
        all.extend(log);
    }
    Value::from(all).to_string()
}

/// The text of all logged deliveries.
async fn deliveries(rig: &Rig) -> String {
    let mut all = Vec::new();
    for it in items(rig, "webhooks/all/deliveries").await {
        let line = format!(
            "GET /v2/operator/webhooks/all/deliveries/{}",
            it["id"].as_str().expect("an id")
        );
        all.push(rig.send(ask(&line).token(&rig.operator)).await.json());
    }
    Value::from(all).to_string()
}

#[tokio::test]
async fn a_suspended_account_is_exported_and_erased_from_the_logs() {
    let rig = Rig::start(&quick().with("webhooks", "allowed_networks", "127.0.0.0/8")).await;
    let webhook = json!({ "url": rig.url(), "events": ["*"], "is_disabled": true });
    operate(&rig, "PUT /v2/operator/webhooks/all", webhook).await;
    let [ann, ben, _] = three(&rig).await;
    let chat = ann.gathers("group", &[&ben]).await;
    ann.says(&chat, "private message").await;
    ben.says(&chat, "lasting message").await;
    let post = ann.does("POST /v2/posts", json!({ "body": "private post" })).await;
    let of = json!({ "author": ann.id, "post": post["post"] });
    ben.does("POST /v2/posts", json!({ "body": "lasting answer", "reply_to": of })).await;
    ann.does("POST /v2/me/links", json!({ "url": "https://example.org/private" })).await;
    // A search counts as missed only when the indexes are current.
    until("the search is whole", async || {
        ann.get("/v2/search?q=privatesearch").await["is_partial"] == false
    })
    .await;
    let suspend = json!({ "action": "suspend", "subject": { "account": ann.id } });
    operate(&rig, "POST /v2/moderation/actions", suspend).await;

    let has = |text: &str, parts: &[&str]| parts.iter().all(|it| text.contains(it));
    let own = ["private message", "private post", "example.org/private", r#""kind":"profile""#];
    let export = until("the export is whole", async || {
        matching(Value::from(items(&rig, "accounts/ann/export").await).to_string(), |it| {
            has(it, &own)
        })
    })
    .await;
    assert!(!export.contains("lasting"), "{export}");
    let logged = ["private message", "private post", "privatesearch"];
    until("the events are logged", async || has(&deliveries(&rig).await, &logged)).await;

    let lines = ["DELETE /v2/operator/accounts/ann", "GET /v2/operator/accounts/ann/export"];
    for line in lines {
        assert_eq!(ben.send(line, NONE).await.code(), "not_found", "{line}");
    }
    operate(&rig, lines[0], NONE).await;
    for line in lines {
        assert_eq!(rig.send(ask(line).token(&rig.operator)).await.code(), "handle_unknown");
    }
    let kept = ["lasting message", "lasting answer", "accounts.closed"];
    let is_erased = |text: &String| has(text, &kept) && !text.contains("private");
    let sent =
        until("the deliveries are erased", async || matching(deliveries(&rig).await, is_erased))
            .await;
    let log = events(&rig).await;
    assert!(is_erased(&log) && log.contains("events.erased"), "{log}");
    assert!(!sent.contains("events.erased"), "{sent}");
    rig.stop().await;
}

#[tokio::test]
async fn the_drive_of_a_suspended_account_is_exported_and_the_audit_log_says_so() {
    let rig = rig().await;
    let (ann, ben) = (rig.register("ann").await, rig.register("ben").await);
    let upload = ask("PUT /v2/drive/content?path=/notes/a.txt").bytes("private file");
    assert_eq!(rig.send(upload.token(&ann.token)).await.status, 201);
    processed(&rig, &ann, "b.txt", b"private upload").await;
    processed(&rig, &ann, "c.png", &photo(8, 8)).await;
    let suspend = json!({ "action": "suspend", "subject": { "account": ann.id } });
    operate(&rig, "POST /v2/moderation/actions", suspend).await;

    let (key, drive) = (Key::new(&rig, &["accounts"]).await, "GET /v2/operator/accounts/ann/drive");
    assert_eq!(rig.send(ask(drive).token(&ben.token)).await.code(), "not_found");
    let archive = fetch(&rig, drive, &[&format!("Authorization: Bearer {}", key.secret)]).await;
    let text = String::from_utf8_lossy(&archive.body);
    assert!(
        ["notes/a.txt", "private file", "PK\x05\x06"].iter().all(|it| text.contains(it)),
        "{text}"
    );
    let uploads = "GET /v2/operator/accounts/ann/files";
    assert_eq!(rig.send(ask(uploads).token(&ben.token)).await.code(), "not_found");
    let archive = fetch(&rig, uploads, &[&format!("Authorization: Bearer {}", key.secret)]).await;
    let text = String::from_utf8_lossy(&archive.body);
    let parts = ["-b.txt", "private upload", "-c.png", "PK\x05\x06"];
    let picture = photo(8, 8);
    assert!(archive.body.windows(picture.len()).any(|it| it == picture), "{text}");
    assert!(parts.iter().all(|it| text.contains(it)) && !text.contains("left out"), "{text}");
    items(&rig, "accounts/ann/export").await;
    for operation in ["ExportAnyAccount", "ExportDrive", "ExportFiles"] {
        let is_entry = |it: &Value| {
            it["operation"] == operation && it["target"] == "handle=ann" && it["result"] == "ok"
        };
        until(operation, async || items(&rig, "audit-log").await.iter().any(is_entry)).await;
    }
    rig.stop().await;
}

#[tokio::test]
async fn dead_calls_of_functions_go_with_their_account() {
    check_dead_jobs("functions.calls", |author| {
        json!({ "function": "missing", "cause": "chat.written", "body": { "author": author } })
    })
    .await;
}

#[tokio::test]
async fn dead_calls_with_large_events_go_with_their_account() {
    check_dead_jobs("functions.calls", |user| {
        json!({ "subscriber": "missing", "cause": "objects.blobs_held", "user": user,
            "shard": 0, "offset": 1, "at": Time(0) })
    })
    .await;
}

#[tokio::test]
async fn dead_notifications_go_with_the_account_that_they_quote() {
    // They fail because no mail server is configured.
    check_dead_jobs("notifications.mail", |actor| {
        let line = NotificationSummary {
            notification: NotificationId(Id(1)),
            category: Category::new("mention"),
            actors: vec![actor.parse().unwrap()],
            others: 0,
            subject: None,
            excerpt: "private".to_owned(),
            link: None,
            at: Time(0),
        };
        json!(Delivery {
            expires_at: Time(1 << 52),
            ..Delivery::example(line, Language::default())
        })
    })
    .await;
}

/// Has a job fail for each of two accounts, and erases the first account.
async fn check_dead_jobs(queue: &'static str, payload: fn(&str) -> Value) {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let job =
        |(id, user): (u128, &String)| NewJob::of_text(JobId(Id(id)), payload(user).to_string());
    let jobs = [(1, &ann.id), (2, &ben.id)].map(job).to_vec();
    let partition = jobs[0].partition(&QueueId::system(queue));
    rig.client.context().call(&partition, &Enqueue { jobs }).await.expect("accepted");
    let list = ListJobs {
        of: ListedJobs::Dead,
        cursor: None,
        limit: 9_u32.try_into().expect("it is small"),
    };
    let dead = async || {
        let jobs = rig.client.context().ask(&partition, &list).await.expect("accepted").jobs;
        jobs.iter().map(|it| it.job.0.0).collect::<Vec<_>>()
    };
    until("both jobs have failed", async || dead().await == [1, 2]).await;
    operate(&rig, "DELETE /v2/operator/accounts/ann", NONE).await;
    until("only the other one is left", async || dead().await == [2]).await;
    // One more pass follows the account's last requests, and another the last retries.
    counts(&rig, "accounts.erasures", "delayed", 2).await;
    rig.stop().await;
}
