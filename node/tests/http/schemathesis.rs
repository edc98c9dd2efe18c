//! Schemathesis, given only `/openapi.json`, finds nothing. Its seed and its number of examples are fixed.

use std::fs;
use std::process::Command;

use rig::{Rig, ask, rig};
use testkit::{by_day_or_night, folder, tool};

/// Selects the routes that are not the operator's, which answer 404 to others where schemathesis expects 401.
const USER_ROUTES: [&str; 4] =
    ["--exclude-tag", "operator", "--exclude-path-regex", "^/v2/operator/"];

/// Selects the operator's reads, and the writes that only store something. Other writes would move shards, limit the
/// run itself, or have the node connect to generated hosts.
const OPERATOR_ROUTES: [&str; 2] = [
    "--include-name-regex",
    "^GET /v2/operator/|/v2/operator/(alert-rules|blocked-suggestions|flags|notifications/templates|\
     reserved-handles|schedule-preview|silences)",
];

#[tokio::test(flavor = "multi_thread")]
async fn it_finds_nothing_as_a_user() {
    let Some(st) = tool("ROOST_TEST_SCHEMATHESIS") else { return };
    let rig = rig().await;
    let token = format!("Authorization: Bearer {}", rig.register("alice").await.token);
    let mut command = command(&st, &rig, "user", "403, 404, 409, 422").await;
    command.args(USER_ROUTES).args(["--header", &token]);
    run(command).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn it_finds_nothing_as_the_operator() {
    let Some(st) = tool("ROOST_TEST_SCHEMATHESIS") else { return };
    let rig = rig().await;
    let token = format!("Authorization: Bearer {}", rig.operator);
    let mut command = command(&st, &rig, "operator", "404, 409, 422").await;
    command.args(OPERATOR_ROUTES).args(["--header", &token]);
    run(command).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn it_finds_nothing_as_a_visitor() {
    let Some(st) = tool("ROOST_TEST_SCHEMATHESIS") else { return };
    let rig = rig().await;
    let mut command = command(&st, &rig, "visitor", "401, 403, 404, 409, 422").await;
    command.args(USER_ROUTES);
    run(command).await;
}

/// Prepares a run in which input that fits its schema may be refused with the statuses in `refusals`.
///
/// All checks are on by default; naming them here would override the exceptions of `schemathesis.toml`.
async fn command(st: &str, rig: &Rig, caller: &str, refusals: &str) -> Command {
    let folder = folder(&format!("schemathesis-{caller}"));
    let shared = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/schemathesis.toml"));
    let own = format!("[checks.positive_data_acceptance]\nexpected-statuses = ['2xx', {refusals}]");
    let config = shared.expect("it is in the repository") + &own;
    fs::write(folder.join("schemathesis.toml"), config).expect("the folder is ours");
    // Schemathesis would give a busy node only ten seconds for it.
    let document = rig.send(ask("GET /openapi.json")).await;
    fs::write(folder.join("openapi.json"), document.text()).expect("the folder is ours");
    let mut command = Command::new(st);
    command.current_dir(folder).env("PYTHONHASHSEED", "0");
    command.args(["--config-file", "schemathesis.toml", "run", "--no-color"]);
    command.args(["openapi.json", "--url", &rig.url()]);
    // Only the night has time for all the boundary values of each operation, and for sequences of requests.
    command.args(["--phases", by_day_or_night("fuzzing", "examples,coverage,fuzzing,stateful")]);
    command.args(["--max-examples", by_day_or_night("2", "20")]);
    command
}

async fn run(mut command: Command) {
    let running = tokio::task::spawn_blocking(move || command.output());
    let output = running.await.expect("waiting does not panic").expect("`st` can be started");
    let [text, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    assert!(output.status.success() && text.contains("passed"), "{text}{errors}");
}
