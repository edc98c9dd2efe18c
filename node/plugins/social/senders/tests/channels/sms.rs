//! Text messages through a webhook on this machine.

use senders::sink::{MockProviderReply, MockProviderRequest};
use serde_json::json;
use social::notifications::api::Address;

use crate::rig::{Rig, file, outcome, read_by_others};

const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwbXk4dGhpcw==";

async fn rig(
    answer: impl Fn(&MockProviderRequest) -> Option<MockProviderReply> + Send + Sync + 'static,
) -> Rig {
    Rig::start(answer, |sink, mut settings| {
        settings.sms_url = sink.url() + "/sms";
        settings.sms_secret_file = file(SECRET);
        settings
    })
    .await
}

fn phone() -> Address {
    Address::Phone { number: "+49301234567".to_owned() }
}

#[tokio::test]
async fn the_webhook_gets_signed_messages() {
    let rig = rig(|_| Some(MockProviderReply::status(204))).await;
    for _ in 0..2 {
        assert_eq!(outcome(&rig.send(&phone()).await), ("sent", None));
    }
    let [first, second] = &rig.received()[..] else { panic!("two requests") };
    assert_eq!(first.header("webhook-id"), second.header("webhook-id"));
    let Some(read) = read_by_others("webhook.py", first, SECRET.into()).await else { return };
    let text = "Ann follows you: Say hello – or not https://roost.example/u/ann";
    assert_eq!(read["data"], json!({ "to": "+49301234567", "text": text }));
}

#[tokio::test]
async fn each_answer_has_its_consequence() {
    let cases = [
        (200, "sent"),
        (302, "misconfigured"),
        (400, "refused"),
        (401, "misconfigured"),
        (404, "misconfigured"),
        (422, "gone"),
        (429, "later"),
        (500, "later"),
    ];
    for (status, expected) in cases {
        let rig = rig(move |_| Some(MockProviderReply::status(status))).await;
        assert_eq!(outcome(&rig.send(&phone()).await).0, expected, "{status}");
    }
}
