//! Evidence of reports, as edits, deletions and suspensions come in any order and as days pass.

use std::time::Duration;

use actors::accounts::api::UserId;
use actors::media::api::{
    AddFile, AnySize, DeleteFile, FileId, FileProcessingOutcome, LibraryId, LocateFile,
    NoteProcessed, PictureSize,
};
use actors::moderation::api::EVIDENCE_TTL;
use actors::videos::api::{ReadVideo, VideoId, VideoState};
use entity::{Caller, Id};
use serde_json::{Value, json};

use crate::users::{ANN, BEN, PASSWORD, audience, register};
use crate::world::{HttpResult, World};

const MIA: UserId = UserId(Id(3));
const FILE: FileId = FileId(Id(4));
const MINUTE: Duration = Duration::from_mins(1);
const ERASE: &str = "DELETE /v2/operator/accounts/ann";
const ACTIONS: &str = "POST /v2/moderation/actions";

/// Gives ann a processed file.
fn add_file(world: &mut World, file: FileId, name: &str, outcome: FileProcessingOutcome) {
    let add = AddFile { file, name: name.to_owned(), content_type: String::new(), bytes: 1 };
    world.call(&LibraryId(ANN), &add).expect("there is room");
    let Ok(()) = world.call(&LibraryId(ANN), &NoteProcessed { file, outcome });
}

/// A site with the moderator mia, on which ann has sent ben a rude message with a file.
struct ModeratedSite {
    world: World,
    subject: Value,
    address: String,
}

impl ModeratedSite {
    fn new(seed: u64) -> Self {
        let mut site =
            Self { world: World::new(seed), subject: Value::Null, address: String::new() };
        let world = &mut site.world;
        for (user, handle) in [(ANN, "ann"), (BEN, "ben"), (MIA, "mia")] {
            register(world, user.0.0, handle);
        }
        world.request(&Caller::Operator, "PUT /v2/operator/moderators/mia", "{}").expect("known");
        add_file(world, FILE, "a.txt", FileProcessingOutcome::Ready(None));

        let chat = site.must(ANN, &format!("PUT /v2/me/conversations/{BEN}"), &json!({}));
        let chat = chat["conversation"].as_str().expect("an id");
        let message = json!({ "client_id": "a", "body": "Rude.", "files": [FILE] });
        site.must(ANN, &format!("POST /v2/conversations/{chat}/messages"), &message);
        site.subject = json!({ "message": { "conversation": chat, "seq": 1 } });
        site.address = format!("/v2/conversations/{chat}/messages/1");
        site.world.settle();
        site
    }

    fn send(&mut self, user: UserId, line: &str, body: &Value) -> HttpResult {
        self.world.request(&Caller::Account(user.0), line, &body.to_string())
    }

    fn must(&mut self, user: UserId, line: &str, body: &Value) -> Value {
        self.send(user, line, body).unwrap_or_else(|it| panic!("{line}: {it:?}"))
    }

    fn report(&mut self) -> HttpResult {
        self.send(BEN, "POST /v2/reports", &json!({ "subject": self.subject, "reason": "abuse" }))
    }

    fn delete(&mut self) {
        self.must(ANN, &format!("DELETE {}", self.address), &json!({}));
        self.world.call(&LibraryId(ANN), &DeleteFile { file: FILE }).expect("it is there");
    }

    /// Whether ann, ben and mia may fetch the file.
    fn may_fetch(&mut self) -> [bool; 3] {
        [ANN, BEN, MIA].map(|it| audience(&mut self.world, &Caller::Account(it.0), FILE).is_some())
    }

    /// The cases on which a moderator has acted.
    fn closed(&mut self) -> Value {
        self.must(MIA, "GET /v2/moderation/cases", &json!({ "state": "taken_down" }))["items"]
            .take()
    }

    /// The reported text, and whether the file is still stored.
    fn kept(&mut self) -> (Value, bool) {
        let queue = self.must(MIA, "GET /v2/moderation/cases", &json!({}));
        let locate = LocateFile {
            file: FILE,
            size: AnySize::Named(PictureSize::Original),
            takes_webp: false,
        };
        let text = queue["items"][0]["evidence"][0]["content"]["texts"][0].clone();
        (text, self.world.ask(&LibraryId(ANN), &locate).is_ok())
    }
}

#[test]
fn evidence_outlasts_edit_deletion_and_suspension_in_any_order() {
    for order in 0..24_u8 {
        let mut site = ModeratedSite::new(order.into());
        let (mut steps, mut rest) =
            (vec!["report", "edit", "delete", "suspend"], usize::from(order));
        let (mut text, mut reported) = (Some("Rude."), None);
        for count in (1..=4).rev() {
            match steps.remove(rest % count) {
                "report" => {
                    assert_eq!(site.report().is_ok(), text.is_some(), "order {order}");
                    reported = text;
                }
                "edit" => {
                    let line = format!("PATCH {}", site.address);
                    // A suspension that comes after the token's check lets the edit pass, and hides its result.
                    let edited = site.send(ANN, &line, &json!({ "body": "Kind." }));
                    if matches!(edited, Ok(_) | Err((409, "partly_done"))) {
                        text = Some("Kind.");
                    }
                }
                "delete" => {
                    site.delete();
                    text = None;
                }
                _ => {
                    let suspend = json!({ "action": "suspend", "subject": { "account": ANN } });
                    site.must(MIA, ACTIONS, &suspend);
                }
            }
            rest /= count;
        }
        site.world.pass(MINUTE);
        assert_eq!(site.kept(), (json!(reported), reported.is_some()), "order {order}");
        let may_fetch = site.may_fetch();
        assert_eq!(may_fetch, [false, false, reported.is_some()], "order {order}");
    }
}

#[test]
fn evidence_ends_with_its_time_its_case_or_an_erasure() {
    let endings: [fn(&mut ModeratedSite); 3] = [
        |it| it.world.pass(60 * MINUTE),
        |it| drop(it.must(MIA, ACTIONS, &json!({ "action": "dismiss", "subject": it.subject }))),
        |it| drop(it.world.request(&Caller::Operator, ERASE, "{}").unwrap()),
    ];
    for (end, is_closed) in endings.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let mut site = ModeratedSite::new(1);
        site.report().unwrap();
        if is_closed {
            site.must(ANN, "POST /v2/me/deletion", &json!({ "password": PASSWORD }));
        } else {
            site.delete();
        }
        site.world.pass(EVIDENCE_TTL.saturating_sub(60 * MINUTE));
        assert_eq!(site.kept(), (json!("Rude."), true));
        end(&mut site);
        site.world.pass(MINUTE);
        assert_eq!((site.kept(), site.world.dead_letters), ((Value::Null, false), 0));
    }
}

#[test]
fn evidence_outlasts_the_action_on_its_report() {
    let endings: [fn(&mut ModeratedSite); 3] = [
        |it| it.world.pass(EVIDENCE_TTL),
        |it| drop(it.must(MIA, ACTIONS, &json!({ "action": "restore", "subject": it.subject }))),
        |it| drop(it.world.request(&Caller::Operator, ERASE, "{}").unwrap()),
    ];
    let kept = |site: &mut ModeratedSite| {
        site.world.pass(MINUTE);
        let may_fetch = site.may_fetch();
        (site.closed()[0]["evidence"][0]["content"]["texts"][0].clone(), may_fetch)
    };
    for (end, is_deleted) in endings.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let mut site = ModeratedSite::new(1);
        site.report().unwrap();
        if is_deleted {
            site.delete();
        }
        site.must(MIA, ACTIONS, &json!({ "action": "take_down", "subject": site.subject }));
        assert_eq!(kept(&mut site), (json!("Rude."), [false, false, true]));
        assert_eq!(site.kept(), (Value::Null, true), "the queue is empty, and the file is stored");
        end(&mut site);
        let (text, [.., may_fetch]) = kept(&mut site);
        assert_eq!((text, may_fetch, site.world.dead_letters), (Value::Null, false, 0));
    }
}

#[test]
fn a_suspended_account_keeps_its_case_while_that_has_evidence() {
    let endings: [fn(&mut ModeratedSite); 2] = [
        |it| it.world.pass(EVIDENCE_TTL),
        |it| drop(it.world.request(&Caller::Operator, ERASE, "{}").unwrap()),
    ];
    for end in endings {
        let mut site = ModeratedSite::new(1);
        site.subject = json!({ "account": ANN });
        // The dismissal of a later report erases only the copy of that one.
        for (about, action) in [("Rude.", "suspend"), ("Kind.", "dismiss")] {
            site.must(ANN, "PATCH /v2/me/profile", &json!({ "about": about }));
            site.report().unwrap();
            for action in [action, "unsuspend"] {
                site.must(MIA, ACTIONS, &json!({ "action": action, "subject": site.subject }));
            }
            site.world.pass(MINUTE);
        }
        let evidence = site.closed()[0]["evidence"].to_string();
        assert!(evidence.contains("Rude.") && !evidence.contains("Kind."), "{evidence}");
        end(&mut site);
        site.world.pass(MINUTE);
        assert_eq!(site.closed(), json!([]));
    }
}

#[test]
fn a_conversation_that_its_owner_has_cleared_keeps_its_evidence() {
    let mut site = ModeratedSite::new(1);
    let new = json!({ "name": "Rude.", "invited": [BEN] });
    let group = site.must(ANN, "POST /v2/conversations", &new)["conversation"].take();
    site.world.settle();
    site.subject = json!({ "conversation": group });
    site.report().unwrap();
    let rename = format!("PATCH /v2/conversations/{}", group.as_str().unwrap());
    site.must(ANN, &rename, &json!({ "name": "…" }));
    for _ in 0..2 {
        site.must(MIA, ACTIONS, &json!({ "action": "take_down", "subject": site.subject }));
        assert_eq!(site.closed()[0]["evidence"][0]["content"]["texts"], json!(["Rude."]));
    }
}

#[test]
fn a_file_is_for_its_owner_until_it_is_attached() {
    let (mut site, file) = (ModeratedSite::new(1), FileId(Id(5)));
    add_file(&mut site.world, file, "a.txt", FileProcessingOutcome::Ready(None));
    let may_fetch = |site: &mut ModeratedSite| {
        let callers = [Caller::Account(ANN.0), Caller::Account(BEN.0), Caller::Anyone];
        callers.map(|it| audience(&mut site.world, &it, file).is_some())
    };
    assert_eq!(may_fetch(&mut site), [true, false, false]);

    // The receiver requests the file before the library has been notified of the message.
    let line = format!("POST {}", site.address.trim_end_matches("/1"));
    site.must(ANN, &line, &json!({ "client_id": "b", "body": "", "files": [file] }));
    assert_eq!(may_fetch(&mut site), [true, true, false]);
}

#[test]
fn moderators_are_notified_of_open_cases_but_not_of_their_own() {
    let mut site = ModeratedSite::new(1);
    site.world.request(&Caller::Operator, "PUT /v2/operator/moderators/ann", "{}").unwrap();
    let notified = |site: &mut ModeratedSite| {
        site.world.settle();
        [ANN, BEN, MIA].map(|it| {
            site.must(it, "GET /v2/me/notifications", &json!({})).to_string().contains("\"report\"")
        })
    };
    site.report().unwrap();
    site.delete();
    assert_eq!(notified(&mut site), [false, false, true]);
    assert_eq!(site.must(ANN, "GET /v2/moderation/cases", &json!({}))["items"], json!([]));
    let dismiss = json!({ "action": "dismiss", "subject": site.subject });
    assert_eq!(site.send(ANN, ACTIONS, &dismiss), Err((403, "moderation_own_subject")));
    site.must(MIA, ACTIONS, &dismiss);
    assert_eq!(notified(&mut site), [false; 3]);
}

#[test]
fn a_reported_video_is_processed_although_its_owner_cancels_it() {
    let (mut site, file) = (ModeratedSite::new(1), FileId(Id(5)));
    add_file(&mut site.world, file, "a.mp4", FileProcessingOutcome::Video);
    site.world.settle();
    let cancel = format!("POST /v2/videos/{}/cancel", file.0);
    assert_eq!(site.must(ANN, &cancel, &json!({}))["state"], "cancelled");

    let line = format!("POST {}", site.address.trim_end_matches("/1"));
    site.must(ANN, &line, &json!({ "client_id": "b", "body": "", "files": [file] }));
    site.subject = json!({ "file": { "owner": ANN, "file": file } });
    site.report().unwrap();
    site.world.settle();
    assert_eq!(site.send(ANN, &cancel, &json!({})), Err((409, "video_locked")));
    assert_eq!(site.world.ask(&VideoId(file), &ReadVideo {}).unwrap().state, VideoState::Waiting);

    site.must(MIA, ACTIONS, &json!({ "action": "dismiss", "subject": site.subject }));
    site.world.pass(MINUTE);
    assert_eq!(site.must(ANN, &cancel, &json!({}))["state"], "cancelled");
}
