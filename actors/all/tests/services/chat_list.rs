//! Long lists of conversations: they have no limit, and their index agrees with the conversations.

use std::time::Duration;

use actors::blocks::api::{Block, BlockerId};
use actors::chat::api::{
    Append, ChatInboxId, ConversationId, ConversationKind, CreateConversation, Invite, Join,
    LargeAboveMembers, PageInbox, ReadableConversations, RemoveFromConversation, StartDirect,
    UNINDEXED_MAX, WAITING_MAX,
};
use actors::page::PageLimit;
use entity::{Id, Release};
use serde_json::{Value, json};

use crate::users::{ask, caller, tell, user, world};
use crate::world::World;

const SUPPORT: u128 = 1;
const CUSTOMER: u128 = 2;

fn order(number: usize) -> ConversationId {
    ConversationId(Id(10_000 + number as u128))
}

/// The support account has as many groups as release 4 allowed.
fn full_list(seed: u64) -> World {
    let mut world = world(seed, 1..4);
    world.finalized = Release(4);
    let (kind, name) = (ConversationKind::Group, "Order".to_owned());
    let create = CreateConversation { kind, name, is_read_only: false, invited: Vec::new() };
    for number in 0..UNINDEXED_MAX {
        world.call_as(&caller(SUPPORT), &order(number), &create).expect("it is new");
        world.settle();
    }
    let more = world.request(&caller(SUPPORT), "POST /v2/conversations", r#"{"name": "More"}"#);
    assert_eq!(more, Err((409, "conversations_full")));
    world.finalized = Release::NEWEST;
    world
}

fn enter(world: &mut World, by: u128, chat: ConversationId) {
    world.call_as(&caller(SUPPORT), &chat, &Invite { user: user(by) }).expect("members invite");
    world.call_as(&caller(by), &chat, &Join {}).expect("it is invited");
}

fn say(world: &mut World, by: u128, chat: ConversationId, body: &str) {
    let append = Append { client_id: body.to_owned(), body: body.to_owned(), ..Append::default() };
    world.call_as(&caller(by), &chat, &append).expect("members write");
}

fn request_from(world: &mut World, by: u128) -> ConversationId {
    let chat = ConversationId::direct(user(by), user(SUPPORT));
    world.call_as(&caller(by), &chat, &StartDirect { user: user(SUPPORT) }).expect("two users");
    say(world, by, chat, "My parcel is lost");
    chat
}

/// All pages, and the total of unread messages.
fn listed(world: &mut World, is_request: Option<bool>) -> (Vec<ConversationId>, Value) {
    world.settle();
    let (mut all, mut cursor) = (Vec::new(), Value::Null);
    loop {
        let query = json!({ "is_request": is_request, "cursor": cursor, "limit": 100 });
        let mut page = ask(world, SUPPORT, "GET /v2/me/conversations", &query);
        let items = page["items"].as_array().expect("a list").iter();
        let ids = items.map(|it| it["conversation"].as_str().expect("a text").parse().ok());
        all.extend(ids.map(|it: Option<ConversationId>| it.expect("an id")));
        cursor = page["next"].take();
        if cursor.is_null() {
            return (all, page["unread"].take());
        }
    }
}

#[test]
fn a_long_list_is_paged_by_activity_and_has_its_totals() {
    let world = &mut full_list(1);
    world.set::<LargeAboveMembers>(2);
    let request = request_from(world, CUSTOMER);
    for _ in 0..50 {
        world.deliver();
    }
    // While the index is made, three old conversations get messages, and one of them becomes large.
    for number in [5, 6, 7] {
        enter(world, CUSTOMER, order(number));
        say(world, CUSTOMER, order(number), "Hello");
    }
    let (all, unread) = listed(world, None);
    let rest = (0..UNINDEXED_MAX).rev().filter(|it| !(5..8).contains(it)).map(order);
    let expected: Vec<_> =
        [order(7), order(6), order(5), request].into_iter().chain(rest).collect();
    assert_eq!((all, unread), (expected, json!(3)));
    assert_eq!(listed(world, Some(true)).0, [request]);

    enter(world, 3, order(5));
    world.settle();
    say(world, CUSTOMER, order(5), "Large");
    ask(world, SUPPORT, &format!("PUT /v2/conversations/{}/read", order(6)), &json!({ "seq": 1 }));
    let mute = format!("PUT /v2/conversations/{}/mute", order(7));
    ask(world, SUPPORT, &mute, &json!({ "is_muted": true }));
    tell(world, SUPPORT, &format!("POST /v2/conversations/{request}/members"));
    let leave = RemoveFromConversation { user: user(SUPPORT) };
    world.call_as(&caller(SUPPORT), &order(0), &leave).unwrap();
    let (all, unread) = listed(world, Some(false));
    assert_eq!(all[..4], [order(5), order(7), order(6), request]);
    assert_eq!((all.len(), unread), (UNINDEXED_MAX, json!(3)));

    let inbox = ChatInboxId(user(SUPPORT));
    let page = PageInbox { is_request: None, cursor: None, limit: PageLimit::default() };
    assert_eq!(world.ask(&inbox, &page).unwrap().polled, [order(5)], "only the large one is asked");
    ask(world, SUPPORT, "POST /v2/conversations", &json!({ "name": "More" }));
    let searched = world.ask(&inbox, &ReadableConversations {}).unwrap().conversations;
    assert_eq!(searched.len(), UNINDEXED_MAX + 1);
    let last = json!({ "cursor": format!("conversations.{}", order(UNINDEXED_MAX - 1)) });
    let export = ask(world, SUPPORT, "GET /v2/me/export", &last);
    assert!(export["items"].to_string().contains(&request.to_string()), "{export}");
    assert_eq!(world.dead_letters, 0);
}

#[test]
fn no_request_is_displaced_and_a_block_ends_any() {
    let world = &mut world(0, 1..3);
    let count = UNINDEXED_MAX + WAITING_MAX;
    let mut requests = Vec::new();
    for by in (100..).take(count) {
        requests.push((request_from(world, by), by));
        world.settle();
    }
    assert_eq!(listed(world, Some(true)).0.len(), count);

    let (last, by) = requests.into_iter().max().unwrap();
    let block = Block { user: user(by) };
    world.call(&BlockerId(user(SUPPORT)), &block).unwrap();
    world.pass(Duration::from_secs(1));
    let (all, _) = listed(world, None);
    assert_eq!((all.len(), all.contains(&last)), (count - 1, false));
}
