//! Registration in each mode of a site, and its rate limit.
//!
//! Covers: `accounts`, `gateway`, `moderation`.

use futures::future::join_all;
use rig::{Rig, ask, quick};
use serde_json::{Value, json};
use testkit::browse;

use crate::moderation::reports::{action, done, lists, refused, send};
use crate::socket::Socket;

const REGISTER: &str = "POST /v2/accounts";
const INVITE: &str = "POST /v2/moderation/invitations";

async fn site(registration: &str) -> Rig {
    Rig::start(&quick().with("site", "registration", registration)).await
}

fn account(handle: &str) -> Value {
    json!({ "handle": handle, "password": "correct horse" })
}

fn invited(handle: &str, code: &str) -> Value {
    json!({ "handle": handle, "password": "correct horse", "invitation": code })
}

#[tokio::test]
async fn closed_site_takes_accounts_of_the_operator_only() {
    let rig = site("closed").await;
    let code = send(&rig, &rig.operator, INVITE, &json!({})).await.field("code");
    for body in [account("ann"), invited("ann", &code)] {
        assert_eq!(refused(&rig, "", REGISTER, &body).await, "403 registration_closed");
    }
    let of_operator = "POST /v2/operator/accounts";
    assert_eq!(refused(&rig, "", of_operator, &account("ann")).await, "404 not_found");
    done(&rig, &rig.operator, of_operator, &account("ann")).await;
    let token = send(&rig, &rig.operator, REGISTER, &account("ben")).await.field("token");

    let reply =
        Socket::connected(&rig, &token).await.rpc(2, "RegisterAccount", account("cho")).await;
    assert!(reply.to_string().contains("registration_closed"), "{reply}");
}

#[tokio::test]
async fn invitation_admits_as_many_as_it_has_uses() {
    let rig = site("invitation").await;
    done(&rig, &rig.operator, REGISTER, &account("ann")).await;
    assert_eq!(refused(&rig, "", REGISTER, &account("ben")).await, "403 invitation_required");
    let code = send(&rig, &rig.operator, INVITE, &json!({ "uses_max": 3 })).await.field("code");
    for wrong in ["", "no code", &"0".repeat(26)] {
        assert_eq!(
            refused(&rig, "", REGISTER, &invited("ben", wrong)).await,
            "403 invitation_invalid"
        );
    }

    // Neither a taken handle nor a repeated request consumes a use of the invitation.
    let request = |handle| ask(REGISTER).key(handle).json(invited(handle, &code).to_string());
    for (handle, status) in [("ben", 201), ("ben", 201), ("ann", 409), ("ann", 409)] {
        assert_eq!(rig.send(request(handle)).await.status, status, "{handle}");
    }
    lists(&rig, "/v2/moderation/invitations?", "/uses", &json!([1])).await;
    let answers = join_all(["cho", "dan", "eve", "fay"].map(|it| rig.send(request(it)))).await;
    let mut statuses: Vec<_> = answers.iter().map(|it| it.status).collect();
    statuses.sort_unstable();
    assert_eq!(statuses, [201, 201, 403, 403]);

    let code = send(&rig, &rig.operator, INVITE, &json!({})).await.field("code");
    let revoke = format!("DELETE /v2/moderation/invitations/{code}");
    done(&rig, &rig.operator, &revoke, &Value::Null).await;
    assert_eq!(refused(&rig, &rig.operator, &revoke, &Value::Null).await, "404 invitation_unknown");
    assert_eq!(refused(&rig, "", REGISTER, &invited("gus", &code)).await, "403 invitation_invalid");
}

#[tokio::test]
async fn invitations_end_with_their_moderator() {
    let rig = site("invitation").await;
    let (mut moderators, mut codes) = (Vec::new(), Vec::new());
    for handle in ["ann", "ben", "cho", "dan"] {
        let moderator = send(&rig, &rig.operator, REGISTER, &account(handle)).await;
        let grant = format!("PUT /v2/operator/moderators/{handle}");
        done(&rig, &rig.operator, &grant, &Value::Null).await;
        codes.push(send(&rig, &moderator.field("token"), INVITE, &json!({})).await.field("code"));
        moderators.push(moderator);
    }

    let suspend = action("suspend", &json!({ "account": moderators[0].field("user") }));
    done(&rig, &rig.operator, "POST /v2/moderation/actions", &suspend).await;
    done(&rig, &rig.operator, "DELETE /v2/operator/moderators/ben", &Value::Null).await;
    let password = json!({ "password": "correct horse" });
    done(&rig, &moderators[2].field("token"), "POST /v2/me/deletion", &password).await;
    lists(&rig, "/v2/moderation/invitations?", "/code", &json!([codes[3]])).await;
    for code in &codes[..3] {
        assert_eq!(
            refused(&rig, "", REGISTER, &invited("eve", code)).await,
            "403 invitation_invalid"
        );
    }
    done(&rig, "", REGISTER, &invited("eve", &codes[3])).await;
}

#[tokio::test]
async fn account_is_pending_until_it_is_approved() {
    let rig = site("approval").await;
    let (actions, pending) =
        ("POST /v2/moderation/actions", "/v2/moderation/accounts?standing=pending&");
    let mut body = account("ann");
    body["reason"] = json!("a".repeat(501));
    assert_eq!(refused(&rig, "", REGISTER, &body).await, "422 registration_reason_size");
    body["reason"] = json!("I like birds.");
    let ann = done(&rig, "", REGISTER, &body).await;
    assert_eq!((&ann["standing"], &ann["token"]), (&json!("pending"), &Value::Null));
    assert_eq!(
        refused(&rig, "", "POST /v2/sessions", &account("ann")).await,
        "403 account_pending"
    );
    assert_eq!(refused(&rig, "", REGISTER, &account("ann")).await, "409 handle_taken");
    lists(&rig, pending, "/reason", &json!(["I like birds."])).await;

    // A rejection frees the handle.
    done(&rig, &rig.operator, actions, &action("reject", &json!({ "account": ann["user"] }))).await;
    lists(&rig, "/v2/moderation/accounts?handle=ann&", "/user", &json!([])).await;
    let ann = done(&rig, "", REGISTER, &account("ann")).await;
    done(&rig, &rig.operator, actions, &action("approve", &json!({ "account": ann["user"] })))
        .await;
    done(&rig, "", "POST /v2/sessions", &account("ann")).await;

    let code = send(&rig, &rig.operator, INVITE, &json!({})).await.field("code");
    let token = send(&rig, "", REGISTER, &invited("ben", &code)).await.field("token");
    assert_eq!(done(&rig, &token, "GET /v2/me", &Value::Null).await["handle"], "ben");
    lists(&rig, pending, "/user", &json!([])).await;
}

#[tokio::test]
async fn registrations_through_a_local_proxy_are_limited() {
    // The last number is the status for a second client of the proxy: an untrusted one cannot distinguish clients.
    for (trusted, of_other) in [("127.0.0.1", 201), ("10.0.0.1", 429)] {
        let mut config = quick().with_table("limits", "name = \"registrations\"\nlimit = 2");
        config.trusted_proxies = vec![trusted.parse().expect("an address")];
        let rig = Rig::start(&config).await;
        let from = |client: &str, line: &str, handle: &str| {
            ask(line).header(format!("X-Forwarded-For: {client}")).json(account(handle).to_string())
        };
        for (handle, status) in [("ann", 201), ("ben", 201), ("cho", 429)] {
            assert_eq!(rig.send(from("192.0.2.1", REGISTER, handle)).await.status, status);
        }
        assert_eq!(rig.send(from("192.0.2.2", REGISTER, "dan")).await.status, of_other);

        let of_operator = from("192.0.2.1", "POST /v2/operator/accounts", "eve");
        assert_eq!(rig.send(of_operator.token(&rig.operator)).await.status, 201);
        for local in ["fay", "gus", "hal"] {
            rig.register(local).await;
        }
    }
}

#[tokio::test]
async fn users_join_and_report_in_a_browser_and_a_moderator_decides() {
    let config = quick().with("site", "registration", "approval").with("site", "name", "Magpies");
    let rig = Rig::start(&config.with("site", "rules", vec!["Be kind."])).await;
    done(&rig, &rig.operator, REGISTER, &account("mia")).await;
    done(&rig, &rig.operator, "PUT /v2/operator/moderators/mia", &Value::Null).await;
    let Some(told) = browse("moderation.mjs", &[&rig.url()]).await else { return };
    let expected = json!({
        "name": "Magpies",
        "applied": "Your request was sent",
        "refused": "This page is for moderators.",
        "reported": "Cheap watches, only today.",
        "log": ["Post: restored", "Post: taken down", "Account: approved", "Invitation created", "Moderator added"],
        "errors": [],
    });
    assert_eq!(told, expected);
}
