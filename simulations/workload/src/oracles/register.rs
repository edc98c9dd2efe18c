//! A value that is read, written, and swapped for another one.

use super::specification::Specification;

/// A value that is read, written, and swapped for another one.
#[derive(Clone, Copy, Debug)]
pub enum Register {}

/// What a register can be asked.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum RegisterRequest {
    /// Its value.
    Read,
    /// To have this value.
    Write(u64),
    /// To have another value if it has this one. Refused if it has not.
    Swap {
        /// The value it has to have.
        from: u64,
        /// The value it is to have.
        to: u64,
    },
}

/// What a register replies.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum RegisterReply {
    /// It has this value.
    Value(u64),
    /// It was written.
    Done,
}

impl Specification for Register {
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
