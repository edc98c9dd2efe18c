//! `roost recover` on folders that are old, foreign, in use or damaged. `operate` follows its page of the manual.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use testkit::local_cluster::{OwnedProcess, SMALL, command};
use testkit::{program, wait_until};

use super::restore::{alone, files, flip, lose};
use crate::machines::{Machines, curl, host, url};

/// Sizes of objects: one request, and several parts.
const SIZES: [usize; 2] = [20_000, 9_000_000];

/// Where the header of a segment of the log has its salt.
const SALT_AT: usize = 16;

#[test]
fn the_newest_sound_copies_are_recovered_and_no_source_changes() {
    let mut machines = alone("recovered");
    machines.json("stores create locks");
    machines.put('a', SIZES[0]);
    machines.stop('a');
    copy(&machines, "a", "early");
    machines.start("a");
    machines.json("shards split 0");
    machines.put('a', SIZES[1]);
    assert_refused(&machines, "a", "data_folder_in_use");
    machines.kill('a');
    copy(&machines, "a", "late");
    machines.start("a");
    let lost_token = take_lease(&machines);
    lose(&mut machines, "a", "--restore target");

    flip(&blobs(&machines, "late")[0]);
    let before = ["early", "late"].map(|it| contents(&machines.folder.join(it)));
    let found = report(&machines, "early late");
    assert_eq!(column(&found, "source"), ["late"; 3], "{found}");
    assert_eq!((&found["blobs"], &found["damage"]), (&json!(2), &json!([])), "{found}");
    assert_refused(&machines, "late --to late/within", "recover_source_as_target");
    assert_refused(&machines, "late --to target --start", "restore_name_in_use");
    assert_refused(
        &machines,
        "late --to target --start --cluster new --data late",
        "recover_source_as_target",
    );
    assert_refused(&machines, "late --to early", "backup_target_foreign");
    assert_refused(&machines, "late --to partial", "recover_data_missing");
    assert_refused(&machines, "late --to partial", "no sound copy of blobs/");
    assert_eq!(files(&machines.folder.join("partial/backups")), [""; 0].map(PathBuf::from));
    assert_refused(&machines, "partial", "recover_folder_unreadable");

    let line = "early late --to target";
    let killed =
        OwnedProcess::start(&mut recovery(&machines, line), &machines.folder.join("killed.log"));
    wait_until("it writes", || machines.folder.join("target/rows").exists());
    drop(killed.unwrap());
    // The next attempt is killed as soon as it has founded the cluster.
    let bind = format!("{}:17400", host('a'));
    let line = format!(
        "{line} --start --cluster restored --name a --data a --secret-file secret --bind {bind} --listen 127.0.0.1:0"
    );
    let killed = OwnedProcess::start(
        recovery(&machines, &line).envs(SMALL),
        &machines.folder.join("killed.log"),
    );
    wait_until("it founds", || machines.folder.join("a/log").exists());
    drop(killed.unwrap());
    assert_refused(&machines, &line, "restore_cluster_exists");
    assert_eq!(before, ["early", "late"].map(|it| contents(&machines.folder.join(it))));

    machines.start("a");
    machines.check(&SIZES);
    assert!(take_lease(&machines) > lost_token);
    machines.refuses("backups create target", "backup_target_foreign");
    machines.stop('a');
    assert_refused(&machines, "a late", "recover_clusters_differ");
}

#[test]
fn damage_is_named_and_the_rest_is_recovered() {
    let mut machines = alone("recovered-damaged");
    machines.put('a', SIZES[0]);
    flush_rows(&machines);
    machines.stop('a');
    copy(&machines, "a", "old");
    copy(&machines, "a", "cut");
    machines.start("a");
    lose(&mut machines, "a", "--restore target");
    let (old, sound) = (machines.folder.join("old"), report(&machines, "old"));

    // The log is complete, and stands in for the rows.
    flip(&old.join("stamp.json"));
    fs::write(old.join("alerts.json"), "").unwrap();
    fs::write(old.join("sealing-keys"), "").unwrap();
    for file in files(&old.join("rows")).iter().filter(|it| it.ends_with("current")) {
        flip(file);
    }
    let found = report(&machines, "old");
    assert_eq!(found["damage"].as_array().unwrap().len(), 4, "{found}");
    assert_eq!(column(&found, "last_write"), column(&sound, "last_write"));
    assert_refused(&machines, "old --to target", "recover_data_missing");
    report(&machines, "old --to target --accept-loss");
    machines.start("a");
    machines.check(&SIZES[..1]);

    let cut = machines.folder.join("cut");
    fs::rename(cut.join("rows"), cut.join("rows.damaged-1")).unwrap();
    let segment = files(&cut.join("log")).remove(0);
    let mut bytes = fs::read(&segment).unwrap();
    // With a wrong salt no batch can be read. The rows that were set aside are left.
    bytes[SALT_AT] ^= 1;
    fs::write(&segment, &bytes).unwrap();
    let found = report(&machines, "cut");
    assert!(found["damage"].to_string().contains("The log of cut is damaged"), "{found}");
    assert!(found["damage"].to_string().contains("rows that were set aside"), "{found}");
    assert_eq!(found["blobs"], 1, "{found}");
    bytes[SALT_AT] ^= 1;

    fs::remove_dir_all(cut.join("rows.damaged-1")).unwrap();
    let name = bytes.windows(6).position(|it| it == b"bucket").unwrap();
    for length in [0, name] {
        fs::write(&segment, &bytes[..length]).unwrap();
        assert!(report(&machines, "cut")["damage"].to_string().contains("ends within a write"));
    }
    bytes[name] ^= 1;
    fs::write(segment, bytes).unwrap();
    let found = report(&machines, "cut");
    assert!(found["damage"].to_string().contains("ends at damage"), "{found}");
    assert_eq!((column(&found, "source"), &found["blobs"]), (vec![json!("cut"); 2], &json!(0)));

    fs::remove_file(files(&cut.join("log")).remove(0)).unwrap();
    assert_eq!(column(&report(&machines, "cut"), "is_missing"), [true; 2]);
    assert_eq!(column(&report(&machines, "cut old"), "source"), ["old"; 2]);
}

pub(crate) fn recovery(machines: &Machines, line: &str) -> Command {
    let mut roost = command(program("roost"));
    roost.args(["recover", "--json"]).args(line.split(' '));
    roost.current_dir(&machines.folder).env("TMPDIR", &machines.folder);
    roost
}

#[track_caller]
fn report(machines: &Machines, line: &str) -> Value {
    let output = recovery(machines, line).output().expect("it starts");
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).expect("it is JSON")
}

#[track_caller]
fn assert_refused(machines: &Machines, line: &str, code: &str) {
    let output = recovery(machines, line).output().expect("it starts");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && said.contains(code), "{line}: {said}");
    assert!(said.contains("docs/disasters.md"), "{line}: {said}");
}

/// A field of each shard.
fn column(report: &Value, field: &str) -> Vec<Value> {
    report["shards"].as_array().expect("a list").iter().map(|it| it[field].clone()).collect()
}

fn copy(machines: &Machines, from: &str, to: &str) {
    let copied = Command::new("cp").args(["-a", from, to]).current_dir(&machines.folder).status();
    assert!(copied.expect("it starts").success());
}

fn contents(folder: &Path) -> Vec<(Vec<u8>, PathBuf)> {
    files(folder).into_iter().map(|it| (fs::read(&it).expect("it is ours"), it)).collect()
}

/// The copies of blobs in a folder, the smallest first.
fn blobs(machines: &Machines, folder: &str) -> Vec<PathBuf> {
    let mut copies = files(&machines.folder.join(folder).join("blobs/node-1"));
    copies.sort_by_key(|it| it.metadata().expect("it is ours").len());
    copies
}

/// Writes until the rows on the disk name the blob. A node that stops leaves its newest rows to the log.
fn flush_rows(machines: &Machines) {
    machines.json("stores create filler");
    fs::create_dir(machines.folder.join("flushed")).expect("it is ours");
    symlink("../a/rows", machines.folder.join("flushed/rows")).expect("it is ours");
    let (token, body) =
        (machines.operator_token(), json!({ "value": "x".repeat(40_000) }).to_string());
    let mut round = 0;
    wait_until("the rows are flushed", || {
        round += 1;
        let keys = format!("{}/v2/stores/filler/keys/{round}-[1-20]", url('a'));
        let written = curl(&["--oauth2-bearer", &token, "-X", "PUT", "--json", &body, &keys]);
        let found = recovery(machines, "flushed").output().expect("it starts").stdout;
        let found: Value = serde_json::from_slice(&found).unwrap_or_default();
        (found["blobs"] == 1).then_some(()).ok_or((found, written))
    });
}

/// Returns the fencing token.
fn take_lease(machines: &Machines) -> u64 {
    let (token, url) = (machines.operator_token(), url('a') + "/v2/stores/locks/leases/leader");
    let body = json!({ "holder": "ann", "ttl_ms": 600_000 }).to_string();
    wait_until("the lease is taken", || {
        let answer = curl(&["--oauth2-bearer", &token, "--json", &body, &url]).stdout;
        let answer: Value = serde_json::from_slice(&answer).unwrap_or_default();
        answer["token"].as_u64().ok_or(answer)
    })
}
