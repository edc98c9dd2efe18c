//! Features for moderators only: evidence, suspended accounts, names of conversations, and barred tags.

use serde_json::{Value, json};

use super::reports::{
    ACTIONS, CASES, NONE, action, becomes, done, lists, picture, publish, refused, report, send,
    site,
};
use crate::files::{fetch, processed};

const REPORTS: &str = "POST /v2/reports";

#[tokio::test]
async fn cases_keep_posts_profiles_and_files_as_they_were_reported() {
    let (rig, [ann, ben, mia]) = site().await;
    let (file, small) = picture(&rig, &ann).await;
    let body =
        json!({ "body": "Rude.", "custom": { "a": 1 }, "attachments": [{ "files": [file] }] });
    let (post, _) = publish(&rig, &ann, body).await;
    let profile = "PATCH /v2/me/profile";
    done(
        &rig,
        &ann.token,
        profile,
        &json!({ "about": "Ruder.", "custom": { "a": 2 }, "avatar": file }),
    )
    .await;
    let note = processed(&rig, &ann, "note.txt", b"A threat.").await;
    let note = note["file"].as_str().unwrap();
    share(&rig, &ann, &ben, note).await;
    let account = json!({ "account": ann.id });
    let subjects = [&post, &account, &json!({ "file": { "owner": ann.id, "file": note } })];
    for subject in subjects {
        done(&rig, &ben.token, REPORTS, &report(subject)).await;
    }

    done(&rig, &ann.token, profile, &json!({ "about": "Kind.", "avatar": null })).await;
    done(&rig, &mia.token, REPORTS, &report(&account)).await;
    let delete = format!("DELETE /v2/posts/{}", post["post"]["post"].as_str().unwrap());
    done(&rig, &ann.token, &delete, NONE).await;
    done(&rig, &ann.token, &format!("DELETE /v2/me/files/{file}"), NONE).await;
    let bearer = format!("Authorization: Bearer {}", ann.token);
    for status in [204, 404] {
        let line = format!("DELETE /files/tus/{note}");
        assert_eq!(fetch(&rig, &line, &[&bearer, "Tus-Resumable: 1.0.0"]).await.status, status);
    }
    let kept = [
        ("/evidence/0/content/texts/0", json!(["Rude.", "Ruder.", "note.txt"])),
        ("/evidence/0/content/files/0/file", json!([file, file, note])),
        ("/evidence/0/content/custom/a", json!([1, 2, null])),
        ("/evidence/1/content/texts/0", json!([null, "Kind.", null])),
    ];
    for (field, expected) in kept {
        lists(&rig, "/v2/moderation/cases?", field, &expected).await;
    }
    let original = format!("/media/{}/{note}/original", ann.id);
    for (user, status) in [(&ann, 404), (&ben, 404), (&mia, 200), (&ben, 404)] {
        becomes(&rig, user, &small, status).await;
        becomes(&rig, user, &original, status).await;
    }

    // The picture is removed with the last of its cases.
    for (subject, status) in [(&post, 200), (&account, 404)] {
        done(&rig, &mia.token, ACTIONS, &action("dismiss", subject)).await;
        becomes(&rig, &mia, &small, status).await;
    }
}

/// Sends a file in a direct message.
async fn share(rig: &rig::Rig, owner: &rig::User, reader: &rig::User, file: &str) {
    let chat =
        done(rig, &owner.token, &format!("PUT /v2/me/conversations/{}", reader.id), NONE).await;
    let write = format!(
        "POST /v2/conversations/{}/messages",
        chat["conversation"].as_str().expect("an id")
    );
    done(rig, &owner.token, &write, &json!({ "client_id": "a", "body": "", "files": [file] }))
        .await;
}

#[tokio::test]
async fn reported_bytes_outlast_the_account_until_it_is_erased() {
    let (rig, [ann, ben, mia]) = site().await;
    processed(&rig, &ann, "before.txt", b"Private.").await;
    let note = processed(&rig, &ann, "note.txt", b"A threat.").await;
    let note = note["file"].as_str().unwrap();
    share(&rig, &ann, &ben, note).await;
    let subject = json!({ "file": { "owner": ann.id, "file": note } });
    done(&rig, &ben.token, REPORTS, &report(&subject)).await;
    done(&rig, &ann.token, "POST /v2/me/deletion", &json!({ "password": "correct horse" })).await;
    lists(&rig, "/v2/moderation/cases?", "/content", &json!([null])).await;

    let original = format!("/media/{}/{note}/original", ann.id);
    becomes(&rig, &ben, &original, 404).await;
    becomes(&rig, &mia, &original, 200).await;
    done(&rig, &rig.operator, "DELETE /v2/operator/accounts/ann", NONE).await;
    becomes(&rig, &mia, &original, 404).await;
}

#[tokio::test]
async fn an_accepted_report_has_evidence_whatever_happens_at_once() {
    let (rig, [ann, ben, mia]) = site().await;
    let (post, _) = publish(&rig, &ann, json!({ "body": "Rude." })).await;
    let own = format!("/v2/posts/{}", post["post"]["post"].as_str().unwrap());
    let (edit, delete) = (format!("PATCH {own}"), format!("DELETE {own}"));
    let bodies = [
        report(&post),
        json!({ "body": "Kind." }),
        action("suspend", &json!({ "account": ann.id })),
    ];
    let (reported, ..) = tokio::join!(
        send(&rig, &ben.token, REPORTS, &bodies[0]),
        send(&rig, &ann.token, &edit, &bodies[1]),
        send(&rig, &ann.token, &delete, NONE),
        done(&rig, &mia.token, ACTIONS, &bodies[2]),
    );
    let queue = done(&rig, &mia.token, CASES, NONE).await;
    let text = queue.pointer("/items/0/evidence/0/content/texts/0").and_then(Value::as_str);
    let outcome = (reported.status, text);
    assert!(matches!(outcome, (204, Some("Rude." | "Kind.")) | (404, None)), "{outcome:?}");
}

#[tokio::test]
async fn moderators_see_what_a_suspended_account_had_published() {
    let (rig, [ann, ben, mia]) = site().await;
    let mut addresses = Vec::new();
    for visibility in ["public", "followers"] {
        let (file, small) = picture(&rig, &ann).await;
        let attachments = json!([{ "files": [file] }]);
        let body =
            json!({ "body": visibility, "visibility": visibility, "attachments": attachments });
        publish(&rig, &ann, body).await;
        addresses.push(small);
    }
    publish(&rig, &ann, json!({ "body": "latest" })).await;
    done(&rig, &mia.token, ACTIONS, &action("suspend", &json!({ "account": ann.id }))).await;

    let path = format!("/v2/moderation/accounts/{}", ann.id);
    let found = done(&rig, &mia.token, &format!("GET {path}"), NONE).await;
    assert_eq!(found["account"]["standing"], "suspended");
    assert_eq!(found["content"]["texts"], json!([]));
    assert_eq!(found["content"]["other_texts"], json!(["@ann"]));
    let texts = json!(["latest", "public"]);
    lists(&rig, &format!("{path}/posts?"), "/content/texts/0", &texts).await;
    for (user, index, status) in [(&ben, 0, 404), (&mia, 0, 200), (&mia, 1, 404)] {
        becomes(&rig, user, &addresses[index], status).await;
    }
}

#[tokio::test]
async fn a_moderator_reads_no_notes_on_their_own_subjects() {
    let (rig, [ann, ben, mia]) = site().await;
    for (owner, shown) in [(&ann, "From Ben."), (&mia, "")] {
        let subject = json!({ "account": owner.id });
        done(&rig, &ben.token, REPORTS, &report(&subject)).await;
        let dismissal = json!({ "action": "dismiss", "subject": subject, "note": "From Ben." });
        done(&rig, &rig.operator, ACTIONS, &dismissal).await;
        for (token, note) in [(&mia.token, shown), (&rig.operator, "From Ben.")] {
            let log = done(&rig, token, "GET /v2/moderation/log", NONE).await;
            assert_eq!(log["items"][0]["user"], json!(owner.id));
            assert_eq!(log["items"][0]["note"], note);
        }
    }
}

#[tokio::test]
async fn the_name_of_a_conversation_is_reported_and_reset() {
    let (rig, [ann, ben, mia]) = site().await;
    let new = json!({ "name": "Rude", "custom": { "a": 1 }, "invited": [ben.id] });
    let group = send(&rig, &ann.token, "POST /v2/conversations", &new).await.field("conversation");
    let (subject, path) = (json!({ "conversation": group }), format!("/v2/conversations/{group}"));
    assert_eq!(refused(&rig, &mia.token, REPORTS, &report(&subject)).await, "404 subject_unknown");
    done(&rig, &ben.token, REPORTS, &report(&subject)).await;
    done(&rig, &ann.token, &format!("PATCH {path}"), &json!({ "name": "A", "topic": "B" })).await;
    let case = done(&rig, &mia.token, CASES, NONE).await["items"][0].take();
    let kept = json!({ "owner": ann.id, "texts": ["Rude"], "custom": { "a": 1 }, "files": [], "is_taken_down": false });
    assert_eq!(case["evidence"][0]["content"], kept);
    assert_eq!(case["content"]["texts"], json!(["A", "B"]));

    for _ in 0..2 {
        done(&rig, &mia.token, ACTIONS, &action("take_down", &subject)).await;
    }
    let reset = done(&rig, &ann.token, &format!("GET {path}"), NONE).await;
    assert_eq!((&reset["name"], &reset["topic"], &reset["custom"]), (&json!("…"), NONE, NONE));
    let restored = refused(&rig, &mia.token, ACTIONS, &action("restore", &subject)).await;
    assert_eq!(restored, "422 moderation_irreversible");
    lists(&rig, "/v2/moderation/log?", "/user", &json!([ann.id, mia.id])).await;
}

#[tokio::test]
async fn bars_of_tags_are_listed_and_logged_once() {
    let (rig, [ann, _, mia]) = site().await;
    publish(&rig, &ann, json!({ "body": "#spam" })).await;
    for tag in ["Spam", "spam", "ads"] {
        done(&rig, &mia.token, &format!("PUT /v2/moderation/tags/{tag}"), &json!({})).await;
    }
    let (tagged, field) = ("/v2/tags/spam/posts?", "/body");
    lists(&rig, "/v2/moderation/tags?", "/tag", &json!(["ads", "spam"])).await;
    lists(&rig, tagged, field, &json!([])).await;
    for _ in 0..2 {
        done(&rig, &mia.token, "DELETE /v2/moderation/tags/spam", NONE).await;
    }
    lists(&rig, tagged, field, &json!(["#spam"])).await;
    let log = json!([
        { "tag_unbarred": "spam" }, { "tag_barred": "ads" }, { "tag_barred": "spam" }, "role_granted"
    ]);
    lists(&rig, "/v2/moderation/log?", "/change", &log).await;
}
