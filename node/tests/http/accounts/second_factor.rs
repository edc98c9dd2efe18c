//! The second factor over HTTP: set-up, log-in, recovery codes, and removal.
//!
//! Covers: `accounts`.

use actors::accounts::second_factor::{TotpKey, step};
use data_encoding::BASE32_NOPAD;
use rig::{Rig, TestResponse, User, ask, rig};
use serde_json::{Value, json};

use crate::accounts::sessions::{log_in, send};
use crate::accounts::standing::problem;
use crate::posts::{done, get, refused};

const FACTOR: &str = "/v2/me/second-factor";

/// An authenticator app.
pub(crate) struct App {
    key: TotpKey,
    /// The time step of the next code.
    step: u64,
}

impl App {
    async fn set_up(rig: &Rig, user: &User) -> Self {
        let body = json!({ "password": "correct horse", "issuer": "example.org" });
        let made = send(rig, &format!("POST {FACTOR}"), &user.token, &body).await;
        assert_eq!(made.status, 201, "{made:?}");
        let secret = made.field("secret");
        assert!(made.field("uri").ends_with(&format!("?secret={secret}&issuer=example.org")));
        assert!(made.field("qr_code").starts_with("<svg "));
        let key = BASE32_NOPAD.decode(secret.as_bytes()).expect("base32");
        Self { key: TotpKey(key.try_into().expect("20 bytes")), step: step(rig.client.now()) }
    }

    /// Turns the second factor on, and returns the recovery codes.
    pub(crate) async fn turn_on(rig: &Rig, user: &User) -> (Self, Vec<String>) {
        let mut app = Self::set_up(rig, user).await;
        let body = json!({ "code": app.code() });
        let confirmed = send(rig, &format!("POST {FACTOR}/confirmation"), &user.token, &body).await;
        (app, recovery_codes(&confirmed))
    }

    /// The code of now, then that of the next step: the server accepts both.
    fn code(&mut self) -> String {
        self.step += 1;
        self.key.code(self.step - 1)
    }

    /// Six digits that are not a currently valid code.
    fn wrong_code(&self) -> String {
        let right: Vec<_> = (self.step - 3..self.step + 9).map(|it| self.key.code(it)).collect();
        (0..20).map(|it| format!("{it:06}")).find(|it| !right.contains(it)).expect("one of 20")
    }
}

fn recovery_codes(answer: &TestResponse) -> Vec<String> {
    assert_eq!(answer.status, 200, "{answer:?}");
    serde_json::from_value(answer.json()["recovery_codes"].clone()).expect("texts")
}

async fn with_code(rig: &Rig, password: &str, code: &str) -> TestResponse {
    let body = json!({ "handle": "ann", "password": password, "code": code });
    send(rig, "POST /v2/sessions", "", &body).await
}

#[tokio::test]
async fn a_second_factor_is_on_only_after_its_confirmation() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let (set_up, confirm) = (format!("POST {FACTOR}"), format!("POST {FACTOR}/confirmation"));
    let code = async |line: &str, body: Value| refused(&rig, &ann, line, &body).await.1;
    assert_eq!(code(&set_up, json!({ "password": "wrong horse" })).await, "password_wrong");
    let long = json!({ "password": "correct horse", "issuer": "새".repeat(65) });
    assert_eq!(code(&set_up, long).await, "second_factor_issuer_size");
    assert_eq!(code(&confirm, json!({ "code": "123456" })).await, "second_factor_off");
    let longest = json!({ "password": "correct horse", "issuer": "🐦".repeat(64) });
    assert_eq!(send(&rig, &set_up, &ann.token, &longest).await.status, 201);

    let app = App::set_up(&rig, &ann).await;
    assert_eq!(code(&confirm, json!({ "code": app.wrong_code() })).await, "second_factor_wrong");
    assert_eq!(get(&rig, &ann, FACTOR).await, json!({ "is_on": false, "recovery_codes_left": 0 }));
    assert_eq!(log_in(&rig, "ann", "correct horse").await.status, 201);

    let (_, codes) = App::turn_on(&rig, &ann).await;
    assert_eq!(get(&rig, &ann, FACTOR).await, json!({ "is_on": true, "recovery_codes_left": 10 }));
    assert_eq!(code(&set_up, json!({ "password": "correct horse" })).await, "second_factor_on");
    assert_eq!(code(&confirm, json!({ "code": codes[0] })).await, "second_factor_on");
    rig.stop().await;
}

#[tokio::test]
async fn a_log_in_needs_the_password_and_an_unused_code() {
    let rig = rig().await;
    let register = || {
        let body = json!({ "handle": "ann", "password": "correct horse" }).to_string();
        ask("POST /v2/accounts").header("Idempotency-Key: ann").json(body)
    };
    let registered = rig.send(register()).await;
    let ann = User { id: registered.field("user"), token: registered.field("token") };
    let (mut app, codes) = App::turn_on(&rig, &ann).await;
    let without = log_in(&rig, "ann", "correct horse").await;
    assert_eq!(problem(&without), (403, "second_factor_required".into()));
    assert_eq!(rig.send(register()).await.field("token"), ann.token, "a repeat starts no session");

    for code in [app.code(), codes[0].to_uppercase()] {
        assert_eq!(with_code(&rig, "wrong horse", &code).await.code(), "credentials_wrong");
        assert_eq!(with_code(&rig, "correct horse", &code).await.status, 201);
        assert_eq!(with_code(&rig, "correct horse", &code).await.code(), "second_factor_wrong");
    }
    for _ in 0..5 {
        let wrong = with_code(&rig, "correct horse", &app.wrong_code()).await;
        assert_eq!(problem(&wrong), (403, "second_factor_wrong".into()));
    }
    assert_eq!(with_code(&rig, "correct horse", &app.code()).await.code(), "second_factor_locked");
    assert_eq!(with_code(&rig, "correct horse", &codes[1]).await.status, 201);

    let change = json!({ "old": "correct horse", "new": "battery staple" });
    assert_eq!(send(&rig, "PUT /v2/me/password", &ann.token, &change).await.status, 200);
    assert_eq!(log_in(&rig, "ann", "battery staple").await.code(), "second_factor_required");
    rig.stop().await;
}

#[tokio::test]
async fn another_password_cancels_a_set_up() {
    let rig = rig().await;
    for (handle, keep_sessions) in [("ann", false), ("bob", true)] {
        let user = rig.register(handle).await;
        let mut app = App::set_up(&rig, &user).await;
        let change =
            json!({ "old": "correct horse", "new": "new horse", "keep_sessions": keep_sessions });
        let token = send(&rig, "PUT /v2/me/password", &user.token, &change).await.field("token");
        let code = json!({ "code": app.code() });
        let confirmed = send(&rig, &format!("POST {FACTOR}/confirmation"), &token, &code).await;
        assert_eq!(confirmed.code(), "second_factor_off", "{handle}");
    }
    rig.stop().await;
}

#[tokio::test]
async fn recovery_codes_are_renewed() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let (_, old) = App::turn_on(&rig, &ann).await;
    let renew = async |password: &str, code: &str| {
        let body = json!({ "password": password, "code": code });
        send(&rig, &format!("POST {FACTOR}/recovery-codes"), &ann.token, &body).await
    };
    assert_eq!(renew("wrong horse", &old[0]).await.code(), "password_wrong");
    assert_eq!(renew("correct horse", "").await.code(), "second_factor_wrong");
    let new = recovery_codes(&renew("correct horse", &old[0]).await);
    assert_eq!(with_code(&rig, "correct horse", &old[1]).await.code(), "second_factor_wrong");
    assert_eq!(with_code(&rig, "correct horse", &new[1]).await.status, 201);
    assert_eq!(get(&rig, &ann, FACTOR).await["recovery_codes_left"], 9);
    rig.stop().await;
}

#[tokio::test]
async fn the_password_or_the_operator_removes_a_second_factor() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    App::turn_on(&rig, &ann).await;
    let remove = format!("POST {FACTOR}/removal");
    let wrong = refused(&rig, &ann, &remove, &json!({ "password": "wrong horse" })).await;
    assert_eq!(wrong.1, "password_wrong");
    done(&rig, &ann, &remove, &json!({ "password": "correct horse" })).await;
    assert_eq!(log_in(&rig, "ann", "correct horse").await.status, 201);

    App::turn_on(&rig, &ann).await;
    let clear = "DELETE /v2/operator/accounts/ann/second-factor";
    assert_eq!(refused(&rig, &ann, clear, &Value::Null).await.1, "not_found");
    assert_eq!(rig.send(ask(clear).token(&rig.operator)).await.status, 204);
    assert_eq!(log_in(&rig, "ann", "correct horse").await.status, 201);
    rig.stop().await;
}
