//! Landlock rules, resource limits and the seccomp filter.

use std::collections::BTreeMap;
use std::env::consts::ARCH;
use std::io;

use landlock::{
    ABI, Access, AccessFs, AccessNet, Ruleset, RulesetAttr, RulesetError, RulesetStatus, Scope,
};
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule,
};

#[derive(Clone, Copy, Debug)]
pub struct ProcessLimits {
    /// Size of the address space.
    pub address_bytes: u64,
    /// CPU time over the life of the process, if it is limited.
    pub cpu_seconds: Option<u64>,
}

/// Allowed system calls. All others fail: no file is opened, no socket, no process or thread started.
const CALLS: [libc::c_long; 25] = [
    libc::SYS_brk,
    libc::SYS_clock_gettime,
    libc::SYS_clock_nanosleep,
    libc::SYS_close,
    libc::SYS_exit,
    libc::SYS_exit_group,
    libc::SYS_futex,
    libc::SYS_getpid,
    libc::SYS_getrandom,
    libc::SYS_gettid,
    libc::SYS_gettimeofday,
    libc::SYS_lseek,
    libc::SYS_madvise,
    libc::SYS_mremap,
    libc::SYS_munmap,
    libc::SYS_pread64,
    libc::SYS_read,
    libc::SYS_restart_syscall,
    libc::SYS_rt_sigaction,
    libc::SYS_rt_sigprocmask,
    libc::SYS_rt_sigreturn,
    libc::SYS_sched_getaffinity,
    libc::SYS_sched_yield,
    libc::SYS_sigaltstack,
    libc::SYS_write,
];

/// System calls that are allowed unless their third argument has `PROT_EXEC`.
const CALLS_FOR_DATA: [libc::c_long; 2] = [libc::SYS_mmap, libc::SYS_mprotect];

/// Confines the process irreversibly, and returns what the kernel lacks: `landlock`, `seccomp`.
///
/// Call it before any thread is started: threads that exist already are not confined.
///
/// # Errors
///
/// If the kernel has a mechanism and refuses to apply it.
pub fn confine(limits: ProcessLimits) -> io::Result<Vec<&'static str>> {
    let mut lacking = Vec::new();
    // Before the limits, which would refuse the descriptor that it takes.
    if !restrict_files().map_err(io::Error::other)? {
        lacking.push("landlock");
    }
    // Descriptors that are open stay open. No other file can be written then.
    limit_resources(None, limits, &[Resource::Nofile, Resource::Nproc])?;
    let filter = filter().map_err(io::Error::other)?;
    match seccompiler::apply_filter(&filter) {
        Ok(()) => {}
        Err(seccompiler::Error::Seccomp(_)) => lacking.push("seccomp"),
        Err(it) => return Err(io::Error::other(it)),
    }
    Ok(lacking)
}

/// Limits the memory and CPU time of a process, or of this one, and sets the limits of `denied` to 0.
pub(crate) fn limit_resources(
    of: Option<Pid>,
    limits: ProcessLimits,
    denied: &[Resource],
) -> io::Result<()> {
    let limits = [
        (Resource::As, Some(limits.address_bytes)),
        (Resource::Cpu, limits.cpu_seconds),
        (Resource::Core, Some(0)),
    ];
    for (resource, most) in limits.into_iter().chain(denied.iter().map(|it| (*it, Some(0)))) {
        let most = getrlimit(resource).maximum.into_iter().chain(most).min();
        prlimit(of, resource, Rlimit { current: most, maximum: most })?;
    }
    Ok(())
}

/// Denies access to all files, sockets and other processes. False if the kernel lacks Landlock.
fn restrict_files() -> Result<bool, RulesetError> {
    let ruleset = Ruleset::default()
        .handle_access(AccessFs::from_all(ABI::V5))?
        .handle_access(AccessNet::from_all(ABI::V5))?
        .scope(Scope::from_all(ABI::V6))?;
    let status = ruleset.create()?.restrict_self()?;
    Ok(status.ruleset != RulesetStatus::NotEnforced)
}

fn filter() -> Result<BpfProgram, seccompiler::BackendError> {
    let executed = u64::from(libc::PROT_EXEC.unsigned_abs());
    let is_data = SeccompCmpOp::MaskedEq(executed);
    let is_data = SeccompCondition::new(2, SeccompCmpArgLen::Dword, is_data, 0)?;
    let only_data = vec![SeccompRule::new(vec![is_data])?];
    let calls = CALLS.map(|it| (it, Vec::new()));
    let calls_for_data = CALLS_FOR_DATA.map(|it| (it, only_data.clone()));
    let rules: BTreeMap<i64, Vec<SeccompRule>> = calls.into_iter().chain(calls_for_data).collect();
    let refused = SeccompAction::Errno(libc::EPERM.unsigned_abs());
    SeccompFilter::new(rules, refused, SeccompAction::Allow, ARCH.try_into()?)?.try_into()
}
