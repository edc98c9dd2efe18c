//! The keys that stores and the warehouse have made work, and can be revoked, before, during and after their move.
//!
//! Covers: `api_keys`, `key-migration`, `migrations`, `redis-port`, `stores`, `warehouse`.

use actors::api_keys::api::{AdoptKeys, DeleteApiKey, KeyringId, ReadAdopted};
use actors::stores::api::{AddStoreKey, CATALOG, FindStore};
use actors::warehouse::api::{ReadWarehouse, WarehouseId};
use entity::Id;
use entity::digest::sha256;
use futures::poll;
use migrations::move_keys;
use rig::stores::{CLOSED, Site};
use rig::{Rig, ask, quick};
use serde_json::{Value, json};
use testkit::until;

use super::keys::{Key, listed, outcome, send};
use super::upgrade::finalize;
use crate::chat::person::NONE;

/// Adds a key to the row of the store `a`.
async fn store_key(rig: &Rig, label: &str, is_read_only: bool) -> Key {
    let (secret, store) = (format!("roostkey_a_{label}"), "a".parse().expect("it is a name"));
    let digest = sha256(secret.as_bytes());
    let add = AddStoreKey { store, label: label.to_owned(), is_read_only, digest };
    Key {
        id: rig.client.context().call(&CATALOG, &add).await.expect("it is added").id.to_string(),
        secret,
    }
}

async fn operate(rig: &Rig, line: &str, body: Value) {
    assert_eq!(outcome(&send(rig, &rig.operator, line, body).await), "ok", "{line}");
}

async fn write(rig: &Rig, key: &Key) -> String {
    let put = ask("PUT /v2/stores/a/keys/k").header(format!("X-Api-Key: {}", key.secret));
    outcome(&rig.send(put.json(r#"{"value": "1"}"#)).await)
}

async fn capture(rig: &Rig, secret: &str) -> String {
    let body = json!({ "api_key": secret, "batch": [] }).to_string();
    outcome(&rig.send(ask("POST /batch/").json(body)).await)
}

/// Adds a key to the store `a`, and puts the keyring back to before the end of the move.
async fn unmoved_key(rig: &Rig, label: &str) -> Key {
    let key = store_key(rig, label, false).await;
    let adopt = AdoptKeys { owner: Id::MIN, keys: Vec::new(), is_last: false };
    rig.client.context().call(&KeyringId::ONLY, &adopt).await.expect("it is not refused");
    until("it works", async || write(rig, &key).await == "ok").await;
    key
}

/// How many keys the store and the warehouse hold.
async fn held_count(rig: &Rig) -> usize {
    let store =
        rig.client.context().ask(&CATALOG, &FindStore("a".parse().expect("it is a name"))).await;
    let view = rig.client.context().ask(&WarehouseId::ONLY, &ReadWarehouse {}).await;
    let settings = view.expect("it answers").settings;
    store.expect("it exists").access_keys.len() + settings.map_or(0, |it| it.capture_keys.len())
}

#[tokio::test]
async fn keys_keep_their_secrets_ids_and_rights_through_the_upgrade() {
    let rig = &Rig::of_previous_release(&quick()).await;
    let warehouse = json!({ "owner": rig.register("lake").await.id, "bucket": "lake" });
    operate(rig, "PUT warehouse", warehouse.clone()).await;
    operate(rig, "POST /v2/stores", json!({ "store": "a" })).await;
    let view = rig.client.context().ask(&WarehouseId::ONLY, &ReadWarehouse {}).await.unwrap();
    let mut settings = view.settings.unwrap();
    settings.capture_keys = vec!["roost_key_one".to_owned(), "roostkey_a_two".to_owned()];
    rig.client.context().call(&WarehouseId::ONLY, &settings).await.unwrap();
    operate(rig, "PUT warehouse", warehouse).await;
    let (writer, reader) = (store_key(rig, "1", false).await, store_key(rig, "2", true).await);
    let (early, plain) = (store_key(rig, "3", false).await, Key::plain(rig, &["all"]).await);
    let captured = async || {
        let mut both = [capture(rig, "roost_key_one").await, capture(rig, "roostkey_a_two").await];
        both.sort();
        both
    };
    until("both capture keys work", async || captured().await == ["ok", "ok"]).await;

    // The ids of capture keys have no time, so they come first.
    let shown = async || {
        let keys = listed(rig).await.into_iter();
        keys.map(|it| json!([it["id"], it["name"], it["scopes"], it["kind"]])).collect::<Vec<_>>()
    };
    let revoke_first = async || {
        let line = format!("DELETE keys/{}", shown().await[0][0].as_str().unwrap());
        operate(rig, &line, NONE).await;
    };
    revoke_first().await;
    early.revoke(rig).await;
    let before = shown().await;
    assert_eq!(before.len(), 4, "{before:?}");
    assert!(before.contains(&json!([reader.id, "2", ["stores:a:read"], "store_key"])));
    assert!(before.contains(&json!([plain.id, "erp", ["api:all"], "api_key"])));
    let check = async || {
        until("one is refused", async || captured().await == ["capture_key_invalid", "ok"]).await;
        until("it is refused", async || write(rig, &early).await == "token_invalid").await;
        assert_eq!([write(rig, &writer).await, write(rig, &reader).await], ["ok", "scope_missing"]);
        assert_eq!(capture(rig, &plain.secret).await, "capture_key_invalid");
        assert_eq!(outcome(&send(rig, &plain.secret, "GET /metrics", NONE).await), "not_found");
        assert_eq!(shown().await, before);
    };
    check().await;
    finalize(rig).await;
    until("the keys are moved", async || held_count(rig).await == 0).await;
    check().await;

    // Settings that were read before the move do not revive a revoked key.
    revoke_first().await;
    rig.client.context().call(&WarehouseId::ONLY, &settings).await.unwrap();
    until("both are refused", async || captured().await == ["capture_key_invalid"; 2]).await;
    operate(rig, "DELETE /v2/stores/a", NONE).await;
    operate(rig, "POST /v2/stores", json!({ "store": "a" })).await;
    until("it opens no later store", async || write(rig, &writer).await == "token_invalid").await;
}

#[tokio::test]
async fn a_move_that_stops_at_any_call_loses_no_key_and_brings_none_back() {
    let (site, _) = Site::with(json!({})).await;
    let rig = &site.rig;
    let read = async || rig.client.context().ask(&KeyringId::ONLY, &ReadAdopted(Id::MIN)).await;
    until("the node's own move has ended", async || read().await.unwrap().is_complete).await;
    for waits in 0..12 {
        let kept = unmoved_key(rig, &format!("kept{waits}")).await;
        let revoked = unmoved_key(rig, &format!("revoked{waits}")).await;
        let mut clients = [site.client(&kept.secret).await, site.client(&revoked.secret).await];
        let (mut moving, mut is_done) = (Box::pin(move_keys(&rig.client)), false);
        for _ in 0..waits {
            is_done = is_done || poll!(&mut moving).is_ready();
            assert_eq!(write(rig, &kept).await, "ok");
        }
        revoked.revoke(rig).await;
        // Every other move continues with what it has read before the revocation. The rest crash.
        if waits % 2 == 1 && !is_done {
            moving.as_mut().await.unwrap();
        }
        drop(moving);
        move_keys(&rig.client).await.unwrap();

        assert_eq!(clients[1].read().await, CLOSED);
        clients[0].check(&[("SET k 1", "OK")]).await;
        assert_eq!((held_count(rig).await, write(rig, &kept).await), (0, "ok".to_owned()));
        assert!(listed(rig).await.iter().all(|it| it["id"] != revoked.id), "{waits}");
    }

    // A restore repeats a revocation in the keyring alone.
    let restored = unmoved_key(rig, "restored").await;
    let delete = DeleteApiKey { id: restored.id.parse().unwrap() };
    rig.client.context().call(&KeyringId::ONLY, &delete).await.unwrap();
    until("it is refused", async || write(rig, &restored).await == "token_invalid").await;
    move_keys(&rig.client).await.unwrap();
    assert_eq!(write(rig, &restored).await, "token_invalid");

    // After the move, the list reads no store.
    let unread = store_key(rig, "unread", false).await;
    assert!(listed(rig).await.iter().all(|it| it["id"] != unread.id));
}
