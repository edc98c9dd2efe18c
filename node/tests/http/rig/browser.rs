//! Our programs that open pages in a browser.

use std::io::{Write as _, stderr};
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;
use tokio::task::spawn_blocking;

use super::machine::variable;

/// Runs one of them, and yields what it has found. None, with a reason, where there is no browser.
pub(crate) async fn browse(script: &str, arguments: &[&str]) -> Option<Value> {
    let tools = (variable("ROOST_CENTRIFUGE_JS"), variable("ROOST_CHROMIUM"));
    let (Some(modules), Some(browser)) = tools else {
        let why = "ROOST_CHROMIUM and ROOST_CENTRIFUGE_JS do not name a browser and modules";
        writeln!(stderr(), "SKIP: {why}").ok();
        return None;
    };
    let scripts = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("web/test");
    let mut command = Command::new("node");
    command.arg(scripts.join(script)).args([modules, browser]).args(arguments);
    let ran = spawn_blocking(move || command.output()).await.expect("no panic");
    let output = ran.expect("node can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    Some(serde_json::from_slice(&output.stdout).expect("it says what it found"))
}
