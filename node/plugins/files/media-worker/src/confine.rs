//! Confines the process before it reads a byte of a file: whatever a file makes a decoder do, it gets at nothing.
//!
//! Only standard input, output and error are left, memory, and an end. Limits of resources are always there; namespaces,
//! `seccomp` and `landlock` where the kernel allows them.

use std::{fs, io};

use ::confine::ProcessLimits;

use crate::foreign;
use crate::limits::{ADDRESS_BYTES_MAX, CPU_SECONDS_MAX};

/// Confines the process for good, and returns what the kernel does not allow.
pub(crate) fn confine(memory_bytes_max: Option<u64>) -> io::Result<Vec<&'static str>> {
    let wanted = memory_bytes_max.and_then(|it| it.checked_add(mapped_bytes()?));
    let address_bytes = wanted.unwrap_or(u64::MAX).min(ADDRESS_BYTES_MAX);
    let mut lacking = Vec::new();
    if !foreign::enter_namespaces() {
        lacking.push("namespaces");
    }
    let limits = ProcessLimits { address_bytes, cpu_seconds: Some(CPU_SECONDS_MAX) };
    lacking.extend(::confine::confine(limits)?);
    Ok(lacking)
}

/// The address space in use. Shared libraries take hundreds of megabytes of it, and little memory.
fn mapped_bytes() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let size = status.lines().find_map(|it| it.strip_prefix("VmSize:"))?;
    Some(size.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}
