//! Shared folders and links: every route is tried with access, and after access was revoked.

use std::time::Duration;

use boot::world;
use rig::{Rig, ask, rig};
use serde_json::json;
use testkit::until;

use super::files::{put, read, text};
use crate::chat::person::{NONE, Person, column, three};

/// Shares a folder with a file, and returns its key.
async fn share(rig: &Rig, owner: &Person<'_>, member: &Person<'_>, role: &str) -> String {
    put(rig, owner, "path=/private/team/a.txt", "one").await;
    owner
        .does(
            "PUT /v2/drive/members",
            json!({ "path": "/private/team", "user": member.id, "role": role }),
        )
        .await;
    text(&member.finds("/v2/drive/shares", "/items/0/role", json!(role)).await["items"][0]["share"])
}

/// Waits until a file has a text, and lets its only pinned link or member have that.
pub(super) async fn confirm(owner: &Person<'_>, path: &str, expected: &str) {
    let content = format!("GET /v2/drive/content?path={path}");
    until(expected, async || owner.send(&content, NONE).await.text() == expected).await;
    let pin = text(&owner.get(&format!("/v2/drive/pins?path={path}")).await["items"][0]["pin"]);
    let base = text(&owner.get(&format!("/v2/drive/entry?path={path}")).await["file"]["revision"]);
    owner.does(&format!("DELETE /v2/drive/pins/{pin}?path={path}&base={base}"), NONE).await;
}

async fn is_shut_out(member: &Person<'_>, key: &str) {
    member
        .is_refused_soon(&format!("GET /v2/drive/entries?share={key}"), "drive_share_unknown")
        .await;
    let with_path = [
        "GET /v2/drive/entry",
        "GET /v2/drive/content",
        "GET /v2/drive/revisions",
        "GET /files/download",
    ];
    let with_path =
        with_path.into_iter().chain(["PUT /v2/drive/content", "DELETE /v2/drive/entry"]);
    let lines = with_path.map(|it| format!("{it}?share={key}&path=/a.txt"));
    let dav =
        ["GET", "PROPFIND", "PUT", "DELETE"].map(|it| format!("{it} /dav-shared/{key}/a.txt"));
    for line in lines.chain(dav).chain([format!("GET /v2/drive/changes?share={key}&cursor=0.0")]) {
        member.cannot(&line, NONE, "drive_share_unknown").await;
    }
    member
        .cannot(
            "POST /v2/drive/folders",
            json!({ "share": key, "path": "/b" }),
            "drive_share_unknown",
        )
        .await;
    member.finds("/v2/drive/shares", "/items", json!([])).await;
}

#[tokio::test]
async fn members_have_their_role_and_see_nothing_beside_the_folder() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let key = share(&rig, &ann, &ben, "viewer").await;
    is_shut_out(&cho, &key).await;
    let listed = ben.get(&format!("/v2/drive/entries?share={key}")).await;
    assert_eq!(column(&listed["items"], "/path"), json!(["/a.txt"]));
    assert_eq!(read(&ben, &format!("/a.txt&share={key}")).await, "one");
    assert_eq!(put(&rig, &ben, &format!("path=/b&share={key}"), "two").await.code(), "drive_role");
    ben.cannot(&format!("DELETE /dav-shared/{key}/a.txt"), NONE, "drive_role").await;
    ben.cannot(
        &format!("GET /v2/drive/changes?share={key}&cursor=0.0"),
        NONE,
        "drive_cursor_expired",
    )
    .await;

    // A deletion from before a folder was moved into the share is not among the share's changes.
    put(&rig, &ann, "path=/private/new/secret", "hush").await;
    ann.does("DELETE /v2/drive/entry?path=/private/new/secret", NONE).await;
    ann.does("POST /v2/drive/moves", json!({ "from": "/private/new", "to": "/private/team/new" }))
        .await;
    let changes = ben
        .get(&format!("/v2/drive/changes?share={key}&cursor={}", text(&listed["changes"])))
        .await;
    assert_eq!(column(&changes["items"], "/path"), json!(["/new"]));

    share(&rig, &ann, &ben, "editor").await;
    assert_eq!(
        put(&rig, &ben, &format!("path=/b&share={key}"), "two").await.json()["file"]["author"],
        *ben.id
    );
    assert_eq!(ben.get("/v2/me/storage").await["used_bytes"], 0);
    ben.cannot(&format!("DELETE /v2/drive/entry?share={key}&path=/"), NONE, "drive_root").await;
    ben.does(&format!("DELETE /v2/drive/entry?share={key}&path=/b"), NONE).await;
    assert_eq!(ann.get("/v2/drive/trash").await["items"][0]["path"], "/private/team/b");
    ben.does(&format!("DELETE /v2/drive/shares/{key}"), NONE).await;
    is_shut_out(&ben, &key).await;
}

#[tokio::test]
async fn access_ends_with_the_membership_a_block_the_folder_or_its_owner() {
    let rig = rig().await;
    let [ann, ben, mia] = three(&rig).await;
    let key = share(&rig, &ann, &ben, "editor").await;
    ann.does(&format!("DELETE /v2/drive/members?path=/private/team&user={}", ben.id), NONE).await;
    is_shut_out(&ben, &key).await;

    share(&rig, &ann, &ben, "editor").await;
    ann.does(&format!("PUT /v2/me/blocks/{}", ben.id), NONE).await;
    is_shut_out(&ben, &key).await;
    ann.does(&format!("DELETE /v2/me/blocks/{}", ben.id), NONE).await;
    ben.finds("/v2/drive/shares", "/items/0/name", json!("team")).await;
    ann.does("DELETE /v2/drive/entry?path=/private", NONE).await;
    is_shut_out(&ben, &key).await;

    let (key, of_mia) =
        (share(&rig, &ann, &ben, "editor").await, share(&rig, &mia, &ann, "viewer").await);
    let link =
        text(&ann.does("POST /v2/drive/links", json!({ "path": "/private/team" })).await["share"]);
    let suspend = json!({ "action": "suspend", "subject": { "account": mia.id } }).to_string();
    assert!(
        rig.send(ask("POST /v2/moderation/actions").token(&rig.operator).json(suspend))
            .await
            .status
            < 300
    );
    is_shut_out(&ann, &of_mia).await;
    ann.does("POST /v2/me/deletion", json!({ "password": "correct horse" })).await;
    is_shut_out(&ben, &key).await;
    assert_eq!(
        rig.send(ask(&format!("GET /v2/drive/entries?share={link}"))).await.code(),
        "drive_share_unknown"
    );
}

#[tokio::test]
async fn links_need_their_password_and_end() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let old = text(&put(&rig, &ann, "path=/d/a", "draft").await.json()["file"]["revision"]);
    put(&rig, &ann, &format!("path=/d/a&base={old}"), "final").await;
    let create = async |body| text(&ann.does("POST /v2/drive/links", body).await["share"]);
    let visit = async |key: &str, more: &str| {
        rig.send(ask(&format!("GET /v2/drive/content?share={key}{more}"))).await
    };

    let locked = create(json!({ "path": "/d", "password": "open sesame" })).await;
    assert_eq!(visit(&locked, "&path=/a").await.code(), "drive_link_password");
    let unlock = |password| {
        ask("POST /v2/drive/unlock")
            .json(json!({ "share": locked, "password": password }).to_string())
    };
    assert_eq!(rig.send(unlock("open barley")).await.code(), "drive_link_password");
    let key = rig.send(unlock("open sesame")).await.field("share");
    assert_eq!(visit(&key, "&path=/a").await.text(), "final");
    assert_eq!(
        visit(&key, &format!("&path=/a&revision={old}")).await.code(),
        "drive_revision_unknown"
    );
    assert_eq!(put(&rig, &ann, &format!("path=/b&share={key}"), "x").await.code(), "drive_role");
    assert_eq!(visit(&key[..53], "&path=/a").await.code(), "drive_share_unknown");
    ann.does(&format!("DELETE /v2/drive/links/{locked}"), NONE).await;
    assert_eq!(visit(&key, "&path=/a").await.code(), "drive_share_unknown");

    // Nothing is written meanwhile: a read alone has to see that the time is over.
    let (lasting, began) = (Duration::from_secs(3), world::now());
    let short = create(json!({ "path": "/d/a", "expires_at": began + lasting })).await;
    assert!(visit(&short, "").await.text() == "final" || world::now() > began + lasting);
    until("the time is over", async || world::now() > began + lasting + Duration::from_millis(100))
        .await;
    assert_eq!(visit(&short, "").await.code(), "drive_link_expired");
}

#[tokio::test]
async fn locks_end_with_the_right_to_write() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let demotion = json!({ "path": "/private/team", "user": ben.id, "role": "viewer" });
    let removal = format!("DELETE /v2/drive/members?path=/private/team&user={}", ben.id);
    for (line, body) in [("PUT /v2/drive/members", demotion), (&removal, NONE)] {
        let lock = format!("LOCK /dav-shared/{}/a.txt", share(&rig, &ann, &ben, "editor").await);
        assert_eq!(
            rig.send(ask(&lock).token(&ben.token).bytes(super::webdav::LOCK)).await.status,
            200
        );
        ann.cannot("DELETE /v2/drive/entry?path=/private/team/a.txt", NONE, "drive_locked").await;
        ann.does(line, body).await;
        ann.does("DELETE /v2/drive/entry?path=/private/team/a.txt", NONE).await;
    }
}

#[tokio::test]
async fn one_file_is_shared_and_its_member_is_notified() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let first = text(&put(&rig, &ann, "path=/d/plan.txt", "one").await.json()["file"]["revision"]);
    ann.does(
        "PUT /v2/drive/members",
        json!({ "path": "/d/plan.txt", "user": ben.id, "role": "editor" }),
    )
    .await;
    let shares = ben.finds("/v2/drive/shares", "/items/0/is_file", json!(true)).await;
    let key = text(&shares["items"][0]["share"]);
    let told = ben.finds("/v2/me/notifications", "/items/0/excerpt", json!("plan.txt")).await;
    assert_eq!(told["items"][0]["link"], format!("/drive?share={key}"));

    let edit = format!("path=/&share={key}&base={first}");
    assert_eq!(put(&rig, &ben, &edit, "two").await.status, 201);
    assert_eq!(put(&rig, &ben, &edit, "late").await.code(), "drive_changed");
    assert_eq!(
        put(&rig, &ben, &format!("path=/b&share={key}"), "b").await.code(),
        "drive_not_folder"
    );
    ben.cannot(&format!("DELETE /v2/drive/entry?share={key}&path=/"), NONE, "drive_root").await;
    let folder = ann.get("/v2/drive/entry?path=/d").await["entry"].take();
    let outside = json!({ "share": key, "entries": [{ "entry": folder, "mode": 0o777 }] });
    ben.cannot("POST /v2/drive/attributes", outside, "drive_changed").await;
    assert_eq!(read(&ann, "/d/plan.txt").await, "two");
    ben.does("POST /v2/drive/revisions", json!({ "share": key, "path": "/", "revision": first }))
        .await;
    assert_eq!(read(&ben, &format!("/&share={key}")).await, "one");

    ann.does(&format!("DELETE /v2/drive/members?path=/d/plan.txt&user={}", ben.id), NONE).await;
    is_shut_out(&ben, &key).await;
    ben.finds("/v2/me/notifications", "/items", json!([])).await;
}

#[tokio::test]
async fn search_finds_and_counts_what_is_shared_while_it_is() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    for folder in ["team/sub", "other/a", "other/b", "other/c"] {
        put(&rig, &ann, &format!("path=/private/{folder}/budget"), "1").await;
    }
    let search = "/v2/search?q=budget&kind=drive&limit=1";
    let key = share(&rig, &ann, &ben, "viewer").await;
    ann.finds(search, "/total", json!(4)).await;
    let page = ben.finds(search, "/items/0/drive/path", json!("/sub/budget")).await;
    assert_eq!(json!([page["total"], page["items"][0]["share"]]), json!([1, key]));
    assert_eq!(cho.get(search).await["total"], 0);

    let (outside, inside) = ("/private/other", "/private/team/other");
    let member = json!({ "path": "/private/team", "user": ben.id, "role": "viewer" });
    for (line, body, total) in [
        ("POST /v2/drive/moves", json!({ "from": outside, "to": inside }), 4),
        ("POST /v2/drive/moves", json!({ "from": inside, "to": outside }), 1),
        (&format!("DELETE /v2/drive/members?path=/private/team&user={}", ben.id), NONE, 0),
        ("PUT /v2/drive/members", member, 1),
        (&format!("PUT /v2/me/blocks/{}", ben.id), NONE, 0),
        (&format!("DELETE /v2/me/blocks/{}", ben.id), NONE, 1),
    ] {
        ann.does(line, body).await;
        ben.finds(search, "/total", json!(total)).await;
    }
    let suspend = json!({ "action": "suspend", "subject": { "account": ann.id } }).to_string();
    rig.send(ask("POST /v2/moderation/actions").token(&rig.operator).json(suspend)).await;
    ben.finds(search, "/total", json!(0)).await;
}
