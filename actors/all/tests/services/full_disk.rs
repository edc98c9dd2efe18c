//! A nearly full disk: users can still prove who they are, and delete.

use actors::accounts::api::Token;
use actors::identities::api::register_openly;
use entity::Caller;
use serde_json::json;

use crate::interruptions::{mail_reset_link, must, register, set_mail_address};
use crate::users::{ANN, AS_ANN, PASSWORD, visit_provider, with_password};
use crate::world::World;

#[test]
fn a_user_who_forgot_the_password_logs_in_and_deletes_the_account() {
    let (world, anyone) = (&mut World::new(0), &Caller::Anyone);
    register(world, ANN, &with_password("ann"));
    set_mail_address(world);
    world.is_disk_full = true;
    let refused = world.request(anyone, "POST /v2/accounts", &with_password("ben").to_string());
    assert_eq!(refused, Err((507, "storage_full")));

    let by_link = json!({ "token": mail_reset_link(world), "password": "another one" });
    must(world, anyone, "POST /v2/reset-links/redemption", &by_link);
    let made =
        must(world, &Caller::Operator, "POST /v2/operator/accounts/ann/reset-code", &json!({}));
    let by_code = json!({ "handle": "ann", "code": made["code"], "password": PASSWORD });
    must(world, anyone, "POST /v2/password-resets", &by_code);
    must(world, &Caller::Operator, "DELETE /v2/operator/accounts/ann/second-factor", &json!({}));

    let mut session = must(world, anyone, "POST /v2/sessions", &with_password("ann"));
    for line in ["POST /v2/me/session/refresh", "DELETE /v2/me/session"] {
        let token: Token = session["token"].as_str().unwrap().parse().unwrap();
        session = must(world, &AS_ANN, line, &json!({ "session": token.session }));
    }
    must(world, &AS_ANN, "POST /v2/me/deletion", &json!({ "password": PASSWORD }));
}

#[test]
fn a_user_of_a_provider_logs_in_and_deletes_the_account() {
    let world = &mut World::new(0);
    (world.configure, world.messages_per_pause) = (register_openly, 4);
    let cookie = visit_provider(world);
    register(world, ANN, &json!({ "handle": "ann", "cookie": cookie }));
    world.is_disk_full = true;

    let ticket = json!({ "cookie": visit_provider(world) });
    must(world, &Caller::Anyone, "POST /v2/identity-sessions", &ticket);
    let ticket = json!({ "cookie": visit_provider(world) });
    let password = must(world, &AS_ANN, "POST /v2/me/temporary-password", &ticket);
    must(world, &AS_ANN, "POST /v2/me/deletion", &password);
}

#[test]
fn an_application_gets_tokens_for_its_users_and_deletes_keys() {
    let (world, operator, none) = (&mut World::new(0), &Caller::Operator, &json!({}));
    let value = json!({ "value": "v" });
    must(world, operator, "PUT /v2/operator/users/7", none);
    must(world, operator, "POST /v2/stores", &json!({ "store": "a", "layout": "sharded" }));
    must(world, operator, "PUT /v2/stores/a/keys/k", &value);
    (world.is_disk_full, world.messages_per_pause) = (true, 8);

    must(world, operator, "PUT /v2/operator/users/7", none);
    must(world, operator, "POST /v2/operator/users/7/tokens", none);
    must(world, operator, "DELETE /v2/stores/a/keys/k", none);
    let mut writes: Vec<_> =
        (0..8).map(|it| json!({ "key": it.to_string(), "delete": true })).collect();
    must(world, operator, "POST /v2/stores/a/transactions", &json!({ "writes": writes }));
    writes.push(json!({ "key": "k", "value": "v" }));
    let mixed = json!({ "writes": writes });
    for (line, fields) in
        [("PUT /v2/stores/a/keys/k", value), ("POST /v2/stores/a/transactions", mixed)]
    {
        assert_eq!(world.request(operator, line, &fields.to_string()), Err((507, "storage_full")));
    }
}
