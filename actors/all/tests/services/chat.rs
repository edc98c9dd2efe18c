//! Chat with blocks and accounts: suspensions, old invitations, and who shares the rendering of live items.

use std::time::Duration;

use actors::accounts::api::{SetStanding, Standing};
use actors::blocks::api::{BlockerId, Mute};
use actors::chat::api::{
    AddReaction, Append, ChatActivity, ChatChange, ChatFile, ChatInbox, ChatInboxId, Conversation,
    ConversationId, DeliverChange, Invite, Join, ListedConversations, NOTIFY_AFTER, NoteRole,
    ReactionChange, ReadDeliveries, RestoreMessage, Seq, TakeDownMessage,
};
use actors::chat::channel::{ActivityChannel, ActivityEvent, ConversationChannel};
use actors::media::api::FileId;
use actors::notifications::api::{DispatcherId, ListDeliveries};
use entity::{Caller, Channel, EntityAddress, Id, Key, Kind, Offset};
use serde_json::{Value, json};

use crate::notifications::{add_device, listed};
use crate::users::{caller, set_standing, tell, try_ask, user, world};
use crate::world::{HttpResult, World};

const OWNER: u128 = 1;
const MEMBER: u128 = 2;
const INVITED: u128 = 3;
const LATE: u128 = 4;

/// Tables that older data lacks: `waiting` and `blocks` of an inbox, and `inviters` of a conversation.
const LATER_OF_INBOX: [u8; 2] = [5, 6];
const LATER_OF_CONVERSATION: [u8; 1] = [14];

fn block(world: &mut World, method: &str, (by, other): (u128, u128)) {
    tell(world, by, &format!("{method} /v2/me/blocks/{}", user(other)));
}

fn join(world: &mut World, by: u128, chat: ConversationId) -> HttpResult {
    try_ask(world, by, &format!("POST /v2/conversations/{chat}/members"), &json!({}))
}

/// A conversation of the owner and the member.
fn create(world: &mut World, kind: &str) -> ConversationId {
    let new = json!({ "kind": kind, "name": "Tea", "invited": [user(MEMBER)] });
    let created = try_ask(world, OWNER, "POST /v2/conversations", &new).expect("it is valid");
    let chat = created["conversation"].as_str().expect("a text").parse().expect("an id");
    join(world, MEMBER, chat).expect("it is invited");
    chat
}

/// Leaves an invitation by the member, and all blocks so far, without these tables.
fn invite_without_inviter(world: &mut World, chat: ConversationId) {
    let inbox = EntityAddress { kind: ChatInbox::TAG, key: user(INVITED).to_bytes() };
    let (member, invite) = (caller(MEMBER), Invite { user: user(INVITED) });
    // Creates the inbox, unless a block has.
    world
        .call(&ChatInboxId(user(INVITED)), &NoteRole { conversation: chat, role: None })
        .expect("it takes no room");
    world.remove_rows(&inbox, &LATER_OF_INBOX);
    world.call_as(&member, &chat, &invite).expect("members invite");
    world.settle();
    world.remove_rows(&inbox, &LATER_OF_INBOX);
    let conversation = EntityAddress { kind: Conversation::TAG, key: chat.to_bytes() };
    world.remove_rows(&conversation, &LATER_OF_CONVERSATION);
}

fn is_listed(world: &mut World) -> bool {
    tell(world, INVITED, "GET /v2/me/conversations")["items"] != json!([])
}

fn is_on_roster(world: &mut World, chat: ConversationId) -> bool {
    let line = format!("GET /v2/conversations/{chat}/members");
    let roster = try_ask(world, OWNER, &line, &json!({ "roster": "invited" }));
    roster.expect("members read it")["items"] != json!([])
}

const UNKNOWN: HttpResult = Err((404, "conversation_unknown"));

#[test]
fn a_block_ends_an_old_invitation() {
    for sides in [(INVITED, MEMBER), (MEMBER, INVITED)] {
        let mut world = world(0, 1..5);
        let chat = create(&mut world, "group");
        invite_without_inviter(&mut world, chat);
        tell(
            &mut world,
            OWNER,
            &format!("PUT /v2/conversations/{chat}/invitations/{}", user(LATE)),
        );
        join(&mut world, LATE, chat).unwrap();
        block(&mut world, "PUT", (INVITED, LATE));
        assert!(is_listed(&mut world), "a later member has not made it");

        block(&mut world, "PUT", sides);
        assert!(!is_on_roster(&mut world, chat));
        block(&mut world, "DELETE", sides);
        assert!(!is_listed(&mut world));
        assert_eq!(join(&mut world, INVITED, chat), UNKNOWN);
    }
}

#[test]
fn an_old_block_holds_against_an_invitation() {
    for sides in [(INVITED, MEMBER), (MEMBER, INVITED)] {
        for is_taken_back in [false, true] {
            let mut world = world(0, 1..4);
            let (group, channel) = (create(&mut world, "group"), create(&mut world, "channel"));
            block(&mut world, "PUT", sides);
            invite_without_inviter(&mut world, group);
            invite_without_inviter(&mut world, channel);
            if is_taken_back {
                block(&mut world, "DELETE", sides);
            }

            let read = format!("GET /v2/conversations/{channel}");
            assert_eq!(tell(&mut world, INVITED, &read)["role"], Value::Null);
            assert!(!is_listed(&mut world));
            let read = format!("GET /v2/conversations/{group}");
            assert_eq!(try_ask(&mut world, INVITED, &read, &json!({})), UNKNOWN);
            assert_eq!(join(&mut world, INVITED, group), UNKNOWN);
            assert!(!is_on_roster(&mut world, group));
            assert!(join(&mut world, INVITED, channel).is_ok(), "it needs no invitation");
        }
    }
}

#[test]
fn another_member_invites_anew_after_an_old_block() {
    let mut world = world(0, 1..4);
    let chat = create(&mut world, "group");
    block(&mut world, "PUT", (INVITED, MEMBER));
    invite_without_inviter(&mut world, chat);
    tell(&mut world, OWNER, &format!("PUT /v2/conversations/{chat}/invitations/{}", user(INVITED)));
    assert!(is_listed(&mut world));
    assert!(join(&mut world, INVITED, chat).is_ok());
}

#[test]
fn only_readers_across_a_block_or_mute_get_a_rendering_of_their_own() {
    let mut world = world(0, 1..9);
    let conversation = create(&mut world, "channel");
    let message = json!({ "client_id": "a", "body": "Tea?" });
    let send = format!("POST /v2/conversations/{conversation}/messages");
    try_ask(&mut world, OWNER, &send, &message).unwrap();
    for sides in [(3, OWNER), (OWNER, 4), (8, 3)] {
        block(&mut world, "PUT", sides);
    }
    // User 1,100 is behind the first page of the mutes of reader 7.
    let many = (1_000..1_101).map(|it| (7, it));
    for (by, muted) in [(5, OWNER), (OWNER, 6), (6, 3)].into_iter().chain(many) {
        world.call(&BlockerId(user(by)), &Mute { user: user(muted) }).unwrap();
    }

    let readers: Vec<Id> = (1..=1_000).map(Id).collect();
    let mut differing = |change| {
        let item =
            [DeliverChange { conversation, change, reader: None, counts: None, message: None }];
        world.operate(&Caller::Anyone, async |cx| {
            ConversationChannel::differing(&item, &readers, &cx).await
        })
    };
    assert_eq!(differing(ChatChange::Settings), []);
    assert_eq!(differing(ChatChange::Sent(Seq(1))), [3, 4, 5].map(Id));
    let reaction =
        ReactionChange { seq: Seq(1), user: user(1_100), emoji: "👍".into(), is_given: true };
    assert_eq!(differing(ChatChange::Reacted(reaction)), [3, 4, 5, 7].map(Id));
}

#[test]
fn the_activity_of_a_suspended_member_is_hidden() {
    let mut world = world(0, 1..3);
    world.call(&user(MEMBER), &SetStanding { standing: Standing::Suspended }).unwrap();
    let items = [OWNER, MEMBER].map(|it| ChatActivity::Typing(user(it)));
    let shown = world.operate(&Caller::Anyone, async |cx| ActivityChannel::show(&items, &cx).await);
    assert_eq!(shown, [ActivityEvent::Typing(user(OWNER)), ActivityEvent::Hidden {}]);
}

#[test]
fn a_deleted_conversation_closes_at_once_and_leaves_no_row() {
    let world = &mut world(0, 1..5);
    let (chat, owner) = (create(world, "channel"), caller(OWNER));
    world.call_as(&owner, &chat, &Invite { user: user(INVITED) }).unwrap();
    // More than a page of members and of messages.
    for member in 100..210 {
        world.call_as(&caller(member), &chat, &Join {}).unwrap();
    }
    for number in 0..110 {
        let (client_id, thread) = (number.to_string(), (number > 0).then_some(Seq(1)));
        let append = Append { client_id, body: "Hi".to_owned(), thread, ..Append::default() };
        world.call_as(&owner, &chat, &append).unwrap();
    }
    world.call_as(&owner, &chat, &AddReaction { seq: Seq(1), emoji: "👍".to_owned() }).unwrap();
    world.call(&chat, &TakeDownMessage { seq: Seq(2) }).unwrap();
    let path = format!("/v2/conversations/{chat}");
    let delete = format!("DELETE {path}");
    assert_eq!(try_ask(world, MEMBER, &delete, &json!({})), Err((403, "conversation_forbidden")));
    set_standing(world, MEMBER, Standing::Suspended);

    world.request(&owner, &delete, "{}").unwrap();
    for by in [OWNER, INVITED, LATE] {
        for line in [format!("GET {path}/messages"), format!("POST {path}/members")] {
            let answer = world.request(&caller(by), &line, "{}");
            assert_eq!(answer, Err((404, "conversation_unknown")), "{by}: {line}");
        }
    }
    world.pass(Duration::from_mins(1));
    assert_eq!(
        world.row_count(&EntityAddress { kind: Conversation::TAG, key: chat.to_bytes() }),
        0
    );
    for by in [OWNER, INVITED, 209] {
        let listed = world.ask(&ChatInboxId(user(by)), &ListedConversations {}).unwrap();
        assert!(listed.conversations.is_empty(), "{by}");
    }
}

fn say(world: &mut World, by: u128, chat: ConversationId, body: &str) {
    let (line, message) = (
        format!("POST /v2/conversations/{chat}/messages"),
        json!({ "client_id": body, "body": body }),
    );
    try_ask(world, by, &line, &message).expect("members write");
}

fn role(world: &mut World, of: u128, chat: ConversationId) -> Value {
    tell(world, of, &format!("GET /v2/conversations/{chat}"))["role"].take()
}

fn member_count(world: &mut World, chat: ConversationId) -> Value {
    tell(world, LATE, &format!("GET /v2/conversations/{chat}"))["members"].take()
}

#[test]
fn a_channel_outlasts_its_suspended_owner_and_is_given_back() {
    let world = &mut world(0, 1..5);
    let chat = create(world, "channel");
    let listing = format!("PUT /v2/conversations/{chat}/listing");
    try_ask(world, OWNER, &listing, &json!({ "is_listed": true })).unwrap();
    set_standing(world, OWNER, Standing::Suspended);
    assert_eq!(role(world, MEMBER, chat), "owner");
    assert_eq!(member_count(world, chat), 1);
    assert_eq!(tell(world, LATE, "GET /v2/channels")["items"], json!([]));
    set_standing(world, OWNER, Standing::Active);
    assert_eq!([OWNER, MEMBER].map(|it| role(world, it, chat)), ["owner", "member"]);
    assert_eq!(member_count(world, chat), 2);
    assert_eq!(tell(world, LATE, "GET /v2/channels")["items"][0]["name"], "Tea");

    // A suspended member cannot be the heir, so the next user who joins is. The heir's decision stands.
    set_standing(world, MEMBER, Standing::Suspended);
    set_standing(world, OWNER, Standing::Suspended);
    join(world, LATE, chat).unwrap();
    tell(world, LATE, &format!("PUT /v2/conversations/{chat}/bans/{}", user(OWNER)));
    assert_eq!(member_count(world, chat), 1, "a ban does not subtract the account again");
    set_standing(world, OWNER, Standing::Active);
    assert_eq!([OWNER, LATE].map(|it| role(world, it, chat)), ["banned", "owner"]);
    assert_eq!(member_count(world, chat), 1);
    assert_eq!(tell(world, LATE, "GET /v2/channels")["items"], json!([]));
}

#[test]
fn unread_counts_drop_a_suspended_author_and_get_it_back() {
    let world = &mut world(0, 1..4);
    let chat = create(world, "channel");
    join(world, INVITED, chat).unwrap();
    // The messages and their mentions fill more than one page.
    for number in 0..60 {
        say(world, MEMBER, chat, &format!("@user_1 offer {number}"));
    }
    say(world, INVITED, chat, "Tea?");
    let badge = |world: &mut World| {
        let list = tell(world, OWNER, "GET /v2/me/conversations");
        ["unread", "mentions"].map(|it| list[it].as_u64().unwrap())
    };
    world.call(&chat, &TakeDownMessage { seq: Seq(1) }).unwrap();
    assert_eq!(badge(world), [60, 59]);

    set_standing(world, MEMBER, Standing::Suspended);
    assert_eq!(badge(world), [1, 0]);
    world.call(&chat, &RestoreMessage { seq: Seq(1) }).unwrap();
    world.call(&chat, &TakeDownMessage { seq: Seq(2) }).unwrap();
    tell(world, OWNER, &format!("DELETE /v2/conversations/{chat}/messages/3"));
    assert_eq!(badge(world), [1, 0]);

    for standing in [Standing::Active, Standing::Suspended] {
        world.call(&user(MEMBER), &SetStanding { standing }).unwrap();
    }
    set_standing(world, MEMBER, Standing::Active);
    assert_eq!(badge(world), [59, 58]);
}

#[test]
fn requests_and_invitations_return_after_a_suspension() {
    let world = &mut world(0, 1..4);
    let group = create(world, "group");
    tell(world, MEMBER, &format!("PUT /v2/conversations/{group}/invitations/{}", user(INVITED)));
    tell(world, MEMBER, &format!("PUT /v2/me/conversations/{}", user(INVITED)));
    let direct = ConversationId::direct(user(MEMBER), user(INVITED));
    say(world, MEMBER, direct, "Hello");
    set_standing(world, MEMBER, Standing::Suspended);
    assert!(!is_listed(world));

    set_standing(world, MEMBER, Standing::Active);
    assert!(is_listed(world));
    assert_eq!(role(world, INVITED, group), "invited");
    let request = tell(world, INVITED, &format!("GET /v2/conversations/{direct}"));
    assert_eq!((&request["is_request"], &request["counts"]["unread"]), (&json!(true), &json!(1)));
}

#[test]
fn admins_set_topic_and_category_one_by_one() {
    let world = &mut world(0, 1..3);
    let patch = format!("PATCH /v2/conversations/{}", create(world, "channel"));
    try_ask(world, OWNER, &patch, &json!({ "topic": "차".repeat(500), "category": "Drinks" }))
        .unwrap();
    for (by, body, refusal) in [
        (MEMBER, json!({ "category": "Mine" }), (403, "conversation_forbidden")),
        (OWNER, json!({ "topic": "차".repeat(501) }), (422, "conversation_topic")),
        (OWNER, json!({ "category": " " }), (422, "conversation_category")),
        (OWNER, json!({ "picture": Id(9) }), (422, "conversation_picture")),
    ] {
        assert_eq!(try_ask(world, by, &patch, &body), Err(refusal));
    }
    let changed = try_ask(world, OWNER, &patch, &json!({ "topic": null })).unwrap();
    assert_eq!((&changed["topic"], &changed["category"]), (&Value::Null, &json!("Drinks")));
}

#[test]
fn a_former_member_reports_what_she_could_read() {
    for removal in ["DELETE members", "PUT bans"] {
        let world = &mut world(0, 1..4);
        let chat = create(world, "group");
        say(world, OWNER, chat, "Threat");
        let (method, list) = removal.split_once(' ').unwrap();
        tell(world, OWNER, &format!("{method} /v2/conversations/{chat}/{list}/{}", user(MEMBER)));
        say(world, OWNER, chat, "Later");
        let message = |seq: u64| json!({ "message": { "conversation": chat, "seq": seq } });
        for (by, subject, is_taken) in [
            (MEMBER, message(1), true),
            (MEMBER, json!({ "conversation": chat }), true),
            (MEMBER, message(2), false),
            (INVITED, message(1), false),
        ] {
            let report = json!({ "subject": subject, "reason": "abuse" });
            let refusal = try_ask(world, by, "POST /v2/reports", &report).err();
            assert_eq!(refusal, (!is_taken).then_some((404, "subject_unknown")), "{report}");
        }
    }
}

#[test]
fn a_report_of_an_unknown_message_is_refused_as_such_during_an_upgrade() {
    let world = &mut world(0, 1..4);
    let chat = create(world, "group");
    world.finalized = entity::Release::OLDEST;
    let subject = json!({ "message": { "conversation": chat, "seq": 9 } });
    let report = json!({ "subject": subject, "reason": "abuse" });
    assert_eq!(try_ask(world, INVITED, "POST /v2/reports", &report), Err((404, "subject_unknown")));
}

#[test]
fn an_answer_in_a_thread_leaves_other_messages_unread() {
    let world = &mut world(0, 1..3);
    let chat = create(world, "group");
    let path = format!("/v2/conversations/{chat}");
    let counts = |world: &mut World| {
        let counts = tell(world, OWNER, &format!("GET {path}"))["counts"].take();
        ["read", "unread", "mentions"].map(|it| counts[it].as_u64().unwrap())
    };
    let answer = |world: &mut World, id: &str| {
        let answer = json!({ "client_id": id, "body": "Note to @user_1", "thread": 1 });
        try_ask(world, OWNER, &format!("POST {path}/messages"), &answer).unwrap();
    };
    say(world, OWNER, chat, "Tea?");
    answer(world, "a");
    assert_eq!(counts(world), [2, 0, 0]);
    say(world, MEMBER, chat, "Unseen");
    answer(world, "b");
    answer(world, "c");
    assert_eq!(counts(world), [2, 1, 0]);
    world.pass(NOTIFY_AFTER * 3);
    assert_eq!(listed(world), ["chat_message: Unseen"]);

    tell(world, OWNER, &format!("DELETE {path}/messages/4"));
    world.call(&chat, &TakeDownMessage { seq: Seq(5) }).unwrap();
    assert_eq!(counts(world), [2, 1, 0]);
    world.call(&chat, &RestoreMessage { seq: Seq(5) }).unwrap();
    assert_eq!(counts(world), [2, 1, 0]);
    try_ask(world, OWNER, &format!("PUT {path}/read"), &json!({ "seq": 3 })).unwrap();
    assert_eq!(counts(world), [3, 0, 0]);
}

#[test]
fn a_message_without_text_is_notified_by_its_files() {
    let world = &mut world(0, 1..3);
    let chat = create(world, "group");
    let file = |(name, is_video): (&str, bool)| ChatFile {
        file: FileId(Id(9)),
        name: name.to_owned(),
        bytes: 1,
        picture: None,
        is_video,
        description: None,
    };
    let files = [("bill.pdf", false), ("door.mp4", true)].map(file).into();
    let append = Append { client_id: "a".to_owned(), files, ..Append::default() };
    world.call_as(&caller(MEMBER), &chat, &append).unwrap();
    world.pass(NOTIFY_AFTER * 2);
    assert_eq!(listed(world), ["chat_message: 📎 bill.pdf 🎬 door.mp4"]);
}

#[test]
fn whom_a_user_has_answered_is_no_stranger() {
    let world = &mut world(0, 1..3);
    let (chat, dispatcher) = (create(world, "group"), DispatcherId(user(OWNER)));
    add_device(world);
    for turn in 0..15 {
        say(world, MEMBER, chat, &format!("Question {turn}"));
        world.pass(Duration::from_mins(2));
        say(world, OWNER, chat, &format!("Answer {turn}"));
    }
    assert_eq!(world.ask(&dispatcher, &ListDeliveries {}).unwrap().items.len(), 15);
}

#[test]
fn a_new_name_reaches_the_other_user_of_a_direct_conversation() {
    let world = &mut world(0, 1..3);
    tell(world, MEMBER, &format!("PUT /v2/me/conversations/{}", user(OWNER)));
    say(world, MEMBER, ConversationId::direct(user(MEMBER), user(OWNER)), "Hello");
    for (patch, count) in [(json!({ "about": "Tea" }), 0), (json!({ "display_name": "Mo" }), 1)] {
        try_ask(world, MEMBER, "PATCH /v2/me/profile", &patch).unwrap();
        world.pass(Duration::from_secs(2));
        let Ok(told) = world.ask(&ChatInboxId(user(OWNER)), &ReadDeliveries { from: Offset(1) });
        let settings = told.changes.iter().filter(|it| it.change == ChatChange::Settings);
        assert_eq!(settings.count(), count);
    }
}
