//! Detects which faults this machine supports.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use testkit::local_cluster::OwnedProcess;

use crate::wires;

/// Checks that a program is installed.
pub(crate) fn has(program: &str) -> Result<(), String> {
    let mut command = Command::new("sh");
    command.args(["-c", r#"command -v "$0""#, program]).stdout(Stdio::null());
    let is_there = command.status().is_ok_and(|it| it.success());
    if is_there { Ok(()) } else { Err(format!("there is no {program}")) }
}

/// Checks that strace may attach to processes that it has not started.
pub(crate) fn can_trace() -> Result<(), String> {
    has("strace")?;
    let started = |error| format!("strace cannot be tried: {error}");
    let followed = OwnedProcess(Command::new("sleep").arg("60").spawn().map_err(started)?);
    let mut command = Command::new("strace");
    command.args(["-o", "/dev/null", "-p", &followed.0.id().to_string()]);
    let mut strace = OwnedProcess(command.stderr(Stdio::piped()).spawn().map_err(started)?);
    let mut line = String::new();
    let errors = strace.0.stderr.as_mut().expect("it is piped");
    BufReader::new(errors).read_line(&mut line).map_err(started)?;
    if line.ends_with(" attached\n") { Ok(()) } else { Err(line.trim().to_owned()) }
}

/// Checks that this process is in the private namespaces, where it may mount file systems and create networks.
pub(crate) fn has_wires() -> Result<(), String> {
    if wires::is_here() {
        return Ok(());
    }
    wires::possible()?;
    Err("this is not run between the wires".to_owned())
}

/// The path of libfaketime, if it is installed.
pub(crate) fn faketime() -> Result<PathBuf, String> {
    let folders = fs::read_dir("/usr/lib").into_iter().flatten().flatten();
    let files = folders.map(|it| it.path().join("faketime/libfaketimeMT.so.1"));
    files.into_iter().find(|it| it.exists()).ok_or_else(|| "there is no libfaketime".to_owned())
}
