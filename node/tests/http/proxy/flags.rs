//! Feature flags, as `OpenFeature`'s SDK evaluates them.

use rig::{ask, rig};
use serde_json::json;

use super::programs::{Script, manage};

#[tokio::test]
async fn the_sdk_gets_values_reasons_and_errors() {
    let Some(mut sdk) = Script::start("flags.mjs") else { return };
    let rig = rig().await;
    let rules = json!([{ "variant": "on", "when": [{ "attribute": "plan", "one_of": ["pro"] }] }]);
    manage(
        &rig,
        "PUT",
        "flags/dark",
        json!({ "default_variant": "off", "rules": rules, "is_public": true }),
    )
    .await;
    let variants = json!([{ "name": "a", "value": { "size": 1.5, "name": "새" } }]);
    manage(&rig, "PUT", "flags/ui.layout", json!({ "default_variant": "a", "variants": variants }))
        .await;
    let key = manage(&rig, "POST", "keys", json!({ "name": "web", "scopes": ["api:flags"] })).await;
    let (keyed, none) = (json!([["X-API-Key", key.field("secret")]]), json!([]));
    for (headers, kind, key, plan, expected) in [
        (&none, "Boolean", "dark", "pro", json!([true, "TARGETING_MATCH"])),
        (&none, "Boolean", "dark", "free", json!([false, "DEFAULT"])),
        (&keyed, "Object", "ui.layout", "", json!([variants[0]["value"], "STATIC"])),
        (&none, "String", "ui.layout", "", json!(["none", "FLAG_NOT_FOUND"])),
        (&keyed, "String", "dark", "", json!(["none", "TYPE_MISMATCH"])),
    ] {
        let fallback = match kind {
            "Boolean" => json!(false),
            "Object" => json!({}),
            _ => json!("none"),
        };
        let context = json!({ "targetingKey": "ann", "plan": plan });
        let question = json!({ "baseUrl": rig.url(), "headers": headers, "type": kind, "key": key, "fallback": fallback, "context": context });
        assert_eq!(sdk.ask(question).await, expected, "{key}");
    }

    let all = || ask("POST /ofrep/v1/evaluate/flags");
    let public = rig.send(all().json("{}")).await;
    assert_eq!(
        public.json(),
        json!({ "flags": [{ "key": "dark", "value": false, "variant": "off", "reason": "DEFAULT" }] })
    );
    let again = all().header(format!("If-None-Match: {}", public.header("etag").unwrap()));
    assert_eq!(rig.send(again.json("{}")).await.status, 304);
    assert_eq!(
        rig.send(all().json(r#"{"context": 1}"#)).await.field("errorCode"),
        "INVALID_CONTEXT"
    );
    assert_eq!(rig.send(all().header("X-Api-Key: a").json("{}")).await.code(), "api_key_invalid");
}

#[tokio::test]
async fn targeting_has_the_results_and_buckets_of_flagd() {
    let Some(mut flagd) = Script::start("flagd.mjs") else { return };
    let rig = rig().await;
    assert_eq!(flagd.ask(json!({ "baseUrl": rig.url(), "token": rig.operator })).await, json!([]));
}
