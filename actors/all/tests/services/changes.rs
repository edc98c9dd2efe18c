//! Accounts that change: handle, password, reset, deletion.

use std::time::Duration;

use actors::accounts::api::{
    AccountStatus, ChangeHandle, ChangeHandleError, Close, Credentials, FindOwner, HANDLE_KEPT,
    Profile, Status, UserId,
};
use actors::follows::api::{FollowerId, Following};
use actors::page::PageLimit;
use actors::posts::api::{AuthorId, Counts, Publish};
use entity::{Caller, Id};
use serde_json::{Value, json};

use crate::users::{handle, is_in_force, log_in, owner, register, token, user};
use crate::world::{HttpResult, World};

const SEEDS: u64 = 50;

/// Longer than requests in flight and their clean-up can take.
const SETTLED: Duration = Duration::from_mins(10);

fn rename(world: &mut World, id: u128, name: &str) -> HttpResult {
    let json = json!({ "handle": name }).to_string();
    let profile = world.request(&Caller::Account(Id(id)), "PUT /v2/me/handle", &json)?;
    Ok(profile["handle"].clone())
}

fn delete(world: &mut World, id: u128, password: &str) -> HttpResult {
    let json = json!({ "password": password }).to_string();
    world.request(&Caller::Account(Id(id)), "POST /v2/me/deletion", &json)
}

#[test]
fn a_handle_that_was_given_up_is_kept_for_its_account() {
    let mut world = World::new(0);
    register(&mut world, 1, "ann");
    register(&mut world, 2, "bob");
    assert_eq!(rename(&mut world, 1, "ann"), Ok(json!("ann")), "it has it");
    assert_eq!(rename(&mut world, 1, "Anna"), Ok(json!("anna")));
    assert_eq!((owner(&world, "ann"), owner(&world, "anna")), (None, Some(user(1))));
    let taken = Err((409, "handle_taken"));
    assert_eq!(rename(&mut world, 2, "ann"), taken);
    assert_eq!(rename(&mut world, 2, "anna"), taken);
    assert_eq!(rename(&mut world, 2, "admin"), Err((422, "handle_reserved")));
    assert_eq!(
        rename(&mut world, 2, "bobby"),
        Ok(json!("bobby")),
        "what was refused does not count"
    );

    assert_eq!(rename(&mut world, 1, "ann"), Ok(json!("ann")), "its owner may take it back");
    assert_eq!(rename(&mut world, 1, "anne"), Ok(json!("anne")));
    assert_eq!(rename(&mut world, 1, "annie"), Err((409, "handle_change_limit")));
    world.pass(HANDLE_KEPT.saturating_sub(Duration::from_secs(1)));
    assert_eq!(rename(&mut world, 2, "ann"), taken);
    world.pass(Duration::from_secs(1));
    assert_eq!(rename(&mut world, 2, "ann"), Ok(json!("ann")));
    assert_eq!(rename(&mut world, 1, "ann"), taken, "it belongs to another account now");
    assert_eq!(rename(&mut world, 1, "annie"), Ok(json!("annie")));
    assert_eq!(world.dead_letters, 0);
}

#[test]
fn a_refused_change_does_not_shorten_how_long_a_handle_is_kept() {
    let mut world = World::new(0);
    register(&mut world, 1, "ann");
    register(&mut world, 2, "bob");
    rename(&mut world, 1, "anna").expect("free");
    // The account is deleted before the saga returns to it.
    let back = ChangeHandle { handle: handle("ann") };
    let password_hash = world.ask(&UserId(Id(1)), &Credentials {}).expect("active");
    world.call(&UserId(Id(1)), &back).expect("its own");
    world.call(&UserId(Id(1)), &Close { password_hash }).expect("right");
    world.settle();
    for name in ["ann", "anna"] {
        assert_eq!(rename(&mut world, 2, name), Err((409, "handle_taken")), "{name}");
    }
    world.pass(HANDLE_KEPT);
    assert_eq!(rename(&mut world, 2, "ann"), Ok(json!("ann")));
}

#[test]
fn of_accounts_that_race_for_a_handle_one_gets_it_and_none_loses_its_own() {
    for seed in 0..SEEDS {
        let mut world = World::new(seed);
        for (id, name) in [(1, "ann"), (2, "bob"), (3, "cho")] {
            register(&mut world, id, name);
        }
        let change = |name| ChangeHandle { handle: handle(name) };
        for id in 1..=3 {
            world.call(&UserId(Id(id)), &change("dev")).expect("it begins");
            let again = world.call(&UserId(Id(id)), &change("eve"));
            assert_eq!(again, Err(ChangeHandleError::Running));
            for _ in 0..world.below(6) {
                world.deliver();
            }
        }
        world.settle();
        let of = |id| world.ask(&UserId(Id(id)), &Profile {});
        let handles: Vec<_> = (1..=3).map(|it| of(it).expect("active").handle).collect();
        let winners = handles.iter().filter(|it| **it == handle("dev")).count();
        assert_eq!(winners, 1, "seed {seed}: {handles:?}");
        for (id, handle) in (1..).zip(&handles) {
            let owner = world.ask(handle, &FindOwner {}).map(|it| it.user);
            assert_eq!(owner, Ok(UserId(Id(id))), "seed {seed}: {handle}");
        }
        assert_eq!(world.dead_letters, 0, "seed {seed}");
    }
}

#[test]
fn another_password_ends_all_sessions_but_the_new_one() {
    let mut world = World::new(0);
    let sessions = [register(&mut world, 1, "ann"), register(&mut world, 1, "ann")];
    let ann = Caller::Account(Id(1));
    let mut put = |old: &str, new: &str| {
        let json = json!({ "old": old, "new": new }).to_string();
        world.request(&ann, "PUT /v2/me/password", &json)
    };
    assert_eq!(put("long enough?", "another one"), Err((403, "password_wrong")));
    assert_eq!(put("long enough", "short"), Err((422, "password_size")));
    let new = put("long enough", "another one").expect("right");
    assert!(is_in_force(&world, &token(&new)));
    assert!(!sessions.iter().any(|it| is_in_force(&world, &token(it))));
    assert_eq!(log_in(&mut world, "ann", "long enough"), Err((401, "credentials_wrong")));
    log_in(&mut world, "ann", "another one").expect("right");
}

fn reset(world: &mut World, name: &str, code: &Value, password: &str) -> HttpResult {
    let json = json!({ "handle": name, "code": code, "password": password }).to_string();
    world.request(&Caller::Anyone, "POST /v2/password-resets", &json)
}

fn reset_code(world: &mut World, name: &str) -> Value {
    let line = format!("POST /v2/operator/accounts/{name}/reset-code");
    world.request(&Caller::Operator, &line, "{}").expect("there is one")["code"].clone()
}

#[test]
fn a_reset_code_is_good_once_for_an_hour_and_a_few_attempts() {
    let mut world = World::new(0);
    let session = register(&mut world, 1, "ann");
    let (wrong, refused) = (json!(Id(7)), Err((401, "reset_code_wrong")));
    assert_eq!(reset(&mut world, "ann", &wrong, "another one"), refused, "there is none");
    let code = reset_code(&mut world, "ann");
    assert_eq!(reset(&mut world, "bob", &code, "another one"), refused, "there is no account");
    assert_eq!(reset(&mut world, "ann", &code, "short"), Err((422, "password_size")));
    assert!(is_in_force(&world, &token(&session)));
    reset(&mut world, "ann", &code, "another one").expect("right");
    assert!(!is_in_force(&world, &token(&session)));
    assert_eq!(reset(&mut world, "ann", &code, "and another"), refused, "it was used");
    log_in(&mut world, "ann", "another one").expect("right");

    let code = reset_code(&mut world, "ann");
    world.pass(Duration::from_hours(1));
    assert_eq!(reset(&mut world, "ann", &code, "and another"), refused, "it has expired");

    let codes = [reset_code(&mut world, "ann"), reset_code(&mut world, "ann")];
    // Secrets of this world may repeat: an equal code proves nothing.
    if codes[0] != codes[1] {
        assert_eq!(reset(&mut world, "ann", &codes[0], "and another"), refused, "another came");
    }
    let code = reset_code(&mut world, "ann");
    for _ in 0..5 {
        assert_eq!(reset(&mut world, "ann", &wrong, "and another"), refused);
    }
    assert_eq!(reset(&mut world, "ann", &code, "and another"), refused, "it was guessed at");
}

#[test]
fn a_deleted_account_leaves_no_posts_and_no_follows() {
    let mut world = World::new(0);
    let session = register(&mut world, 1, "ann");
    register(&mut world, 2, "bob");
    // More than one page of each.
    for id in 100..=220 {
        let (ann, other) = (Caller::Account(Id(1)), Caller::Account(Id(id)));
        register(&mut world, id, &format!("user_{id}"));
        world.settle();
        for (caller, user) in [(&ann, Id(id)), (&other, Id(1))] {
            let line = format!("PUT /v2/me/following/{user}");
            world.request(caller, &line, "{}").expect("there is such a user");
        }
        world.request(&ann, "POST /v2/posts", r#"{"body": "hello"}"#).expect("a post");
        world.settle();
    }
    assert_eq!(delete(&mut world, 1, "long enough?"), Err((403, "password_wrong")));
    assert!(is_in_force(&world, &token(&session)));
    delete(&mut world, 1, "long enough").expect("right");
    assert!(!is_in_force(&world, &token(&session)));
    assert_eq!(delete(&mut world, 1, "long enough"), Err((404, "user_unknown")));

    world.pass(SETTLED);
    let counts = world.ask(&AuthorId(UserId(Id(1))), &Counts {}).expect("it never refuses");
    assert_eq!((counts.followers, counts.posts), (0, 0));
    let following = Following { after: None, limit: PageLimit::MAX };
    for id in [1, 100, 220] {
        let found = world.ask(&FollowerId(UserId(Id(id))), &following).expect("a page");
        assert_eq!(found.users, [], "{id}");
        let counts = world.ask(&AuthorId(UserId(Id(id))), &Counts {}).expect("it never refuses");
        assert_eq!(counts.followers, 0, "{id}");
    }
    assert_eq!(log_in(&mut world, "ann", "long enough"), Err((401, "credentials_wrong")));
    assert_eq!(world.ask(&UserId(Id(1)), &Status {}), Ok(AccountStatus::Nobody));
    assert_eq!(rename(&mut world, 2, "ann"), Err((409, "handle_taken")));
    world.pass(HANDLE_KEPT);
    assert_eq!(rename(&mut world, 2, "ann"), Ok(json!("ann")));
    assert_eq!(world.dead_letters, 0);
}

#[test]
fn what_a_deleted_account_still_had_under_way_is_removed_later() {
    let mut world = World::new(0);
    register(&mut world, 1, "ann");
    register(&mut world, 2, "bob");
    delete(&mut world, 1, "long enough").expect("right");
    world.pass(Duration::from_secs(10));
    // A node that has not yet learned of the deletion admits a request.
    let ann = Caller::Account(Id(1));
    world
        .call_as(&ann, &AuthorId(UserId(Id(1))), &Publish { body: "late".into() })
        .expect("let in");
    world.request(&ann, &format!("PUT /v2/me/following/{}", Id(2)), "{}").expect("let in");
    world.pass(SETTLED);
    let counts = |id| world.ask(&AuthorId(UserId(Id(id))), &Counts {}).expect("it never refuses");
    assert_eq!((counts(1).posts, counts(2).followers), (0, 0));
}
