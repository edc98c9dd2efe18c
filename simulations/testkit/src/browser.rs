//! Runs our scripts that open pages in a browser.

use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;
use tokio::task::spawn_blocking;

use crate::programs::ROOT;
use crate::skips::tool;

/// Runs a script, and returns its findings. Skips the test where there is no browser.
pub async fn browse(script: &str, arguments: &[&str]) -> Option<Value> {
    let (modules, browser) = (tool("ROOST_TEST_CENTRIFUGE_JS")?, tool("ROOST_TEST_CHROMIUM")?);
    let scripts = PathBuf::from(ROOT).join("node/web/test");
    let mut command = Command::new("node");
    command.arg(scripts.join(script)).args([modules, browser]).args(arguments);
    let ran = spawn_blocking(move || command.output()).await.expect("no panic");
    let output = ran.expect("node can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    Some(serde_json::from_slice(&output.stdout).expect("it says what it found"))
}
