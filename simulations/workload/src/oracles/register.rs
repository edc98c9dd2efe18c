//! Specification of a register.

use super::specification::Specification;

/// A register with read, write and compare-and-swap.
#[derive(Clone, Copy, Debug)]
pub enum RegisterSpecification {}

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum RegisterRequest {
    Read,
    Write(u64),
    /// Compare-and-swap. Refused unless the value is `from`.
    Swap {
        from: u64,
        to: u64,
    },
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum RegisterReply {
    Value(u64),
    Done,
}

impl Specification for RegisterSpecification {
    type State = u64;
    type Operation = RegisterRequest;
    type Reply = RegisterReply;

    fn is_read(asked: &RegisterRequest) -> bool {
        matches!(asked, RegisterRequest::Read)
    }

    fn apply(value: &mut u64, asked: &RegisterRequest) -> Option<RegisterReply> {
        match *asked {
            RegisterRequest::Read => return Some(RegisterReply::Value(*value)),
            RegisterRequest::Write(written) => *value = written,
            RegisterRequest::Swap { from, .. } if from != *value => return None,
            RegisterRequest::Swap { to, .. } => *value = to,
        }
        Some(RegisterReply::Done)
    }
}
