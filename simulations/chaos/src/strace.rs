//! Injects errors and delays into the system calls of a process, with strace.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::error::ChaosError;

/// A running strace, which detaches when this is dropped.
#[derive(Debug)]
pub(crate) struct StraceGuard(Child);

impl StraceGuard {
    /// Attaches to all threads of a process, applies the expressions to its fsyncs, and logs those to a file.
    pub(crate) fn start(pid: Pid, file: &Path, expressions: &[&str]) -> Result<Self, ChaosError> {
        let mut command = Command::new("strace");
        command.args(["-f", "-qq", "-p", &pid.as_raw_nonzero().to_string(), "-o"]).arg(file);
        command.args(["-e", "trace=fsync,fdatasync"]);
        for expression in expressions {
            command.args(["-e", expression]);
        }
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command.spawn().map(Self).map_err(ChaosError::io("strace"))
    }
}

impl Drop for StraceGuard {
    fn drop(&mut self) {
        // No SIGKILL: strace has to detach. It may have ended already.
        if let Some(pid) = Pid::from_raw(self.0.id().cast_signed()) {
            kill_process(pid, Signal::TERM).ok();
        }
        self.0.wait().map(drop).ok();
    }
}
