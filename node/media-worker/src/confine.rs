//! Confines the process before it reads a byte of a file: whatever a file makes a decoder do, it gets at nothing.
//!
//! Only standard input, output and error are left, memory, and an end. Limits of resources are always there; namespaces,
//! `seccomp` and `landlock` where the kernel allows them.

use std::io;

use ::confine::Limits;

use crate::foreign;
use crate::limits::{ADDRESS_BYTES_MAX, CPU_SECONDS_MAX};

/// Confines the process for good, and returns what the kernel does not allow.
pub(crate) fn confine() -> io::Result<Vec<&'static str>> {
    let mut lacking = Vec::new();
    if !foreign::enter_namespaces() {
        lacking.push("namespaces");
    }
    let limits = Limits { address_bytes: ADDRESS_BYTES_MAX, cpu_seconds: Some(CPU_SECONDS_MAX) };
    lacking.extend(::confine::confine(limits)?);
    Ok(lacking)
}
