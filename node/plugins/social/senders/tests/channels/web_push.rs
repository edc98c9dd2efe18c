//! Web Push against a push service on this machine.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use futures::FutureExt;
use senders::sink::{MockProvider, MockProviderReply, MockProviderRequest};
use senders::{SendFailure, SenderDependencies, Senders};
use serde_json::json;
use social::notifications::api::Address;
use tokio::net::TcpListener;
use tokio::sync::Notify;

use crate::rig::{
    Rig, answer_of, file, message, outcome, ports, python, read_by_others, trusting, unanswered,
};

/// The keys of the browser in the example of RFC 8291, 5.
const P256DH: &str =
    "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";
const PRIVATE_KEY: &str = "q1dXpw3UpT5VOmu_cf_v6ih07Aems3njxI-JWgLcM94";
const AUTH: &str = "BTBZMqHH6r4Tts7J_aSIgg";

/// An address of this machine that the settings of the tests do not allow.
const FORBIDDEN: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);

fn browser(endpoint: String) -> Address {
    Address::WebPush { endpoint, p256dh: P256DH.to_owned(), auth: AUTH.to_owned() }
}

/// Channels, a push service that answers with the status at the end of the path, and how often it was called.
async fn rig(
    answer: impl Fn(&MockProviderRequest) -> Option<MockProviderReply> + Send + Sync + 'static,
) -> Rig {
    Rig::start(answer, |_, settings| settings).await
}

#[tokio::test]
async fn browsers_read_what_is_pushed_and_push_services_know_us() {
    let rig = rig(|_| Some(MockProviderReply::status(201))).await;
    assert_eq!(outcome(&rig.send(&browser(rig.sink.url() + "/push/a")).await), ("sent", None));
    let [request] = &rig.received()[..] else { panic!("one request") };
    assert_eq!(request.path, "/push/a");
    assert_eq!(request.header("urgency"), "high");
    assert!((3_590..=3_600).contains(&request.header("ttl").parse().unwrap()), "{request:?}");
    assert_eq!(request.header("topic"), "follow");

    let keys = json!({ "private_key": PRIVATE_KEY, "auth": AUTH });
    let Some(read) = read_by_others("push.py", request, keys).await else { return };
    let expected = json!({
        "title": "Ann follows you", "body": "Say hello – or not", "link": "https://roost.example/u/ann",
        "notification": "01J", "tag": "follow",
    });
    assert_eq!(read["text"], expected);
    assert_eq!(read["claims"]["aud"], rig.sink.url());
    assert_eq!(read["claims"]["sub"], "https://roost.example");
}

#[tokio::test]
async fn pushes_of_other_servers_are_read_like_ours() {
    let rig = rig(|_| Some(MockProviderReply::status(201))).await;
    let Some(mut command) = python("send_push.py") else { return };
    command.env("REQUESTS_CA_BUNDLE", file(&rig.sink.certificate));
    let text = json!({ "title": "Ann follows you" });
    let keys = json!({ "p256dh": P256DH, "auth": AUTH });
    let subscription = json!({ "endpoint": rig.sink.url() + "/push/a", "keys": keys });
    let answer = answer_of(command, &json!({ "subscription": subscription, "text": text })).await;
    assert_eq!(answer["status"], 201);

    let [request] = &rig.received()[..] else { panic!("one request") };
    let keys = json!({ "private_key": PRIVATE_KEY, "auth": AUTH });
    let read = read_by_others("push.py", request, keys).await.expect("it is there");
    assert_eq!((&read["text"], &read["claims"]["aud"]), (&text, &json!(rig.sink.url())));
}

#[tokio::test]
async fn each_answer_has_its_consequence() {
    let cases = [
        (201, vec![], ("sent", None)),
        (404, vec![], ("gone", None)),
        (410, vec![], ("gone", None)),
        (301, vec![("location", "/b")], ("refused", None)),
        (400, vec![], ("refused", None)),
        (403, vec![], ("refused", None)),
        (413, vec![], ("refused", None)),
        (500, vec![], ("later", None)),
        (503, vec![("retry-after", "9")], ("later", Some(9))),
        (429, vec![("retry-after", "7")], ("later", Some(7))),
        (406, vec![], ("later", Some(60))),
    ];
    for (status, headers, expected) in cases {
        let rig = rig(move |_| {
            let headers = headers.clone();
            Some(MockProviderReply {
                headers,
                body: "<garbage>".repeat(9_999),
                ..MockProviderReply::status(status)
            })
        });
        let rig = rig.await;
        let address = browser(rig.sink.url() + "/a");
        assert_eq!(outcome(&rig.send(&address).await), expected, "{status}");
        // A service that is busy gets nothing meanwhile.
        let again = outcome(&rig.send(&address).await);
        let count = if matches!(status, 406 | 429) { 1 } else { 2 };
        assert_eq!((again, rig.received().len()), (expected, count), "{status}");
    }
}

#[tokio::test]
async fn what_cannot_be_sent_says_why() {
    let arrived = Arc::new(Notify::new());
    let notifying = Arc::clone(&arrived);
    let silent = move |_: &MockProviderRequest| {
        notifying.notify_one();
        None
    };
    let rig = rig(silent).await;
    let url = rig.sink.url();
    let late = unanswered(rig.send(&browser(url.clone())), arrived.notified()).await;
    assert_eq!(outcome(&late).0, "later", "{late:?}");
    assert!(late.unwrap_err().to_string().ends_with("no answer in time"));
    let forbidden = TcpListener::bind((FORBIDDEN, 0)).await.unwrap();
    let forbidden_url = format!("https://{}/a", forbidden.local_addr().unwrap());
    let keys = |p256dh: &str, auth: &str| {
        let (p256dh, auth) = (p256dh.to_owned(), auth.to_owned());
        Address::WebPush { endpoint: url.clone(), p256dh, auth }
    };
    let cases = [
        (browser(url.replace("https", "http")), "refused", "does not begin with https://"),
        (browser(forbidden_url), "refused", "special address"),
        (keys(P256DH, "AAAA"), "gone", "keys of the subscription are broken"),
        (keys("AAAA", AUTH), "gone", "keys of the subscription are broken"),
    ];
    for (address, expected, why) in cases {
        let sent = rig.send(&address).await;
        assert_eq!(outcome(&sent).0, expected, "{sent:?}");
        assert!(sent.unwrap_err().to_string().ends_with(why), "{why}");
    }
    assert_eq!(rig.received().len(), 1);
}

#[tokio::test]
async fn names_are_checked_before_each_connection() {
    let ports = ports();
    // The sink's certificate does not cover the name, so the connection is dropped.
    let sink = MockProvider::start(&ports.context, |_| None).await.unwrap();
    let _forbidden = TcpListener::bind((FORBIDDEN, sink.address.port())).await.unwrap();
    let asked = Arc::new(AtomicU32::new(0));
    let lookup = {
        let asked = Arc::clone(&asked);
        move |_host| {
            let is_first = asked.fetch_add(1, Ordering::Relaxed) == 0;
            let found = if is_first { Ipv4Addr::LOCALHOST } else { FORBIDDEN };
            async move { Ok(vec![IpAddr::V4(found)]) }.boxed()
        }
    };
    let ports = SenderDependencies { lookup: Arc::new(lookup), ..ports };
    let senders = Senders::open(&trusting(&sink), b"a secret", &ports).unwrap();
    let address = browser(format!("https://push.example:{}/a", sink.address.port()));
    let first = senders.send(&address, &message(), "job-1").await;
    assert_eq!(outcome(&first).0, "later", "{first:?}");
    let second = senders.send(&address, &message(), "job-1").await;
    let why = "the endpoint leads to a private or otherwise special address";
    assert_eq!(second, Err(SendFailure::Refused(why.to_owned())));
    assert_eq!(asked.load(Ordering::Relaxed), 2);
}
