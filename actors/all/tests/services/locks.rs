//! A locked account is private, and an edit narrows the audience of a post.

use std::time::Duration;

use actors::accounts::api::{AnnounceLock, SetStanding, Standing};
use actors::feeds::api::{FeedChannel, FeedEvent, FeedItem};
use actors::posts::api::{AuthorId, Publish, RestorePost, TakeDownPost};
use entity::{Channel, Release};
use serde_json::{Value, json};

use crate::feeds::follow;
use crate::notifications::publish;
use crate::users::{ask, caller, request, tell, user, world};
use crate::world::World;

const AUTHOR: u128 = 1;
const FOLLOWER: u128 = 2;
const STRANGER: u128 = 3;

fn three(seed: u64) -> World {
    let mut world = world(seed, 1..4);
    follow(&mut world, FOLLOWER, AUTHOR);
    world.settle();
    world
}

/// Locks or unlocks the account. Its sweep has only begun.
fn lock(world: &mut World, is_locked: bool) {
    ask(world, AUTHOR, "PATCH /v2/me/profile", &json!({ "is_locked": is_locked }));
    world.settle();
}

fn count(page: &Value) -> usize {
    page["items"].as_array().expect("a list").len()
}

/// How many posts the tag lists, regardless of their visibility.
fn tagged(world: &mut World) -> usize {
    world.pass(Duration::from_secs(1));
    count(&ask(world, AUTHOR, "GET /v2/tags/tea/posts", &json!({ "limit": 100 })))
}

#[test]
fn pages_follow_a_lock_that_comes_and_goes() {
    for seed in 0..5 {
        let world = &mut three(seed);
        for _ in 0..80 {
            world.call(&AuthorId(user(AUTHOR)), &Publish { body: "#tea".to_owned() }).unwrap();
        }
        let (mut cursor, mut read, mut is_locked) = (Value::Null, 0, false);
        for _ in 0..8 {
            is_locked = world.below(2) == 0;
            lock(world, is_locked);
            let fields = json!({ "author": user(AUTHOR), "cursor": cursor, "limit": 10 });
            let strange = request(world, STRANGER, "GET /v2/posts", &fields).unwrap();
            assert_eq!(count(&strange), if is_locked { 0 } else { 10 });
            let mut page = request(world, FOLLOWER, "GET /v2/posts", &fields).unwrap();
            (read, cursor) = (read + count(&page), page["next"].take());
        }
        assert_eq!((read, cursor), (80, Value::Null));
        assert_eq!(tagged(world), if is_locked { 0 } else { 80 });
        assert_eq!(world.dead_letters, 0);
    }
}

#[test]
fn neither_a_restore_nor_the_end_of_a_suspension_lifts_a_lock() {
    let world = &mut three(0);
    let post = publish(world, AUTHOR, &json!({ "body": "#tea" })).parse().unwrap();
    let author = AuthorId(user(AUTHOR));
    world.call(&author, &TakeDownPost { post }).unwrap();
    lock(world, true);
    world.call(&author, &RestorePost { post }).unwrap();
    assert_eq!(tagged(world), 0);
    for standing in [Standing::Suspended, Standing::Active] {
        world.call(&user(AUTHOR), &SetStanding { standing }).unwrap();
        world.pass(Duration::from_mins(6));
    }
    assert_eq!(tagged(world), 0);
    lock(world, false);
    assert_eq!(tagged(world), 1);
}

#[test]
fn the_backfill_applies_a_lock_of_release_4() {
    let world = &mut three(0);
    world.finalized = Release(4);
    let old = format!("GET /v2/posts/{}", publish(world, AUTHOR, &json!({ "body": "old" })));
    lock(world, true);
    let new = ask(world, AUTHOR, "POST /v2/posts", &json!({ "body": "new" }));
    assert_eq!(new["visibility"], "followers");

    world.finalized = Release::NEWEST;
    let Ok(()) = world.call(&user(AUTHOR), &AnnounceLock {});
    world.settle();
    assert_eq!(request(world, STRANGER, &old, &json!({})), Err((404, "post_unknown")));
    assert_eq!(tell(world, FOLLOWER, &old)["visibility"], "followers");
}

#[test]
fn a_poll_of_a_locked_account_is_for_its_followers_before_a_post_shows_it() {
    let world = &mut three(0);
    lock(world, true);
    let open = json!({ "question": "Tea?", "choices": ["Yes", "No"], "lasting_seconds": 600 });
    let poll = ask(world, AUTHOR, "POST /v2/polls", &open)["poll"].take();
    let line = format!("GET /v2/polls/{}", poll.as_str().unwrap());
    assert_eq!(request(world, STRANGER, &line, &json!({})), Err((404, "poll_unknown")));
    assert_eq!(tell(world, FOLLOWER, &line)["question"], "Tea?");
}

#[test]
fn an_edit_narrows_the_audience_and_never_widens_it() {
    let world = &mut three(0);
    let top = publish(world, STRANGER, &json!({ "body": "Tea?" }));
    let reply_to = json!({ "author": user(STRANGER), "post": top });
    let comment = publish(world, AUTHOR, &json!({ "body": "#tea", "reply_to": reply_to }));
    let post = publish(world, AUTHOR, &json!({ "body": "#tea" }));
    let narrow = |world: &mut World, post: &str, visibility: &str| {
        let line = format!("PATCH /v2/posts/{post}");
        let changed = request(world, AUTHOR, &line, &json!({ "visibility": visibility }));
        world.settle();
        let line = format!("GET /v2/posts/{post}");
        changed
            .map(|_| [FOLLOWER, STRANGER].map(|it| request(world, it, &line, &json!({})).is_ok()))
    };
    assert_eq!(narrow(world, &post, "followers"), Ok([true, false]));
    assert_eq!(narrow(world, &post, "public"), Err((409, "post_audience_widened")));
    assert_eq!(narrow(world, &post, "mentioned"), Ok([false, false]));
    assert_eq!(narrow(world, &comment, "mentioned"), Ok([false, true]));

    assert_eq!(tagged(world), 0);
    assert_eq!(count(&tell(world, AUTHOR, "GET /v2/me/feed")), 0);
    assert_eq!(tell(world, FOLLOWER, &format!("GET /v2/posts/{top}"))["engagement"]["comments"], 0);
    tell(world, AUTHOR, &format!("DELETE /v2/posts/{post}"));
    assert_eq!(tell(world, AUTHOR, &format!("GET /v2/users/{}/counts", user(AUTHOR)))["posts"], 0);
}

#[test]
fn a_feed_shows_an_edit_to_the_readers_of_its_post() {
    let world = &mut three(0);
    let post = publish(world, AUTHOR, &json!({ "body": "open", "visibility": "followers" }));
    ask(world, AUTHOR, &format!("PATCH /v2/posts/{post}"), &json!({ "body": "taken" }));
    let items = [FeedItem::Edited { author: user(AUTHOR), post: post.parse().unwrap() }];
    let shown = [FOLLOWER, STRANGER].map(|reader| {
        world.operate(&caller(reader), async |cx| FeedChannel::show(&items, &cx).await).remove(0)
    });
    assert!(matches!(&shown[0], FeedEvent::Edited(it) if it.body == "taken"), "{shown:?}");
    assert!(matches!(shown[1], FeedEvent::Withdrawn { .. }), "{shown:?}");
}
