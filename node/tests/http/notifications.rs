//! Notifications over HTTP, with a service that `notifications` does not know.

use actors::accounts::api::{TokenSecret, UserId};
use actors::notifications::api::{
    AddTarget, Address, DispatcherId, InboxId, Notice, NotificationDispatcher, Notify,
    UnsubscribeToken,
};
use cluster::request::ShardResponse;
use entity::builtin::prelude::*;
use entity::operation::StepRequest;
use entity::registry::EncodedOutcome;
use entity::{Command, Data, Key, Kind, Release};
use rig::{Rig, TestResponse, User, ask, quick, rig};
use serde_json::{Value, json};
use testkit::{matching, until};

use crate::socket::Socket;

event! { PollClosed "test.poll_closed" }

/// A poll.
#[data]
#[derive(Default)]
#[expect(unnameable_types, reason = "the requests that its handlers declare are public")]
pub struct Poll {}

/// A poll was closed.
#[data(json)]
pub(crate) struct PollClosed {
    /// Who had opened it.
    pub(crate) owner: UserId,
}

#[actor("test.poll", key = Id)]
impl Poll {
    /// Closes the poll.
    #[command(1, json)]
    fn close_poll(&mut self, cx: &mut Context) {
        cx.publish(&PollClosed { owner: UserId(cx.key()) });
    }
}

/// The complete service for a new category of notifications.
fn made_up() -> Service {
    Service::new("made_up")
        .entity::<Poll>()
        .publishes::<PollClosed>()
        .on(|it: &PollClosed| {
            let (excerpt, link) = ("Tea?".to_owned(), Some("/polls/7".to_owned()));
            let notice = Notice { excerpt, link, ..Notice::new("poll_closed", "7") };
            vec![(InboxId(it.owner), Notify { notice })]
        })
        .route(Route::command::<ClosePoll>(Method::Post, "/v2/test/polls", Of::Caller))
}

async fn get(rig: &Rig, user: &User, path: &str) -> Value {
    let path = format!("GET /v2/me/notifications{path}");
    rig.send(ask(&path).token(&user.token)).await.json()
}

/// Waits until the user has this many unread notifications.
async fn unread(rig: &Rig, user: &User, count: u64) -> Value {
    until(&format!("{count} are unread"), async || {
        matching(get(rig, user, "").await, |it| it["unread"] == count)
    })
    .await
}

async fn add(rig: &Rig, user: &User, address: Value) -> TestResponse {
    let body = json!({ "address": address }).to_string();
    rig.send(ask("POST /v2/me/notifications/targets").token(&user.token).json(body)).await
}

#[tokio::test]
async fn any_service_notifies_users() {
    let rig = Rig::serving(&quick(), vec![made_up()]).await;
    let (ann, ben) = (rig.register("ann").await, rig.register("ben").await);
    for _ in 0..2 {
        let closed = rig.send(ask("POST /v2/test/polls").token(&ann.token)).await;
        assert_eq!(closed.status, 204, "{closed:?}");
    }
    let follow = format!("PUT /v2/me/following/{}", ann.id);
    assert_eq!(rig.send(ask(&follow).token(&ben.token)).await.status, 204);

    let page = unread(&rig, &ann, 2).await;
    let (follower, poll) = (&page["items"][0], &page["items"][1]);
    let named = json!([{ "user": ben.id, "handle": "ben", "display_name": null }]);
    assert_eq!(follower["actors"], named, "{page}");
    assert_eq!((&follower["link"], &follower["is_seen"]), (&json!("/u/ben"), &json!(false)));
    assert_eq!((&poll["category"], &poll["excerpt"]), (&json!("poll_closed"), &json!("Tea?")));
    assert_eq!(poll["link"], "/polls/7");

    until("the preferences have the category", async || {
        let preferences = get(&rig, &ann, "/preferences").await;
        let categories = preferences["categories"].as_array().expect("a list");
        categories.iter().any(|it| it["category"] == "poll_closed")
    })
    .await;

    let one = poll["notification"].as_str().expect("an id");
    let read = ask(&format!("PUT /v2/me/notifications/{one}/read")).token(&ann.token);
    assert_eq!(rig.send(read).await.status, 204);
    assert_eq!(get(&rig, &ann, "").await["unread"], 1);
    let all = ask("PUT /v2/me/notifications/read").token(&ann.token);
    assert_eq!(rig.send(all).await.status, 204);
    assert_eq!(get(&rig, &ann, "").await["unseen"], 0);
    let archive = ask(&format!("DELETE /v2/me/notifications/{one}")).token(&ann.token);
    assert_eq!(rig.send(archive.clone()).await.status, 204);
    assert_eq!(rig.send(archive).await.code(), "notification_unknown");
    rig.stop().await;
}

/// Waits for the next live change of a kind.
async fn pushed(socket: &mut Socket, kind: &str) -> Value {
    loop {
        let change = socket.hear().await["push"]["pub"]["data"][kind].take();
        if !change.is_null() {
            return change;
        }
    }
}

#[tokio::test]
async fn the_channel_and_its_history_follow_a_deleted_mention() {
    let rig = rig().await;
    let (ann, ben) = (rig.register("ann").await, rig.register("ben").await);
    let channel = format!("notifications:{}", ann.id);
    let mut socket = Socket::connected(&rig, &ann.token).await;
    socket.say(&json!({ "id": 2, "subscribe": { "channel": channel } })).await;
    assert!(socket.hear().await["subscribe"].is_object());

    let post = json!({ "body": "Oops @ann", "visibility": "mentioned" }).to_string();
    let post = rig.send(ask("POST /v2/posts").token(&ben.token).json(post)).await.json();
    let changed = pushed(&mut socket, "changed").await;
    assert_eq!(changed["excerpt"], "Oops @ann");
    let delete = format!("DELETE /v2/posts/{}", post["post"].as_str().expect("an id"));
    assert_eq!(rig.send(ask(&delete).token(&ben.token)).await.status, 204);
    assert_eq!(pushed(&mut socket, "archived").await, changed["notification"]);
    assert_eq!(pushed(&mut socket, "counts").await["unread"], 0);

    socket.say(&json!({ "id": 3, "history": { "channel": channel, "limit": -1 } })).await;
    let history = socket.hear().await;
    let first = &history["history"]["publications"][0]["data"];
    assert_eq!(first, &json!({ "archived": changed["notification"] }), "{history}");
    assert!(!history.to_string().contains("Oops"), "{history}");
    rig.stop().await;
}

#[tokio::test]
async fn devices_and_addresses_are_checked() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let (endpoint, p256dh) = ("https://push.example.org/1", format!("BA{}", "A".repeat(85)));
    let browser = |auth: &str| json!({ "web_push": { "endpoint": endpoint, "p256dh": p256dh, "auth": auth } });
    let mail = |address: &str| json!({ "mail": { "address": address } });
    let cases = [
        (browser("AAECAwQFBgcICQoLDA0O"), "notification_auth"),
        (mail("a@localhost"), "notification_mail"),
        (mail("a@example.org\r\nBcc: b@example.org"), "notification_mail"),
        (json!({ "phone": { "number": "030 123456" } }), "notification_phone"),
        (json!({ "pager": {} }), "invalid_input"),
    ];
    for (address, expected) in cases {
        assert_eq!(add(&rig, &ann, address.clone()).await.code(), expected, "{address}");
    }
    let added = add(&rig, &ann, browser("AAECAwQFBgcICQoLDA0ODw")).await;
    assert_eq!((added.status, &added.json()["is_confirmed"]), (201, &json!(true)), "{added:?}");
    let added = add(&rig, &ann, mail("Ann@Example.org")).await.json();
    assert_eq!(
        (&added["address"], &added["is_confirmed"]),
        (&json!("Ann@example.org"), &json!(false))
    );
    let code = format!(
        "POST /v2/me/notifications/targets/{}/code",
        added["target"].as_str().expect("an id")
    );
    let tried = rig.send(ask(&code).token(&ann.token).json("{\"code\": \"x\"}")).await;
    assert_eq!(tried.code(), "notification_code_wrong");
    assert_eq!(get(&rig, &ann, "/targets").await["items"].as_array().expect("a list").len(), 2);
    rig.stop().await;
}

/// Registers a user with the address `ann@example.org`, and returns the token that her mails would have.
pub(crate) async fn unsubscribe_token(rig: &Rig) -> UnsubscribeToken {
    let ann = rig.register("ann").await;
    let (user, secret) = (UserId(ann.id.parse().expect("an id")), TokenSecret([7; 32]));
    let address = Address::Mail { address: "ann@example.org".to_owned() };
    let target = address.target();
    let add = AddTarget { address, label: String::new(), secret: secret.clone() };
    // The secret is in the mail, which is not sent here.
    let to = entity::EntityAddress {
        kind: NotificationDispatcher::TAG,
        key: DispatcherId(user).to_bytes(),
    };
    let request = StepRequest { to, tag: AddTarget::TAG, body: add.encoded(Release::NEWEST) };
    let answer = rig.client.command(Caller::Operator, None, request).await;
    assert!(matches!(answer, ShardResponse::Outcome(EncodedOutcome::Reply(_))), "{answer:?}");

    UnsubscribeToken { user, target, secret }
}

#[tokio::test]
async fn one_click_ends_mails_and_a_look_does_not() {
    let rig = rig().await;
    let token = unsubscribe_token(&rig).await;
    let path = format!("/v2/notifications/unsubscribe/{token}");
    let page = rig.send(ask(&format!("GET {path}"))).await;
    assert_eq!(page.header("content-type"), Some("text/html"), "{page:?}");
    assert!(page.text().contains("ann@example.org"), "{page:?}");
    for kind in ["application/x-www-form-urlencoded", "multipart/form-data; boundary=a"] {
        let click = ask(&format!("POST {path}")).header(format!("Content-Type: {kind}"));
        let ended = rig.send(click.bytes("List-Unsubscribe=One-Click")).await;
        assert_eq!(ended.json(), json!({ "unsubscribed": "ann@example.org" }), "{ended:?}");
    }
    let other = path.replace("07", "08");
    assert_eq!(rig.send(ask(&format!("POST {other}"))).await.code(), "notification_mail_unknown");
    rig.stop().await;
}
