//! The mail address of an account and the reset of its password, with a real mail server.
//!
//! Covers: `accounts`, `notifications`, `senders`, `web-app`.

use std::process::Stdio;

use actors::accounts::api::Standing;
use rig::{Rig, TestResponse, User, quick, rig};
use serde_json::{Value, json};
use testkit::{ROOT, TIMEOUT, browse, tool};
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

use crate::accounts::second_factor::App;
use crate::accounts::sessions::{answered, log_in, send};
use crate::accounts::standing::{problem, set};
use crate::objects::create_key;
use crate::posts::{becomes, done, get, refused};

const ADDRESS: &str = "/v2/me/mail-address";
const SUPPORT: &str = "/v2/notifications/mail";
const TARGETS: &str = "/v2/me/notifications/targets";

/// A node with a mail server.
struct Site {
    rig: Rig,
    mails: Lines<BufReader<ChildStdout>>,
    _server: Child,
}

impl Site {
    /// None where there is no mail server.
    async fn start() -> Option<Self> {
        let script = "plugins/social/senders/tests/channels/clients/mail_server.py";
        let mut command = Command::new(tool("ROOST_TEST_SENDERS_PYTHON")?);
        command.arg(format!("{ROOT}/node/{script}"));
        command.kill_on_drop(true).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut server = command.spawn().expect("it can be started");
        let mut mails = BufReader::new(server.stdout.take().expect("it is piped")).lines();
        let port = mails.next_line().await.expect("text").expect("it prints its port");
        let config = quick()
            .with("notifications", "public_url", "https://roost.example")
            .with("notifications", "mail_from", "no-reply@roost.example")
            .with("notifications", "mail_relay", format!("smtp://127.0.0.1:{port}"));
        Some(Self { rig: Rig::start(&config).await, mails, _server: server })
    }

    async fn next_mail(&mut self) -> Value {
        let line = timeout(TIMEOUT, self.mails.next_line()).await.expect("a mail comes");
        serde_json::from_str(&line.expect("text").expect("it runs")).expect("JSON")
    }

    /// Registers a user with a mail address.
    async fn register(&mut self, handle: &str, address: &str) -> User {
        let user = self.rig.register(handle).await;
        let body = json!({ "address": { "mail": { "address": address } } });
        let added = send(&self.rig, &format!("POST {TARGETS}"), &user.token, &body).await;
        let (target, mail) = (added.field("target"), self.next_mail().await);
        let subject = mail["headers"]["subject"].as_str().expect("text");
        let (rig, put) = (&self.rig, format!("PUT {ADDRESS}"));
        let with = |password: &str| json!({ "target": target, "password": password });
        let early = refused(rig, &user, &put, &with("correct horse")).await;
        assert_eq!(early, (409, "mail_address_unconfirmed".into()));

        let code = json!({ "code": subject.strip_prefix("Your code: ").expect(subject) });
        done(rig, &user, &format!("POST {TARGETS}/{target}/code"), &code).await;
        assert_eq!(refused(rig, &user, &put, &with("wrong horse")).await.1, "password_wrong");
        done(rig, &user, &put, &with("correct horse")).await;
        // The address of the account does not depend on notifications.
        done(rig, &user, &format!("DELETE {TARGETS}/{target}"), &Value::Null).await;
        let expected = json!({ "address": address, "is_mail_configured": true });
        assert_eq!(get(rig, &user, ADDRESS).await, expected);
        let expected = json!({ "sends_notifications": true, "sends_reset_links": true });
        assert_eq!(get(rig, &user, SUPPORT).await, expected);
        user
    }

    async fn request(&self, account: &str) {
        let answer =
            send(&self.rig, "POST /v2/reset-links", "", &json!({ "account": account })).await;
        assert_eq!((answer.status, answer.text()), (204, ""), "{account}");
    }

    /// The token in the next mail, which has to be for this account.
    async fn token(&mut self, handle: &str, address: &str) -> String {
        let mail = self.next_mail().await;
        assert_eq!(mail["to"], json!([address]));
        assert_eq!(mail["headers"]["subject"], format!("Set a new password for {handle}"));
        let text = mail["parts"]["text/plain"].as_str().expect("text");
        text.split_once("https://roost.example/reset-password#").expect(text).1.trim().to_owned()
    }

    async fn redeem(&self, token: &str, password: &str) -> TestResponse {
        let body = json!({ "token": token, "password": password });
        send(&self.rig, "POST /v2/reset-links/redemption", "", &body).await
    }
}

#[tokio::test]
async fn a_link_sets_a_password_once_and_leaves_the_second_factor_on() {
    let Some(mut site) = Site::start().await else { return };
    let ann = site.register("ann", "Ann@example.org").await;
    let bob = site.rig.register("bob").await;
    create_key(&site.rig, &ann.token, json!({})).await;
    let (_, codes) = App::turn_on(&site.rig, &ann).await;

    for account in ["nobody", "bob", "bob@example.org", "", "@Ann"] {
        site.request(account).await;
    }
    let first = site.token("ann", "Ann@example.org").await;
    site.request(" ann@EXAMPLE.org ").await;
    let second = site.token("ann", "Ann@example.org").await;

    let invalid = (401, "reset_link_invalid".to_owned());
    for wrong in [first.replace(&ann.id, &bob.id), format!("{}{}", ann.id, "0".repeat(64))] {
        assert_eq!(problem(&site.redeem(&wrong, "battery staple").await), invalid);
    }
    assert_eq!(site.redeem(&first[1..], "battery staple").await.code(), "invalid_input");
    assert_eq!(site.redeem(&first, "short").await.code(), "password_size");
    assert_eq!(site.redeem(&first, "battery staple").await.status, 204);
    for used in [first, second] {
        assert_eq!(problem(&site.redeem(&used, "third time").await), invalid);
    }

    let rig = &site.rig;
    answered(rig, "GET /v2/me", &ann.token, 401).await;
    assert_eq!(log_in(rig, "ann", "correct horse").await.code(), "credentials_wrong");
    assert_eq!(log_in(rig, "ann", "battery staple").await.code(), "second_factor_required");
    let body = json!({ "handle": "ann", "password": "battery staple", "code": codes[0] });
    let ann = User { token: send(rig, "POST /v2/sessions", "", &body).await.field("token"), ..ann };
    becomes(rig, &ann, "/v2/me/access-keys", ("/items", json!([]))).await;
}

#[tokio::test]
async fn links_end_with_their_address() {
    let Some(mut site) = Site::start().await else { return };
    let ann = site.register("ann", "home@example.org").await;
    site.register("bob", "home@example.org").await;
    site.request("ann").await;
    let token = site.token("ann", "home@example.org").await;

    let remove = format!("POST {ADDRESS}/removal");
    let wrong = refused(&site.rig, &ann, &remove, &json!({ "password": "wrong horse" })).await;
    assert_eq!(wrong.1, "password_wrong");
    done(&site.rig, &ann, &remove, &json!({ "password": "correct horse" })).await;
    assert_eq!(site.redeem(&token, "battery staple").await.code(), "reset_link_invalid");
    site.request("home@example.org").await;
    site.token("bob", "home@example.org").await;
}

#[tokio::test]
async fn a_suspension_voids_links() {
    let Some(mut site) = Site::start().await else { return };
    let ann = site.register("ann", "ann@example.org").await;
    site.request("ann").await;
    let token = site.token("ann", "ann@example.org").await;
    set(&site.rig, &ann, Standing::Suspended).await;
    assert_eq!(site.redeem(&token, "battery staple").await.code(), "reset_link_invalid");
}

#[tokio::test]
async fn a_browser_opens_a_link_and_sets_up_a_second_factor() {
    let Some(mut site) = Site::start().await else { return };
    site.register("ann", "ann@example.org").await;
    site.request("ann").await;
    let token = site.token("ann", "ann@example.org").await;
    let Some(told) = browse("security.mjs", &[&site.rig.url(), &token]).await else { return };
    let expected = json!({
        "address": "ann@example.org",
        "recoveryCodes": 10,
        "refused": "This code is wrong or was used already.",
        "errors": [],
    });
    assert_eq!(told, expected);
}

#[tokio::test]
async fn a_site_without_a_mail_server_says_so() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let missing = (409, "mail_not_configured".to_owned());
    for account in ["ann", "nobody", "ann@example.org"] {
        let answer = send(&rig, "POST /v2/reset-links", "", &json!({ "account": account })).await;
        assert_eq!(problem(&answer), missing, "{account}");
    }
    let put = json!({ "target": ann.id, "password": "correct horse" });
    assert_eq!(refused(&rig, &ann, &format!("PUT {ADDRESS}"), &put).await, missing);
    let expected = json!({ "address": null, "is_mail_configured": false });
    assert_eq!(get(&rig, &ann, ADDRESS).await, expected);
    let expected = json!({ "sends_notifications": false, "sends_reset_links": false });
    assert_eq!(get(&rig, &ann, SUPPORT).await, expected);
    rig.stop().await;
}
