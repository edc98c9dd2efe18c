//! Backup targets that lose files, are encrypted, or are on S3 with a key that may not delete.

use std::fs::{self, File};
use std::io;
use std::process::Output;

use boot::world;
use entity::Time;
use serde_json::Value;
use testkit::local_cluster::command;
use testkit::{curl_signed, matching, program, wait_until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Handle, Runtime};
use tokio::sync::watch;

use super::restore::{alone, assert_refused, files, flip, lose, set_flags};
use crate::cluster::Cluster;
use crate::machines::Machines;
use crate::s3_blobs::{place, register};

/// Size of the object that is backed up: a blob of several pieces of age.
const BYTES: usize = 200_000;

/// Runs `roost backups`. Returns what it prints, with its error if it fails.
pub(crate) fn offline(machines: &Machines, line: &str) -> Result<String, String> {
    let mut roost = command(program("roost"));
    roost.arg("backups").args(line.split(' ')).envs(machines.settings.clone());
    let Output { status, stdout, stderr } =
        roost.current_dir(&machines.folder).output().expect("it starts");
    let text = |it| String::from_utf8(it).expect("it is UTF-8");
    if status.success() { Ok(text(stdout)) } else { Err(text(stdout) + &text(stderr)) }
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in: {text}");
}

/// Starts the node again, with these settings in the section `[backup]`.
pub(crate) fn restart(machines: &mut Machines, settings: &str) {
    machines.stop('a');
    machines.settings = vec![("ROOST_BACKUP", format!("{{{settings}}}").leak())];
    machines.settings.push(("ROOST_MONITORING", "{interval_seconds = 1}"));
    machines.start("a");
}

/// Waits for a scheduled backup that has begun after the call.
fn next_backup(machines: &Machines) -> Value {
    let reaches = |time: Time| {
        let newest = |it: &Value| serde_json::from_value::<Time>(it["newest"].clone()).ok();
        wait_until("the schedule makes a backup", || {
            matching(machines.operator("backups"), |it| newest(it) > Some(time))
        })
    };
    reaches(world::now());
    reaches(world::now())
}

#[test]
fn the_schedule_reports_damage_and_begins_a_sound_chain() {
    let mut machines = alone("rotting-target");
    machines.put('a', BYTES);
    assert_has(&machines.roost("status").unwrap(), "This cluster has no backup.");
    machines.json("backups create target");
    wait_until("the status has the backup", || {
        matching(machines.roost("status").unwrap(), |it| it.contains("The newest backup is of"))
    });
    assert_has(&machines.get("/metrics"), "\nroost_backup_damaged_objects 0\n");

    // No listing shows this change, so it is left to the first scheduled verification.
    let target = machines.folder.join("target");
    let blob = files(&target.join("blobs")).remove(0);
    let written = blob.metadata().unwrap().modified().unwrap();
    flip(&blob);
    File::open(&blob).unwrap().set_modified(written).unwrap();
    assert_has(&offline(&machines, "verify target").unwrap_err(), "damaged or missing: blobs/");
    restart(&mut machines, &format!("target = '{}', every_seconds = 1", target.display()));
    wait_until("it is verified", || {
        matching(machines.operator("backups"), |it| it["verified"].is_string())
    });
    assert_has(&offline(&machines, "verify target").unwrap(), "All backups are sound.");
    assert_has(&machines.roost("status").unwrap(), "were found damaged or missing");
    wait_until("the alert fires", || {
        matching(machines.get("/v2/operator/alerts"), |it| it.contains("BackupDamaged"))
    });

    for folder in ["rows", "blobs", "backups", ""] {
        let cleaned_at = world::now();
        for file in files(&target.join(folder)) {
            // A file that was being written has been renamed meanwhile.
            assert!(fs::remove_file(&file).is_ok() || !file.exists());
        }
        next_backup(&machines);
        let (Ok(said) | Err(said)) = offline(&machines, "verify target --json");
        let found: Value = serde_json::from_str(said.lines().next().unwrap()).expect(&said);
        let newest = found["chains"].as_array().unwrap().last().unwrap();
        let from: Time = serde_json::from_value(newest["from"].clone()).unwrap();
        assert!(from > cleaned_at && newest["sound_until"] == newest["until"], "{folder}: {said}");
    }
    lose(&mut machines, "a", "--restore target");
    machines.start("a");
    machines.check(&[BYTES]);
}

#[test]
fn recipients_are_added_and_replaced_and_only_the_identity_restores() {
    let mut machines = alone("encrypted-target");
    let target = machines.folder.join("target");
    machines.put('a', BYTES);
    machines.json("backups create target");
    for file in ["old.key", "new.key"] {
        let recipient = offline(&machines, &format!("keygen {file}")).unwrap();
        let proof = format!("verify target --identity {file}");
        assert_has(&offline(&machines, &proof).unwrap_err(), "backup_identity_wrong");
        restart(&mut machines, &format!("recipients = ['{}']", recipient.trim()));
        let made = machines.json("backups create target");
        assert!(made["last"]["written_bytes"].as_u64() > Some(BYTES as u64), "{made}");
        assert_eq!(made["warnings"][0]["code"], "backup_recipients_changed", "{made}");
        assert_has(&offline(&machines, "list target").unwrap(), &recipient[..24]);
        assert_eq!(
            offline(&machines, &proof).unwrap().contains("not decrypted"),
            file == "new.key"
        );
    }
    let made = machines.json("backups create target --verify --keep-days 0");
    assert!(made["last"]["written_bytes"].as_u64() < Some(BYTES as u64), "{made}");
    assert!(made["last"]["damaged"] == 0 && made["warnings"][0].is_null(), "{made}");
    let is_plain = |file: &_| !fs::read(file).unwrap().starts_with(b"age-encryption.org/v1\n");
    let plain: Vec<_> = files(&target).into_iter().filter(is_plain).collect();
    let manifest = files(&target.join("backups")).remove(0);
    assert_eq!(plain, [manifest, target.join("cluster-id"), target.join("ends")]);

    lose(&mut machines, "a", "");
    let refused = [
        ("keygen new.key", "backup_keygen_failed"),
        ("list nowhere", "backup_not_found"),
        ("verify target --identity secret", "backup_identity_invalid"),
        ("verify target --identity old.key", "backup_identity_wrong"),
    ];
    for (line, code) in refused {
        assert_has(&offline(&machines, line).unwrap_err(), code);
    }
    assert_has(&offline(&machines, "verify target").unwrap(), "fit their checksums");
    assert_has(&offline(&machines, "verify target --identity new.key").unwrap(), "are sound");
    assert_refused(&mut machines, 'a', "--restore target", "backup_identity_missing");
    assert_refused(
        &mut machines,
        'a',
        "--restore target --identity old.key",
        "backup_identity_wrong",
    );
    let chunk = files(&target.join("encrypted")).pop().unwrap();
    flip(&chunk);
    assert_refused(&mut machines, 'a', "--restore target --identity new.key", "backup_damaged");
    flip(&chunk);
    set_flags(&mut machines, "--restore target --identity new.key");
    machines.start("a");
    machines.check(&[BYTES]);
}

/// Passes a connection on to an S3 service, notes its reads, and refuses deletions and uploads without a checksum.
async fn relay(
    mut client: TcpStream,
    to: String,
    reads: watch::Sender<Vec<String>>,
) -> io::Result<()> {
    let mut service = TcpStream::connect(to).await?;
    let (mut request, mut response) = (vec![0; 1 << 16], vec![0; 1 << 16]);
    loop {
        let length = tokio::select! {
            read = service.read(&mut response) => {
                let length @ 1.. = read? else { return Ok(()) };
                client.write_all(&response[..length]).await?;
                continue;
            }
            read = client.read(&mut request) => read?,
        };
        let text = String::from_utf8_lossy(&request[..length]);
        let is_unchecked = text.starts_with("PUT /") && !text.contains("x-amz-checksum-sha256: ");
        if length == 0 || is_unchecked || text.starts_with("DELETE /") {
            return client.write_all(b"HTTP/1.1 403 Forbidden\r\nconnection: close\r\n\r\n").await;
        }
        let line = text.lines().next().filter(|it| it.starts_with("GET /"));
        reads.send_modify(|it| it.extend(line.map(|it| it.replace("%2F", "/").replace('&', " "))));
        service.write_all(&request[..length]).await?;
    }
}

#[test]
fn a_bucket_may_have_a_folder_marker_demand_checksums_and_refuse_deletions() {
    let (runtime, service) = (Runtime::new().unwrap(), Cluster::new("locked-service", 1));
    let (owner, _urls) = runtime.block_on(register(&service));
    let (section, url) = (place(&service, &owner, &runtime), service.urls().remove(0));
    let marker = ["-f", "-X", "PUT", "-d", "", &format!("{url}/blobs/roost/")];
    runtime.block_on(curl_signed("s3", [owner.token(); 2], &marker));
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let own = "every_seconds = 1, keep_days = 0, verify_every_seconds = 0, s3 = {checksum = 'sha256'}, target =";
    let relayed = format!("http://{}", listener.local_addr().unwrap());
    let section = section.replace("place =", own).replace(&url, &relayed);
    let (noted, reads) = watch::channel(Vec::new());
    runtime.spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            Handle::current().spawn(relay(client, url.replace("http://", ""), noted.clone()));
        }
    });

    let mut machines = Machines::without_nodes("locked-target");
    (machines.peers, machines.settings) = ("a", vec![("ROOST_BACKUP", &*section.leak())]);
    machines.start("a");
    machines.open_account();
    machines.put('a', BYTES);
    next_backup(&machines);
    machines.refuses("backups create s3://blobs/roost --keep-days 0", "backup_retention_failed");
    machines.stop('a');
    machines.start("a");
    let view = next_backup(&machines);
    assert!(view["schedule"]["failure"].is_null(), "{view}");
    assert_eq!(view["warnings"][0]["code"], "backup_retention_failed", "{view}");

    let before = reads.borrow().len();
    next_backup(&machines);
    let reads = reads.borrow().clone();
    let lists_all =
        |it: &String| it.contains("prefix=roost/backups/ ") && !it.contains("delimiter");
    assert!(
        reads[..before].iter().any(lists_all) && !reads[before..].iter().any(lists_all),
        "{reads:#?}"
    );
    let of_blob = reads.iter().filter(|it| it.contains("/blobs/roost/blobs/"));
    assert_eq!(of_blob.count(), 2, "its checksum and its bytes are read back once: {reads:#?}");
    machines.kill('a');
    assert_has(&offline(&machines, "verify s3://blobs/roost").unwrap(), "All backups are sound.");
}
