//! Counts, threads, notifications and trends follow hidden content, and are restored with it.

use std::time::Duration;

use actors::accounts::api::SetStanding;
use actors::accounts::api::Standing::{Active, Suspended};
use actors::chat::api::{Append, ConversationId, Seq, StartDirect, TakeDownMessage};
use actors::notifications::api::{
    InboxChange, InboxCounts, NotificationEvent, NotificationsChannel,
};
use actors::posts::api::{
    AuthorId, BarTag, IndexPosts, Publish, RestorePost, SetSuspended, TagName, TakeDownPost,
};
use actors::search::api::{
    BlockSuggestion, BlocklistId, ForgetSearches, IsSuggested, NoteSearches, QueryCounterId,
    SearchRecord, SearcherId, UnblockSuggestion,
};
use entity::{Caller, Channel};
use serde_json::{Value, json};

use crate::feeds::{delete, follow, unfollow};
use crate::notifications::{listed, publish};
use crate::users::{ask, set_standing, tell, user, world};
use crate::world::World;

fn get(world: &mut World, path: &str) -> Value {
    world.settle();
    tell(world, 1, &format!("GET {path}"))
}

fn path(author: u128, post: &str) -> String {
    format!("/v2/users/{}/posts/{post}", user(author))
}

fn answer(world: &mut World, by: u128, author: u128, post: &str) -> String {
    let reply_to = json!({ "author": user(author), "post": post });
    publish(world, by, &json!({ "body": "answer", "reply_to": reply_to }))
}

fn flood(world: &mut World, by: u128, body: &str) {
    for _ in 0..100 {
        world.call(&AuthorId(user(by)), &Publish { body: body.to_owned() }).expect("a body");
    }
}

/// The followers of user 1, and the users whom it follows.
fn follows(world: &mut World) -> Value {
    let counts = get(world, &format!("/v2/users/{}/counts", user(1)));
    json!([counts["followers"], counts["following"]])
}

#[test]
fn counts_leave_out_a_suspended_account() {
    let world = &mut world(0, 1..4);
    let post = publish(world, 1, &json!({ "body": "Hello" }));
    let poll = json!({ "question": "Tea?", "choices": ["Yes", "No"], "lasting_seconds": 3_000 });
    let poll = ask(world, 1, "POST /v2/polls", &poll);
    let poll = format!("/v2/polls/{}", poll["poll"].as_str().unwrap());
    let reactions = path(1, &post) + "/reactions";
    let list = ask(world, 1, "POST /v2/me/lists", &json!({ "name": "All" }));
    let members = format!("/v2/me/lists/{}/members", list["list"].as_str().unwrap());
    for other in [2, 3] {
        tell(world, 1, &format!("PUT {members}/{}", user(other)));
        follow(world, 1, other);
        follow(world, other, 1);
        answer(world, other, 1, &post);
        tell(world, other, &format!("PUT {reactions}/like"));
        ask(world, other, &format!("POST {poll}/votes"), &json!({ "choice": 0 }));
    }
    for (standing, count) in [(Suspended, 1), (Active, 2), (Suspended, 1)] {
        set_standing(world, 2, standing);
        // The second pass changes nothing.
        world.pass(Duration::from_mins(6));
        let below = get(world, &reactions);
        assert_eq!(json!([below["likes"], below["comments"]]), json!([count, count]));
        assert_eq!(follows(world), json!([count, count]));
        assert_eq!(get(world, "/v2/me/lists")["items"][0]["members"], count);
        assert_eq!(get(world, &poll)["choices"][0]["votes"], count);
        assert_eq!(get(world, "/v2/trends/posts")["items"][0].is_null(), count == 1);
    }

    unfollow(world, 1, 2);
    unfollow(world, 2, 1);
    tell(world, 2, &format!("DELETE {reactions}/like"));
    for standing in [Suspended, Active] {
        set_standing(world, 2, standing);
        assert_eq!(follows(world), json!([1, 1]));
        assert_eq!(get(world, &reactions)["likes"], 1);
    }
    assert_eq!(world.dead_letters, 0);
}

#[test]
fn an_export_has_posts_that_a_suspension_or_a_take_down_hides() {
    let world = &mut world(0, 1..3);
    let top = publish(world, 1, &json!({ "body": "Hello" }));
    let posts = ["a", "b", "c"].map(|body| publish(world, 2, &json!({ "body": body })));
    let comments = [(); 4].map(|()| answer(world, 2, 1, &top));
    let export = |world: &mut World, limit: u32| {
        let (mut items, mut cursor) = (Vec::new(), json!("posts"));
        while !cursor.is_null() {
            let input = json!({ "cursor": cursor, "limit": limit });
            let mut page = ask(world, 2, "GET /v2/me/export", &input);
            items.append(page["items"].as_array_mut().unwrap());
            cursor = page["next"].take();
        }
        items
    };
    let all = export(world, 100);
    let counts = ["post", "comment"].map(|kind| all.iter().filter(|it| it["kind"] == kind).count());
    assert_eq!(counts, [3, 4]);

    for post in posts[1..].iter().chain(&comments[1..]) {
        world.call(&AuthorId(user(2)), &TakeDownPost { post: post.parse().unwrap() }).unwrap();
    }
    for standing in [Suspended, Active] {
        set_standing(world, 2, standing);
        for limit in [1, 2, 100] {
            assert_eq!(export(world, limit), all, "{standing:?}, {limit}");
        }
    }
}

#[test]
fn an_export_has_votes_and_own_messages_that_are_taken_down() {
    let world = &mut world(0, 1..3);
    let new = json!({ "question": "Tea?", "choices": ["Yes", "No"], "lasting_seconds": 3_000 });
    let poll = ask(world, 1, "POST /v2/polls", &new)["poll"].as_str().unwrap().to_owned();
    ask(world, 2, &format!("POST /v2/polls/{poll}/votes"), &json!({ "choice": 1 }));
    let chat = ConversationId::direct(user(1), user(2));
    world.call_as(&Caller::Account(user(1).0), &chat, &StartDirect { user: user(2) }).unwrap();
    for by in [1_u64, 2] {
        let append =
            Append { client_id: by.to_string(), body: format!("By {by}"), ..Append::default() };
        world.call_as(&Caller::Account(user(by.into()).0), &chat, &append).unwrap();
        world.call(&chat, &TakeDownMessage { seq: Seq(by) }).unwrap();
    }
    set_standing(world, 2, Suspended);

    let page = ask(world, 2, "GET /v2/me/export", &json!({}));
    let items = page["items"].as_array().unwrap();
    let bodies: Vec<_> = items.iter().filter_map(|it| it["message"]["body"].as_str()).collect();
    assert_eq!(bodies, ["By 2"]);
    let vote =
        json!({ "kind": "vote", "poll": poll, "question": "Tea?", "choice": 1, "text": "No" });
    assert_eq!(items.last(), Some(&vote));
}

#[test]
fn answers_outlast_a_suspension_and_a_take_down_above_them() {
    let world = &mut world(0, 1..4);
    let top = publish(world, 1, &json!({ "body": "Hello" }));
    let rude = answer(world, 2, 1, &top);
    let good = answer(world, 3, 2, &rude);
    let is_gap = |world: &mut World| {
        assert_eq!(get(world, &(path(2, &rude) + "/comments"))["items"][0]["post"], good);
        let page = get(world, &(path(1, &top) + "/comments"));
        assert_eq!(page["items"][0]["post"], rude);
        page["items"][0]["card"].is_null()
    };
    let (author, post) = (AuthorId(user(2)), rude.parse().unwrap());
    set_standing(world, 2, Suspended);
    assert!(is_gap(world));
    world.call(&author, &TakeDownPost { post }).unwrap();
    set_standing(world, 2, Active);
    assert!(is_gap(world));
    set_standing(world, 2, Suspended);
    world.call(&author, &RestorePost { post }).unwrap();
    assert!(is_gap(world));
    set_standing(world, 2, Active);
    assert!(!is_gap(world));
}

#[test]
fn notifications_of_a_suspended_account_come_back_as_they_were() {
    let world = &mut world(0, 1..8);
    for (by, body) in [(3, "old"), (3, "new"), (2, "spam"), (2, "more spam")] {
        publish(world, by, &json!({ "body": format!("@user_1 {body}") }));
    }
    let all = listed(world);
    set_standing(world, 2, Suspended);
    assert_eq!(listed(world), ["mention: @user_1 new", "mention: @user_1 old"]);
    let mut cursor = Value::Null;
    for text in ["@user_1 new", "@user_1 old"] {
        let page =
            ask(world, 1, "GET /v2/me/notifications", &json!({ "limit": 1, "cursor": cursor }));
        assert_eq!(page["items"][0]["excerpt"], text);
        cursor = page["next"].clone();
    }
    let counts = |count| InboxCounts { unread: count, unseen: count };
    let live = world.operate(&Caller::Account(user(1).0), async |cx| {
        NotificationsChannel::show(&[InboxChange::Counts(counts(4))], &cx).await
    });
    assert_eq!(live, [NotificationEvent::Counts(counts(2))]);
    set_standing(world, 2, Active);
    assert_eq!(listed(world), all);

    for follower in 3..8 {
        follow(world, follower, 1);
        world.settle();
        set_standing(world, follower, if follower == 3 { Active } else { Suspended });
    }
    let group = &get(world, "/v2/me/notifications")["items"][0];
    assert_eq!(
        group["actors"],
        json!([{ "user": user(3), "handle": "user_3", "display_name": null }])
    );
    assert_eq!(group["others"], 0);
    for follower in 4..8 {
        set_standing(world, follower, Active);
    }
    for (standing, others) in [(Suspended, 1), (Active, 2)] {
        set_standing(world, 3, standing);
        assert_eq!(get(world, "/v2/me/notifications")["items"][0]["others"], others);
    }
}

#[test]
fn a_trend_follows_its_posts_the_bar_and_the_blocklist() {
    let world = &mut world(0, 1..4);
    let post = publish(world, 1, &json!({ "body": "#tea" })).parse().unwrap();
    publish(world, 3, &json!({ "body": "#tea" }));
    flood(world, 2, "#tea");
    world.pass(Duration::from_mins(2));
    let trend = |world: &mut World| get(world, "/v2/trends/tags")["items"].take();
    let tea = |posts: u32, score: u32| json!([{ "tag": "tea", "posts": posts, "score": score }]);

    // Ending the suspension stops the sweep that is still running.
    world.call(&user(2), &SetStanding { standing: Suspended }).unwrap();
    world.pass(Duration::from_millis(20));
    set_standing(world, 2, Active);
    assert_eq!(trend(world), tea(102, 300));
    set_standing(world, 2, Suspended);
    assert_eq!(trend(world), tea(2, 200));

    world.call(&AuthorId(user(1)), &TakeDownPost { post }).unwrap();
    assert_eq!(trend(world), json!([]));
    world.call(&AuthorId(user(1)), &RestorePost { post }).unwrap();
    for (is_barred, expected) in [(true, json!([])), (false, tea(2, 200))] {
        let Ok(()) = world.call(&"tea".parse::<TagName>().unwrap(), &BarTag { is_barred });
        assert_eq!(trend(world), expected);
        assert_eq!(get(world, "/v2/tags/tea/posts")["items"][0].is_null(), is_barred);
    }
    world.call(&BlocklistId::ONLY, &BlockSuggestion { text: "Tea".to_owned() }).unwrap();
    assert_eq!(trend(world), json!([]));
    let Ok(()) = world.call(&BlocklistId::ONLY, &UnblockSuggestion { text: "Tea".to_owned() });
    assert_eq!(trend(world), tea(2, 200));
    delete(world, 1, post);
    assert_eq!(trend(world), json!([]));
}

#[test]
fn a_restored_post_is_listed_again_for_those_who_hear_of_its_author() {
    let world = &mut world(0, 1..3);
    tell(world, 1, &format!("PUT /v2/me/notifications/authors/{}", user(2)));
    let post = publish(world, 2, &json!({ "body": "news" })).parse().unwrap();
    world.call(&AuthorId(user(2)), &TakeDownPost { post }).unwrap();
    world.call(&AuthorId(user(2)), &RestorePost { post }).unwrap();
    world.pass(Duration::from_secs(1));
    assert_eq!(listed(world), ["post: news"]);
}

#[test]
fn the_backfill_spreads_an_old_suspension() {
    let world = &mut world(0, 1..3);
    follow(world, 2, 1);
    world.settle();
    // The author has its row, and no sweep has begun.
    let Ok(()) = world.call(&AuthorId(user(2)), &SetSuspended { is_suspended: true });
    world.drop_messages();
    world.call(&user(2), &SetStanding { standing: Suspended }).expect("it is there");
    assert_eq!(follows(world), json!([1, 0]));
    let Ok(_) = world.call(&AuthorId(user(2)), &IndexPosts { after: None });
    assert_eq!(follows(world), json!([0, 0]));
}

#[test]
fn a_popular_search_needs_enough_accounts_that_are_not_suspended() {
    let world = &mut world(0, 1..7);
    for by in 1..7 {
        let searches =
            vec![SearchRecord { q: "tea".to_owned(), is_counted: true, is_missed: false }];
        let Ok(()) = world.call(&SearcherId(user(by)), &NoteSearches { searches });
    }
    // A search counts although it has left the history.
    let Ok(()) = world.call(&SearcherId(user(1)), &ForgetSearches { q: None });
    let (counter, tea) = (QueryCounterId(245), IsSuggested { q: "tea".to_owned() });
    for (by, standing, expected) in [(1, Suspended, true), (2, Suspended, false), (1, Active, true)]
    {
        set_standing(world, by, standing);
        assert_eq!(world.ask(&counter, &tea), Ok(expected));
    }
}

#[test]
fn a_restored_post_keeps_its_pin_unless_another_has_taken_the_place() {
    let world = &mut world(0, 1..2);
    let pin = |world: &mut World| {
        let post = publish(world, 1, &json!({ "body": "Hello" }));
        tell(world, 1, &format!("PUT /v2/me/pins/{post}"));
        post
    };
    let (first, author) = (pin(world), AuthorId(user(1)));
    let is_pinned = |world: &mut World| {
        world.settle();
        let pinned = json!({ "author": user(1), "filter": "pinned" });
        ask(world, 1, "GET /v2/posts", &pinned)["items"].to_string().contains(&first)
    };
    let post = first.parse().unwrap();
    for (new_pins, expected) in [(4, true), (1, false)] {
        world.call(&author, &TakeDownPost { post }).unwrap();
        assert!(!is_pinned(world));
        for _ in 0..new_pins {
            pin(world);
        }
        world.call(&author, &RestorePost { post }).unwrap();
        assert_eq!(is_pinned(world), expected);
    }
}
