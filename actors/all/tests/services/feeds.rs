//! Follows, posts and feeds together: who gets to see what.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use actors::feeds::api::{
    BODY_DELIVERED_MAX, Backlog, DeliverEdit, FanOutId, FeedId, ITEMS_MAX, Newest, Page, Spread,
    SpreadError, TASKS_MAX,
};
use actors::follows::api::{Counts, FOLLOWING_MAX, Follow, FollowError, FollowerId, Unfollow};
use actors::page::PageLimit;
use actors::posts::api::{
    AddFollower, AuthorId, BODY_CHARS_MAX, Delete, FOLLOWERS_INLINE_MAX, FOLLOWERS_PAGE_MAX,
    PostId, PublicFeed, Publish, PublishError, PullAboveFollowers, Pulled, RemoveFollower,
};
use entity::setting::Setting;
use entity::{Caller, Id};
use serde_json::{Value, json};

use crate::users::{request, user, world};
use crate::world::{HttpResult, World};

pub(crate) const SEEDS: u64 = 100;

/// Followers who exist only so that there are many.
pub(crate) const CROWD: Range<u128> = 10_000..10_257;

pub(crate) fn follow(world: &mut World, follower: u128, author: u128) {
    let follow = Follow { user: user(author) };
    world.call(&FollowerId(user(follower)), &follow).expect("somebody else, not too many");
}

pub(crate) fn unfollow(world: &mut World, follower: u128, author: u128) {
    let unfollow = Unfollow { user: user(author) };
    world.call(&FollowerId(user(follower)), &unfollow).expect("it never refuses");
}

pub(crate) fn add_followers(world: &mut World, author: u128, followers: Range<u128>) {
    for follower in followers {
        let add = AddFollower { follower: user(follower) };
        world.call(&AuthorId(user(author)), &add).expect("it never refuses");
    }
}

pub(crate) fn publish(world: &mut World, author: u128) -> PostId {
    let publish = Publish { body: format!("by {author}") };
    world.call(&AuthorId(user(author)), &publish).expect("a body").post
}

pub(crate) fn delete(world: &mut World, author: u128, post: PostId) {
    world.call(&AuthorId(user(author)), &Delete { post }).expect("it is there");
}

pub(crate) fn home(world: &mut World, reader: u128, fields: &Value) -> HttpResult {
    request(world, reader, "GET /v2/me/feed", fields)
}

pub(crate) fn posts(page: &Value) -> Vec<PostId> {
    let items = page["items"].as_array().expect("a list").iter();
    items.map(|it| PostId(it["post"].as_str().expect("a text").parse().expect("an id"))).collect()
}

/// Reads a feed to its end, doing something between any two pages.
pub(crate) fn read_all(
    world: &mut World,
    reader: u128,
    limit: usize,
    mut between: impl FnMut(&mut World),
) -> Vec<PostId> {
    let mut found = Vec::new();
    let mut fields = json!({ "limit": limit });
    loop {
        let page = home(world, reader, &fields).expect("a page");
        let posts = posts(&page);
        assert!(posts.len() <= limit);
        found.extend(posts);
        if page["next"].is_null() {
            return found;
        }
        fields["cursor"] = page["next"].clone();
        between(world);
    }
}

/// Deliveries of a post to a feed.
fn count(world: &World, reader: u128, post: PostId) -> usize {
    let page = Page { before: None, limit: PageLimit::MAX };
    let page = world.ask(&FeedId(user(reader)), &page).expect("it never refuses");
    page.items.iter().filter(|it| it.post == post).count()
}

#[test]
fn a_feed_shows_every_post_once_whether_pushed_or_pulled() {
    // The reader is 1. The authors 2 and 3 are pushed, 4 and 5 pulled, 6 becomes so in the middle.
    for seed in 0..SEEDS {
        let mut world = world(seed, 1..7);
        for author in 2..7 {
            follow(&mut world, 1, author);
        }
        add_followers(&mut world, 4, CROWD);
        add_followers(&mut world, 5, CROWD);
        world.settle();
        let mut expected = BTreeSet::new();
        for step in 0..60 {
            if step == 30 {
                add_followers(&mut world, 6, CROWD);
            }
            let author = 1 + world.below(6) as u128;
            let post = publish(&mut world, author);
            if world.below(4) == 0 {
                delete(&mut world, author, post);
            } else {
                expected.insert(post);
            }
            for _ in 0..world.below(3) {
                world.deliver();
            }
        }
        world.settle();
        let limit = 1 + world.below(20);
        let found = read_all(&mut world, 1, limit, |_| {});
        assert_eq!(found.len(), expected.len(), "seed {seed}, limit {limit}");
        assert_eq!(found.iter().copied().collect::<BTreeSet<_>>(), expected, "seed {seed}");
    }
}

#[test]
fn what_is_new_between_two_pages_moves_nothing() {
    for seed in 0..SEEDS {
        let mut world = world(seed, 1..4);
        follow(&mut world, 1, 2);
        follow(&mut world, 1, 3);
        add_followers(&mut world, 3, CROWD);
        world.settle();
        let mut expected: Vec<_> = (0..20).map(|step| publish(&mut world, 2 + step % 2)).collect();
        world.settle();
        let mut found = read_all(&mut world, 1, 3, |world| {
            publish(world, 2);
            publish(world, 3);
            world.settle();
        });
        found.sort_unstable();
        expected.sort_unstable();
        assert_eq!(found, expected, "seed {seed}");
    }
}

#[test]
fn a_page_is_filled_up_with_what_is_not_deleted() {
    let mut world = world(0, 1..3);
    follow(&mut world, 1, 2);
    world.settle();
    let kept = [publish(&mut world, 2), publish(&mut world, 2)];
    for _ in 0..9 {
        let post = publish(&mut world, 2);
        delete(&mut world, 2, post);
    }
    world.settle();
    let page = home(&mut world, 1, &json!({ "limit": 1 })).expect("a page");
    assert_eq!(posts(&page), [kept[1]]);
    let fields = json!({ "limit": 1, "cursor": page["next"] });
    let page = home(&mut world, 1, &fields).expect("a page");
    assert_eq!((posts(&page), page["next"].is_null()), (vec![kept[0]], true));
}

#[test]
fn a_page_of_deleted_posts_ends_but_goes_on() {
    let mut world = world(0, 1..2);
    let kept = publish(&mut world, 1);
    let deleted: Vec<_> = (0..30).map(|_| publish(&mut world, 1)).collect();
    world.settle();
    // The feed has not yet been notified of the deletions.
    for post in deleted {
        delete(&mut world, 1, post);
    }
    let first = home(&mut world, 1, &json!({ "limit": 1 })).expect("a page");
    assert!(posts(&first).is_empty() && !first["next"].is_null(), "{first}");
    assert_eq!(read_all(&mut world, 1, 1, |_| {}), [kept]);
}

#[test]
fn a_deleted_post_is_not_pulled_any_more() {
    let mut world = world(0, 1..2);
    add_followers(&mut world, 1, CROWD);
    let kept = publish(&mut world, 1);
    let post = publish(&mut world, 1);
    delete(&mut world, 1, post);
    let pulled = Pulled { before: None, limit: PageLimit::MAX };
    let pulled = world.ask(&AuthorId(user(1)), &pulled).expect("it never refuses");
    assert_eq!(pulled.items, [kept]);
}

#[test]
fn texts_of_any_length_reach_all_whom_an_author_tells_itself() {
    let mut world = world(0, 1..3);
    add_followers(&mut world, 1, CROWD.start..CROWD.start + u128::from(FOLLOWERS_INLINE_MAX - 1));
    follow(&mut world, 2, 1);
    world.settle();
    for length in [BODY_DELIVERED_MAX, BODY_DELIVERED_MAX + 1, BODY_CHARS_MAX] {
        let publish = Publish { body: "x".repeat(length) };
        let post = world.call(&AuthorId(user(1)), &publish).expect("no limit is reached").post;
        world.settle();
        assert_eq!([1, 2].map(|it| count(&world, it, post)), [1, 1], "{length} bytes");
    }
}

#[test]
fn pages_of_the_longest_posts_fit() {
    let mut world = world(0, 1..2);
    let body = "😀".repeat(BODY_CHARS_MAX);
    for _ in 0..100 {
        let publish = Publish { body: body.clone() };
        world.call(&AuthorId(user(1)), &publish).expect("no limit is reached");
    }
    world.settle();
    let page = home(&mut world, 1, &json!({ "limit": 100 })).expect("a page");
    let items = page["items"].as_array().expect("a list");
    assert_eq!((items.len(), &items[99]["body"]), (100, &body.into()));
    let (mut found, mut fields) = (0, json!({ "author": user(1), "limit": 100 }));
    let line = "GET /v2/posts";
    for _ in 0..2 {
        let page =
            world.request(&Caller::Account(Id(1)), line, &fields.to_string()).expect("a page");
        found += page["items"].as_array().expect("a list").len();
        fields["cursor"] = page["next"].clone();
    }
    assert_eq!((found, fields["cursor"].is_null()), (100, true));
}

#[test]
fn only_the_followed_are_shown() {
    let mut world = world(0, 1..4);
    add_followers(&mut world, 3, CROWD);
    for author in [2, 3] {
        follow(&mut world, 1, author);
    }
    world.settle();
    let [pushed, pulled, own] = [2, 3, 1].map(|author| {
        let post = publish(&mut world, author);
        world.settle();
        post
    });
    assert_eq!(read_all(&mut world, 1, 10, |_| {}), [own, pulled, pushed]);
    for author in [2, 3] {
        unfollow(&mut world, 1, author);
    }
    world.settle();
    assert_eq!(read_all(&mut world, 1, 10, |_| {}), [own]);
    follow(&mut world, 1, 3);
    world.settle();
    assert_eq!(read_all(&mut world, 1, 10, |_| {}), [own, pulled]);
}

#[test]
fn pulled_authors_are_announced_in_any_order() {
    for seed in 0..SEEDS {
        let mut world = world(seed, 1..3);
        add_followers(&mut world, 2, CROWD);
        let mut follows = false;
        for _ in 0..20 {
            match world.below(4) {
                0 => {
                    follow(&mut world, 1, 2);
                    follows = true;
                }
                1 => {
                    unfollow(&mut world, 1, 2);
                    follows = false;
                }
                2 => {
                    publish(&mut world, 2);
                }
                _ => {
                    for _ in 0..world.below(6) {
                        world.deliver();
                    }
                }
            }
        }
        publish(&mut world, 2);
        world.settle();
        let newest = Newest { before: PostId::MAX, item: None, limit: PageLimit::MAX };
        let Ok(page) = world.ask(&FeedId(user(1)), &newest);
        // Only a pulled source has no entry in `ends`.
        let is_pulled = page.sources.authors == [user(2)] && page.ends.is_empty();
        assert_eq!(is_pulled, follows, "seed {seed}");
        assert_eq!(world.dead_letters, 0, "seed {seed}");
    }
}

#[test]
fn a_fan_out_tells_each_constant_follower_once_while_others_come_and_go() {
    for seed in 0..10 {
        let mut world = world(seed, 1..2);
        world.set::<PullAboveFollowers>(1_000_000);
        let constant = 20_000..21_100_u128;
        add_followers(&mut world, 1, constant.clone());
        let early = [publish(&mut world, 1), publish(&mut world, 1)];
        let mut coming = 0;
        while world.deliver() {
            if world.below(20) == 0 && coming < 100 {
                coming += 1;
                add_followers(&mut world, 1, 19_000 + coming..19_001 + coming);
                add_followers(&mut world, 1, 30_000 + coming..30_001 + coming);
                let remove = RemoveFollower { follower: user(19_000 + coming / 2) };
                world.call(&AuthorId(user(1)), &remove).expect("it never refuses");
            }
        }
        for follower in constant {
            follow(&mut world, follower, 1);
            world.settle();
            assert_eq!(early.map(|it| count(&world, follower, it)), [1, 1], "seed {seed}");
        }
        let backlog = world.ask(&FanOutId(user(1)), &Backlog {}).expect("it never refuses");
        assert_eq!((backlog.tasks, world.dead_letters), (0, 0));
        assert!(world.messages_max <= FOLLOWERS_PAGE_MAX + 1, "{}", world.messages_max);
    }
}

#[test]
fn a_post_to_a_million_followers_costs_no_more_than_one_to_ten_thousand() {
    let threshold = u128::from(PullAboveFollowers::DEFAULT);
    let [few, many] = [threshold, testkit::by_day_or_night(20_000, 1_000_000)].map(|crowd| {
        let mut world = world(0, 1..3);
        world.set::<PullAboveFollowers>(PullAboveFollowers::DEFAULT);
        follow(&mut world, 2, 1);
        add_followers(&mut world, 1, CROWD.start..CROWD.start + threshold);
        world.settle();
        // Each follower is switched to pulling once: by the first such post, or on following later.
        let first = publish(&mut world, 1);
        world.pass(Duration::from_mins(1));
        for follower in CROWD.start + threshold..CROWD.start + crowd {
            let add = AddFollower { follower: user(follower) };
            world.call(&AuthorId(user(1)), &add).expect("it never refuses");
            // Their feeds are never read, and would take most of the test's memory.
            world.drop_messages();
        }

        world.work = (0, 0);
        let post = publish(&mut world, 1);
        world.pass(Duration::from_mins(1));
        let work = world.work;
        assert_eq!(read_all(&mut world, 2, 10, |_| {}), [post, first], "{crowd} followers");
        work
    });
    assert_eq!(few, many);
    assert!((1..100).contains(&(many.0 + many.1)), "{many:?} messages and rows");
}

#[test]
fn following_needs_somebody_to_follow() {
    let mut world = world(0, 1..3);
    let cases = [
        (user(2), Ok(Value::Null)),
        (user(2), Ok(Value::Null)),
        (user(1), Err((422, "follow_self"))),
        (user(9), Err((404, "user_unknown"))),
    ];
    for (whom, expected) in cases {
        let line = format!("PUT /v2/me/following/{whom}");
        let found = world.request(&Caller::Account(Id(1)), &line, "{}");
        assert_eq!(found, expected, "{whom}");
    }
    let counts = world.ask(&FollowerId(user(1)), &Counts {}).expect("it never refuses");
    assert_eq!(counts.following, 1);
}

#[test]
fn the_limit_of_follows_is_enforced() {
    let mut world = world(0, 1..1);
    let follower = FollowerId(user(1));
    for author in (2..).take(FOLLOWING_MAX as usize) {
        follow(&mut world, 1, author);
    }
    let one_more = Follow { user: user(99_999) };
    assert_eq!(world.call(&follower, &one_more), Err(FollowError::Full));
    assert_eq!(world.call(&follower, &Follow { user: user(2) }), Ok(()), "a repeat");
    unfollow(&mut world, 1, 2);
    assert_eq!(world.call(&follower, &one_more), Ok(()));
}

#[test]
fn a_fan_out_takes_no_more_than_the_limit() {
    let mut world = world(0, 1..1);
    let (fan_out, spread) = (FanOutId(user(1)), Spread { post: PostId(Id(7)) });
    for _ in 0..TASKS_MAX {
        world.call(&fan_out, &spread).expect("there is room");
    }
    assert_eq!(world.call(&fan_out, &spread), Err(SpreadError::Full));
    world.settle();
    assert_eq!(world.call(&fan_out, &spread), Ok(()));
}

#[test]
fn strange_cursors_and_limits_are_refused() {
    let mut world = world(0, 1..2);
    let cursors = ["", "1-x"].map(|it| json!({ "cursor": it }));
    for fields in cursors.into_iter().chain([0, 101].map(|it| json!({ "limit": it }))) {
        assert_eq!(home(&mut world, 1, &fields), Err((422, "invalid_input")), "{fields}");
    }
}

#[test]
fn posts_are_found_under_their_author() {
    let mut world = world(0, 1..3);
    let author = Caller::Account(Id(1));
    let published = world.request(&author, "POST /v2/posts", r#"{"body": "a"}"#);
    let post = published.expect("a body")["post"].as_str().expect("a text").to_owned();
    let history = |author: u128| format!("GET /v2/users/{}/posts/{post}/history", user(author));
    let list = |author: u128| ("GET /v2/posts".to_owned(), json!({ "author": user(author) }));
    let cases = [
        ((format!("GET /v2/posts/{post}"), json!({})), None),
        ((history(1), json!({})), None),
        ((history(2), json!({})), Some((404, "post_unknown"))),
        (list(1), None),
        (list(2), None),
        (list(9), Some((404, "user_unknown"))),
    ];
    for ((line, fields), expected) in cases {
        let answered = world.request(&author, &line, &fields.to_string());
        assert_eq!(answered.err(), expected, "{line} {fields}");
    }
    let blank = world.call(&AuthorId(user(1)), &Publish { body: " ".into() });
    assert_eq!(blank, Err(PublishError::BodyBlank));
}

#[test]
fn an_acknowledged_post_is_never_unknown_however_far_the_index_lags() {
    let world = &mut world(0, 1..3);
    let (author, other) = (Caller::Account(Id(1)), Caller::Account(Id(2)));
    world.is_stuck = true;
    let post = world.request(&author, "POST /v2/posts", r#"{"body": "a"}"#).expect("a post");
    let path = format!("/v2/posts/{}", post["post"].as_str().expect("an id"));
    let by = |number| json!({ "author": user(number) }).to_string();
    for (reader, input) in [(&author, "{}".to_owned()), (&other, by(1)), (&Caller::Anyone, by(1))] {
        let read = world.request(reader, &format!("GET {path}"), &input);
        assert_eq!(read.expect("it is acknowledged")["body"], "a");
    }
    assert_eq!(world.request(&other, &format!("GET {path}"), &by(2)), Err((404, "post_unknown")));

    let read = |world: &mut World| world.request(&other, &format!("GET {path}"), "{}");
    world.now = world.now + Duration::from_secs(30);
    assert_eq!(read(world), Err((503, "messages_undelivered")));
    world.is_stuck = false;
    assert_eq!(read(world).expect("the entry arrives")["body"], "a");
    world.request(&author, &format!("DELETE {path}"), "{}").expect("her post");
    world.settle();
    assert_eq!(read(world), Err((404, "post_unknown")));
}

#[test]
fn edits_push_no_post_out_of_a_feed() {
    let world = &mut world(0, 1..4);
    world.set::<PublicFeed>(1);
    follow(world, 3, 1);
    follow(world, 3, 2);
    world.settle();
    let [other, edited] = [1, 2].map(|author| {
        let post = publish(world, author);
        world.pass(Duration::from_secs(1));
        post
    });
    for feed in [FeedId::PUBLIC, FeedId(user(3))] {
        for _ in 0..ITEMS_MAX {
            let Ok(()) = world.call(&feed, &DeliverEdit { author: user(2), post: edited });
        }
    }
    world.settle();
    let public = world.request(&Caller::Anyone, "GET /v2/public/posts", "{}").unwrap();
    assert_eq!(posts(&public), [edited, other]);
    assert_eq!(read_all(world, 3, 20, |_| ()), [edited, other]);
}
