//! Requests whose node dies between two commands, or that are refused: they take effect as a whole or not at all.

use std::cell::RefCell;
use std::time::Duration;

use actors::accounts::api::{Credentials, ListSessions, ReadProfile, TokenDigest, UserId};
use actors::blocks::api::{Block, BlockerId};
use actors::identities::api::{
    AddIdentity, IdentityId, IdentityOwnerId, LinkedIdentity, ListIdentities, ReadTicket,
    register_openly, register_with,
};
use actors::jobs::api::{Enqueue, JobId, NewJob, QueueId, ReadPartition, Take};
use actors::lists::api::{AddMember, CreateList, ListOwnerId, MyLists};
use actors::moderation::registration::{RegisterForApproval, RegisterInvited};
use actors::notifications::api::{
    Address, Channel, Delivery, DispatcherId, NotificationSummary, SetMailAddress,
};
use actors::objects::api::{
    CreateBucket, DeleteBucket, DeleteBucketError, DeleteBucketWithUploads, DeleteObjects,
    DeletedKey, FindUpload, StorageId, UploadId,
};
use entity::digest::sha256;
use entity::{Caller, Id, Release};
use serde_json::{Value, json};

use crate::lifecycle::{BUCKET, begin_upload, put_object};
use crate::users::{ANN, AS_ANN, BEN, PASSWORD, log_in, owner, visit_provider, with_password};
use crate::world::{DIED, World};

const LINK: &str = "POST /v2/me/identities";

/// The caller, method and path, and fields.
type Request = (Caller, String, Value);

/// Lets the node of a request die after each of its commands, and compares what is observed once all messages have arrived.
/// Release 4 sends several commands: it has to reach the same end, and shows that a state in between would be noticed.
#[track_caller]
fn assert_atomic(prepare: impl Fn(&mut World) -> Request, observe: impl Fn(&mut World) -> Value) {
    let [old, new] = [Release(4), Release::NEWEST].map(|release| {
        let mut states = Vec::new();
        let has_replied = (0..16).any(|commands| {
            let mut world = World::new(0);
            (world.finalized, world.messages_per_pause) = (release, 4);
            let (caller, line, fields) = prepare(&mut world);
            world.settle();
            world.commands_left = Some(commands);
            let answered = world.request(&caller, &line, &fields.to_string());
            assert!(answered.is_ok() || answered == Err(DIED), "{answered:?}");
            world.commands_left = None;
            world.pass(Duration::from_secs(1));
            assert_eq!(world.dead_letters, 0);
            states.push(observe(&mut world));
            answered.is_ok()
        });
        assert!(has_replied);
        states.dedup();
        states
    });
    assert!(old.len() > 2, "{old:?}");
    assert_eq!(new, [old[0].clone(), old[old.len() - 1].clone()]);
}

#[track_caller]
pub(crate) fn must(world: &mut World, caller: &Caller, line: &str, fields: &Value) -> Value {
    let reply = world.request(caller, line, &fields.to_string()).expect(line);
    world.settle();
    reply
}

pub(crate) fn register(world: &mut World, user: UserId, fields: &Value) {
    world
        .request_again(user.0, &Caller::Anyone, "POST /v2/accounts", &fields.to_string())
        .expect("a free handle");
    world.settle();
}

fn is_valid(world: &World, cookie: &str) -> bool {
    let (identity, secret) = cookie["roost_identity=".len()..].split_once('.').expect("two parts");
    let digest = TokenDigest(sha256(secret.as_bytes()));
    world.ask(&IdentityId(identity.parse().expect("an id")), &ReadTicket(digest)).is_ok()
}

fn linked_count(world: &World) -> usize {
    world.ask(&IdentityOwnerId(ANN), &ListIdentities {}).unwrap().identities.len()
}

fn link_other(world: &mut World, number: u128) {
    let (identity, provider, label) = (IdentityId(Id(number)), String::new(), String::new());
    let add = AddIdentity(LinkedIdentity { identity, provider, label });
    world.call(&IdentityOwnerId(ANN), &add).expect("there is room");
}

#[test]
fn a_new_password_comes_with_its_session() {
    assert_atomic(
        |world| {
            register(world, ANN, &with_password("ann"));
            (AS_ANN, "PUT /v2/me/password".into(), json!({ "old": PASSWORD, "new": "another one" }))
        },
        |world| {
            let sessions = world.ask(&ANN, &ListSessions {}).unwrap().sessions.len();
            json!([sessions, log_in(world, "ann", "another one").is_ok()])
        },
    );
}

#[test]
fn a_ticket_is_spent_only_with_its_link() {
    let cookie = RefCell::new(String::new());
    assert_atomic(
        |world| {
            register(world, ANN, &with_password("ann"));
            cookie.replace(visit_provider(world));
            (AS_ANN, LINK.into(), json!({ "cookie": cookie, "password": PASSWORD }))
        },
        |world| json!([is_valid(world, &cookie.borrow()), linked_count(world)]),
    );
}

#[test]
fn an_identity_too_many_keeps_its_ticket() {
    // The list is full before the request, or another request fills it while the message is in flight.
    for is_race in [false, true] {
        let mut world = World::new(0);
        register(&mut world, ANN, &with_password("ann"));
        (1..10).for_each(|it| link_other(&mut world, it));
        let cookie = visit_provider(&mut world);
        let fields = json!({ "cookie": cookie, "password": PASSWORD }).to_string();
        if is_race {
            world.is_stuck = true;
            assert_eq!(world.request(&AS_ANN, LINK, &fields), Err((503, "outcome_unknown")));
        }
        link_other(&mut world, 10);
        world.settle();
        assert_eq!(world.request(&AS_ANN, LINK, &fields), Err((409, "identities_full")));
        assert!(is_valid(&world, &cookie));
    }
}

#[test]
fn a_ticket_is_spent_only_with_its_temporary_password() {
    let before = RefCell::new(None);
    assert_atomic(
        |world| {
            world.configure = register_openly;
            let first = visit_provider(world);
            register(world, ANN, &json!({ "handle": "ann", "cookie": first }));
            let cookie = visit_provider(world);
            before.replace(Some((cookie.clone(), world.ask(&ANN, &Credentials {}))));
            (AS_ANN, "POST /v2/me/temporary-password".into(), json!({ "cookie": cookie }))
        },
        |world| {
            let (cookie, hash) = before.take().unwrap();
            json!([is_valid(world, &cookie), world.ask(&ANN, &Credentials {}) == hash])
        },
    );
}

#[test]
fn an_account_of_a_provider_comes_with_its_identity() {
    for configure in [register_openly, register_with::<RegisterForApproval>] {
        for is_invited in [false, true] {
            let cookie = RefCell::new(String::new());
            assert_atomic(
                |world| {
                    let invitation = is_invited.then(|| invite(world, "ann")["invitation"].take());
                    world.configure = configure;
                    cookie.replace(visit_provider(world));
                    let fields =
                        json!({ "handle": "ann", "cookie": cookie, "invitation": invitation });
                    (Caller::Anyone, "POST /v2/accounts".into(), fields)
                },
                |world| {
                    let list = |it| world.ask(&IdentityOwnerId(it), &ListIdentities {}).unwrap();
                    let linked = owner(world, "ann").map(|it| list(it).identities.len());
                    json!([is_valid(world, &cookie.borrow()), linked])
                },
            );
        }
    }
}

#[test]
fn a_taken_handle_costs_no_ticket() {
    let mut world = World::new(0);
    (world.configure, world.messages_per_pause) = (register_openly, 4);
    register(&mut world, BEN, &with_password("ben"));
    let cookie = visit_provider(&mut world);
    let fields = json!({ "handle": "ben", "cookie": cookie }).to_string();
    let refused = world.request_again(ANN.0, &Caller::Anyone, "POST /v2/accounts", &fields);
    assert_eq!((refused, linked_count(&world)), (Err((409, "handle_taken")), 0));
    register(&mut world, UserId(Id(3)), &json!({ "handle": "ann", "cookie": cookie }));
}

#[test]
fn a_bucket_loses_its_uploads_only_when_it_is_deleted() {
    let (mut world, storage, bucket) = (World::new(0), StorageId(ANN), BUCKET.to_owned());
    let upload = UploadId(Id(1));
    world.call(&storage, &CreateBucket { bucket: bucket.clone() }).unwrap();
    world.call(&storage, &begin_upload(upload, "a")).unwrap();
    world.call(&storage, &put_object("a", "1")).unwrap();

    let delete = DeleteBucketWithUploads(DeleteBucket { bucket: bucket.clone() });
    assert_eq!(world.call(&storage, &delete), Err(DeleteBucketError::NotEmpty));
    assert!(world.ask(&storage, &FindUpload { upload }).is_ok());
    let objects = vec![DeletedKey { key: "a".into(), version: None }];
    world.call(&storage, &DeleteObjects { bucket, objects }).unwrap();
    assert_eq!(world.call(&storage, &delete), Ok(()));
    assert!(world.ask(&storage, &FindUpload { upload }).is_err());
}

fn next_mail(world: &mut World) -> NotificationSummary {
    let take = Take { limit: 1, lease_seconds: None, worker: None, is_group_whole: false };
    let queue = Channel::Mail.queue();
    let mut jobs = queue.partitions().flat_map(|it| world.call(&it, &take).expect("a queue").jobs);
    serde_json::from_str::<Delivery>(&jobs.next().expect("a mail").payload)
        .expect("a delivery")
        .lines
        .remove(0)
}

pub(crate) fn set_mail_address(world: &mut World) {
    let address = Address::Mail { address: "ann@example.org".into() };
    let target = address.target();
    must(world, &AS_ANN, "POST /v2/me/notifications/targets", &json!({ "address": address }));
    let code = next_mail(world).excerpt;
    let line = format!("POST /v2/me/notifications/targets/{target}/code");
    must(world, &AS_ANN, &line, &json!({ "code": code }));
    world.call(&DispatcherId(ANN), &SetMailAddress { target }).expect("it is confirmed");
}

/// Returns the token in the mail.
pub(crate) fn mail_reset_link(world: &mut World) -> String {
    must(world, &Caller::Anyone, "POST /v2/reset-links", &json!({ "account": "ann" }));
    next_mail(world).link.expect("a link").split_once('#').expect("a token").1.to_owned()
}

#[test]
fn a_reset_link_is_spent_only_with_its_password() {
    let (token, line) = (RefCell::new(String::new()), "POST /v2/reset-links/redemption");
    assert_atomic(
        |world| {
            register(world, ANN, &with_password("ann"));
            set_mail_address(world);
            token.replace(mail_reset_link(world));
            (Caller::Anyone, line.into(), json!({ "token": token, "password": "another one" }))
        },
        |world| {
            let is_changed = log_in(world, "ann", "another one").is_ok();
            let fields = json!({ "token": token, "password": "a third one" }).to_string();
            json!([is_changed, world.request(&Caller::Anyone, line, &fields).is_ok()])
        },
    );
}

fn invite(world: &mut World, handle: &str) -> Value {
    world.configure = register_with::<RegisterInvited>;
    let fields = json!({ "uses_max": 1, "hours": 1 });
    let code = &must(world, &Caller::Operator, "POST /v2/moderation/invitations", &fields)["code"];
    json!({ "handle": handle, "password": PASSWORD, "invitation": code })
}

fn invitation_uses(world: &mut World) -> Value {
    let page = must(world, &Caller::Operator, "GET /v2/moderation/invitations", &json!({}));
    page["items"][0]["uses"].clone()
}

#[test]
fn an_invitation_is_spent_only_with_its_account() {
    assert_atomic(
        |world| (Caller::Anyone, "POST /v2/accounts".into(), invite(world, "ann")),
        |world| json!([invitation_uses(world), log_in(world, "ann", PASSWORD).is_ok()]),
    );
}

#[test]
fn a_taken_handle_has_cost_no_invitation_when_it_is_refused() {
    let mut world = World::new(0);
    register(&mut world, ANN, &with_password("ann"));
    let fields = invite(&mut world, "ann").to_string();
    let refused = world.request(&Caller::Anyone, "POST /v2/accounts", &fields);
    assert_eq!((refused, invitation_uses(&mut world)), (Err((409, "handle_taken")), json!(0)));
}

#[test]
fn a_pending_account_comes_with_its_reason() {
    assert_atomic(
        |world| {
            world.configure = register_with::<RegisterForApproval>;
            let fields = json!({ "handle": "ann", "password": PASSWORD, "reason": "Birds." });
            (Caller::Anyone, "POST /v2/accounts".into(), fields)
        },
        |world| {
            let page = must(world, &Caller::Operator, "GET /v2/moderation/accounts", &json!({}));
            json!([page["items"][0]["standing"], page["items"][0]["reason"]])
        },
    );
}

#[test]
fn an_external_user_comes_with_its_profile() {
    let fields = json!({ "handle": "ann", "display_name": " Ann ", "custom": { "plan": 1 } });
    assert_atomic(
        |_| (Caller::Operator, "PUT /v2/operator/users/7".into(), fields.clone()),
        |world| {
            let profile = owner(world, "ann").map(|it| world.ask(&it, &ReadProfile {}).unwrap());
            json!(profile.map(|it| (it.display_name, it.custom)))
        },
    );
}

#[test]
fn evidence_is_erased_only_with_its_account() {
    assert_atomic(
        |world| {
            register(world, ANN, &with_password("ann"));
            register(world, BEN, &with_password("ben"));
            let report = json!({ "subject": { "account": BEN }, "reason": "abuse" });
            must(world, &AS_ANN, "POST /v2/reports", &report);
            (Caller::Operator, "DELETE /v2/operator/accounts/ben".into(), json!({}))
        },
        |world| {
            let page = must(world, &Caller::Operator, "GET /v2/moderation/cases", &json!({}));
            json!([page["items"][0]["evidence"][0].is_object(), owner(world, "ben").is_some()])
        },
    );
}

#[test]
fn a_message_to_a_follower_is_no_request() {
    let (as_ben, chat) = (Caller::Account(BEN.0), RefCell::new(String::new()));
    assert_atomic(
        |world| {
            register(world, ANN, &with_password("ann"));
            register(world, BEN, &with_password("ben"));
            must(world, &as_ben, &format!("PUT /v2/me/following/{ANN}"), &json!({}));
            let opened =
                must(world, &AS_ANN, &format!("PUT /v2/me/conversations/{BEN}"), &json!({}));
            chat.replace(format!("/v2/conversations/{}", opened["conversation"].as_str().unwrap()));
            let line = format!("POST {}/messages", chat.borrow());
            (AS_ANN, line, json!({ "client_id": "a", "body": "Tea?" }))
        },
        |world| {
            let seen = world.request(&as_ben, &format!("GET {}", chat.borrow()), "{}");
            json!(seen.ok().map(|it| it["is_request"].clone()))
        },
    );
}

#[test]
fn a_member_who_is_added_after_a_block_leaves_the_list() {
    let (mut world, lists) = (World::new(0), ListOwnerId(ANN));
    let list = world.call(&lists, &CreateList { name: "Birds".into() }).unwrap().list;
    world.call(&BlockerId(BEN), &Block { user: ANN }).unwrap();
    world.settle();
    world.call(&lists, &AddMember { list, user: BEN }).unwrap();
    world.settle();
    assert_eq!(world.ask(&lists, &MyLists {}).unwrap().items[0].members, 0);
}

#[test]
fn all_partitions_of_a_queue_are_paused_or_purged() {
    let queue = QueueId::system("mail.send");
    let cases = [
        ("PUT", "pause", json!({ "is_paused": true })),
        ("POST", "sweep", json!({ "sweep": "purge" })),
    ];
    for (method, action, fields) in cases {
        assert_atomic(
            |world| {
                for partition in queue.partitions() {
                    let jobs = vec![NewJob::new(JobId(Id(1)), &())];
                    world.call(&partition, &Enqueue { jobs }).unwrap();
                }
                let line = format!("{method} /v2/operator/queues/{queue}/{action}");
                (Caller::Operator, line, fields.clone())
            },
            |world| {
                let views = queue.partitions().map(|it| world.ask(&it, &ReadPartition {}).unwrap());
                views.map(|it| json!([it.is_paused, it.counts.ready])).collect()
            },
        );
    }
}

#[test]
fn a_refusal_after_a_change_is_partly_done() {
    let mut world = World::new(0);
    (world.configure, world.finalized) = (register_openly, Release(4));
    let fields = json!({ "handle": "ann", "cookie": visit_provider(&mut world) }).to_string();
    // The list that the new account gets is full, so it opens and its identity is refused.
    (0..10).for_each(|it| link_other(&mut world, it));
    let refused = world.request_again(ANN.0, &Caller::Anyone, "POST /v2/accounts", &fields);
    assert_eq!((refused, owner(&world, "ann")), (Err((409, "partly_done")), Some(ANN)));
}
