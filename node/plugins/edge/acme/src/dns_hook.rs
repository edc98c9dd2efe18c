//! The operator's program that sets and removes the TXT record of a DNS-01 challenge.

use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::timeout;

use crate::authority::Failed;

/// How long the program may take, which includes waiting for all name servers.
const HOOK_MAX: Duration = Duration::from_mins(10);

/// Runs the program with the verb `present` or `cleanup`.
pub(crate) async fn run(program: &str, verb: &str, host: &str, value: &str) -> Result<(), Failed> {
    let name = format!("_acme-challenge.{}.", host.trim_start_matches("*."));
    let mut command = Command::new(program);
    command.args([verb, &name, value]).stdin(Stdio::null()).kill_on_drop(true);
    let why = match timeout(HOOK_MAX, command.output()).await {
        Ok(Ok(it)) if it.status.success() => return Ok(()),
        Ok(Ok(it)) => format!("{}: {}", it.status, String::from_utf8_lossy(&it.stderr).trim()),
        Ok(Err(error)) => error.to_string(),
        Err(late) => late.to_string(),
    };
    Err(format!("dns_hook {verb} failed: {why}").into())
}
