//! Accounts without a password: registrations that end after any step, and tokens in time.

use std::time::Duration;

use actors::identities::api::register_openly;
use entity::route::RouteInput;
use entity::{Caller, Release, RequestContext, Route};
use serde_json::{Value, json};

use crate::users::{is_in_force, owner, token, visit_provider};
use crate::world::World;

fn route(name: &str) -> Route {
    let mut services = [actors::accounts::service()];
    register_openly(&mut services);
    services.into_iter().flat_map(|it| it.routes).find(|it| it.name == name).expect("a route")
}

/// Runs a route as a node does that dies after some steps. Returns whether it has replied.
fn interrupt(world: &mut World, name: &str, fields: &Value, steps: usize) -> bool {
    let fields = fields.as_object().expect("an object").clone();
    let (route, input) = (route(name), RouteInput { fields, ..RouteInput::default() });
    let operation = async |cx: RequestContext| route.run(&input, &cx).await;
    world.operate_within(steps, &Caller::Operator, operation).is_some()
}

fn holder(world: &World) -> Option<Value> {
    owner(world, "ann").map(|it| json!(it))
}

#[test]
fn a_log_in_completes_an_interrupted_registration_of_release_4() {
    let is_reached = (0..64).any(|steps| {
        let mut world = World::new(0);
        world.finalized = Release(4);
        let fields = json!({ "handle": "ann", "cookie": visit_provider(&mut world) });
        let is_done = interrupt(&mut world, "Register", &fields, steps);
        world.pass(Duration::from_hours(1));
        let fields = json!({ "cookie": visit_provider(&mut world) }).to_string();
        let entered = world.request(&Caller::Anyone, "POST /v2/identity-sessions", &fields);
        let expected = holder(&world).ok_or((404, "identity_unlinked"));
        assert_eq!(entered.map(|it| it["user"].clone()), expected, "after {steps} steps");
        is_done
    });
    assert!(is_reached);
}

#[test]
fn a_second_request_for_an_external_id_finds_the_account_of_the_first() {
    let is_reached = (0..64).any(|steps| {
        let mut world = World::new(0);
        let fields = json!({ "external_id": "7", "handle": "ann" });
        let is_done = interrupt(&mut world, "PutExternalUser", &fields, steps);
        let second =
            world.request(&Caller::Operator, "PUT /v2/operator/users/7", r#"{"handle":"ann"}"#);
        assert_eq!(Some(second.unwrap()["user"].clone()), holder(&world), "after {steps} steps");
        is_done
    });
    assert!(is_reached);
}

#[test]
fn a_refresh_extends_the_session_and_the_old_token_lasts_a_minute() {
    let mut world = World::new(0);
    let account = r#"{"handle":"ann","password":"long enough"}"#;
    let old = token(&world.request(&Caller::Anyone, "POST /v2/accounts", account).unwrap());
    world.pass(Duration::from_hours(29 * 24));
    let (caller, fields) = (Caller::Account(old.user.0), json!({ "session": old.session }));
    let new =
        token(&world.request(&caller, "POST /v2/me/session/refresh", &fields.to_string()).unwrap());
    for (seconds, expected) in [
        (59, [true, true]),
        (2, [false, true]),
        (29 * 86_400, [false, true]),
        (86_400, [false, false]),
    ] {
        world.pass(Duration::from_secs(seconds));
        let valid = [&old, &new].map(|it| is_in_force(&world, it));
        assert_eq!(valid, expected, "after {seconds} more seconds");
    }
}
