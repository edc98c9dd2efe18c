//! Confinement of a program that is not ours. It inherits the restrictions of a thread that exists only to start it.

use std::env::consts::ARCH;
use std::path::{Path, PathBuf};
use std::{io, thread};

use landlock::{
    ABI, Access, AccessFs, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetError, Scope,
    path_beneath_rules,
};
use rustix::process::Pid;
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
use tokio::process::{Child, Command};
use tokio::runtime::Handle;

use crate::process::{ProcessLimits, limit_resources};

/// The dynamic linker's files.
const LIBRARIES: [&str; 5] = ["/etc/ld.so.cache", "/lib", "/lib64", "/usr/lib", "/usr/lib64"];

/// Starts a process that opens no socket, and no files but the system's libraries, those beneath `readable`,
/// and for writing those beneath `writable`. A kernel without landlock leaves them all files.
pub fn start_confined(
    command: &mut Command,
    readable: &[PathBuf],
    writable: &Path,
    limits: ProcessLimits,
) -> io::Result<Child> {
    let runtime = Handle::current();
    let confined = || {
        restrict_files(readable, writable).map_err(io::Error::other)?;
        seccompiler::apply_filter(&filter().map_err(io::Error::other)?)
            .map_err(io::Error::other)?;
        let _entered = runtime.enter();
        command.spawn()
    };
    let child = thread::scope(|scope| {
        let started = thread::Builder::new().spawn_scoped(scope, confined)?.join();
        started.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })?;
    let process = child.id().and_then(|it| Pid::from_raw(it.cast_signed()));
    limit_resources(Some(process.expect("it was not waited for")), limits, &[])?;
    Ok(child)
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

    use super::*;

    #[tokio::test]
    async fn a_program_reads_and_writes_only_its_own_files() {
        let folder = std::env::temp_dir().join(format!("roost-confined-{}", std::process::id()));
        for name in ["in", "out", "other"] {
            fs::create_dir_all(folder.join(name)).unwrap();
            fs::write(folder.join(name).join("file"), "text\n").unwrap();
        }
        let readable = [folder.join("in"), fs::canonicalize("/bin/sh").unwrap()];
        let cases = [
            ("read a < in/file", Ok(true)),
            ("echo a > out/new", Ok(true)),
            ("echo a > in/file", Ok(false)),
            ("read a < other/file", Ok(false)),
            ("printf %1001s a", Err(io::ErrorKind::FileTooLarge)),
        ];
        let limits = ProcessLimits { address_bytes: 1 << 30, cpu_seconds: None };
        for (script, expected) in cases {
            let mut command = crate::command("/bin/sh");
            let child = start_confined(
                command.current_dir(&folder),
                &readable,
                &folder.join("out"),
                limits,
            );
            let output =
                crate::output(child.unwrap(), script.as_bytes(), 1_000, testkit::TIMEOUT).await;
            assert_eq!(
                output.map(|it| it.status.success()).map_err(|it| it.kind()),
                expected,
                "{script}"
            );
        }
        fs::remove_dir_all(folder).unwrap();
    }
}
