//! APNs against a service on this machine that answers as Apple's documentation says.

use hyper::Version;
use rcgen::KeyPair;
use senders::sink::{MockProviderReply, MockProviderRequest};
use serde_json::{Value, json};
use social::notifications::api::Address;

use crate::rig::{Rig, file, outcome};

async fn rig(
    answer: impl Fn(&MockProviderRequest) -> Option<MockProviderReply> + Send + Sync + 'static,
) -> Rig {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key").serialize_pem();
    Rig::start(answer, |sink, mut settings| {
        settings.apns_url = sink.url();
        settings.apns_key_file = file(&key);
        settings.apns_key_id = "KEY1234567".into();
        settings.apns_team_id = "TEAM123456".into();
        settings
    })
    .await
}

fn device() -> Address {
    Address::Apns { token: "00ff".to_owned(), topic: "com.example.app".to_owned() }
}

fn reply(status: u16, reason: &str) -> MockProviderReply {
    MockProviderReply {
        body: json!({ "reason": reason }).to_string(),
        ..MockProviderReply::status(status)
    }
}

#[tokio::test]
async fn a_device_gets_what_apple_expects() {
    let rig = rig(|_| Some(MockProviderReply::status(200))).await;
    for _ in 0..2 {
        assert_eq!(outcome(&rig.send(&device()).await), ("sent", None));
    }
    let [first, second] = &rig.received()[..] else { panic!("two requests") };
    assert_eq!((first.version, &*first.path), (Version::HTTP_2, "/3/device/00ff"));
    // A retry has the same ids, and reuses the token, as Apple requires.
    for name in ["apns-id", "apns-collapse-id", "authorization"] {
        assert_eq!(first.header(name), second.header(name), "{name}");
    }
    assert_eq!(
        first.header("apns-id").split('-').map(str::len).collect::<Vec<_>>(),
        [8, 4, 4, 4, 12]
    );
    let expected =
        [("apns-topic", "com.example.app"), ("apns-push-type", "alert"), ("apns-priority", "10")];
    for (name, value) in expected {
        assert_eq!(first.header(name), value, "{name}");
    }
    let body: Value = serde_json::from_slice(&first.body).unwrap();
    assert_eq!(
        body["aps"]["alert"],
        json!({ "title": "Ann follows you", "body": "Say hello – or not" })
    );
    assert_eq!(
        (&body["link"], &body["notification"]),
        (&json!("https://roost.example/u/ann"), &json!("01J"))
    );
}

#[tokio::test]
async fn each_reason_has_its_consequence() {
    let cases = [
        (410, "Unregistered", "gone", 1),
        (410, "ExpiredToken", "gone", 1),
        // No device was ever reached: perhaps the settings are wrong.
        (400, "BadDeviceToken", "refused", 1),
        (400, "PayloadEmpty", "refused", 1),
        (403, "ExpiredProviderToken", "later", 2),
        (403, "InvalidProviderToken", "misconfigured", 1),
        (400, "IdleTimeout", "later", 2),
        (429, "TooManyRequests", "later", 1),
        (503, "Shutdown", "later", 1),
        (500, "", "later", 1),
        (418, "garbage", "refused", 1),
    ];
    for (status, reason, expected, count) in cases {
        let rig = rig(move |_| Some(reply(status, reason))).await;
        let sent = rig.send(&device()).await;
        assert_eq!(
            (outcome(&sent).0, rig.received().len()),
            (expected, count),
            "{reason}: {sent:?}"
        );
    }
}

#[tokio::test]
async fn wrong_device_tokens_are_deleted_where_others_work() {
    let rig = rig(|it| match &*it.path {
        "/3/device/00ff" => Some(MockProviderReply::status(200)),
        _ => Some(reply(400, "BadDeviceToken")),
    });
    let rig = rig.await;
    let wrong = |token: &str| Address::Apns { token: token.to_owned(), topic: "a".to_owned() };
    assert_eq!(outcome(&rig.send(&wrong("01")).await).0, "refused");
    assert_eq!(outcome(&rig.send(&device()).await).0, "sent");
    assert_eq!(outcome(&rig.send(&wrong("01")).await).0, "gone");
    assert_eq!(outcome(&rig.send(&wrong("../../x")).await).0, "gone");
    assert_eq!(rig.received().len(), 3);
}

#[tokio::test]
async fn a_channel_that_is_misconfigured_pauses() {
    let rig = rig(|_| Some(reply(403, "InvalidProviderToken"))).await;
    assert_eq!(outcome(&rig.send(&device()).await).0, "misconfigured");
    assert_eq!(outcome(&rig.send(&device()).await), ("later", Some(300)));
    assert_eq!(rig.received().len(), 1);
}

#[tokio::test]
async fn the_topic_of_another_team_pauses_nothing() {
    let rig = rig(|it| match it.header("apns-topic") {
        "com.example.app" => Some(MockProviderReply::status(200)),
        _ => Some(reply(403, "InvalidProviderToken")),
    });
    let rig = rig.await;
    let foreign = Address::Apns { token: "01".to_owned(), topic: "org.other".to_owned() };
    for (to, expected) in [(device(), "sent"), (foreign, "refused"), (device(), "sent")] {
        assert_eq!(outcome(&rig.send(&to).await).0, expected);
    }
}
