//! Writer of the audit log. An entry is stored before its change begins, and again with the result.

mod recorder;

pub use recorder::redact;
pub(crate) use recorder::{AuditActor, AuditRecorder, OPERATOR_TOKEN};
