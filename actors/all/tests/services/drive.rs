//! The drive: lost histories, modes, saves by renaming, pins, the revisions of members, and labels for search.

use std::time::Duration;

use actors::accounts::api::UserId;
use actors::drive::api::{
    AddLink, BlockHash, CHANGES_MAX, COMMITTED_MAX, ChangeGuarded, CreateDriveFolder, DriveError,
    DriveId, FindEntry, FindRevision, LabelShares, LinkSecrets, ListDriveChanges,
    ListDriveRevisions, NoteBlocks, ReadDriveEntry, ReadableShares, RestoreDriveRevision, Role,
    SetDriveAttributes, ShareDriveFolder, ShareKey,
};
use entity::{Caller, Id, Release};
use serde_json::{Value, from_value, json};

use crate::world::{HttpResult, World};

const ANN: DriveId = DriveId(UserId(Id(1)));
const BEN: DriveId = DriveId(UserId(Id(2)));

fn request(world: &mut World, line: &str, fields: &Value) -> HttpResult {
    world.request(&Caller::Account(ANN.0.0), &line.replace(' ', " /v2/drive/"), &fields.to_string())
}

fn commit(world: &mut World, mut file: Value) -> HttpResult {
    file["content"] = json!(BlockHash::empty());
    request(world, "POST commits", &json!({ "files": [file] }))
}

fn entry(world: &mut World, path: &str) -> Value {
    request(world, "GET entry", &json!({ "path": path })).expect("it is there")
}

fn share(world: &mut World, path: &str) {
    let share = json!({ "path": path, "user": BEN.0, "role": "viewer" });
    world
        .call(&ANN, &from_value::<ShareDriveFolder>(share).expect("a command"))
        .expect("it is there");
}

/// Whether the changes behind a cursor are served, and whether the drive knows it.
fn verdict(world: &mut World, commit: &Value) -> (bool, bool) {
    let cursor = json!({ "cursor": commit["changes"] });
    let known = request(world, "GET history", &cursor).expect("the owner may ask");
    let list: ListDriveChanges = from_value(cursor).expect("a query");
    (world.ask(&ANN, &list).is_ok(), known["is_known"] == true)
}

#[test]
fn a_lost_cursor_is_told_from_an_old_one_whatever_follows() {
    // Both histories have the same times, offsets and ids.
    let [(_, common, lost), (mut world, _, own)] = [1, 2].map(|entropy| {
        let mut world = World::new(0);
        let common = commit(&mut world, json!({ "path": "/a" })).unwrap();
        world.entropy = entropy;
        let later = commit(&mut world, json!({ "path": "/b" })).unwrap();
        (world, common, later)
    });
    assert_eq!(lost["files"], own["files"]);
    let verdicts = |world: &mut World| [&common, &own, &lost].map(|it| verdict(world, it));
    assert_eq!(verdicts(&mut world), [(true, true), (true, true), (false, false)]);

    let folder = request(&mut world, "POST folders", &json!({ "path": "/c" })).unwrap();
    let entries: Vec<_> =
        (0..COMMITTED_MAX).map(|it| json!({ "entry": folder["entry"], "mode": it })).collect();
    let set: SetDriveAttributes = from_value(json!({ "entries": entries })).unwrap();
    for _ in (0..CHANGES_MAX).step_by(COMMITTED_MAX) {
        world.call(&ANN, &set).unwrap();
    }
    assert_eq!(verdicts(&mut world), [(false, true), (false, true), (false, false)]);
}

#[test]
fn modes_and_times_change_without_a_revision_and_only_on_purpose() {
    let world = &mut World::new(0);
    let file = commit(world, json!({ "path": "/a", "mode": 0o600 })).unwrap()["files"][0].take();
    commit(world, json!({ "path": "/a", "mode": 0o644 })).unwrap();
    commit(world, json!({ "path": "/a", "base": file["revision"] })).unwrap();
    webdav(world, "put /a, copy /a /b, put /a.tmp, move /a.tmp /a, move /a /a~, put /a");
    for path in ["/a", "/b", "/a~"] {
        assert_eq!(entry(world, path)["mode"], 0o600, "{path}");
    }

    let time = "2020-01-01T00:00:00.000000Z";
    let good = json!({ "entry": file["entry"], "base": file["revision"], "mode": 0o755, "modified_at": time });
    for (bad, code) in [
        (json!({ "entry": file["entry"], "mode": 0o4755 }), "invalid_input"),
        (json!({ "entry": file["entry"], "base": Id(9) }), "drive_changed"),
        (json!({ "entry": Id(9) }), "drive_changed"),
        (json!({ "entry": Id::MIN }), "drive_root"),
    ] {
        let refusal = request(world, "POST attributes", &json!({ "entries": [good, bad] }));
        assert_eq!(refusal.unwrap_err().1, code);
    }
    assert_eq!(entry(world, "/a")["mode"], 0o600);
    request(world, "POST attributes", &json!({ "entries": [good] })).unwrap();
    let now = entry(world, "/a");
    assert_eq!(
        json!([now["mode"], now["file"]["modified_at"], now["file"]["revision"]]),
        json!([0o755, time, file["revision"]])
    );
}

#[test]
fn the_trash_restores_nothing_into_a_shared_folder_that_has_taken_the_name() {
    for (path, meanwhile, shared, expected) in [
        ("/d/a", "put /d/b", "/d", json!(["/d/a", 0o755])),
        ("/d/a", "move /d /e, make_folder /d", "/d", json!(["/e/a", 0o700])),
        ("/d/a", "make_folder /e, move /d /e/d", "/e", json!(["/d/a", 0o700])),
        ("/d/a", "delete /d, make_folder /d", "/d", json!(["/a", 0o700])),
        ("/s/d/a", "move /s/d /s/e", "/s", json!(["/s/e/a", 0o700])),
        ("/s/d/a", "move /s/d /s/e, move /s /t", "/t", json!(["/t/e/a", 0o700])),
        ("/s/d/a", "move /s /t, move /t/d /t/e, move /t /u", "/u", json!(["/u/e/a", 0o700])),
        (
            "/s/d/a",
            "move /s /t, make_folder /s, move /s /u, move /t/d /u/d",
            "/u",
            json!(["/s/d/a", 0o700]),
        ),
        ("/s/d/a", "move /s /t, make_folder /s, move /t/d /s/d", "/s", json!(["/a", 0o700])),
    ] {
        let world = &mut World::new(0);
        commit(world, json!({ "path": path, "mode": 0o755 })).unwrap();
        request(world, "DELETE entry", &json!({ "path": path })).unwrap();
        let item = request(world, "GET trash", &json!({})).unwrap()["items"][0]["item"].take();
        webdav(world, meanwhile);
        share(world, shared);
        let line = format!("POST trash/{}/restore", item.as_str().unwrap());
        let restored = request(world, &line, &json!({})).unwrap();
        assert_eq!(json!([restored["path"], restored["mode"]]), expected);
    }
}

#[test]
fn an_upload_does_not_arrive_in_a_folder_that_has_taken_the_name() {
    let world = &mut World::new(0);
    let folder = request(world, "POST folders", &json!({ "path": "/d" })).unwrap()["entry"].take();
    webdav(world, "move /d /e, make_folder /d");
    let upload = |path| json!({ "path": path, "folder": folder });
    assert_eq!(commit(world, upload("/d/a")), Err((412, "drive_changed")));
    commit(world, upload("/e/a")).unwrap();
    let moved = json!({ "from": "/e/a", "to": "/d/a", "folder": folder });
    for (line, fields) in [("POST folders", upload("/d/b")), ("POST moves", moved)] {
        assert_eq!(request(world, line, &fields), Err((412, "drive_changed")));
    }
}

fn webdav(world: &mut World, steps: &str) {
    for step in steps.split(", ") {
        let words: Vec<_> = step.split(' ').collect();
        let change = match words[..] {
            ["wait"] => {
                world.pass(Duration::from_mins(2));
                continue;
            }
            ["put", _, text] => json!({ "put": { "content": content(world, text) } }),
            ["put", _] => json!({ "put": { "content": BlockHash::empty() } }),
            [method, _, to] => json!({ method: to }),
            _ => json!(words[0]),
        };
        let change = json!({ "path": words[1], "expected": [], "tokens": [], "change": change });
        world.call(&ANN, &from_value::<ChangeGuarded>(change).expect("a command")).expect(step);
    }
}

/// The path at which Ben's search shows an entry of Ann.
fn found(world: &mut World, path: &str) -> Option<String> {
    let read = ReadDriveEntry { share: None, path: path.parse().expect("a path") };
    let entry = world.ask(&ANN, &read).expect("it is there").entry;
    let found = world.operate(&Caller::Account(BEN.0.0), async |cx| {
        cx.try_ask(&ANN, &FindEntry { entry }).await
    });
    found.ok().map(|it| it.entry.path.to_string())
}

#[test]
fn members_follow_a_save_and_not_a_name() {
    for (steps, expected) in [
        ("move /n.md /n.md~, put /n.md", Some("/n.md")),
        (
            "move /n.md /n.md~, put /n.md, move /n.md /n.md~, put /n.md, delete /n.md~",
            Some("/n.md"),
        ),
        ("put /n.tmp, move /n.md /n.bak, move /n.tmp /n.md", Some("/n.md")),
        ("put /n.tmp, move /n.tmp /n.md", Some("/n.md")),
        ("put /~1.tmp, move /n.md /~2.tmp, move /~1.tmp /n.md, delete /~2.tmp", Some("/n.md")),
        ("move /n.md /n.md~, move /n.md~ /n.md", Some("/n.md")),
        ("wait, move /n.md /n.md~, put /n.md, move /n.md~ /n.md", Some("/n.md")),
        ("move /n.md /n.md~, wait, put /n.md", Some("/n.md~")),
        ("move /n.md /may.md, put /n.md", Some("/may.md")),
        ("put /o.md, move /n.md /o.md", Some("/o.md")),
        ("delete /n.md, put /n.md", None),
    ] {
        let world = &mut World::new(0);
        webdav(world, "put /n.md");
        share(world, "/n.md");
        webdav(world, steps);
        let page = request(world, "GET entries", &json!({})).unwrap();
        let paths = page["items"].as_array().unwrap().iter().filter_map(|it| it["path"].as_str());
        let shared: Vec<_> = paths.filter(|it| found(world, it).is_some()).collect();
        assert_eq!(shared, expected.as_slice(), "{steps}");
    }
}

/// The content of a file that has as many bytes as a number says.
fn content(world: &mut World, size: &str) -> BlockHash {
    let (hash, size) = (BlockHash::of(size.as_bytes()), size.parse::<u32>().expect("a number"));
    let blob = json!({ "id": Id(size.into()), "size": size, "form": "plain" });
    let held = json!({ "blobs": [{ "blob": blob, "blocks": [{ "hash": hash.0, "size": size }] }] });
    let Ok(()) = world.call(&ANN, &from_value::<NoteBlocks>(held).expect("a command"));
    hash
}

fn key_of(world: &mut World, path: &str) -> ShareKey {
    ShareKey::of(ANN.0, from_value(entry(world, path)["entry"].take()).expect("an id"))
}

fn link(world: &mut World, path: &str, secret: u128) -> ShareKey {
    let secrets = LinkSecrets { password: None, proof: Id(0), expires_at: None };
    let add = AddLink { path: path.parse().expect("a path"), link: Id(secret), secrets };
    world.call(&ANN, &add).expect("it is there").share
}

/// The size of the file that Ben gets through a link or as a member.
fn shown(world: &mut World, key: ShareKey) -> Option<u64> {
    let find =
        FindRevision { share: Some(key), path: "/".parse().expect("a path"), revision: None };
    world
        .operate(&Caller::Account(BEN.0.0), async |cx| cx.try_ask(&ANN, &find).await)
        .ok()?
        .file
        .map(|it| it.size)
}

/// The sizes of the revisions that Ben lists. He can read and restore no other.
fn revisions(world: &mut World, key: ShareKey, [own, path]: [&str; 2]) -> Vec<u64> {
    let (ben, share) = (Caller::Account(BEN.0.0), Some(key));
    let list = ListDriveRevisions { share, path: path.parse().expect("a path") };
    let listed = world
        .operate(&ben, async |cx| cx.try_ask(&ANN, &list).await)
        .expect("he is a member")
        .items;
    let all = ListDriveRevisions { share: None, path: own.parse().expect("a path") };
    for it in world.ask(&ANN, &all).expect("it is there").items {
        let (path, revision) = (list.path.clone(), it.revision);
        let find = FindRevision { share, path: path.clone(), revision: Some(revision) };
        let found = world.operate(&ben, async |cx| cx.try_ask(&ANN, &find).await);
        assert_eq!(found.is_ok(), listed.contains(&it));
        let restore = RestoreDriveRevision { share, path, revision };
        assert!(found.is_ok() || world.call_as(&ben, &ANN, &restore).is_err());
    }
    listed.iter().map(|it| it.size).collect()
}

fn add_editor(world: &mut World, path: &str) -> ShareKey {
    let share =
        ShareDriveFolder { path: path.parse().expect("a path"), user: BEN.0, role: Role::Editor };
    world.call(&ANN, &share).expect("it is there");
    key_of(world, path)
}

#[test]
fn a_member_gets_no_revision_that_was_replaced_before_the_share() {
    for (before, after, expected) in [
        ("put /d/a 1, put /d/a 2", "wait", &[2][..]),
        ("put /d/a 1, put /d/a 2", "put /d/a 3, move /d /e, move /e /d", &[3, 2]),
        ("put /a 1", "put /a 2, move /a /d/a, put /d/a 3", &[3, 2]),
        ("put /d/a 1", "move /d/a /a, put /a 2, put /a 3, move /a /d/a", &[3]),
        ("make_folder /p, put /p/a 1", "put /p/a 2, move /p/a /d/a", &[2]),
    ] {
        let world = &mut World::new(0);
        webdav(world, &format!("make_folder /d, {before}"));
        let key = add_editor(world, "/d");
        webdav(world, after);
        assert_eq!(revisions(world, key, ["/d/a", "/a"]), expected, "{before} | {after}");
    }
}

#[test]
fn thinning_and_upgrades_show_a_member_no_earlier_revision() {
    let (world, day) = (&mut World::new(0), Duration::from_hours(24));
    world.finalized = Release(4);
    webdav(world, "put /a 1, put /a 2");
    world.finalized = Release::NEWEST;
    world.pass(day);
    webdav(world, "put /a 3");
    let key = add_editor(world, "/a");
    webdav(world, "put /a 4");
    assert_eq!(revisions(world, key, ["/a", "/"]), [4, 3]);
    // The last revision of the first day outlasts its successor.
    world.pass(9 * day);
    assert_eq!(revisions(world, key, ["/a", "/"]), [4]);
}

#[test]
fn links_and_members_stay_with_their_revision_when_another_file_takes_its_place() {
    for steps in [
        "put /o 2, move /o /n",
        "put /o 2, copy /o /n",
        "move /n /n~, put /n 2",
        "put /t 2, move /n /n.bak, move /t /n",
        "put /~1 2, move /n /~2, move /~1 /n, delete /~2",
    ] {
        let world = &mut World::new(0);
        webdav(world, "put /n 9, put /n 1");
        let keys = [link(world, "/n", 1), add_editor(world, "/n")];
        webdav(world, &format!("{steps}, put /n 3"));
        let later = link(world, "/n", 2);
        assert_eq!([keys[0], keys[1], later].map(|it| shown(world, it)), [1, 1, 3].map(Some));
        assert_eq!(revisions(world, keys[1], ["/n", "/"]), [1], "{steps}");
    }
}

#[test]
fn a_pin_outlasts_its_revision_and_ends_with_a_confirmation_of_the_current_one() {
    let world = &mut World::new(0);
    webdav(world, "put /n 1");
    let (keys, old) = ([link(world, "/n", 1), add_editor(world, "/n")], entry(world, "/n"));
    let pin = json!({ "entries": [old["entry"]] });
    world.finalized = Release(4);
    assert_eq!(request(world, "POST pins", &pin), Err((409, "cluster_not_finalized")));
    world.finalized = Release::NEWEST;
    request(world, "POST pins", &pin).unwrap();
    // Before the upload there is nothing to confirm.
    let early = json!({ "path": "/n", "base": old["file"]["revision"] });
    request(world, &format!("DELETE pins/{}", BEN.0), &early).unwrap();
    let late = link(world, "/n", 2);
    webdav(world, "put /n 2");
    assert_eq!(shown(world, late), Some(1));
    request(world, &format!("DELETE links/{late}"), &json!({})).unwrap();
    request(world, "POST pins", &pin).unwrap();
    world.pass(Duration::from_hours(40 * 24));
    webdav(world, "put /n 3, put /n 4");
    assert_eq!(keys.map(|it| shown(world, it)), [Some(1); 2]);
    let blocks = json!({ "content": old["file"]["content"] });
    request(world, "GET blocks", &blocks).unwrap();
    let revision = from_value(old["file"]["revision"].clone()).unwrap();
    let restore =
        RestoreDriveRevision { share: Some(keys[1]), path: "/".parse().unwrap(), revision };
    assert_eq!(world.call_as(&Caller::Account(BEN.0.0), &ANN, &restore), Err(DriveError::Role));

    let line = format!("DELETE pins/{}", BEN.0);
    let seen = |it: &Value| json!({ "path": "/n", "base": it["file"]["revision"] });
    assert_eq!(request(world, &line, &seen(&old)), Err((412, "drive_changed")));
    let current = entry(world, "/n");
    request(world, &line, &seen(&current)).unwrap();
    assert_eq!(shown(world, keys[0]), Some(1));
    assert_eq!(revisions(world, keys[1], ["/n", "/"]), [4]);

    let pins = request(world, "GET pins", &json!({ "path": "/n" })).unwrap();
    assert_eq!(pins["items"].as_array().unwrap().len(), 1);
    assert_eq!(pins["items"][0]["share"], json!(keys[0]));
    request(world, &format!("DELETE links/{}", keys[0]), &json!({})).unwrap();
    world.pass(Duration::from_hours(3 * 24));
    assert_eq!(request(world, "GET blocks", &blocks), Err((409, "drive_blocks_missing")));
}

#[test]
fn a_batch_with_too_many_pins_is_refused() {
    let (world, mut entries) = (&mut World::new(0), Vec::new());
    for file in 0..36 {
        let path = format!("/{file}");
        webdav(world, &format!("put {path}"));
        for secret in 1..=100 {
            link(world, &path, secret);
        }
        entries.push(entry(world, &path)["entry"].take());
    }
    request(world, "POST pins", &json!({ "entries": entries })).unwrap();
    let content = content(world, "1");
    let files = (0..36).map(|file| {
        let path = format!("/{file}");
        json!({ "base": entry(world, &path)["file"]["revision"], "path": path, "content": content })
    });
    let files: Vec<_> = files.collect();
    let refused = request(world, "POST commits", &json!({ "files": files }));
    assert_eq!(refused, Err((422, "drive_batch_size")));
    request(world, "POST commits", &json!({ "files": files[..5] })).unwrap();
}

#[test]
fn a_member_asks_once_for_labels_and_finds_all_that_is_shared() {
    let world = &mut World::new(0);
    for number in 0..120 {
        let path = format!("/team/{number}/a").parse().unwrap();
        world
            .call(&ANN, &CreateDriveFolder { share: None, path, mode: None, folder: None })
            .unwrap();
    }
    share(world, "/team");
    world.pass(Duration::from_secs(1));
    assert!(world.ask(&BEN, &ReadableShares {}).unwrap().needs_labels);
    world.call(&BEN, &LabelShares {}).unwrap();
    world.pass(Duration::from_secs(1));
    assert!(!world.ask(&BEN, &ReadableShares {}).unwrap().needs_labels);
    for path in (0..120).map(|it| format!("/{it}/a")) {
        assert_eq!(found(world, &format!("/team{path}")), Some(path));
    }
    // The moved folder still has its old search label.
    webdav(world, "move /team/7 /7");
    assert_eq!(found(world, "/7/a"), None);
}
