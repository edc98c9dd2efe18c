//! Recipients of notifications, and the actors that they count: devices of sessions, the topic `all`, strangers and
//! large groups.

use std::time::Duration;

use actors::accounts::api::Standing::{Active, Suspended};
use actors::accounts::api::{
    EndAllSessions, EndSession, RotateSession, SESSION_TTL, SessionId, SetStanding, StartSession,
    TokenDigest,
};
use actors::chat::api::{Append, ConversationId, CreateConversation, Invite, Join, NOTIFY_AFTER};
use actors::follows::api::{AcceptAll, FollowerId, RequestFollow};
use actors::notifications::api::{
    ACTORS_MAX, AddAddress, Address, Delivery, DispatcherId, InboxId, JoinAllTopic, Language,
    ListDeliveries, ListTargets, Notice, Notify, SendDecision, StrangerPushes, SubscriberId,
    sendable,
};
use actors::posts::api::{AuthorId, SetSuspended};
use entity::{Caller, Id, Operation, Release};
use serde_json::{from_value, json};

use crate::feeds::follow;
use crate::notifications::{listed, publish, stored};
use crate::users::{ANN, AS_ANN, ask, register, tell, user, world};
use crate::world::World;

const MINUTE: Duration = Duration::from_mins(1);

fn with_ann(finalized: Release) -> World {
    let mut world = World::new(1);
    world.finalized = finalized;
    register(&mut world, 1, "ann");
    world.pass(MINUTE);
    world
}

/// Starts a session, which registers a device.
fn log_in(world: &mut World, label: &str) -> SessionId {
    let start = StartSession { digest: TokenDigest([0; 32]), label: label.to_owned() };
    let session = world.call(&ANN, &start).expect("the account is active");
    let address = Address::Fcm { token: label.to_owned() };
    let add = AddAddress { address, label: label.to_owned(), session: Some(session) };
    world.operate(&AS_ANN, async |cx| add.run(&cx).await);
    world.pass(MINUTE);
    session
}

/// How many users each notification names or counts.
fn actor_counts(world: &World) -> Vec<u128> {
    stored(world).iter().map(|it| it.actors.len() as u128 + u128::from(it.others)).collect()
}

fn devices(world: &mut World) -> Vec<String> {
    world.pass(MINUTE);
    let Ok(list) = world.ask(&DispatcherId(ANN), &ListTargets {});
    let mut labels: Vec<_> = list.items.into_iter().map(|it| it.label).collect();
    labels.sort();
    labels
}

#[test]
fn a_device_ends_with_its_session_but_not_by_expiry() {
    let mut world = with_ann(Release::NEWEST);
    let [phone, _, first] = ["phone", "laptop", "tablet"].map(|it| log_in(&mut world, it));
    let session =
        world.call(&ANN, &RotateSession { session: phone, digest: TokenDigest([1; 32]) }).unwrap();
    assert_eq!(devices(&mut world), ["laptop", "phone", "tablet"]);
    world.call(&ANN, &EndSession { session }).unwrap();
    assert_eq!(devices(&mut world), ["laptop", "tablet"]);

    log_in(&mut world, "tablet");
    world.call(&ANN, &EndSession { session: first }).unwrap();
    world.pass(SESSION_TTL);
    log_in(&mut world, "watch");
    assert_eq!(devices(&mut world), ["laptop", "tablet", "watch"]);
    let Ok(()) = world.call(&ANN, &EndAllSessions {});
    assert_eq!(devices(&mut world), [""; 0]);
}

#[test]
fn a_waiting_delivery_is_not_sent_after_the_log_out() {
    let mut world = with_ann(Release::NEWEST);
    let session = log_in(&mut world, "phone");
    world.call(&InboxId(ANN), &Notify { notice: Notice::new("test", "a") }).unwrap();
    let address = Address::Fcm { token: "phone".to_owned() };
    let example = Delivery::example(stored(&world).remove(0), Language::default());
    let delivery = Delivery { user: ANN, target: address.target(), address, ..example };
    let is_sent = |world: &mut World| {
        world.pass(MINUTE);
        world.operate(&AS_ANN, async |cx| sendable(&delivery, &cx).await) != SendDecision::Obsolete
    };
    assert!(is_sent(&mut world));
    world.call(&ANN, &EndSession { session }).unwrap();
    assert!(!is_sent(&mut world));
}

#[test]
fn every_account_is_in_the_topic_all_until_it_leaves() {
    let broadcast = |world: &mut World, text: &str| {
        let line = "POST /v2/operator/notifications/topics/all/broadcasts";
        world.request(&Caller::Operator, line, &json!({ "text": text }).to_string()).unwrap();
        world.pass(MINUTE);
    };
    let backfill = |world: &mut World| {
        let Ok(()) = world.call(&SubscriberId(ANN), &JoinAllTopic {});
        world.settle();
    };
    let topics =
        |world: &mut World| tell(world, 1, "GET /v2/me/notifications/topics")["items"].take();
    for opened_under in [Release(4), Release::NEWEST] {
        let mut world = with_ann(opened_under);
        if opened_under != Release::NEWEST {
            // This stores nothing that the previous release would not erase.
            tell(&mut world, 1, "DELETE /v2/me/notifications/topics/all");
            world.settle();
            world.finalized = Release::NEWEST;
            backfill(&mut world);
        }
        broadcast(&mut world, "one");
        assert_eq!(topics(&mut world), json!(["all"]));

        tell(&mut world, 1, "DELETE /v2/me/notifications/topics/all");
        backfill(&mut world);
        broadcast(&mut world, "two");
        assert_eq!(topics(&mut world), json!([]));

        tell(&mut world, 1, "PUT /v2/me/notifications/topics/all");
        broadcast(&mut world, "three");
        assert_eq!(listed(&mut world), ["announcement: three", "announcement: one"]);
    }
}

#[test]
fn the_limit_for_strangers_is_a_setting() {
    let mut world = with_ann(Release::NEWEST);
    world.set::<StrangerPushes>(50);
    log_in(&mut world, "phone");
    for key in 0..30 {
        let notice = Notice { actor: Some(user(2)), ..Notice::new("test", key.to_string()) };
        world.call(&InboxId(ANN), &Notify { notice }).unwrap();
        world.settle();
    }
    let Ok(list) = world.ask(&DispatcherId(ANN), &ListDeliveries {});
    assert_eq!(list.items.len(), 25);
}

#[test]
fn a_large_group_does_not_count_a_suspended_account() {
    let fans = ACTORS_MAX as u128 + 3;
    let mut world = world(0, 1..2 + fans);
    let post = publish(&mut world, 1, &json!({ "body": "Hello" }));
    for fan in 2..2 + fans {
        follow(&mut world, fan, 1);
        tell(&mut world, fan, &format!("PUT /v2/users/{ANN}/posts/{post}/reactions/like"));
        let comment = json!({ "body": "Hi", "reply_to": { "author": ANN, "post": post } });
        ask(&mut world, fan, "POST /v2/posts", &comment);
    }
    for (is_suspended, count) in [(true, fans - 1), (false, fans)] {
        let Ok(()) = world.call(&AuthorId(user(2)), &SetSuspended { is_suspended });
        world.pass(10 * MINUTE);
        assert_eq!(actor_counts(&world), [count; 3]);
    }
}

#[test]
fn requests_and_chat_count_a_suspended_account_once_or_not_at_all() {
    let others = ACTORS_MAX as u128 + 3;
    let (mut world, chat) = (world(0, 1..2 + others), ConversationId(Id(7)));
    let group = from_value::<CreateConversation>(json!({ "kind": "group", "name": "Tea" }));
    world.call_as(&AS_ANN, &chat, &group.unwrap()).unwrap();
    for other in (2..2 + others).map(user) {
        world.call_as(&AS_ANN, &chat, &Invite { user: other }).unwrap();
        world.call_as(&Caller::Account(other.0), &chat, &Join {}).unwrap();
        world.call(&FollowerId(other), &RequestFollow { user: ANN }).unwrap();
        world.call(&FollowerId(ANN), &RequestFollow { user: other }).unwrap();
        world.settle();
        world.call(&FollowerId(other), &AcceptAll {}).unwrap();
    }
    // User 2 writes twice.
    for (id, number) in [2].into_iter().chain(2..2 + others).enumerate() {
        let message =
            json!({ "client_id": id.to_string(), "body": "Hi", "mentions": [], "files": [] });
        let append = from_value::<Append>(message).unwrap();
        world.call_as(&Caller::Account(user(number).0), &chat, &append).unwrap();
        world.pass(2 * NOTIFY_AFTER);
    }
    for (standing, count) in [(Suspended, others - 1), (Active, others)] {
        world.call(&user(2), &SetStanding { standing }).unwrap();
        world.pass(10 * MINUTE);
        assert_eq!(actor_counts(&world), [count; 3]);
    }
}
