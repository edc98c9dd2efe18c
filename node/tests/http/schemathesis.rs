//! Schemathesis, told only of `/openapi.json`, finds nothing.

use std::path::PathBuf;
use std::process::Command;

use rig::{Rig, folder, rig};
use testkit::{by_day_or_night, tool};

/// How the executable `st` of schemathesis 4.32 is called. All checks are on by default; naming them here would override
/// the exceptions of `schemathesis.toml`.
///
/// Routes of operators are left out, because they answer 404 where schemathesis expects 401, and so
/// is the end of sessions, because it would end the session of the run itself. So are the cookie of a
/// session, and protocols whose rules no schema tells: tus and that of Centrifugo.
const OPTIONS: [&str; 14] = [
    "--continue-on-failure",
    "--no-color",
    "--generation-database",
    "none",
    "--workers",
    "1",
    "--exclude-tag",
    "operator",
    "--exclude-path-regex",
    "^/(v1/(operator|test)/|session$|api(/|$)|connection/|emulation$|files/tus)",
    "--exclude-operation-id",
    "EndSession",
    "--seed",
    "1",
];

#[tokio::test(flavor = "multi_thread")]
async fn schemathesis_finds_nothing() {
    let Some(st) = tool("ROOST_TEST_SCHEMATHESIS") else { return };
    let rig = rig().await;
    let token = format!("Authorization: Bearer {}", rig.register("alice").await.token);
    let (account, anyone) =
        tokio::join!(run(&rig, &st, "account", Some(token)), run(&rig, &st, "anyone", None));
    let failures: Vec<_> = [account.err(), anyone.err()].into_iter().flatten().collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

async fn run(rig: &Rig, st: &str, name: &str, header: Option<String>) -> Result<(), String> {
    let config = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/schemathesis.toml");
    let mut command = Command::new(st);
    // It leaves files where it runs.
    command.current_dir(folder(&format!("schemathesis-{name}")));
    command.arg("--config-file").arg(config).arg("run");
    command.arg(format!("{}/openapi.json", rig.url())).args(OPTIONS);
    // In seconds. Only the night has time for all the boundary values of each operation.
    command.args(["--max-time", by_day_or_night("25", "600")]);
    command.args(header.iter().flat_map(|it| ["--header", it]));
    let running = tokio::task::spawn_blocking(move || command.output());
    let output = running.await.expect("waiting does not panic").expect("`st` can be started");
    let text = String::from_utf8_lossy(&output.stdout);
    let has_passed = output.status.success() && text.contains("passed");
    if has_passed { Ok(()) } else { Err(format!("as {name}:\n{text}")) }
}
