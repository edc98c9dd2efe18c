//! Confinement of a program that is not ours. It inherits the restrictions of a thread that exists only to start it.

use std::env::consts::ARCH;
use std::path::{Path, PathBuf};
use std::{io, thread};

use landlock::{
    ABI, Access, AccessFs, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetError, Scope,
    path_beneath_rules,
};
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};

use crate::process::Limits;

/// The dynamic linker's files.
const LIBRARIES: [&str; 5] = ["/etc/ld.so.cache", "/lib", "/lib64", "/usr/lib", "/usr/lib64"];

/// Runs `start`, whose child processes open no socket, and no files but the system's libraries, those beneath `readable`,
/// and for writing those beneath `writable`. A kernel without landlock leaves them all files.
///
/// # Errors
///
/// The kernel refuses, or `start` fails.
pub fn start_confined<T: Send>(
    readable: &[PathBuf],
    writable: &Path,
    start: impl FnOnce() -> io::Result<T> + Send,
) -> io::Result<T> {
    let confined = || {
        restrict_files(readable, writable).map_err(io::Error::other)?;
        seccompiler::apply_filter(&filter().map_err(io::Error::other)?)
            .map_err(io::Error::other)?;
        start()
    };
    thread::scope(|scope| {
        let started = thread::Builder::new().spawn_scoped(scope, confined)?.join();
        started.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Limits a child process. Call it before the child gets its input.
///
/// # Errors
///
/// There is no such process.
pub fn limit_program(process: u32, limits: Limits) -> io::Result<()> {
    let process = Pid::from_raw(process.cast_signed()).ok_or(io::ErrorKind::InvalidInput)?;
    let limits = [
        (Resource::As, Some(limits.address_bytes)),
        (Resource::Cpu, limits.cpu_seconds),
        (Resource::Core, Some(0)),
    ];
    for (resource, most) in limits {
        let most = getrlimit(resource).maximum.into_iter().chain(most).min();
        prlimit(Some(process), resource, Rlimit { current: most, maximum: most })?;
    }
    Ok(())
}

fn restrict_files(readable: &[PathBuf], writable: &Path) -> Result<(), RulesetError> {
    let (all, read) = (AccessFs::from_all(ABI::V5), AccessFs::from_read(ABI::V5));
    let ruleset =
        Ruleset::default().handle_access(all)?.scope(Scope::from_all(ABI::V6))?.create()?;
    ruleset
        .add_rules(path_beneath_rules(LIBRARIES, read))?
        .add_rules(path_beneath_rules(readable, read))?
        .add_rules(path_beneath_rules([writable], all & !AccessFs::Execute))?
        .restrict_self()
        .map(drop)
}

fn filter() -> Result<BpfProgram, seccompiler::BackendError> {
    let calls = [libc::SYS_socket, libc::SYS_io_uring_setup, libc::SYS_ptrace];
    let (rules, refused) =
        (calls.map(|it| (it, Vec::new())).into(), SeccompAction::Errno(libc::EPERM.unsigned_abs()));
    SeccompFilter::new(rules, SeccompAction::Allow, refused, ARCH.try_into()?)?.try_into()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;

    use super::*;

    #[test]
    fn a_program_reads_and_writes_only_its_own_files() {
        let folder = std::env::temp_dir().join(format!("roost-confined-{}", std::process::id()));
        for name in ["in", "out", "other"] {
            fs::create_dir_all(folder.join(name)).unwrap();
            fs::write(folder.join(name).join("file"), "text\n").unwrap();
        }
        let readable = [folder.join("in"), fs::canonicalize("/bin/sh").unwrap()];
        let cases = [
            ("read a < in/file", true),
            ("echo a > out/new", true),
            ("echo a > in/file", false),
            ("read a < other/file", false),
        ];
        for (script, expected) in cases {
            let mut command = Command::new("/bin/sh");
            command.args(["-c", script]).current_dir(&folder);
            let status = start_confined(&readable, &folder.join("out"), || command.status());
            assert_eq!(status.unwrap().success(), expected, "{script}");
        }
        fs::remove_dir_all(folder).unwrap();
    }
}
