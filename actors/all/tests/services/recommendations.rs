//! Recommendations through their routes: candidates, ranking, and what must never appear.

use std::time::Duration;

use actors::accounts::api::{Open, PasswordHash, SetStanding, Standing};
use actors::media::api::{
    AddFile, DeleteFile, FileId, FileProcessingOutcome, LibraryId, NoteProcessed,
};
use actors::posts::api::{
    AttachedPicture, Attachment, AuthorId, PostId, PostRef, PublicFeed, PublishPost, Visibility,
};
use actors::recommendations::api::{
    CHART_AUTHOR_MAX, COUNTS_TTL, COVISITS_MAX, ChartId, DISMISSED_MAX, Dismiss, DismissError,
    ListChart, ListCovisits, ReadViewer, ViewHistory, ViewedPostId, ViewerId,
};
use entity::{Caller, Id};
use serde_json::{Value, json};

use crate::feeds::{delete, follow};
use crate::users::{user, world};
use crate::world::{HttpResult, World, hash};

const VIDEO: FileId = FileId(Id(77));

/// A post with its author.
type Post = (u128, PostId);

fn request(world: &mut World, caller: u128, line: &str, fields: &Value) -> HttpResult {
    let answer = world.request(&Caller::Account(user(caller).0), line, &fields.to_string());
    world.settle();
    answer
}

fn put(world: &mut World, caller: u128, path: &str) {
    request(world, caller, &format!("PUT /v2/{path}"), &json!({})).expect(path);
}

fn publish_as(
    world: &mut World,
    author: u128,
    body: &str,
    change: impl Fn(&mut PublishPost),
) -> Post {
    let (reply_to, warning, mentions, visibility, quote, attachments) = Default::default();
    let body = body.to_owned();
    let mut post =
        PublishPost { body, reply_to, warning, mentions, visibility, quote, attachments };
    change(&mut post);
    let post = world.call(&AuthorId(user(author)), &post).expect("it is valid").post;
    world.settle();
    (author, post)
}

fn publish(world: &mut World, author: u128, body: &str) -> Post {
    publish_as(world, author, body, |_| ())
}

fn publish_video(world: &mut World, author: u128, body: &str) -> Post {
    let (library, name, content_type) = (LibraryId(user(author)), "a".to_owned(), String::new());
    world
        .call(&library, &AddFile { file: VIDEO, name, content_type, bytes: 1 })
        .expect("it is new");
    world
        .call(&library, &NoteProcessed { file: VIDEO, outcome: FileProcessingOutcome::Video })
        .expect("it waits");
    publish_as(world, author, body, with_video)
}

fn with_video(post: &mut PublishPost) {
    let (width, height, blurhash, is_animated, description) = Default::default();
    let (file, duration_ms) = (VIDEO, Some(9_000));
    let video =
        AttachedPicture { file, width, height, blurhash, is_animated, description, duration_ms };
    post.attachments = vec![Attachment::Files(vec![video])];
}

/// Reports views that have `more` fields.
fn report(world: &mut World, viewer: u128, posts: &[Post], more: &Value) -> HttpResult {
    let view = |(author, post): &Post| {
        let mut view = more.clone();
        (view["author"], view["post"]) = (json!(user(*author)), json!(post));
        view
    };
    let views: Vec<_> = posts.iter().map(view).collect();
    request(world, viewer, "POST /v2/me/views", &json!({ "views": views }))
}

fn see(world: &mut World, viewer: u128, posts: &[Post]) {
    assert_eq!(report(world, viewer, posts, &json!({})), Ok(json!({ "unknown": [] })));
}

fn like(world: &mut World, liker: u128, (author, post): Post) {
    put(world, liker, &format!("users/{}/posts/{post}/reactions/like", user(author)));
}

fn suspend(world: &mut World, number: u128) {
    world.call(&user(number), &SetStanding { standing: Standing::Suspended }).expect("it is there");
    world.settle();
}

/// Text or handle of each recommendation, with its reason and the number of the user in that.
fn recommended(world: &mut World, reader: u128, fields: &Value) -> Vec<String> {
    let page = request(world, reader, "GET /v2/me/recommendations", fields).expect("it is valid");
    let line = |it: &Value| {
        let name = it["post"]["body"].as_str().or(it["person"]["handle"].as_str());
        let via = it["reason"]["user"].as_str().map(|it| it.parse::<Id>().expect("an id").0);
        let (name, reason) =
            (name.expect("one of both"), it["reason"]["kind"].as_str().expect("a text"));
        via.map_or(format!("{name} {reason}"), |via| format!("{name} {reason} {via}"))
    };
    page["items"].as_array().expect("a list").iter().map(line).collect()
}

fn posts(world: &mut World, reader: u128) -> Vec<String> {
    recommended(world, reader, &json!({}))
}

fn people(world: &mut World, reader: u128) -> Vec<String> {
    recommended(world, reader, &json!({ "kind": "people" }))
}

#[test]
fn people_come_from_the_graph_unless_they_are_hidden() {
    let world = &mut world(0, 1..10);
    for (follower, followed) in
        [(1, 2), (1, 3), (2, 1), (2, 4), (2, 5), (2, 6), (2, 7), (3, 5), (3, 8)]
    {
        follow(world, follower, followed);
    }
    let all = ["user_5 followed_by 3", "user_8 followed_by 3", "user_4 followed_by 2"];
    assert_eq!(recommended(world, 1, &json!({ "kind": "people", "limit": 3 })), all);

    // A muted user is no reason, and has no vote.
    put(world, 1, &format!("me/mutes/{}", user(3)));
    put(world, 4, &format!("me/blocks/{}", user(1)));
    suspend(world, 6);
    assert_eq!(people(world, 1), ["user_5 followed_by 2", "user_7 followed_by 2"]);

    request(world, 7, "PATCH /v2/me/profile", &json!({ "is_locked": true })).unwrap();
    put(world, 1, &format!("me/following/{}", user(7)));
    let dismissed = format!("me/recommendations/dismissed/{}", user(5));
    put(world, 1, &dismissed);
    assert_eq!(people(world, 1), [""; 0]);
    request(world, 1, &format!("DELETE /v2/{dismissed}"), &json!({})).unwrap();
    assert_eq!(people(world, 1), ["user_5 followed_by 2"]);
    suspend(world, 2);
    assert_eq!(people(world, 1), [""; 0]);
}

#[test]
fn a_new_account_gets_what_is_popular_trending_and_new() {
    let world = &mut world(0, 1..10);
    world.set::<PublicFeed>(1);
    let [seen, liked, _] =
        [(2, "seen"), (3, "liked"), (4, "unread")].map(|it| publish(world, it.0, it.1));
    for other in [5, 6] {
        see(world, other, &[seen]);
        like(world, other, liked);
    }
    assert_eq!(posts(world, 1), ["seen popular", "liked trending", "unread new"]);
    assert_eq!(people(world, 1), ["user_2 popular", "user_3 trending", "user_4 new"]);

    // Excludes posts that the user has seen, liked or written, and accounts that the user follows.
    assert_eq!(posts(world, 5), ["unread new"]);
    assert_eq!(posts(world, 4), ["seen popular", "liked trending"]);
    follow(world, 4, 2);
    assert_eq!(people(world, 4), ["user_3 trending"]);
}

#[test]
fn fresh_views_and_other_authors_rank_higher() {
    let world = &mut world(0, 1..20);
    let all = [(2, "old", 8), (3, "first", 5), (3, "second", 4), (4, "other", 3)];
    for (author, body, viewers) in all {
        let post = publish(world, author, body);
        // A repeat does not count.
        for viewer in (10..10 + viewers).chain([10; 9]) {
            see(world, viewer, &[post]);
        }
        if body == "old" {
            world.pass(Duration::from_hours(6 * 24));
        }
    }
    let late = publish(world, 5, "late");
    report(world, 10, &[late], &json!({ "age_seconds": 86_400 })).unwrap();
    assert_eq!(
        posts(world, 1),
        ["first", "other", "second", "old", "late"].map(|it| format!("{it} popular"))
    );
}

#[test]
fn the_views_of_suspended_accounts_do_not_rank() {
    let world = &mut world(0, 1..20);
    for (author, body, viewers) in [(2, "pushed", 10..15), (3, "read", 15..18)] {
        let post = publish(world, author, body);
        viewers.for_each(|viewer| see(world, viewer, &[post]));
    }
    for (standing, order) in
        [(Standing::Suspended, ["read", "pushed"]), (Standing::Active, ["pushed", "read"])]
    {
        for viewer in 10..14 {
            world.call(&user(viewer), &SetStanding { standing }).expect("it is there");
        }
        world.settle();
        assert_eq!(posts(world, 1), order.map(|it| format!("{it} popular")));
    }
    assert_eq!(world.dead_letters, 0);
}

#[test]
fn the_next_video_is_what_other_viewers_have_watched_next() {
    let world = &mut world(0, 1..20);
    let [one, two, hit] =
        [(2, "one"), (3, "two"), (4, "hit")].map(|it| publish_video(world, it.0, it.1));
    let text = publish(world, 5, "text");
    let watched = json!({ "video": VIDEO, "watched_ms": 6_000 });
    for viewer in 10..19 {
        report(world, viewer, &[hit], &watched).unwrap();
    }
    report(world, 6, &[one], &watched).unwrap();
    see(world, 6, &[text]);
    report(world, 6, &[two], &watched).unwrap();
    let next = json!({ "kind": "videos", "after": one.1 });
    // Below five viewers, a co-visit would reveal what the one viewer has watched.
    for viewer in [7, 8, 9, 19] {
        assert_eq!(recommended(world, 1, &next), ["hit popular", "two popular"]);
        report(world, viewer, &[one], &watched).unwrap();
    }
    assert_eq!(recommended(world, 1, &next), ["two viewed_together", "hit popular"]);

    for viewer in 7..10 {
        report(world, viewer, &[two], &watched).unwrap();
    }
    // A video that one has only scrolled past is not seen.
    see(world, 1, &[hit]);
    report(world, 1, &[one], &watched).unwrap();
    assert_eq!(posts(world, 1), ["hit popular", "two viewed_together", "text popular"]);

    world.call(&LibraryId(user(4)), &DeleteFile { file: VIDEO }).unwrap();
    world.call(&LibraryId(user(3)), &DeleteFile { file: VIDEO }).unwrap();
    assert_eq!(posts(world, 1), ["text popular"]);
}

#[test]
fn hidden_posts_are_never_recommended() {
    let world = &mut world(0, 1..15);
    world.set::<PublicFeed>(1);
    let bodies =
        ["muted", "blocking", "suspended", "deleted", "dismissed", "of dismissed", "shown"];
    let mut all: Vec<_> = (2..).zip(bodies).map(|it| publish(world, it.0, it.1)).collect();
    all.push(publish_as(world, 9, "private", |it| it.visibility = Visibility::Followers));
    for (follower, followed) in [(1, 9), (1, 10), (10, 9), (11, 9)] {
        follow(world, follower, followed);
    }
    world.settle();
    for other in [10, 11] {
        see(world, other, &all);
        for post in &all {
            like(world, other, *post);
        }
    }
    for other in 12..15 {
        see(world, other, &all[..7]);
    }
    publish_as(world, 12, "warned", |it| it.warning = Some("gore".to_owned()));
    for (author, post) in [all[0], all[1], all[2], all[3], all[5]] {
        publish_as(world, 12, "quote", |it| {
            it.quote = Some(PostRef { author: user(author), post });
        });
    }
    assert_eq!(posts(world, 1).len(), 12);

    put(world, 1, &format!("me/mutes/{}", user(2)));
    put(world, 3, &format!("me/blocks/{}", user(1)));
    suspend(world, 4);
    delete(world, 5, all[3].1);
    put(world, 1, &format!("me/recommendations/dismissed/{}", all[4].1));
    put(world, 1, &format!("me/recommendations/dismissed/{}", user(7)));
    assert_eq!(posts(world, 1), ["shown popular"]);
    assert_eq!(recommended(world, 1, &json!({ "after": all[1].1 })), ["shown viewed_together"]);
    assert_eq!(people(world, 1), ["user_8 popular", "user_6 popular", "user_12 new"]);
}

#[test]
fn an_author_holds_few_places_of_the_chart_and_none_for_hidden_posts() {
    let world = &mut world(0, 1..5);
    let many: Vec<_> = (0..=CHART_AUTHOR_MAX).map(|_| publish(world, 2, "many")).collect();
    let other = publish(world, 3, "other");
    for post in many.iter().chain([&other]) {
        see(world, 4, &[*post]);
    }
    let chart = |world: &World| {
        let posts = world.ask(&ChartId::POSTS, &ListChart {}).unwrap().posts;
        posts.iter().map(|it| (it.of.author.0.0, it.of.post)).collect::<Vec<Post>>()
    };
    assert_eq!(chart(world), [&many[1..], &[other]].concat());
    delete(world, 3, other.1);
    world.settle();
    assert_eq!(chart(world), many[1..]);
    suspend(world, 2);
    assert_eq!(chart(world), []);
    world.call(&user(2), &SetStanding { standing: Standing::Active }).unwrap();
    world.settle();
    assert_eq!(chart(world), many[1..]);
}

#[test]
fn a_like_is_a_reason_while_the_liker_is_visible() {
    let world = &mut world(0, 1..4);
    let post = publish(world, 3, "tea");
    follow(world, 1, 2);
    like(world, 2, post);
    assert_eq!(posts(world, 1), ["tea liked_by 2"]);
    put(world, 1, &format!("me/mutes/{}", user(2)));
    assert_eq!(posts(world, 1), ["tea new"]);
}

#[test]
fn wrong_reports_change_nothing() {
    let world = &mut world(0, 1..4);
    let post = publish(world, 2, "tea");
    let private = publish_as(world, 2, "hush", |it| it.visibility = Visibility::Followers);
    let cases = [
        (vec![], json!({}), Err((422, "view_count"))),
        (vec![post; 101], json!({}), Err((422, "view_count"))),
        (vec![post], json!({ "age_seconds": 40_000_000 }), Err((422, "view_age"))),
        (vec![post], json!({ "watched_ms": 1 }), Err((422, "view_watch_time"))),
        (
            vec![post],
            json!({ "video": VIDEO, "watched_ms": 90_000_000 }),
            Err((422, "view_watch_time")),
        ),
        (vec![post, (3, post.1)], json!({}), Err((422, "view_authors"))),
        (vec![post], json!({ "video": VIDEO }), Ok(json!({ "unknown": [post.1] }))),
        (vec![(3, post.1), private], json!({}), Ok(json!({ "unknown": [post.1, private.1] }))),
    ];
    for (views, more, expected) in cases {
        assert_eq!(report(world, 1, &views, &more), expected, "{more}");
    }
    assert_eq!(posts(world, 3), ["tea new"]);
    let people = json!({ "kind": "people", "after": post.1 });
    let refused = request(world, 1, "GET /v2/me/recommendations", &people);
    assert_eq!(refused, Err((422, "recommendation_after")));
}

#[test]
fn covisits_are_bounded_and_expire() {
    let world = &mut world(0, 1..50);
    let first = publish(world, 1, "first");
    let mut next = Vec::new();
    for viewer in 2..50 {
        next.push(publish(world, 1, "next"));
        see(world, viewer, &[first, next[next.len() - 1]]);
    }
    let kept = |world: &World| {
        let posts = world.ask(&ViewedPostId(first.1), &ListCovisits {}).unwrap().posts;
        posts.iter().map(|it| (1, it.of.post)).collect::<Vec<Post>>()
    };
    assert_eq!(kept(world), next[next.len() - COVISITS_MAX..]);
    world.pass(COUNTS_TTL + Duration::from_secs(1));
    assert_eq!(kept(world), []);
}

#[test]
fn the_history_is_exported_and_deleted_with_the_account() {
    let world = &mut world(0, 2..3);
    let open = Open {
        handle: "ann".parse().unwrap(),
        password_hash: PasswordHash(hash("correct horse", 1)),
    };
    world.call(&user(1), &open).unwrap();
    let (post, viewer) = (publish(world, 2, "tea"), ViewerId(user(1)));
    see(world, 1, &[post]);
    for number in 0..=DISMISSED_MAX {
        let expected = if number < DISMISSED_MAX { Ok(()) } else { Err(DismissError::Full) };
        assert_eq!(
            world.call(&viewer, &Dismiss { item: Id(Id::MAX.0 - u128::from(number)) }),
            expected
        );
    }
    let export = request(world, 1, "GET /v2/me/export", &json!({ "cursor": "views" })).unwrap();
    assert_eq!(export["items"][0]["seen"][0]["post"], json!(post.1));
    assert_eq!(export["items"][0]["dismissed"].as_array().unwrap().len(), DISMISSED_MAX as usize);

    request(world, 1, "POST /v2/me/deletion", &json!({ "password": "correct horse" })).unwrap();
    world.pass(Duration::from_mins(1));
    assert_eq!(world.ask(&viewer, &ReadViewer {}).unwrap().history, ViewHistory::default());
}

#[test]
fn a_niche_outranks_the_crowd_for_its_readers() {
    let world = &mut world(0, 1..45);
    let news: Vec<_> = (3..7).map(|it| publish(world, it, "news")).collect();
    let moths: Vec<_> = (7..13).map(|it| publish(world, it, "moths")).collect();
    for viewer in 13..45 {
        see(world, viewer, if viewer < 19 { &moths } else { &news });
    }
    see(world, 1, &moths[..3]);
    assert_eq!(posts(world, 1)[..3], ["moths viewed_together"; 3]);
    assert_eq!(posts(world, 2)[..4], ["news popular"; 4]);
}

#[test]
fn audiences_rank_posts_that_are_no_covisits() {
    let world = &mut world(0, 1..25);
    let [tea, beer, cake, nuts] =
        [(3, "tea"), (4, "beer"), (5, "cake"), (6, "nuts")].map(|it| publish(world, it.0, it.1));
    let between: Vec<_> = (0..5).map(|_| publish(world, 1, "own")).collect();
    for viewer in 10..25 {
        let (first, last) = if viewer < 17 { (tea, cake) } else { (beer, nuts) };
        see(world, viewer, &[&[first][..], &between[..], &[last][..]].concat());
    }
    see(world, 1, &[tea]);
    assert_eq!(posts(world, 1), ["cake popular", "beer popular", "nuts popular"]);
}

#[test]
fn new_posts_fill_the_list_without_a_public_feed() {
    let world = &mut world(0, 1..5);
    let many: Vec<_> = (0..2 * CHART_AUTHOR_MAX).map(|_| publish(world, 2, "many")).collect();
    world.pass(Duration::from_mins(1));
    publish(world, 3, "latest");
    assert_eq!(posts(world, 1)[..2], ["latest new", "many new"]);
    assert_eq!(people(world, 1), ["user_2 new", "user_3 new"]);
    see(world, 4, &many);
    assert_eq!(recommended(world, 1, &json!({ "limit": 100 })).len(), many.len() + 1);
}

#[test]
fn users_who_turned_the_reader_away_are_not_recommended() {
    let world = &mut world(0, 1..5);
    let end = |world: &mut World, caller, list: &str, other| {
        request(world, caller, &format!("DELETE /v2/me/{list}/{}", user(other)), &json!({}))
            .unwrap();
    };
    let lock = |world: &mut World, is_locked: bool| {
        request(world, 3, "PATCH /v2/me/profile", &json!({ "is_locked": is_locked })).unwrap();
    };
    for (author, body) in [(2, "removes"), (3, "rejects"), (4, "unfollowed")] {
        publish(world, author, body);
    }
    lock(world, true);
    for author in 2..5 {
        put(world, 1, &format!("me/following/{}", user(author)));
    }
    end(world, 2, "followers", 1);
    end(world, 3, "follow-requests", 1);
    end(world, 1, "following", 4);
    // The posts of a locked account never count, which would hide the effect of the rejection.
    assert_eq!(people(world, 4), ["user_2 new"]);
    lock(world, false);
    assert_eq!(people(world, 1), ["user_4 new"]);
    assert_eq!(posts(world, 1), ["unfollowed new"]);
    assert_eq!(people(world, 4).len(), 2);

    lock(world, true);
    put(world, 1, &format!("me/following/{}", user(3)));
    put(world, 3, &format!("me/follow-requests/{}", user(1)));
    assert_eq!(posts(world, 1), ["unfollowed new"]);
    lock(world, false);
    assert_eq!(posts(world, 1).len(), 2);
}

#[test]
fn a_user_opts_out_of_being_recommended() {
    let world = &mut world(0, 1..4);
    follow(world, 1, 2);
    follow(world, 2, 3);
    let post = publish(world, 3, "tea");
    see(world, 2, &[post]);
    let route = "PUT /v2/me/discoverability";
    for (is_discoverable, count) in [(false, 0), (true, 1)] {
        let choice = json!({ "is_discoverable": is_discoverable });
        request(world, 3, route, &choice).unwrap();
        assert_eq!(request(world, 3, "GET /v2/me/discoverability", &json!({})), Ok(choice));
        assert_eq!([people(world, 1).len(), posts(world, 1).len()], [count; 2]);
    }
}
