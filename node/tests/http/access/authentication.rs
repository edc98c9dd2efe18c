//! Applications with the core alone: without users, with their own authentication, and with accounts.
//!
//! Covers: `authentication`, `gateway`, `operator`.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use config::Config;
use data_encoding::BASE64URL_NOPAD;
use futures::future::join_all;
use jwt::SigningKey;
use rig::{Rig, ask, quick};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use roost::auth::{AuthError, Authentication, Jwt, User};
use roost::route::Of;
use roost::{App, Context, Id, Method, Route, Service, actor, data};
use serde_json::{Value, json};
use testkit::{MockSite, folder, matching, until};

use crate::socket::Socket;

const SECRET: &str = "a secret of more than thirty-two bytes";

/// Close codes of a socket.
const EXPIRED: u16 = 3005;
const INVALID: u16 = 3500;

#[data]
#[derive(Default)]
struct Guest {
    visits: u32,
}

/// Counts a visit, and replies with the visitor.
#[data]
struct Visit {}

#[actor("hotel.guest", key = Id)]
impl Guest {
    #[command(1)]
    fn visit(&mut self, _: Visit, cx: &mut Context<'_, Self>) -> Id {
        self.visits += 1;
        cx.key()
    }
}

async fn start(app: App) -> Rig {
    let visit = Route::command::<Visit>(Method::Post, "/visits", Of::Caller);
    let app = app.service(Service::new("hotel").entity::<Guest>().route(visit));
    Rig::of(&Config { settings: BTreeMap::new(), ..quick() }, app).await
}

/// The id of the caller, or the code of the problem.
async fn visit(rig: &Rig, token: &str) -> Value {
    let answer = rig.send(ask("POST /visits").token(token).json("{}")).await;
    if answer.status == 200 { answer.json() } else { answer.code().into() }
}

fn id_of(name: &str) -> String {
    User::new(name).id().to_string()
}

#[tokio::test]
async fn the_core_serves_operators_and_nobody_registers() {
    let rig = start(App::new("hotel")).await;
    let registration =
        ask("POST /v2/accounts").json(r#"{"handle":"ann","password":"correct horse"}"#);
    assert_eq!(rig.send(registration).await.code(), "not_found");
    assert_eq!(rig.send(ask("GET /v2/site")).await.field("registration"), "closed");
    assert_eq!(visit(&rig, "anything").await, "token_invalid");
    let anonymous = rig.send(ask("POST /visits").json("{}")).await;
    assert!(anonymous.field("detail").contains(".authenticate("), "{anonymous:?}");
    let docs = rig.send(ask("GET /docs")).await;
    assert!(docs.text().contains("POST   /visits"), "{docs:?}");
    let console = rig.send(ask("GET /console/entities")).await;
    assert!(console.text().contains("/console/plain.js"), "{console:?}");
    assert_eq!(rig.send(ask("GET /console/plain.js")).await.status, 200);

    // A route that waits for a missing service or part answers with a 5xx.
    let document = rig.send(ask("GET /openapi.json")).await.json();
    let mut served = Vec::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        if methods["get"].is_object() && !path.contains('{') && !path.starts_with("/connection") {
            let answer = rig.send(ask(&format!("GET {path}")).token(&rig.operator)).await;
            assert!(answer.status < 500, "{path}: {answer:?}");
            served.extend(path.rsplit('/').next().filter(|_| answer.status == 200));
        }
    }
    for name in ["backups", "keys", "limits", "metrics", "nodes", "queues", "readyz", "sagas"] {
        assert!(served.contains(&name), "{name} is not among {served:?}");
    }
    let limits = until("the node has reported its rules", async || {
        let limits = rig.send(ask("GET /v2/operator/limits").token(&rig.operator)).await;
        matching(limits, |it| it.json()["items"][0].is_object())
    })
    .await;
    assert!(!limits.text().contains("/v2/sessions"), "{limits:?}");
    // A drain waits until the node reports that it has no blobs.
    let node = rig.send(ask("GET /v2/operator/nodes/n1").token(&rig.operator)).await;
    assert_eq!(node.json()["blobs"], 0, "{node:?}");
}

#[tokio::test]
async fn a_function_decides_for_requests_and_sockets() {
    static IS_REVOKED: AtomicBool = AtomicBool::new(false);
    let verify = async |token: String| match token.as_str() {
        "old" => Err(AuthError::Expired),
        "down" => Err(AuthError::Unavailable("the database is down".to_owned())),
        "bug" => panic!("a planted bug"),
        _ if IS_REVOKED.load(SeqCst) => Err(AuthError::Invalid),
        name => Ok(User::new(name)),
    };
    let authentication = Authentication::from(verify).cache_for(Duration::from_millis(100));
    let rig = start(App::new("hotel").authenticate(authentication)).await;
    let ann = id_of("ann");
    let cases = [
        ("old", "token_expired"),
        ("down", "not_ready"),
        ("bug", "internal"),
        ("roost_operator_mistyped", "token_invalid"),
        ("ann", ann.as_str()),
    ];
    for (token, expected) in cases {
        assert_eq!(visit(&rig, token).await, expected, "{token}");
    }
    assert_eq!(rig.send(ask("GET /metrics").token("ann")).await.code(), "not_found");
    let cookie = ask("PUT /session").token("a;Path=/b");
    assert_eq!(rig.send(cookie).await.code(), "token_invalid");

    let mut socket = Socket::connected(&rig, "ann").await;
    let reply = socket.rpc(2, "Visit", json!({})).await;
    assert_eq!(reply["rpc"]["data"], ann, "{reply}");
    IS_REVOKED.store(true, SeqCst);
    assert_eq!(socket.ended().await, Some(INVALID));
    assert_eq!(visit(&rig, "ann").await, "token_invalid");
}

#[tokio::test]
async fn accounts_work_beside_a_function_that_is_asked_once() {
    static CALLS: AtomicU32 = AtomicU32::new(0);
    let verify = |token: String| {
        CALLS.fetch_add(1, SeqCst);
        ready(Ok(User::new(token)))
    };
    let rig = start(App::new("hotel").with(roost::accounts()).authenticate(verify)).await;
    let account = rig.register("ann").await;
    assert_eq!(visit(&rig, &account.token).await, account.id);
    for caller in join_all((0..8).map(|_| visit(&rig, "ann"))).await {
        assert_eq!(caller, id_of("ann"));
    }
    assert_eq!(CALLS.load(SeqCst), 1);
}

#[tokio::test]
async fn a_jwt_is_verified_and_its_socket_ends_with_it() {
    let file = folder("jwt-secret").join("secret");
    std::fs::write(&file, format!("{SECRET}\n")).unwrap();
    let rig = start(App::new("hotel").authenticate(Jwt::secret_file(file, "hotel"))).await;
    let now = || rig.client.now().0 / 1_000_000;
    let token = |secret: &str, audience: &str, expiry: u64| {
        let claims = json!({ "sub": "ann", "aud": audience, "exp": expiry });
        SigningKey::hs256(secret.as_bytes()).token(None, &claims)
    };
    let ann = id_of("ann");
    let cases = [
        (token(SECRET, "hotel", now() + 600), ann.as_str()),
        (token(SECRET, "hotel", now() - 1), "token_expired"),
        (token(SECRET, "bank", now() + 600), "token_invalid"),
        (token("another secret", "hotel", now() + 600), "token_invalid"),
        ("a.b.c".to_owned(), "token_invalid"),
    ];
    for (token, expected) in cases {
        assert_eq!(visit(&rig, &token).await, expected, "{token}");
    }
    let mut socket = Socket::connected(&rig, &token(SECRET, "hotel", now() + 4)).await;
    assert_eq!(socket.ended().await, Some(EXPIRED));
}

#[tokio::test]
async fn a_jwt_is_verified_by_the_published_key() {
    let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
    let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
    let pair = EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).unwrap();
    let [x, y] = [1..33, 33..65].map(|it| BASE64URL_NOPAD.encode(&pair.public_key().as_ref()[it]));
    let keys = json!({ "keys": [{ "kty": "EC", "crv": "P-256", "kid": "a", "x": x, "y": y }] });
    let issuer = MockSite::start(81, move |mut request| request.respond(200, "", keys.to_string()));
    let rig = start(App::new("hotel").authenticate(Jwt::jwks(&issuer.url, "login", "hotel"))).await;

    let (key, expiry) = (SigningKey::Es256(pair), rig.client.now().0 / 1_000_000 + 600);
    for (name, expected) in [("login", id_of("ann").as_str()), ("other", "token_invalid")] {
        let claims = json!({ "iss": name, "sub": "ann", "aud": "hotel", "exp": expiry });
        assert_eq!(visit(&rig, &key.token(Some("a"), &claims)).await, expected, "{name}");
    }
}
