//! A repeat under the same key is harmless, and gets the first answer.
//!
//! Covers: `gateway`.

use cluster::request::{RequestId, ShardResponse};
use config::Config;
use entity::digest::{hex, sha256};
use entity::operation::StepRequest;
use entity::{Caller, Command, Data, EntityAddress, Id, Key, Kind, Release};
use rig::{Count, Probe, Rig, TestRequest, User, ask, quick, rig};
use serde_json::json;

mod refusals;
mod replays;
mod routes;

/// A key that no other caller would choose by chance.
const UUID: &str = "8e03978e-40d5-43e8-bc93-6894a57f9324";

fn count(user: &User, key: &str) -> TestRequest {
    ask("POST /v2/test/count").token(&user.token).key(key).json("{\"what\": \"sheep\"}")
}

#[tokio::test]
async fn a_repeat_gets_the_first_answer() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    for _ in 0..3 {
        let answer = rig.send(count(&alice, "one")).await;
        assert_eq!((answer.status, answer.json()), (200, 1.into()), "{answer:?}");
    }
    assert_eq!(rig.send(count(&alice, "two")).await.json(), 2);
    assert_eq!(rig.count(&alice).await, 2);
}

#[tokio::test]
async fn every_command_of_an_operation_has_its_own_name() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let twice = || ask("POST /v2/test/count-twice").token(&alice.token).json("{\"what\": \"a\"}");
    for _ in 0..2 {
        let answer = rig.send(twice().key("one")).await;
        assert_eq!(answer.json(), json!([1, 2]), "{answer:?}");
    }
    assert_eq!(rig.count(&alice).await, 2);
}

#[tokio::test]
async fn a_repeat_gets_the_same_id_and_secrets() {
    let rig = rig().await;
    let secrets = || ask("POST /v2/test/secrets").json("{}");
    let first = rig.send(secrets().key("one")).await.json();
    assert_eq!(rig.send(secrets().key("one")).await.json(), first);
    assert_ne!(first[1], first[2], "two secrets of one request differ");
    for other in [secrets().key("two"), secrets(), secrets()] {
        let other = rig.send(other).await.json();
        for part in 0..3 {
            assert_ne!(other[part], first[part], "part {part}");
        }
    }
}

#[tokio::test]
async fn a_repeated_registration_yields_a_token_that_works() {
    let rig = rig().await;
    let body = "{\"handle\": \"alice\", \"password\": \"correct horse\"}";
    let register = || ask("POST /v2/accounts").key("one").json(body);
    let first = rig.send(register()).await;
    let second = rig.send(register()).await;
    assert_eq!((second.status, second.json()), (201, first.json()));
    let answer = rig.send(ask("GET /v2/me").token(&second.field("token"))).await;
    assert_eq!(answer.field("handle"), "alice");
}

#[tokio::test]
async fn a_key_is_for_one_request() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    assert_eq!(rig.send(count(&alice, "one")).await.status, 200);
    let others = [
        ask("POST /v2/test/count").json("{\"what\": \"goat\"}"),
        ask("POST /v2/test/count").json("{\"what\":\"sheep\"}"),
        ask("POST /v2/test/count-twice").json("{\"what\": \"sheep\"}"),
        ask("DELETE /v2/posts/00000000000000000000000001"),
    ];
    for other in others {
        let answer = rig.send(other.token(&alice.token).key("one")).await;
        let found = (answer.status, &*answer.code());
        assert_eq!(found, (422, "idempotency_key_reused"), "{answer:?}");
    }
    assert_eq!(rig.count(&alice).await, 1);
}

#[tokio::test]
async fn a_key_is_remembered_wherever_the_request_goes() {
    let rig = rig().await;
    for (handle, expected) in [("alice", 201), ("bob", 422), ("carol", 422), ("alice", 201)] {
        let body = format!("{{\"handle\": \"{handle}\", \"password\": \"correct horse\"}}");
        let answer = rig.send(ask("POST /v2/accounts").key(UUID).json(body)).await;
        assert_eq!(answer.status, expected, "{handle}: {answer:?}");
    }
}

#[tokio::test]
async fn visitors_do_not_share_their_keys() {
    let trusted_proxies = vec!["127.0.0.1".parse().unwrap()];
    let rig = Rig::start(&Config { trusted_proxies, ..quick() }).await;
    for handle in ["alice", "bob"] {
        let body = json!({ "handle": handle, "password": "correct horse" }).to_string();
        let answer = rig.send(ask("POST /v2/accounts").key("1").json(body)).await;
        assert_eq!(answer.status, 201, "{handle}: {answer:?}");
    }
    let secrets = async |key: &str, from: u8| {
        let request =
            ask("POST /v2/test/secrets").header(format!("X-Forwarded-For: 192.0.2.{from}"));
        rig.send(request.key(key).json("{}")).await.json()
    };
    assert_eq!(secrets("1", 1).await, secrets("1", 1).await);
    assert_ne!(secrets("1", 1).await, secrets("1", 2).await, "a stranger");
    assert_eq!(secrets(UUID, 1).await, secrets(UUID, 2).await, "a phone in another network");
}

#[tokio::test]
async fn quotes_make_no_other_key() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    for key in ["one", "\"one\"", "one", "\"one\""] {
        assert_eq!(rig.send(count(&alice, key)).await.json(), 1, "{key}");
    }
    for key in ["\"two\"", "two"] {
        assert_eq!(rig.send(count(&alice, key)).await.json(), 2, "{key}");
    }
    let bulk = |key: &str| {
        let request = ask("POST /v2/test/count").token(&alice.token).key(key);
        request.header("Content-Type: application/x-ndjson").bytes("{\"what\": \"a\"}\n".repeat(2))
    };
    let first = rig.send(bulk("\"all\"")).await;
    let told = ["{\"line\":1,\"reply\":3}", "{\"line\":2,\"reply\":4}"];
    assert!(told.iter().all(|it| first.text().contains(it)), "{first:?}");
    assert_eq!(rig.send(bulk("all")).await.text(), first.text());
    assert_eq!(rig.count(&alice).await, 4);
}

/// Does what the first release does with a request of [`count`] under a key, and keeps the reply under the same name.
async fn count_as_before(rig: &Rig, user: &User, key: &str) {
    count_under(rig, user, key, ["POST", "/v1/test/count", "", "{\"what\": \"sheep\"}"]).await;
}

/// Counts under the first name of a request with this method, path, query string and body, and stores no checkpoint.
async fn count_under(rig: &Rig, user: &User, key: &str, said: [&str; 4]) {
    let account: Id = user.id.parse().expect("an id");
    let said = said.map(str::as_bytes);
    let said = said.map(|it| [&(it.len() as u64).to_be_bytes()[..], it].concat()).concat();
    let (key, fingerprint) = (format!("{}#1", hex(&sha256(key.as_bytes()))), sha256(&said));
    let body = Count { what: "sheep".into(), is_loud: None }.encoded(Release::NEWEST);
    let to = EntityAddress { kind: Probe::TAG, key: account.to_bytes() };
    let name = RequestId::outside(account, key, fingerprint);
    let request = StepRequest { to, tag: Count::TAG, body };
    let answer = rig.client.command(Caller::Account(account), Some(name), request).await;
    assert!(matches!(answer, ShardResponse::Outcome(_)), "{answer:?}");
}

#[tokio::test]
async fn keys_of_an_earlier_release_are_known() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    for (key, counted) in [("one", 1), ("\"two\"", 2)] {
        count_as_before(&rig, &alice, key).await;
        assert_eq!(rig.send(count(&alice, key)).await.json(), counted, "{key}");
        let other = ask("POST /v2/test/count").token(&alice.token).key(key);
        let answer = rig.send(other.json("{\"what\": \"goat\"}")).await;
        assert_eq!(answer.code(), "idempotency_key_reused", "{key}");
    }
    assert_eq!(rig.count(&alice).await, 2);
}

#[tokio::test]
async fn a_slash_behind_the_path_makes_no_other_request() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    for path in ["/v2/test/count", "/v2/test/count/"] {
        let request = ask(&format!("POST {path}")).token(&alice.token).key("one");
        assert_eq!(rig.send(request.json("{\"what\": \"a\"}")).await.json(), 1, "{path}");
    }
}

#[tokio::test]
async fn keys_belong_to_their_account() {
    let rig = rig().await;
    let (alice, bob) = (rig.register("alice").await, rig.register("bob").await);
    assert_eq!(rig.send(count(&alice, "one")).await.json(), 1);
    assert_eq!(rig.send(count(&bob, "one")).await.json(), 1);
    assert_eq!((rig.count(&alice).await, rig.count(&bob).await), (1, 1));
}

#[tokio::test]
async fn twins_at_the_same_time_have_one_effect() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let mut twins = tokio::task::JoinSet::new();
    for _ in 0..50 {
        let (request, address) = (count(&alice, "one"), rig.address);
        twins.spawn(async move { request.send(address).await });
    }
    for answer in twins.join_all().await {
        assert_eq!((answer.status, answer.json()), (200, 1.into()), "{answer:?}");
    }
    assert_eq!(rig.count(&alice).await, 1);
}

#[tokio::test]
async fn reading_needs_no_key() {
    let rig = rig().await;
    let answer = rig.send(ask("GET /v2/test/echo/1").key("a b")).await;
    assert_eq!(answer.status, 200, "{answer:?}");
}
