//! The state of a restored cluster besides its rows, a paused restore, and `roost backups restore`.
//!
//! Covers: `backup`, `monitoring`.

use std::fs;
use std::net::TcpListener;
use std::time::Duration;

use boot::world::SystemClock;
use runtime::clock::WallClock;
use serde_json::{Value, json};
use testkit::{matching, wait_until};

use super::restore::{alone, assert_refused, files, flip, lose, set_flags};
use super::target::{offline, restart};
use crate::machines::{Machines, curl, url};

/// How far ahead a call is scheduled.
const SCHEDULE_DELAY: Duration = Duration::from_secs(5);

const OBJECT_BYTES: usize = 2_000_000;

const FUNCTION: &str =
    "export default { fetch: () => new Response('called'), queue() {}, scheduled() {} };";

/// Sends a request as the operator. It has to succeed.
fn send(machines: &Machines, line: &str, body: &Value) -> Value {
    let (method, path) = line.split_once(' ').expect("it has both");
    let (token, body, to) = (machines.operator_token(), body.to_string(), url('a') + path);
    let answer = curl(&["-X", method, "--oauth2-bearer", &token, "--json", &body, &to]);
    assert!(answer.status.success(), "{line}: {}", String::from_utf8_lossy(&answer.stdout));
    serde_json::from_slice(&answer.stdout).unwrap_or_default()
}

/// Publishes an event for each handle.
fn register(machines: &Machines, handles: &[&str]) {
    for handle in handles {
        send(
            machines,
            "POST /v2/accounts",
            &json!({ "handle": handle, "password": "correct horse" }),
        );
    }
}

/// Checks that a consumer gets the events of new accounts behind its offset, and returns its next offset.
fn consume(machines: &Machines, offset: &Value, handles: &[&str]) -> Value {
    send(machines, "PUT /v2/operator/shards/0/consumers/own", &json!({ "position": offset }));
    register(machines, handles);
    let page = machines.operator(&format!("shards/0/events?cursor={offset}"));
    assert!(handles.iter().all(|it| page.to_string().contains(it)), "{page}");
    let own = machines.operator("shards/0/consumers")["items"][1].take();
    assert_eq!((&own["lag"], &own["is_behind"]), (&json!(handles.len()), &json!(false)), "{own}");
    page["last"].clone()
}

fn call_function() -> String {
    String::from_utf8_lossy(&curl(&["-H", "Host: hello.example", &url('a')]).stdout).into()
}

/// A cluster with a function that events call, and with alerting.
fn old_cluster(webhook: &str) -> Machines {
    let mut machines = Machines::without_nodes("drill");
    (machines.peers, machines.shards) = ("a", "1");
    machines.settings.push(("ROOST_MONITORING", "{interval_seconds = 1}"));
    machines.start("a");
    fs::write(machines.folder.join("hello.js"), FUNCTION).expect("it is ours");
    fs::write(machines.folder.join("hello.json"), r#"{"events": ["accounts.opened"]}"#)
        .expect("it is ours");
    machines.json("functions deploy hello hello.js --settings hello.json --route hello.example");
    machines.json("nodes weigh a 70");
    let silence = json!({ "matchers": { "instance": "z" }, "comment": "Away.", "ends_at": "2100-01-01T00:00:00Z" });
    send(&machines, "PUT /v2/operator/silences/away", &silence);
    let rule = json!({ "summary": "No room.", "below": 1, "metric": { "name": "roost_storage_free_bytes" } });
    send(&machines, "PUT /v2/operator/alert-rules/DiskLow", &rule);
    let receiver = json!({ "webhook": webhook, "severity_min": "critical" });
    send(&machines, "PUT /v2/operator/alert-receivers/pager", &receiver);
    wait_until("functions consume events", || {
        machines.operator("shards/0/consumers")["items"][0].is_object()
    });
    machines
}

/// Has a schedule come due, and an alert fire for some evaluations after that.
fn have_work_wait(machines: &Machines) {
    let payload = json!({ "function": "hello", "cause": "once" }).to_string();
    let start = (SystemClock.now() + SCHEDULE_DELAY).to_string()[..19].to_owned() + "Z";
    let schedule = json!({ "queue": "functions.calls", "payload": payload, "start": start });
    send(machines, "PUT /v2/operator/schedules/once", &schedule);
    for (name, seconds) in [("Early", 0), ("Late", SCHEDULE_DELAY.as_secs() + 1)] {
        let rule = json!({ "summary": "Up.", "severity": "critical", "above": 0, "for_seconds": seconds, "metric": { "name": "up" } });
        send(machines, &format!("PUT /v2/operator/alert-rules/{name}"), &rule);
    }
    wait_until("the late alert fires", || {
        machines.log('a').lines().any(|it| it.contains("alert firing") && it.contains("Late"))
    });
}

#[test]
fn a_drill_has_the_alerting_and_the_offsets_of_the_old_cluster_and_waits_to_be_resumed() {
    let pager = TcpListener::bind("127.0.0.1:0").unwrap();
    pager.set_nonblocking(true).unwrap();
    let mut machines = old_cluster(&format!("http://{}/hush", pager.local_addr().unwrap()));
    let alerting = |it: &Machines| {
        ["alert-rules", "silences", "alert-receivers"].map(|path| it.operator(path))
    };
    let before = alerting(&machines);
    assert!(!fs::read_to_string(machines.folder.join("a/alerts.json")).unwrap().contains("/hush"));
    machines.json("backups create target");
    let offset = consume(&machines, &json!(0), &["undone"]);

    lose(&mut machines, "a", "--restore target --paused");
    let section = format!("{{target = '{}'}}", machines.folder.join("target").display());
    machines.settings.push(("ROOST_BACKUP", section.leak()));
    machines.start("a");
    let log = machines.log('a');
    assert!(log.contains("the weight 70 of a") && log.contains("backup_target_foreign"), "{log}");
    assert!(!log.contains("restore_secret"), "{log}");
    assert_eq!(alerting(&machines), before);
    let offset = consume(&machines, &offset, &["berta", "carlo"]);

    machines.kill('a');
    set_flags(&mut machines, "");
    machines.start("a");
    assert!(machines.roost("status").unwrap().contains("roost resume"));
    have_work_wait(&machines);
    let calls =
        |it: &Machines| it.operator("functions/hello/calls")["calls"].as_array().map(Vec::len);
    assert!(call_function().contains("cluster_paused") && pager.accept().is_err());
    assert_eq!(calls(&machines), Some(0));
    assert_eq!(machines.operator("schedules/once").get("last_due_at"), Some(&Value::Null));
    machines.json("resume");
    wait_until("two events and the schedule call it", || {
        matching(calls(&machines), |it| *it == Some(3))
    });
    wait_until("the alert is sent", || pager.accept().is_ok());
    assert_eq!(call_function(), "called");

    // The same backup once more, with another secret.
    lose(&mut machines, "a", "--restore target");
    fs::write(machines.folder.join("secret"), "another secret that is long enough").unwrap();
    machines.start("a");
    assert!(machines.log('a').contains("restore_secret_differs"));
    assert_eq!(machines.operator("alert-receivers")["items"][0]["is_locked"], true);
    assert!(machines.roost("credentials status").unwrap_or_else(|it| it).contains("pager"));
    let offset = consume(&machines, &offset, &["doris"]);
    machines.json("shards split 0");
    send(&machines, "PUT /v2/operator/shards/1/consumers/own", &json!({ "position": offset }));
    machines.kill('a');
    assert_refused(&mut machines, 'a', "--restore target --paused", "restore_peers_differ");
}

#[test]
fn accounts_and_keys_that_were_deleted_later_stay_deleted_unless_that_is_undone() {
    let mut machines = Machines::without_nodes("later-deletions");
    (machines.peers, machines.shards) = ("a", "2");
    machines.start("a");
    register(&machines, &["berta", "carlo", "doris"]);
    for name in ["leaked", "sound"] {
        machines.roost(&format!("keys create {name} --scope metrics")).unwrap();
    }
    let login = json!({ "handle": "doris", "password": "correct horse" });
    let token = send(&machines, "POST /v2/sessions", &login)["token"].take();
    let access_keys = |method: &str, path: &str| {
        let (token, to) =
            (token.as_str().unwrap(), format!("{}/v2/me/access-keys{path}", url('a')));
        let body: &[&str] = if method == "POST" { &["--json", "{}"] } else { &[] };
        let answer = curl(&[&["-X", method, "--oauth2-bearer", token, &to], body].concat());
        assert!(answer.status.success(), "{method} {to}");
        serde_json::from_slice::<Value>(&answer.stdout).unwrap_or_default()
    };
    let ids =
        [(); 2].map(|()| access_keys("POST", "")["access_key_id"].as_str().unwrap().to_owned());
    let until = machines.json("backups create target")["last"]["until"].take();
    machines.roost("keys revoke leaked").unwrap();
    access_keys("DELETE", &format!("/{}", ids[0]));
    // One erasure comes while the backup runs, and is in the next one at the latest.
    send(
        &machines,
        "POST /v2/operator/backups",
        &json!({ "target": machines.folder.join("target") }),
    );
    machines.roost("users erase berta --yes").unwrap();
    wait_until("the backup ends", || machines.operator("backups")["running"] == false);
    machines.roost("users erase carlo --yes").unwrap();
    machines.json("backups create target");

    for (flag, is_back) in [("", false), ("--undo-deletions", true)] {
        lose(
            &mut machines,
            "a",
            &format!("--restore target --until {} {flag}", until.as_str().unwrap()),
        );
        machines.start("a");
        let log = machines.log('a');
        let fate = if is_back { "restore_deletion_undone" } else { "restore_deletion_repeated" };
        assert!(log.matches(fate).count() == 4 && log.contains("berta"), "{log}");
        let listed = access_keys("GET", "").to_string();
        assert_eq!(ids.each_ref().map(|it| listed.contains(it)), [is_back, true]);
        let logs_in = |handle: &str| {
            let body = json!({ "handle": handle, "password": "correct horse" }).to_string();
            curl(&["--json", &body, &(url('a') + "/v2/sessions")]).status.success()
        };
        assert_eq!(["berta", "carlo", "doris"].map(logs_in), [is_back, is_back, true]);
        wait_until("the keys are listed", || {
            let keys = machines.roost("keys list").unwrap();
            keys.contains("sound") && keys.contains("leaked") == is_back
        });
    }
}

#[test]
fn a_deleted_bucket_comes_back_from_an_encrypted_backup() {
    let mut machines = alone("one-bucket");
    machines.put('a', OBJECT_BYTES);
    machines.json("shards split 0");
    machines.json("shards split 1");
    let recipient = offline(&machines, "keygen key").unwrap();
    restart(&mut machines, &format!("recipients = ['{}']", recipient.trim()));
    let until = machines.json("backups create target")["last"]["until"].take();
    for key in [format!("/{OBJECT_BYTES}"), String::new()] {
        assert!(machines.s3('a', &key, &["-X", "DELETE"]).status.success());
    }
    machines.json("backups create target");

    let line = "backups restore target --account ann --bucket bucket";
    machines.refuses(&format!("{line} --as bucket"), "backup_identity_missing");
    machines.refuses(&format!("{line} --as bucket --identity key"), "restore_source_unknown");
    let line = format!("{line} --identity key --until {} --as", until.as_str().unwrap());
    machines.refuses(&format!("{line} NO"), "bucket_name");
    let all = files(&machines.folder.join("target")).into_iter();
    let blob = all.max_by_key(|it| it.metadata().unwrap().len()).unwrap();
    flip(&blob);
    machines.refuses(&format!("{line} bucket"), "backup_damaged");
    let said = machines.roost(&format!("{line} rest --skip-lost-blobs")).unwrap();
    assert!(said.contains(&format!("Not restored: the object \"{OBJECT_BYTES}\"")), "{said}");
    flip(&blob);

    assert!(machines.roost(&format!("{line} bucket")).unwrap().contains("Restored bucket as of"));
    machines.check(&[OBJECT_BYTES]);
    machines.refuses(&format!("{line} bucket"), "bucket_exists");
    assert!(!machines.folder.join("a/restore").exists());
}
