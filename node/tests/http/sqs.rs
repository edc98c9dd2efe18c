//! Unmodified clients of SQS use the job queues of an account.
//!
//! Covers: `jobs`.

use std::process::Command;

use rig::{Rig, ask, rig};
use serde_json::json;
use testkit::{PYTHON_ENV, tool};
use tokio::task::spawn_blocking;

/// Runs one of our programs for clients in Python. Skips, with a reason, where there are none.
async fn run(rig: &Rig, script: &str) {
    let Some(python) = tool("ROOST_TEST_SQS_PYTHON") else { return };
    let token = rig.register("ann").await.token;
    let mut command = Command::new(python);
    command.envs(PYTHON_ENV);
    command.arg(format!("{}/clients/{script}", env!("CARGO_MANIFEST_DIR")));
    command.args([rig.url(), token]).env("AWS_EC2_METADATA_DISABLED", "true");
    let ran = spawn_blocking(move || command.output()).await.expect("no panic");
    let output = ran.expect("it can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
}

#[tokio::test(flavor = "multi_thread")]
async fn boto3_uses_queues() {
    run(&rig().await, "queues.py").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn celery_runs_a_task_with_retries() {
    run(&rig().await, "retried.py").await;
}

#[tokio::test]
async fn requests_without_a_signature_are_refused() {
    let rig = rig().await;
    let target = "X-Amz-Target: AmazonSQS.ListQueues";
    let refused = rig.send(ask("POST /").header(target).bytes("{}")).await;
    assert_eq!(refused.status, 403, "{refused:?}");
    assert_eq!(refused.header("content-type"), Some("application/x-amz-json-1.0"));
    assert_eq!(refused.header("x-amzn-query-error"), Some("MissingAuthenticationToken;Sender"));
    assert_eq!(refused.json()["__type"], json!("com.amazonaws.sqs#MissingAuthenticationToken"));

    let other = rig.send(ask("POST /").json("{}")).await;
    assert_eq!(
        (other.code(), other.header("allow")),
        ("method_not_allowed".into(), Some("GET,HEAD"))
    );
}
