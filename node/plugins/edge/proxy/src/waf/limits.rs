//! The limits that bound the work for one request, and its refusal.

/// Longest body that is inspected, in bytes, without uploaded files. CPU time grows with the length.
pub const BODY_BYTES_MAX: usize = 1 << 20;

/// Most arguments of the query and a form together. Each is tested by about a hundred rules.
pub(crate) const ARGUMENTS_MAX: usize = 4096;

/// Most arguments with a body of JSON or XML, where long lists are ordinary.
pub(crate) const DOCUMENT_ARGUMENTS_MAX: usize = 32 * 1024;

/// Most bytes in all names and values. Nested names repeat their parents, so they can outgrow the body.
pub(crate) const ARGUMENT_BYTES_MAX: usize = 2 * BODY_BYTES_MAX;

/// A request that is malformed, ambiguous or above a limit.
pub(crate) struct UnparsableRequest;

pub(crate) fn require(condition: bool) -> Result<(), UnparsableRequest> {
    condition.then_some(()).ok_or(UnparsableRequest)
}
