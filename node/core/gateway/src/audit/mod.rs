//! Writer of the audit log. An entry is stored before its change begins, and again with the result.
//!
//! - `recorder`: stores entries in the replicated log, or else in the spool
//! - `spool`: the file with the entries that wait for a quorum
//! - `target`: the text that names what was changed

mod recorder;
mod spool;
mod target;

pub(crate) use recorder::{AuditActor, AuditRecorder, OPERATOR_TOKEN};
pub use target::redact;
