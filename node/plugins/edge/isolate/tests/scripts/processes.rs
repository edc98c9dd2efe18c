//! The life of worker processes.

use std::fs::read_to_string;
use std::process::{Command, Stdio};
use std::time::Duration;

use futures::future::join_all;
use isolate::{IsolatePool, Script, ScriptFailure, WORKER_ARGUMENT};
use testkit::{matching, until};

use crate::rig::{evaluator, pool, run};

/// After this time a caller gives up on a script that never ends.
const CALLER_TIMEOUT: Duration = Duration::from_millis(20);

/// Returns the folders in `/proc` of the running children of this thread.
pub(crate) fn children() -> Vec<String> {
    let ids = read_to_string("/proc/thread-self/children").expect("the kernel lists children");
    let is_running = |it: &String| {
        read_to_string(format!("{it}/status")).is_ok_and(|it| !it.contains("State:\tZ"))
    };
    ids.split_whitespace().map(|id| format!("/proc/{id}")).filter(is_running).collect()
}

async fn wait_for_no_children() {
    until("no child runs", async || matching(children(), Vec::is_empty)).await;
}

#[tokio::test]
async fn a_worker_is_confined_and_has_no_environment() {
    let pool = pool(evaluator());
    pool.check().await.unwrap();
    let read = |name| read_to_string(format!("{}/{name}", children()[0])).unwrap();
    assert!(read("status").contains("Seccomp:\t2"));
    assert!(read("limits").replace(' ', "").contains("Maxopenfiles00files"));
    assert_eq!(read("environ"), "");
}

#[tokio::test]
async fn processes_start_on_demand_and_end_when_unused() {
    let pool = pool(Script { processes_max: 2, ..evaluator() });
    let calls = (0..5).map(|_| run(&pool, "await new Promise((it) => setTimeout(it, 5))"));
    assert!(join_all(calls).await.iter().all(Result::is_ok));
    pool.trim(Duration::from_secs(1_000));
    assert_eq!(children().len(), 2);
    pool.trim(Duration::ZERO);
    wait_for_no_children().await;

    pool.check().await.unwrap();
    let cancelled = tokio::time::timeout(CALLER_TIMEOUT, run(&pool, "for (;;);"));
    cancelled.await.unwrap_err();
    wait_for_no_children().await;

    assert_eq!(run(&pool, "return 1").await.unwrap(), "1");
    drop(pool);
    wait_for_no_children().await;
}

#[test]
fn a_worker_ends_when_its_input_closes() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_isolate-worker"));
    command.args([WORKER_ARGUMENT, "16000000", "1000"]).stdin(Stdio::null());
    assert!(command.status().unwrap().success());
}

#[tokio::test]
async fn another_program_is_a_crash() {
    for (program, expected) in
        [("/bin/echo", "oversized frame"), ("/bin/false", "exit status: 1"), ("/", "cannot start")]
    {
        let result = IsolatePool::new(program.into(), evaluator()).check().await;
        assert!(
            matches!(&result, Err(ScriptFailure::Crashed(it)) if it.contains(expected)),
            "{result:?}"
        );
    }
}

#[test]
fn calls_can_move_between_threads() {
    fn assert_send(_: impl Send) {}
    let pool = pool(evaluator());
    assert_send(pool.check());
    assert_send(run(&pool, ""));
}
