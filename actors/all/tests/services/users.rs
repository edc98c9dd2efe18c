//! Accounts for tests, and the requests that they make.

use std::ops::Range;
use std::time::Duration;

use actors::accounts::api::{
    FindOwner, HandleName, Open, PasswordHash, SetStanding, Standing, Token, UserId, VerifySession,
};
use actors::identities::api::issue_ticket;
use actors::media::api::{FileAudience, FileId};
use actors::moderation::api::file_audience;
use actors::posts::api::PullAboveFollowers;
use entity::{Caller, Id};
use serde_json::{Value, json};

use crate::world::{HttpResult, World};

pub(crate) const ANN: UserId = UserId(Id(1));
pub(crate) const BEN: UserId = UserId(Id(2));
pub(crate) const AS_ANN: Caller = Caller::Account(ANN.0);
pub(crate) const PASSWORD: &str = "long enough";

pub(crate) fn user(number: u128) -> UserId {
    UserId(Id(number))
}

pub(crate) fn caller(number: u128) -> Caller {
    Caller::Account(Id(number))
}

pub(crate) fn handle(text: &str) -> HandleName {
    text.parse().expect("a handle")
}

/// A world with these accounts. User `n` has the handle `user_n`.
pub(crate) fn world(seed: u64, users: Range<u128>) -> World {
    let mut world = World::new(seed);
    world.set::<PullAboveFollowers>(256);
    for number in users {
        let handle = format!("user_{number}").parse().expect("a handle");
        let open = Open { handle, password_hash: PasswordHash(String::new()) };
        world.call(&user(number), &open).expect("a new account");
    }
    world.settle();
    world
}

pub(crate) fn with_password(handle: &str) -> Value {
    json!({ "handle": handle, "password": PASSWORD })
}

pub(crate) fn try_register(world: &mut World, id: u128, name: &str, password: &str) -> HttpResult {
    let json = json!({ "handle": name, "password": password }).to_string();
    world.request_again(Id(id), &Caller::Anyone, "POST /v2/accounts", &json)
}

pub(crate) fn register(world: &mut World, id: u128, name: &str) -> Value {
    try_register(world, id, name, PASSWORD).expect("a free handle")
}

pub(crate) fn log_in(world: &mut World, name: &str, password: &str) -> HttpResult {
    let json = json!({ "handle": name, "password": password, "label": "phone" }).to_string();
    world.request(&Caller::Anyone, "POST /v2/sessions", &json)
}

pub(crate) fn token(reply: &Value) -> Token {
    reply["token"].as_str().expect("a text").parse().expect("a token")
}

pub(crate) fn is_in_force(world: &World, token: &Token) -> bool {
    let verify = VerifySession { session: token.session, digest: token.digest() };
    world.ask(&token.user, &verify).is_ok()
}

pub(crate) fn owner(world: &World, name: &str) -> Option<UserId> {
    world.ask(&handle(name), &FindOwner {}).ok().map(|it| it.user)
}

/// The cookie of a browser that returns from a provider.
pub(crate) fn visit_provider(world: &mut World) -> String {
    let ticket =
        world.operate(&Caller::Anyone, async |cx| issue_ticket("a", ["b", "c"], "", &cx).await);
    format!("roost_identity={ticket}")
}

pub(crate) fn set_standing(world: &mut World, of: u128, standing: Standing) {
    world.call(&user(of), &SetStanding { standing }).expect("it has an account");
    world.pass(Duration::from_secs(1));
}

/// Makes a request as a user, without waiting for its messages.
pub(crate) fn request(world: &mut World, by: u128, line: &str, fields: &Value) -> HttpResult {
    world.request(&caller(by), line, &fields.to_string())
}

/// Makes a request, and lets its messages and wake-ups arrive.
pub(crate) fn try_ask(world: &mut World, by: u128, line: &str, body: &Value) -> HttpResult {
    let answered = request(world, by, line, body);
    world.pass(Duration::from_millis(1));
    answered
}

pub(crate) fn ask(world: &mut World, by: u128, line: &str, body: &Value) -> Value {
    try_ask(world, by, line, body).unwrap_or_else(|problem| panic!("{line}: {problem:?}"))
}

/// As [`ask`], without fields.
pub(crate) fn tell(world: &mut World, by: u128, line: &str) -> Value {
    ask(world, by, line, &json!({}))
}

/// The audience of a file of [`ANN`], or `None` if the caller may not fetch it.
pub(crate) fn audience(world: &mut World, caller: &Caller, file: FileId) -> Option<FileAudience> {
    world.operate(caller, async |cx| file_audience(ANN, file, &cx).await).ok()
}
