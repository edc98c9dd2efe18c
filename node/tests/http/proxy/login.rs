//! Log-in with a real `OpenID` provider.

use rig::{Rig, TestResponse, ask, quick};
use serde_json::{Value, json};
use testkit::curl;

use super::programs::Script;

const PASSWORD: &str = "correct horse";
const SECRET: &str = "a secret: with + and %";

/// Goes to the provider and back, as a browser does, and returns the ticket or where the browser is sent.
async fn visit_provider(rig: &Rig) -> String {
    let heads = curl(&[
        "--location",
        "--cookie",
        "",
        "--header",
        "Sec-Fetch-Site: cross-site",
        &format!("{}/oidc/office", rig.url()),
    ])
    .await;
    let last = |start| heads.lines().filter_map(|it| it.strip_prefix(start)).next_back();
    let ticket = last("set-cookie: roost_identity=").and_then(|it| it.split(';').next());
    for path in ["/v1", "/v2"] {
        assert!(ticket.is_none_or(|it| heads.contains(&format!("{it}; Path={path};"))), "{heads}");
    }
    ticket.or(last("location: ")).expect("there is a redirect").to_owned()
}

pub(super) async fn post(
    rig: &Rig,
    path: &str,
    ticket: &str,
    token: Option<&str>,
    body: Value,
) -> TestResponse {
    let request =
        ask(&format!("POST /v2/{path}")).header(format!("Cookie: roost_identity={ticket}"));
    rig.send(token.into_iter().fold(request, rig::TestRequest::token).json(body.to_string())).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_linked_identity_logs_in_once_for_each_visit_of_its_provider() {
    let Some(mut provider) = Script::start("issuer.mjs") else { return };
    let issuer = provider.ask(json!({ "run": "address" })).await;
    let table = format!(
        "name = 'office'\nissuer = {issuer}\nclient_id = 'roost'\nclient_secret = '{SECRET}'"
    );
    let rig = Rig::start(&quick().with_table("login_providers", &table)).await;
    let callback = format!("{}/oidc/office/callback", rig.url());
    provider.ask(json!({ "run": "provider", "callback": callback, "secret": SECRET })).await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);
    let log_in =
        async |ticket: &str| post(&rig, "identity-sessions", ticket, None, json!({})).await;
    let link = async |ticket: &str, token: &str, password: &str| {
        post(&rig, "me/identities", ticket, Some(token), json!({ "password": password })).await
    };

    let ticket = visit_provider(&rig).await;
    assert_eq!(log_in(&ticket).await.code(), "identity_unlinked");
    assert_eq!(link(&ticket, &ann.token, "a wrong one").await.code(), "password_wrong");
    assert_eq!(link(&ticket, &ann.token, PASSWORD).await.field("label"), "ann@example.org");
    let ticket = visit_provider(&rig).await;
    assert_eq!(link(&ticket, &bob.token, PASSWORD).await.code(), "identity_taken");
    assert_eq!(log_in(&format!("{ticket}0")).await.code(), "identity_ticket_invalid");
    let session = log_in(&ticket).await.field("token");
    assert_eq!(rig.send(ask("GET /v2/me").token(&session)).await.field("handle"), "ann");
    assert_eq!(log_in(&ticket).await.code(), "identity_ticket_invalid");

    let deletion = ask("POST /v2/me/deletion").token(&session);
    assert_eq!(
        rig.send(deletion.json(json!({ "password": PASSWORD }).to_string())).await.status,
        204
    );
    assert_eq!(log_in(&visit_provider(&rig).await).await.code(), "identity_unlinked");

    provider.ask(json!({ "run": "user", "name": "" })).await;
    assert_eq!(visit_provider(&rig).await, "/login/provider?error=provider_denied");
    let foreign = rig
        .send(ask("GET /oidc/office/callback?code=a&state=b").header("Cookie: roost_oidc=c"))
        .await;
    assert_eq!(foreign.header("location"), Some("/login/provider?error=provider_state"));
}
