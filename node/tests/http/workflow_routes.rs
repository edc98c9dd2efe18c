//! The routes of a workflow, with claims of tokens and an incoming webhook.
//!
//! Covers: `authentication`, `gateway`, `workflows`.

use std::time::Duration;

use config::Config;
use entity::digest::hex;
use rig::{Rig, ask, quick};
use ring::hmac;
use roost::App;
use roost::auth::{AuthError, User, hmac_secret};
use roost::prelude::*;
use roost::workflows::{Cancel, RunError, Show};
use serde_json::{Value, json};
use testkit::folder;

use crate::socket::Socket;

const SECRET: &str = "the secret of the bank";

/// Makes a run outlast the command that starts it.
const PACKING: Duration = Duration::from_millis(100);

/// It cuts the wait of the routes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(6);

#[data]
struct Settled {
    is_paid: bool,
}

refusals! {
    PayError { Declined => 402 "card_declined" "The card is declined." }
    WebhookError { Forged => 403 "signature_invalid" "The signature is wrong." }
}

#[workflow("checkout", key = String, signals(1: Settled), errors(PayError))]
async fn checkout(
    wf: &Flow,
    cents: u64,
    email: String,
    tier: Option<u32>,
) -> Result<String, Problem> {
    wf.sleep(PACKING).await;
    if cents > 0 && !wf.signal::<Settled>().await.is_paid {
        return Err(PayError::Declined.into());
    }
    Ok(format!("{email} {tier:?}"))
}

#[operation(errors(WebhookError, RunError))]
async fn paid(cx: &RequestContext, body: String, signature: Option<String>) -> Result<(), Problem> {
    if !cx.verify_hmac("bank", body.as_bytes(), &signature.unwrap_or_default()).await? {
        return Err(WebhookError::Forged.into());
    }
    cx.call(&body.trim().to_owned(), &Settled { is_paid: true }).await
}

fn service() -> Service {
    let start = |path| Route::start::<Checkout>(path).claim("email", "email").claim("tier", "tier");
    let (order, long) = (Of::Path("order"), Duration::from_hours(1));
    let webhook = Route::operation::<Paid>(Method::Post, "/webhooks/bank");
    Service::new("orders")
        .workflow::<Checkout>()
        .route(start("/orders/{order}").wait(long))
        .route(start("/queued/{order}").named("QueueCheckout"))
        .route(Route::outcome::<Checkout>("/orders/{order}").wait(long).or_operator())
        .route(Route::command::<Settled>(Method::Post, "/orders/{order}/settle", order))
        .route(Route::command::<Cancel<Checkout>>(Method::Post, "/orders/{order}/cancel", order))
        .route(Route::query::<Show<Checkout>>("/orders/{order}/status", order))
        .route(webhook.raw_body("body").header("X-Signature", "signature").anyone())
}

async fn shop(name: &str) -> Rig {
    let file = folder(&format!("workflow-routes-{name}")).join("secret");
    std::fs::write(&file, format!("{SECRET}\n")).expect("the folder exists");
    let verify = async |token: String| match token.as_str() {
        "ann" => Ok(User::new("ann").claim("email", "ann@example.com")),
        "ben" => Ok(User::new("ben").claim("email", "ben@example.com").claim("tier", 2)),
        "cho" => Ok(User::new("cho")),
        _ => Err(AuthError::Invalid),
    };
    let app =
        App::new("shop").service(service()).authenticate(verify).with(hmac_secret("bank", file));
    Rig::of(&Config { settings: [].into(), request_timeout: REQUEST_TIMEOUT, ..quick() }, app).await
}

/// The status of a response with its body, or with the code and the effect of its problem.
async fn send(rig: &Rig, token: &str, line: &str, body: &str) -> (u16, Value) {
    let request = ask(line).token(token);
    let answer = rig.send(if body.is_empty() { request } else { request.json(body) }).await;
    if answer.status < 400 {
        return (answer.status, answer.json());
    }
    (answer.status, json!([answer.code(), answer.field("effect")]))
}

#[tokio::test]
async fn the_outcome_goes_to_the_starter_and_to_operators() {
    let rig = shop("outcome").await;
    let (free, dear) = (r#"{"cents":0}"#, r#"{"cents":5}"#);
    let (result, running) = (json!("ann@example.com None"), json!({ "status": "running" }));
    let cases = [
        ("ann", "POST /orders/a", free, 200, result.clone()),
        ("ann", "POST /queued/a", free, 200, result.clone()),
        ("ann", "GET /orders/a", "", 200, result.clone()),
        (rig.operator.as_str(), "GET /orders/a", "", 200, result),
        ("ben", "GET /orders/a", "", 404, json!(["workflow_unknown", "none"])),
        ("ben", "POST /orders/a", free, 409, json!(["workflow_exists", "none"])),
        ("ben", "POST /orders/b", free, 200, json!("ben@example.com Some(2)")),
        ("cho", "POST /orders/c", free, 403, json!(["claim_missing", "none"])),
        (
            "cho",
            "POST /orders/c",
            r#"{"cents":0,"email":"a"}"#,
            422,
            json!(["unknown_field", "none"]),
        ),
        ("ann", "POST /orders/d", dear, 202, running.clone()),
        ("ann", "POST /orders/d/settle", r#"{"is_paid":false}"#, 204, Value::Null),
        ("ann", "POST /orders/d", dear, 402, json!(["card_declined", "unknown"])),
        ("ann", "POST /queued/e", dear, 202, running),
        ("ann", "POST /orders/e/cancel", r#"{"is_forced":false}"#, 204, Value::Null),
        ("ann", "GET /orders/e", "", 409, json!(["workflow_cancelled", "none"])),
    ];
    for (token, line, body, status, expected) in cases {
        assert_eq!(send(&rig, token, line, body).await, (status, expected), "{line} {body}");
    }
    assert_eq!(rig.send(ask("GET /orders/a")).await.code(), "unauthenticated");
    let (_, shown) = send(&rig, "ann", "GET /orders/d/status?cursor=0", "").await;
    assert_eq!(shown["problem"]["code"], "card_declined", "{shown}");

    let mut socket = Socket::connected(&rig, "ben").await;
    let reply = socket.rpc(2, "Checkout", json!({ "order": "f", "cents": 0 })).await;
    assert_eq!(reply["rpc"]["data"], "ben@example.com Some(2)", "{reply}");
    let reply = socket.rpc(3, "Checkout", json!({ "order": "g", "cents": 0, "tier": 9 })).await;
    assert_eq!(reply["error"]["code"], 422, "{reply}");
    let reply = socket.rpc(4, "Paid", json!({})).await;
    assert_eq!(reply["error"]["code"], 421, "{reply}");
}

#[tokio::test]
async fn a_signed_webhook_ends_a_run_and_a_repeated_start_gets_the_result() {
    let rig = shop("webhook").await;
    let start = || ask("POST /queued/a").token("ann").key("first").json(r#"{"cents":5}"#);
    assert_eq!(rig.send(start()).await.status, 202);

    let key = hmac::Key::new(hmac::HMAC_SHA256, SECRET.as_bytes());
    let signature = format!("X-Signature: {}", hex(hmac::sign(&key, b" a\n").as_ref()));
    let webhook =
        |body: &str| ask("POST /webhooks/bank").header("Content-Type: text/plain").bytes(body);
    assert_eq!(rig.send(webhook(" a\n")).await.code(), "signature_invalid");
    assert_eq!(rig.send(webhook("a").header(signature.clone())).await.code(), "signature_invalid");
    assert_eq!(rig.send(webhook(" a\n").header(signature)).await.status, 204);

    assert_eq!(send(&rig, "ann", "GET /orders/a", "").await.0, 200);
    assert_eq!(rig.send(start()).await.json(), "ann@example.com None");
}

#[tokio::test]
async fn the_document_describes_the_routes() {
    let rig = shop("document").await;
    let paths = rig.send(ask("GET /openapi.json")).await.json()["paths"].take();
    let start = &paths["/orders/{order}"]["post"];
    let names = [
        (start, "Checkout"),
        (&paths["/orders/{order}"]["get"], "CheckoutResult"),
        (&paths["/orders/{order}/settle"]["post"], "Settled"),
        (&paths["/orders/{order}/cancel"]["post"], "CancelCheckout"),
        (&paths["/orders/{order}/status"]["get"], "ShowCheckout"),
    ];
    for (operation, name) in names {
        assert_eq!(operation["operationId"], name);
    }
    assert!(start["responses"]["202"].is_object(), "{start}");
    assert_eq!(start["x-problems"]["402"]["card_declined"], "unknown");
    assert_eq!(start["x-problems"]["424"]["activity_failed"], "unknown");
    assert_eq!(start["x-problems"]["409"]["workflow_timeout"], "unknown");
    let body = start["requestBody"].to_string();
    assert!(body.contains("cents") && !body.contains("email"), "{body}");
}
