//! FCM against a service on this machine that answers as Google's documentation says.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ring::signature::{KeyPair, RSA_PKCS1_2048_8192_SHA256, RsaKeyPair, UnparsedPublicKey};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject;
use senders::sink::{MockProviderReply, MockProviderRequest};
use serde_json::{Value, json};
use social::notifications::api::Address;

use crate::rig::{Rig, file, outcome};

/// A key that was made for this test.
const ACCOUNT: &str = include_str!("service-account.json");

async fn rig(
    answer: impl Fn(&MockProviderRequest) -> Option<MockProviderReply> + Send + Sync + 'static,
) -> Rig {
    let answer = move |request: &MockProviderRequest| {
        if request.path != "/token" {
            return answer(request);
        }
        let body = json!({ "access_token": "granted", "expires_in": 3_599 }).to_string();
        Some(MockProviderReply { body, ..MockProviderReply::status(200) })
    };
    Rig::start(answer, |sink, mut settings| {
        settings.fcm_url = sink.url();
        settings.fcm_key_file = file(&ACCOUNT.replace("SINK", &sink.url()));
        settings
    })
    .await
}

fn app() -> Address {
    Address::Fcm { token: "app".to_owned() }
}

/// The claims of the assertion in a form, if the key of the account has signed them.
fn claims(form: &[u8]) -> Value {
    let form = std::str::from_utf8(form).expect("well-formed");
    let (signed, signature) = form
        .split_once("assertion=")
        .expect("well-formed")
        .1
        .rsplit_once('.')
        .expect("well-formed");
    let account: Value = serde_json::from_str(ACCOUNT).expect("well-formed");
    let pem = account["private_key"].as_str().expect("well-formed").as_bytes();
    let der = PrivatePkcs8KeyDer::from_pem_slice(pem).expect("well-formed");
    let key = RsaKeyPair::from_pkcs8(der.secret_pkcs8_der()).expect("well-formed");
    let key = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, key.public_key().as_ref());
    let decoded = |text: &str| BASE64_URL_SAFE_NO_PAD.decode(text).expect("well-formed");
    key.verify(signed.as_bytes(), &decoded(signature)).expect("well-formed");
    serde_json::from_slice(&decoded(signed.split_once('.').expect("well-formed").1))
        .expect("well-formed")
}

#[tokio::test]
async fn an_app_gets_what_google_expects() {
    let rig = rig(|_| Some(MockProviderReply::status(200))).await;
    let app = app();
    let sent = futures::future::join_all((0..8).map(|_| rig.send(&app))).await;
    assert!(sent.iter().all(|it| outcome(it).0 == "sent"), "{sent:?}");
    let (tokens, messages): (Vec<_>, Vec<_>) =
        rig.received().into_iter().partition(|it| it.path == "/token");
    assert_eq!((tokens.len(), messages.len()), (1, 8), "one access token serves all");
    let claims = claims(&tokens[0].body);
    assert_eq!(claims["iss"], "push@roost-test.example");
    assert_eq!(claims["aud"], "https://oauth2.googleapis.com/token");
    assert_eq!(
        claims["exp"].as_u64().expect("well-formed") - claims["iat"].as_u64().expect("well-formed"),
        3_600
    );

    let message = &messages[0];
    assert_eq!(message.path, "/v1/projects/roost-test/messages:send");
    assert_eq!(message.header("authorization"), "Bearer granted");
    let body: Value = serde_json::from_slice(&message.body).expect("well-formed");
    let body = &body["message"];
    assert_eq!(body["token"], "app");
    assert_eq!(
        body["notification"],
        json!({ "title": "Ann follows you", "body": "Say hello – or not" })
    );
    assert_eq!(
        body["data"],
        json!({ "link": "https://roost.example/u/ann", "notification": "01J" })
    );
    assert_eq!(body["android"]["priority"], "high");
}

#[tokio::test]
async fn each_error_has_its_consequence() {
    let cases = [
        (404, "UNREGISTERED", "gone", 1),
        (400, "INVALID_ARGUMENT", "gone", 1),
        (400, "", "refused", 1),
        (403, "", "misconfigured", 1),
        (403, "SENDER_ID_MISMATCH", "refused", 1),
        (401, "THIRD_PARTY_AUTH_ERROR", "refused", 1),
        // The access token has ended early: another one is fetched.
        (401, "", "misconfigured", 2),
        (429, "QUOTA_EXCEEDED", "later", 1),
        (500, "INTERNAL", "later", 1),
        (503, "UNAVAILABLE", "later", 1),
    ];
    for (status, code, expected, count) in cases {
        let rig = rig(move |_| {
            let body = json!({ "error": { "details": [{ "errorCode": code }] } }).to_string();
            Some(MockProviderReply { body, ..MockProviderReply::status(status) })
        });
        let rig = rig.await;
        let sent = rig.send(&app()).await;
        let messages = rig.received().into_iter().filter(|it| it.path != "/token").count();
        assert_eq!((outcome(&sent).0, messages), (expected, count), "{code}: {sent:?}");
    }
}

#[tokio::test]
async fn a_bad_token_stops_nobody_else_and_is_counted() {
    let rig = rig(|request| {
        let body: Value = serde_json::from_slice(&request.body).expect("well-formed");
        let (status, details) = match body["message"]["token"].as_str() {
            Some("foreign") => (403, json!([{ "errorCode": "SENDER_ID_MISMATCH" }])),
            Some("innocent") => {
                let violation = json!({ "fieldViolations": [{ "field": "message.android.ttl" }] });
                (400, json!([{ "errorCode": "INVALID_ARGUMENT" }, violation]))
            }
            _ => (200, json!([])),
        };
        let body = json!({ "error": { "details": details } }).to_string();
        Some(MockProviderReply { body, ..MockProviderReply::status(status) })
    });
    let rig = rig.await;
    // A foreign token is deleted only when the project is known to be the right one.
    let cases = [
        ("foreign", "refused"),
        ("app", "sent"),
        ("foreign", "gone"),
        ("innocent", "refused"),
        ("app", "sent"),
    ];
    for (token, expected) in cases {
        let sent = rig.send(&Address::Fcm { token: token.to_owned() }).await;
        assert_eq!(outcome(&sent).0, expected, "{token}: {sent:?}");
    }
    let count = |result| rig.senders.attempts().with_label_values(&["fcm", result]).get();
    assert_eq!(["sent", "refused", "gone"].map(count), [2, 2, 1]);
}
