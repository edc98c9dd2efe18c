//! Notifications with posts, chat, follows and blocks: texts follow their source, and strangers have their own limits.

use std::time::Duration;

use actors::accounts::api::{TokenSecret, UserId};
use actors::chat::api::{
    Append, Ban, ConversationId, CreateConversation, EditConversation, Invite, Join, NOTIFY_AFTER,
    RemoveFromConversation, Rewrite, Seq,
};
use actors::notifications::api::{
    AddTarget, Address, Category, Delivery, DispatcherId, Hide, ITEMS_MAX, InboxId, KEYS_MAX,
    Language, ListDeliveries, ListNotifications, Notice, NotificationDispatcher, NotificationId,
    NotificationInbox, NotificationSummary, Notify, SendDecision, Subject, sendable,
};
use actors::page::PageLimit;
use actors::polls::api::{PollId, Vote};
use actors::posts::api::{AuthorId, PostRef, RestorePost, SetSuspended, TakeDownPost};
use entity::{Id, Key, Kind, Time};
use serde_json::{Value, json};

use crate::feeds::{follow, unfollow};
use crate::users::{ask, caller, tell, try_ask, user, world};
use crate::world::World;

/// The user whose notifications are looked at.
const READER: u128 = 1;

/// The tables of an inbox, and of a dispatcher, that older data lacks.
const LATER_TABLES: [u8; 3] = [7, 8, 9];

pub(crate) fn publish(world: &mut World, by: u128, post: &Value) -> String {
    ask(world, by, "POST /v2/posts", post)["post"].as_str().expect("an id").to_owned()
}

fn comment(world: &mut World, by: u128, post: &str, body: &str) -> String {
    let reply_to = json!({ "author": user(READER), "post": post });
    publish(world, by, &json!({ "body": body, "reply_to": reply_to }))
}

fn edit(world: &mut World, by: u128, post: &str, body: &str) {
    ask(world, by, &format!("PATCH /v2/posts/{post}"), &json!({ "body": body }));
}

/// The list as `category: excerpt`. All of it is unread, and counted.
pub(crate) fn listed(world: &mut World) -> Vec<String> {
    let page = tell(world, READER, "GET /v2/me/notifications");
    let items = page["items"].as_array().expect("a list");
    assert_eq!(page["unread"], items.len(), "{page}");
    let text = |it: &Value| it.as_str().expect("a text").to_owned();
    items.iter().map(|it| format!("{}: {}", text(&it["category"]), text(&it["excerpt"]))).collect()
}

/// All notifications as they are stored, the latest first.
pub(crate) fn stored(world: &World) -> Vec<NotificationSummary> {
    let (mut lines, mut cursor) = (Vec::new(), None);
    loop {
        let list = ListNotifications { cursor, limit: PageLimit::default() };
        let Ok(page) = world.ask(&InboxId(user(READER)), &list);
        lines.extend(page.items.into_iter().map(|it| it.line));
        cursor = page.next;
        if cursor.is_none() {
            return lines;
        }
    }
}

/// The text that a worker sends now for a job with this line; nothing if it sends none.
fn sent(world: &mut World, line: &NotificationSummary) -> Option<String> {
    let delivery = Delivery::example(line.clone(), Language::default());
    match world.operate(&caller(READER), async |cx| sendable(&delivery, &cx).await) {
        SendDecision::Current(mut delivery, _) => delivery.lines.pop().map(|it| it.excerpt),
        SendDecision::Obsolete => None,
    }
}

/// The line that a job holds for an unlisted notice of user 2.
fn unlisted(category: Category, key: &str) -> NotificationSummary {
    NotificationSummary {
        notification: NotificationId::of(&category, key),
        category,
        actors: vec![user(2)],
        others: 0,
        subject: None,
        excerpt: "first".to_owned(),
        link: None,
        at: Time(0),
    }
}

pub(crate) fn add_device(world: &mut World) {
    let address = Address::Fcm { token: "token".to_owned() };
    let add = AddTarget { address, label: String::new(), secret: TokenSecret([0; 32]) };
    world.call(&DispatcherId(user(READER)), &add).expect("it is the first");
}

fn notify(world: &mut World, actor: u128, key: impl Into<String>) {
    let notice = Notice { actor: Some(user(actor)), ..Notice::new("test", key) };
    world.call(&InboxId(user(READER)), &Notify { notice }).expect("it is within the limits");
    world.settle();
}

fn forget_later_tables<K: Kind>(world: &mut World) {
    let entity = entity::EntityAddress { kind: K::TAG, key: user(READER).to_bytes() };
    world.remove_rows(&entity, &LATER_TABLES);
}

#[test]
fn comments_follow_edits_and_deletions_in_the_list_and_in_jobs() {
    for is_old in [false, true] {
        let mut world = world(0, 1..4);
        let post = publish(&mut world, READER, &json!({ "body": "Hello" }));
        let first = comment(&mut world, 2, &post, "first");
        let second = comment(&mut world, 3, &post, "second");
        let job = stored(&world).remove(0);
        if is_old {
            forget_later_tables::<NotificationInbox>(&mut world);
        }

        edit(&mut world, 2, &first, "not the latest");
        edit(&mut world, 3, &second, "edited");
        assert_eq!(listed(&mut world), ["comment: edited"]);
        assert_eq!(sent(&mut world, &job).as_deref(), Some("edited"));
        tell(&mut world, 3, &format!("DELETE /v2/posts/{second}"));
        assert_eq!(listed(&mut world), ["comment: "]);
        assert_eq!(stored(&world)[0].actors, [user(2)]);
        assert_eq!(sent(&mut world, &job).as_deref(), Some(""));
        tell(&mut world, READER, &format!("DELETE /v2/posts/{post}"));
        assert_eq!((listed(&mut world), sent(&mut world, &job)), (vec![], None));
    }
}

#[test]
fn a_mention_ends_with_a_take_down_an_edit_a_deletion_or_a_block() {
    let ends: [fn(&mut World, &str); 5] = [
        |world, post| {
            let take_down = TakeDownPost { post: post.parse().expect("an id") };
            world.call(&AuthorId(user(2)), &take_down).expect("it is there");
            world.settle();
        },
        |world, post| edit(world, 2, post, "for nobody"),
        |world, post| drop(tell(world, 2, &format!("DELETE /v2/posts/{post}"))),
        |world, _| drop(tell(world, 2, &format!("PUT /v2/me/blocks/{}", user(READER)))),
        |world, _| drop(tell(world, READER, &format!("PUT /v2/me/blocks/{}", user(2)))),
    ];
    for end in ends {
        let mut world = world(0, 1..3);
        let post = publish(&mut world, 2, &json!({ "body": "Hi @user_1" }));
        let job = stored(&world).remove(0);
        edit(&mut world, 2, &post, "Hello @user_1");
        assert_eq!(listed(&mut world), ["mention: Hello @user_1"]);
        end(&mut world, &post);
        assert_eq!((listed(&mut world), sent(&mut world, &job)), (vec![], None));
    }
}

#[test]
fn a_post_is_read_when_its_notification_is_shown() {
    let mut world = world(0, 1..3);
    let bell = format!("/v2/me/notifications/authors/{}", user(2));
    tell(&mut world, READER, &format!("PUT {bell}"));
    let post = publish(&mut world, 2, &json!({ "body": "first" }));
    let job = stored(&world).remove(0);
    // This inbox gets no message about the following changes.
    tell(&mut world, READER, &format!("DELETE {bell}"));
    edit(&mut world, 2, &post, "edited");
    assert_eq!(listed(&mut world), ["post: edited"]);
    tell(&mut world, 2, &format!("DELETE /v2/posts/{post}"));
    assert_eq!(listed(&mut world), ["post: "]);
    assert_eq!(sent(&mut world, &job), None);
}

#[test]
fn a_comment_has_no_text_while_its_author_is_suspended() {
    let mut world = world(0, 1..3);
    let post = publish(&mut world, READER, &json!({ "body": "Hello" }));
    comment(&mut world, 2, &post, "first");
    let job = stored(&world).remove(0);
    for (is_suspended, text) in [(true, None), (false, Some("first"))] {
        let Ok(()) = world.call(&AuthorId(user(2)), &SetSuspended { is_suspended });
        assert_eq!(listed(&mut world), [format!("comment: {}", text.unwrap_or_default())]);
        assert_eq!(sent(&mut world, &job).as_deref(), text);
    }
}

#[test]
fn the_owner_and_the_voters_hear_of_the_end_of_a_poll() {
    let mut world = world(0, 1..4);
    let poll = json!({ "question": "Tea?", "choices": ["Yes", "No"], "lasting_seconds": 300 });
    let poll: PollId =
        serde_json::from_value(ask(&mut world, 2, "POST /v2/polls", &poll)["poll"].take())
            .expect("an id");
    for voter in [1, 2] {
        world.call_as(&caller(voter), &poll, &Vote { choice: 0 }).expect("it is open");
    }
    world.pass(Duration::from_mins(6));
    let ends = [1, 2, 3].map(|by| {
        let page = tell(&mut world, by, "GET /v2/me/notifications");
        (page["unread"].clone(), page["items"][0]["actors"][0]["handle"].clone())
    });
    assert_eq!(
        ends,
        [(json!(1), json!("user_2")), (json!(1), Value::Null), (json!(0), Value::Null)]
    );
    assert_eq!(listed(&mut world), ["poll_ended: "]);
}

#[test]
fn what_is_sent_but_not_listed_follows_too() {
    let mut world = world(0, 1..3);
    let category = Category::new("comment");
    let Ok(()) = world.call(&InboxId(user(READER)), &Hide { categories: vec![category.clone()] });
    let post = publish(&mut world, READER, &json!({ "body": "Hello" }));
    let answer = comment(&mut world, 2, &post, "first");
    let job = unlisted(category, &answer);
    edit(&mut world, 2, &answer, "edited");
    assert_eq!((listed(&mut world), sent(&mut world, &job)), (vec![], Some("edited".to_owned())));
    tell(&mut world, 2, &format!("DELETE /v2/posts/{answer}"));
    assert_eq!(sent(&mut world, &job), None);
}

#[test]
fn what_an_old_inbox_did_not_list_is_still_sent() {
    let mut world = world(0, 1..3);
    let categories = ["comment", "test"].map(Category::new);
    let Ok(()) = world.call(&InboxId(user(READER)), &Hide { categories: categories.to_vec() });
    let post = publish(&mut world, READER, &json!({ "body": "Hello" }));
    let answer = comment(&mut world, 2, &post, "first");
    forget_later_tables::<NotificationInbox>(&mut world);
    let subject = Subject { author: user(READER), post: post.parse().expect("an id") };
    let jobs = categories
        .map(|it| NotificationSummary { subject: Some(subject), ..unlisted(it, &answer) });
    let texts = |world: &mut World| jobs.each_ref().map(|it| sent(world, it));

    edit(&mut world, 2, &answer, "edited");
    assert_eq!(texts(&mut world), [Some("edited".to_owned()), Some(String::new())]);
    tell(&mut world, 2, &format!("DELETE /v2/posts/{answer}"));
    assert_eq!(texts(&mut world), [None, Some(String::new())]);
    tell(&mut world, READER, &format!("PUT /v2/me/blocks/{}", user(2)));
    assert_eq!(texts(&mut world), [None, None]);
}

#[test]
fn a_deleted_comment_of_an_old_notification_has_no_text() {
    let mut world = world(0, 1..3);
    let post = publish(&mut world, READER, &json!({ "body": "Hello" }));
    let answer = comment(&mut world, 2, &post, "first");
    tell(&mut world, 2, &format!("DELETE /v2/posts/{answer}"));
    // Older data has notifications that were never withdrawn.
    let [answer, post] = [(2, answer), (READER, post)]
        .map(|(by, post)| PostRef { author: user(by), post: post.parse().expect("an id") });
    let notice = Notice { excerpt: "first".to_owned(), ..Notice::of_comment(answer, post) };
    world.call(&InboxId(user(READER)), &Notify { notice }).expect("it is within the limits");
    forget_later_tables::<NotificationInbox>(&mut world);

    let job = stored(&world).remove(0);
    assert_eq!(job.excerpt, "first");
    assert_eq!((listed(&mut world), sent(&mut world, &job)), (vec!["comment: ".to_owned()], None));
}

#[test]
fn a_restored_comment_is_listed_again_unless_it_was_removed_from_its_thread() {
    let mut world = world(0, 1..3);
    let post = publish(&mut world, READER, &json!({ "body": "Hello" }));
    let answer = comment(&mut world, 2, &post, "first");
    let take_down_and_restore = |world: &mut World| {
        let post = answer.parse().expect("an id");
        world.call(&AuthorId(user(2)), &TakeDownPost { post }).expect("it is there");
        world.settle();
        assert_eq!(listed(world), [""; 0]);
        world.call(&AuthorId(user(2)), &RestorePost { post }).expect("it is taken down");
        world.settle();
        listed(world)
    };
    assert_eq!(take_down_and_restore(&mut world), ["comment: first"]);

    let path = format!("/v2/users/{}/posts/{post}/comments/{answer}", user(READER));
    tell(&mut world, READER, &format!("DELETE {path}"));
    assert_eq!(listed(&mut world), [""; 0]);
    assert_eq!(take_down_and_restore(&mut world), [""; 0]);
}

#[test]
fn a_text_is_withdrawn_after_its_key_is_forgotten() {
    let mut world = world(0, 1..3);
    let post = publish(&mut world, 2, &json!({ "body": "Hi @user_1" }));
    for key in 0..KEYS_MAX {
        let notice = Notice { group: "one".to_owned(), ..Notice::new("test", key.to_string()) };
        world.call(&InboxId(user(READER)), &Notify { notice }).expect("it is within the limits");
    }
    tell(&mut world, 2, &format!("DELETE /v2/posts/{post}"));
    assert_eq!(listed(&mut world), ["test: "]);
}

#[test]
fn chat_notifications_follow_edits_and_bans() {
    let mut world = world(0, 1..3);
    let (reader, owner) = (user(READER), caller(2));
    let (chat, group) = (ConversationId(Id(7)), json!({ "kind": "group", "name": "Tea" }));
    let create: CreateConversation = serde_json::from_value(group).expect("a group");
    world.call_as(&owner, &chat, &create).expect("it is new");

    world.call_as(&owner, &chat, &Invite { user: reader }).expect("the owner invites");
    world.call_as(&owner, &chat, &RemoveFromConversation { user: reader }).expect("and revokes");
    world.settle();
    assert_eq!(listed(&mut world), [""; 0]);
    world.call_as(&owner, &chat, &Invite { user: reader }).expect("the owner invites");
    let rename = EditConversation { name: Some("Coffee".to_owned()), is_read_only: None };
    world.call_as(&owner, &chat, &rename).expect("the owner renames");
    world.settle();
    assert_eq!(listed(&mut world), ["chat_invitation: Coffee"]);
    world.call_as(&caller(READER), &chat, &Join {}).expect("the reader is invited");
    let message = json!({ "client_id": "1", "body": "first", "mentions": [], "files": [] });
    let append: Append = serde_json::from_value(message).expect("a message");
    world.call_as(&owner, &chat, &append).expect("the owner writes");
    world.pass(NOTIFY_AFTER * 2);
    let job = stored(&world).remove(0);

    let rewrite = Rewrite { seq: Seq(1), body: "edited".to_owned(), mentions: Vec::new() };
    world.call_as(&owner, &chat, &rewrite).expect("it is the owner's");
    world.settle();
    assert_eq!(listed(&mut world), ["chat_message: edited"], "joining withdraws the invitation");
    assert_eq!(sent(&mut world, &job).as_deref(), Some("edited"));
    world.call_as(&owner, &chat, &Ban { user: reader }).expect("the owner bans");
    world.settle();
    assert_eq!((listed(&mut world), sent(&mut world, &job)), (vec![], None));
}

#[test]
fn strangers_do_not_push_others_out_of_the_inbox() {
    let from = |world: &World, actor: UserId| {
        stored(world).iter().filter(|it| it.actors == [actor]).count()
    };
    let mut world = world(0, 1..1);
    follow(&mut world, READER, 2);
    notify(&mut world, 2, "followed");
    notify(&mut world, 3, "another stranger");
    for key in 0..ITEMS_MAX {
        notify(&mut world, 4, format!("one {key}"));
    }
    assert_eq!([2, 3, 4].map(|it| from(&world, user(it))), [1, 1, ITEMS_MAX - 2]);

    let mut crowded = crate::users::world(0, 1..1);
    follow(&mut crowded, READER, 2);
    notify(&mut crowded, 2, "followed");
    for actor in (1_000..).take(ITEMS_MAX) {
        notify(&mut crowded, actor, format!("many {actor}"));
    }
    notify(&mut crowded, 2, "followed again");
    assert_eq!([2, 1_001, 1_002].map(|it| from(&crowded, user(it))), [2, 0, 1]);
}

#[test]
fn strangers_have_a_budget_of_their_own() {
    let pushes = |world: &World| {
        let Ok(list) = world.ask(&DispatcherId(user(READER)), &ListDeliveries {});
        list.items
    };
    let mut world = world(0, 1..1);
    add_device(&mut world);
    follow(&mut world, READER, 2);
    world.settle();
    forget_later_tables::<NotificationDispatcher>(&mut world);

    for key in 0..30 {
        notify(&mut world, 3, format!("one {key}"));
    }
    assert_eq!(pushes(&world).len(), 10, "one stranger has half");
    for actor in 100..220 {
        notify(&mut world, actor, format!("many {actor}"));
    }
    assert_eq!(pushes(&world).len(), 20, "all strangers have the limit");
    for key in 0..25 {
        notify(&mut world, 2, format!("followed {key}"));
    }
    let sent = pushes(&world);
    assert_eq!(sent.len(), 40, "the followed user has all of the usual limit");
    assert_eq!(sent[19].notifications[0], NotificationId::of(&Category::new("test"), "followed 0"));

    world.pass(Duration::from_hours(3));
    assert_eq!(pushes(&world).len(), 41, "what has waited goes out as one");
    unfollow(&mut world, READER, 2);
    world.settle();
    for key in 0..15 {
        notify(&mut world, 2, format!("unfollowed {key}"));
    }
    assert_eq!(pushes(&world).len(), 51);

    for _ in 0..30 {
        follow(&mut world, 5, READER);
        world.settle();
        unfollow(&mut world, 5, READER);
    }
    world.settle();
    assert_eq!(pushes(&world).len(), 52, "a loop is sent once");
}

#[test]
fn a_block_ends_requests_lists_and_bells_in_any_order() {
    for seed in 0..8 {
        let mut world = world(seed, 1..3);
        let sides = [(1, user(2)), (2, user(1))];
        for (by, _) in sides {
            ask(&mut world, by, "PATCH /v2/me/profile", &json!({ "is_locked": true }));
        }
        for (by, other) in sides {
            let list = ask(&mut world, by, "POST /v2/me/lists", &json!({ "name": "All" }));
            let list = list["list"].as_str().expect("an id");
            tell(&mut world, by, &format!("PUT /v2/me/lists/{list}/members/{other}"));
            tell(&mut world, by, &format!("PUT /v2/me/notifications/authors/{other}"));
            tell(&mut world, by, &format!("PUT /v2/me/following/{other}"));
        }
        assert_eq!(listed(&mut world), ["follow_request: "]);

        // The approval comes before the other side knows of the block.
        let block = format!("PUT /v2/me/blocks/{}", user(2));
        let accept = format!("PUT /v2/me/follow-requests/{}", user(1));
        for (by, line) in [(1, block), (2, accept)] {
            world.request(&caller(by), &line, "{}").expect("nothing has arrived yet");
        }
        world.settle();

        for (by, other) in sides {
            assert_eq!(tell(&mut world, by, "GET /v2/me/following")["items"], json!([]));
            assert_eq!(tell(&mut world, by, "GET /v2/me/follow-requests")["items"], json!([]));
            assert_eq!(tell(&mut world, by, "GET /v2/me/lists")["items"][0]["members"], 0);
            assert_eq!(tell(&mut world, by, "GET /v2/me/notifications")["items"], json!([]));
            let bells = tell(&mut world, by, "GET /v2/me/notifications/authors");
            assert_eq!(bells["items"], json!([]));
            let reads = ["followers", "following", "counts"];
            let reads = reads.map(|it| format!("GET /v2/users/{other}/{it}"));
            let ties = ["following", "notifications/authors"];
            for line in reads.into_iter().chain(ties.map(|it| format!("PUT /v2/me/{it}/{other}"))) {
                let answered = try_ask(&mut world, by, &line, &json!({}));
                assert_eq!(answered, Err((403, "user_blocked")), "{line}");
            }
        }
    }
}
