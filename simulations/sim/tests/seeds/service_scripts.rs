//! Scripts that kill the mutants of services: golden transcripts, and scripts for routes and channels.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::fs;
use std::path::Path;

use actors::accounts::api::{Open, PasswordHash, UserId};
use actors::chat::api::{ChatChange, ConversationId, DeliverChange, Seq, Summarize};
use actors::chat::channel::{ConversationChannel, InboxChannel};
use actors::chat::read::{ChatHistory, ConversationMembers};
use actors::notifications::api::{
    Delivery, HearAuthor, InboxChange, InboxId, Language, ListNotifications, MyNotifications,
    NotificationEvent, NotificationsChannel, SendDecision, SubscriberId, sendable,
};
use actors::objects::api::ObjectPrecondition;
use actors::presence::api::{PresenceChannel, PresenceId};
use actors::warehouse::api::{LastFile, next_file};
use entity::service::registry;
use entity::{Caller, Channel, Id};
use probe::{Mutant, assert_kills};
use serde_json::{Value, from_value, json};
use simulations::golden::script::{self, ScriptLine, ScriptRunner, difference, perform};
use workload::{Call, QueryBackend, SettledWorld};

const ANN: Id = Id(1);
const BEN: Id = Id(2);
const AS_BEN: Caller = Caller::Account(BEN);
const TEA: ConversationId = ConversationId(Id(3));

#[test]
fn transcripts_kill_mutants() {
    let actors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../actors");
    for (mutant, transcript) in [
        (Mutant::BlockForgotten, "social/src/blocks/golden/block.txt"),
        (Mutant::DeletedStaysUnread, "chat/src/chat/golden/unread.txt"),
        (Mutant::FileForgotten, "files/src/media/golden/library.txt"),
        (Mutant::FollowersPostShown, "social/src/posts/golden/visibility.txt"),
        (Mutant::GapForgotten, "social/src/feeds/golden/gaps.txt"),
        (Mutant::GapOverread, "social/src/feeds/golden/gaps.txt"),
        (Mutant::LastWriterWins, "drive/src/drive/golden/files.txt"),
        (Mutant::LockIgnored, "social/src/posts/golden/lock.txt"),
        (Mutant::PresenceStuck, "chat/src/presence/golden/devices.txt"),
        (Mutant::ReferenceUncounted, "files/src/objects/golden/objects.txt"),
        (Mutant::SearcherCountedTwice, "search/src/search/golden/suggestions.txt"),
        (Mutant::UploadUnfenced, "files/src/objects/golden/uploads.txt"),
        (Mutant::UsedBlockSwept, "drive/src/drive/golden/files.txt"),
    ] {
        let reviewed = fs::read_to_string(actors.join(transcript)).unwrap();
        assert_kills(mutant, || {
            let performed = perform(&reviewed, registry(&actors::services())).unwrap();
            assert_eq!(difference(&performed, &reviewed), None, "{transcript}");
        });
    }
}

#[test]
fn a_former_member_gets_nothing_of_a_conversation() {
    for mutant in [
        Mutant::ChatChannelUnchecked,
        Mutant::ChatHistoryUnchecked,
        Mutant::ChatPreviewUnchecked,
        Mutant::ChatRosterUnchecked,
        Mutant::ChatSubscriberUnchecked,
    ] {
        assert_kills(mutant, || {
            let mut runner = conversation();
            assert_eq!(access_of_ben(&mut SettledWorld::of(&mut runner)), [true; 5]);
            play(
                &mut runner,
                r#"as $ben call chat.conversation $tea RemoveFromConversation {"user": "$ben"}"#,
            );
            assert_eq!(access_of_ben(&mut SettledWorld::of(&mut runner)), [false; 5]);
        });
    }
}

/// Whether Ben gets the message on his inbox's channel, the history, a preview, the members, and a subscription.
fn access_of_ben(view: &mut SettledWorld<'_>) -> [bool; 5] {
    let history: ChatHistory = from_value(json!({ "conversation": TEA })).unwrap();
    let members: ConversationMembers = from_value(json!({ "conversation": TEA })).unwrap();
    let events =
        view.run(&AS_BEN, async |cx| InboxChannel::show(&[first_message()], &cx).await).unwrap();
    let summary = view.run(&AS_BEN, async |cx| cx.try_ask(&TEA, &Summarize {}).await).unwrap();
    [
        events[0].message.as_ref().is_some_and(|it| it.body == "Hello"),
        view.perform(&AS_BEN, &history).is_ok(),
        summary.is_ok_and(|it| it.counts.is_some()),
        view.perform(&AS_BEN, &members).is_ok(),
        view.run(&AS_BEN, async |cx| ConversationChannel::authorizes(&TEA, &cx).await).unwrap(),
    ]
}

#[test]
fn a_live_message_is_not_shared_with_a_member_who_blocks_its_author() {
    assert_kills(Mutant::ChatBlockUnchecked, || {
        let mut runner = conversation();
        play(&mut runner, r#"call blocks.user $ben Block {"user": "$ann"}"#);
        let differing = SettledWorld::of(&mut runner).run(&Caller::Anyone, async |cx| {
            ConversationChannel::differing(&[first_message()], &[ANN, BEN], &cx).await
        });
        assert_eq!(differing, Ok(vec![BEN]));
    });
}

#[test]
fn presence_is_shown_only_to_followed_users() {
    assert_kills(Mutant::PresenceUnchecked, || {
        let is_shown = |runner: &mut ScriptRunner| {
            SettledWorld::of(runner).run(&AS_BEN, async |cx| {
                PresenceChannel::authorizes(&PresenceId(UserId(ANN)), &cx).await
            })
        };
        let mut runner = accounts();
        assert_eq!(is_shown(&mut runner), Ok(false));
        play(&mut runner, r#"call follows.follower $ann Follow {"user": "$ben"}"#);
        assert_eq!(is_shown(&mut runner), Ok(true));
    });
}

#[test]
fn a_notification_quotes_the_current_text() {
    for mutant in [
        Mutant::DeliveryUnchecked,
        Mutant::NotificationChannelUnchecked,
        Mutant::NotificationListUnchecked,
    ] {
        assert_kills(mutant, || {
            let mut runner = accounts();
            let hear = HearAuthor { user: UserId(ANN) };
            runner.answer(Call::command(&SubscriberId(UserId(BEN)), &hear)).unwrap();
            play(&mut runner, r#"call posts.author $ann Publish {"body": "old"} -> $post .post"#);
            play(&mut runner, "pass 60s");
            let list: MyNotifications = from_value(json!({})).unwrap();
            let stored = ListNotifications { cursor: None, limit: list.limit };
            let copy = SettledWorld::of(&mut runner)
                .ask(&InboxId(UserId(BEN)), &stored)
                .unwrap()
                .items
                .remove(0);
            let edit = r#"call posts.author $ann EditPost {"post": "$post", "body": "new", "mentions": []}"#;
            play(&mut runner, edit);

            let mut view = SettledWorld::of(&mut runner);
            assert_eq!(view.perform(&AS_BEN, &list).unwrap().items[0].excerpt, "new");
            let delivery = Delivery::example(copy.line.clone(), Language::default());
            let sent = view.run(&AS_BEN, async |cx| sendable(&delivery, &cx).await).unwrap();
            assert!(matches!(sent, SendDecision::Current(it, _) if it.lines[0].excerpt == "new"));
            let changes = [InboxChange::Changed(copy)];
            let shown = view
                .run(&AS_BEN, async |cx| NotificationsChannel::show(&changes, &cx).await)
                .unwrap();
            assert!(matches!(&shown[0], NotificationEvent::Changed(it) if it.excerpt == "new"));
        });
    }
}

#[test]
fn an_author_who_is_followed_while_muted_joins_the_feed_afterwards() {
    assert_kills(Mutant::HiddenFollowLost, || {
        let script = r#"call blocks.user $ben Mute {"user": "$ann"}
            call follows.follower $ben Follow {"user": "$ann"}
            call blocks.user $ben Unmute {"user": "$ann"}
            call posts.author $ann Publish {"body": "Hello"} -> $post .post
            ask feeds.feed $ben Newest {"before": "7zzzzzzzzzzzzzzzzzzzzzzzzz", "item": null}"#;
        let newest = play(&mut accounts(), script);
        assert!(newest.contains("$post"), "{newest}");
    });
}

#[test]
fn a_job_is_not_finished_under_an_expired_lease() {
    assert_kills(Mutant::LeaseUnchecked, || {
        let script = r#"user job
            call jobs.partition mail.send:0 Enqueue {"jobs": [{"id": "$job", "payload": "1"}]}
            call jobs.partition mail.send:0 Take {"limit": 1, "lease_seconds": 1, "is_group_whole": false}
            pass 60s
            call jobs.partition mail.send:0 Take {"limit": 1, "is_group_whole": false}
            call jobs.partition mail.send:0 Finish {"jobs": [{"lease": {"job": "$job", "fence": 1}, "ending": "done"}]}"#;
        assert_eq!(play(&mut accounts(), script), r#"ok {"counted":[false]}"#);
    });
}

#[test]
fn a_prepared_key_is_locked_until_its_transaction_ends() {
    assert_kills(Mutant::PreparedKeyUnlocked, || {
        let mut runner = accounts();
        let mut call = |command, body: &Value| {
            answer(&mut runner, &format!("call stores.partition {} {command} {body}", Id(7)))
                .unwrap()
        };
        let calls = json!({ "inline": "~02~00~00~00~03~00~00~00GET~01~00~00~00k" });
        let unit = json!({ "calls": calls, "mode": "single", "database": 0, "is_resp3": false, "is_read_only": false });
        let get = json!({ "units": [unit], "budget": null, "seed": 0, "sender": 0 });
        let change = json!({ "conditions": [], "writes": [["k", { "put": ["new", null] }]] });
        call("Prepare", &json!({ "id": Id(8), "change": change }));
        let locked = call("Run", &get);
        assert!(locked.to_lowercase().contains("locked"), "{locked}");
        call("Finish", &json!({ "id": Id(8), "is_committed": true }));
        assert!(call("Run", &get).contains("new"));
    });
}

#[test]
fn a_loader_replaces_only_the_file_that_it_has_read() {
    assert_kills(Mutant::LoadUnconditional, || {
        let last = LastFile { number: 4, etag: "read".to_owned(), is_full: false };
        assert_eq!(next_file(Some(last)), (4, ObjectPrecondition::Matches("read".to_owned())));
    });
}

/// A shard with the accounts of Ann and Ben.
fn accounts() -> ScriptRunner {
    let mut runner = ScriptRunner::new(registry(&actors::services()));
    for (id, name) in [(ANN, "ann"), (BEN, "ben")] {
        play(&mut runner, &format!("user {name}"));
        let open =
            Open { handle: name.parse().unwrap(), password_hash: PasswordHash(String::new()) };
        runner.answer(Call::command(&UserId(id), &open)).unwrap();
    }
    runner
}

/// A shard with a conversation of Ann and Ben, in which Ann has written.
fn conversation() -> ScriptRunner {
    let script = r#"user tea
        as $ann call chat.conversation $tea CreateConversation {"name": "Tea", "kind": "channel"}
        as $ben call chat.conversation $tea Join {}
        as $ann call chat.conversation $tea Append {"client_id": "a", "body": "Hello", "mentions": [], "files": []}"#;
    let mut runner = accounts();
    play(&mut runner, script);
    runner
}

fn first_message() -> DeliverChange {
    let change = ChatChange::Sent(Seq(1));
    DeliverChange { conversation: TEA, change, reader: None, counts: None, message: None }
}

/// Performs lines in the language of transcripts, none of which may be refused. Returns the last answer.
fn play(runner: &mut ScriptRunner, lines: &str) -> String {
    let mut last = String::new();
    for line in lines.lines() {
        if let Some(answer) = answer(runner, line.trim()) {
            assert!(answer.starts_with("ok "), "{line}: {answer}");
            last = runner.names.restore(&answer);
        }
    }
    last
}

fn answer(runner: &mut ScriptRunner, line: &str) -> Option<String> {
    let Ok(Some(ScriptLine::Act(act))) = script::line(line) else { panic!("invalid: {line}") };
    runner.perform(&act).unwrap()
}
