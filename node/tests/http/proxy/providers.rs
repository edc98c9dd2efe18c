//! Log-in and registration with stand-ins for public providers.

use rig::{Rig, TestResponse, ask, quick};
use serde_json::{Value, json};
use testkit::{TIMEOUT, curl, folder};

use super::login::post;
use super::programs::Script;

/// The providers, and their settings besides the issuer and the client.
const PROVIDERS: [(&str, &str); 7] = [
    ("apple", "team_id = 'TEAM'\nkey_id = 'KEY'"),
    ("cognito", "scope = 'openid email'"),
    ("google", "tenants = ['example.org']\nnative_client_ids = ['app']"),
    ("kakao", ""),
    ("keycloak", ""),
    ("microsoft", "tenants = ['a', 'b']"),
    ("okta", ""),
];

struct Site {
    rig: Rig,
    script: Script,
}

impl Site {
    async fn start(registration: &str) -> Option<Self> {
        let mut script = Script::start("providers.mjs")?;
        let given = script.ask(json!({ "run": "settings" })).await;
        let port = given["issuers"]["google"].as_str().and_then(|it| it.rsplit(':').next());
        let keys = folder(&format!("provider-{}", port.expect("it is a URL")));
        let file = keys.join("apple.p8");
        std::fs::write(&file, given["key"].as_str().expect("it is PEM")).expect("there is room");
        let signed = format!("key_file = '{}'", file.display());
        let mut config = quick().with("site", "registration", registration);
        for (name, more) in PROVIDERS {
            let secret = if name == "apple" { signed.as_str() } else { "client_secret = 'secret'" };
            let issuer = &given["issuers"][name];
            let table =
                format!("name = '{name}'\nissuer = {issuer}\nclient_id = 'site'\n{secret}\n{more}");
            config = config.with_table("login_providers", &table);
        }
        let rig = Rig::start(&config).await;
        std::fs::remove_dir_all(keys).expect("the node has read the key");
        Some(Self { rig, script })
    }

    /// The ticket for an ID token with these claims, or the code of the error.
    async fn visit(&mut self, name: &str, claims: Value) -> String {
        let order =
            json!({ "run": "visit", "site": self.rig.url(), "name": name, "claims": claims });
        self.script.ask(order).await.as_str().expect("it is a text").to_owned()
    }

    /// Visits a provider, and posts with its ticket.
    async fn post(
        &mut self,
        name: &str,
        path: &str,
        token: Option<&str>,
        body: Value,
    ) -> TestResponse {
        let ticket = self.visit(name, json!({})).await;
        assert!(ticket.contains('.'), "{name}: {ticket}");
        post(&self.rig, path, &ticket, token, body).await
    }

    async fn join(&mut self, name: &str) -> TestResponse {
        self.post(name, "accounts", None, json!({ "handle": format!("at_{name}") })).await
    }

    async fn log_in(&mut self, name: &str) -> TestResponse {
        self.post(name, "identity-sessions", None, json!({})).await
    }

    async fn unlink_first(&self, token: &str) -> TestResponse {
        let list = self.rig.send(ask("GET /v2/me/identities").token(token)).await.json();
        let identity = list["items"][0]["identity"].as_str().expect("one is linked");
        self.rig.send(ask(&format!("DELETE /v2/me/identities/{identity}")).token(token)).await
    }

    async fn has_password(&self, token: &str) -> bool {
        self.rig.send(ask("GET /v2/me/password").token(token)).await.json()["has_password"] == true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_provider_registers_and_logs_in_across_a_key_rotation() {
    let Some(mut site) = Site::start("open").await else { return };
    for (name, _) in PROVIDERS {
        let user = site.join(name).await.field("user");
        site.script.ask(json!({ "run": "rotate" })).await;
        assert_eq!(site.log_in(name).await.field("user"), user, "{name}");
        assert_eq!(site.join(name).await.code(), "identity_taken", "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_of_other_tenants_and_clients_are_refused() {
    let Some(mut site) = Site::start("open").await else { return };
    assert_eq!(site.join("microsoft").await.status, 201);
    let namesake = site.visit("microsoft", json!({ "tid": "b" })).await;
    let answer = post(&site.rig, "identity-sessions", &namesake, None, json!({})).await;
    assert_eq!(answer.code(), "identity_unlinked");

    let given = site.script.ask(json!({ "run": "settings" })).await;
    let of_b = given["issuers"]["microsoft"].as_str().unwrap().replace("common", "b");
    for (name, claims) in [
        ("microsoft", json!({ "tid": "c" })),
        ("microsoft", json!({ "tid": "a", "iss": of_b })),
        ("google", json!({ "hd": null })),
        ("google", json!({ "azp": "other" })),
        ("keycloak", json!({ "iss": given["issuers"]["okta"] })),
        ("okta", json!({ "nonce": "other" })),
    ] {
        assert_eq!(site.visit(name, claims.clone()).await, "provider_failed", "{claims}");
    }
    site.script.ask(json!({ "run": "rotate", "issuer": "/a/v2.0" })).await;
    assert_eq!(site.visit("microsoft", json!({ "tid": "b" })).await, "provider_failed");
    assert_eq!(site.log_in("microsoft").await.status, 201);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_without_a_password_confirms_at_its_provider_and_keeps_a_way_in() {
    let Some(mut site) = Site::start("open").await else { return };
    let token = site.join("kakao").await.field("token");
    let (own, path) = (Some(token.as_str()), "me/temporary-password");
    assert_eq!(site.post("okta", path, own, json!({})).await.code(), "identity_foreign");
    let old = site.post("kakao", path, own, json!({})).await.field("password");
    let password = site.post("kakao", path, own, json!({})).await.field("password");
    assert!(!site.has_password(&token).await);
    assert_eq!(site.unlink_first(&token).await.code(), "identity_last");

    let link = site.post("okta", "me/identities", own, json!({ "password": old })).await;
    assert_eq!(link.code(), "password_wrong");
    let link = site.post("okta", "me/identities", own, json!({ "password": password })).await;
    assert_eq!(link.status, 201);
    assert_eq!(site.unlink_first(&token).await.status, 204);
    assert_eq!(site.unlink_first(&token).await.code(), "identity_last");

    let body = json!({ "old": password, "new": "correct horse", "keep_access_keys": true });
    let change = ask("PUT /v2/me/password").token(&token).json(body.to_string());
    let token = site.rig.send(change).await.field("token");
    assert!(site.has_password(&token).await);
    assert_eq!(site.post("okta", path, Some(&token), json!({})).await.code(), "password_exists");
    assert_eq!(site.unlink_first(&token).await.status, 204);
}

#[tokio::test(flavor = "multi_thread")]
async fn registration_with_a_provider_follows_the_mode_of_the_site() {
    for (mode, field, joined, logged_in) in [
        ("approval", "standing", "pending", "account_pending"),
        ("closed", "code", "registration_closed", "identity_unlinked"),
        ("invitation", "code", "invitation_required", "identity_unlinked"),
    ] {
        let Some(mut site) = Site::start(mode).await else { return };
        assert_eq!(site.join("okta").await.json()[field], joined);
        assert_eq!(site.log_in("okta").await.code(), logged_in);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_native_app_trades_its_id_token_for_a_ticket() {
    let Some(mut site) = Site::start("open").await else { return };
    for (name, claims, nonce, expected) in [
        ("google", json!({ "azp": "app" }), "n", "set-cookie: roost_identity="),
        (
            "google",
            json!({ "aud": "app", "azp": "app", "sub": "ben" }),
            "n",
            "set-cookie: roost_identity=",
        ),
        ("google", json!({ "azp": "app" }), "n", "identity_token_used"),
        ("google", json!({ "aud": "other" }), "n", "token_invalid"),
        ("google", json!({}), "other", "token_invalid"),
        ("okta", json!({}), "n", "not_found"),
    ] {
        let order = json!({ "run": "native", "name": name, "nonce": "n", "claims": claims });
        let token = site.script.ask(order).await;
        let form = format!("nonce={nonce}&id_token={}", token.as_str().unwrap());
        let url = format!("{}/oidc/{name}/token", site.rig.url());
        let answer = curl(&["--data", &form, &url]).await;
        assert!(answer.contains(expected), "{claims}: {answer}");
    }
    let url = format!("{}/oidc/google/token", site.rig.url());
    let answer = curl(&["--data", "nonce=n", "--header", "Sec-Fetch-Site: cross-site", &url]).await;
    assert!(answer.contains("origin_forbidden"), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_counts_once_and_a_deleted_account_frees_its_identity() {
    let Some(mut site) = Site::start("open").await else { return };
    site.rig.register("ann").await;
    let ticket = site.visit("okta", json!({})).await;
    let refused = post(&site.rig, "accounts", &ticket, None, json!({ "handle": "ann" })).await;
    assert_eq!(refused.code(), "handle_taken");
    let joined = post(&site.rig, "accounts", &ticket, None, json!({ "handle": "ben" })).await;
    let token = joined.field("token");
    let (own, path) = (Some(token.as_str()), "me/temporary-password");
    let again = post(&site.rig, path, &ticket, own, json!({})).await;
    assert_eq!(again.code(), "identity_ticket_invalid");
    let second = site.visit("okta", json!({})).await;
    let password = post(&site.rig, path, &second, own, json!({})).await.field("password");
    let again = post(&site.rig, path, &second, own, json!({})).await;
    assert_eq!(again.code(), "identity_ticket_invalid");

    let deleted = post(&site.rig, "me/deletion", "", own, json!({ "password": password })).await;
    assert_eq!(deleted.status, 204);
    let freed = async { while site.log_in("okta").await.code() != "identity_unlinked" {} };
    tokio::time::timeout(TIMEOUT, freed).await.expect("the identity is unlinked");
    assert_eq!(site.join("okta").await.status, 201);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_registration_with_another_identity_gets_no_session() {
    let Some(mut site) = Site::start("open").await else { return };
    for (name, is_admitted) in [("okta", true), ("kakao", false)] {
        let cookie = format!("Cookie: roost_identity={}", site.visit(name, json!({})).await);
        let request = ask("POST /v2/accounts")
            .header(cookie)
            .header("Idempotency-Key: 0f8c2a6e-5b1d-4e79-a3c4-7d9b6e1f2a58");
        let answer = site.rig.send(request.json(json!({ "handle": "ann" }).to_string())).await;
        assert_eq!(answer.json()["token"].is_string(), is_admitted, "{answer:?}");
    }
    assert_eq!(site.log_in("kakao").await.code(), "identity_unlinked");
    assert_eq!(site.log_in("okta").await.status, 201);
}
