//! A client's call and its outcome.

use std::fmt;

use bytes::Bytes;
use entity::operation::StepRequest;
use entity::{Caller, Command, Data, EntityAddress, Key, Kind, Query, Release};

/// A request of a client.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Call {
    /// The addressed entity.
    pub to: EntityAddress,
    pub caller: Caller,
    /// Tag of the command or query.
    pub tag: u16,
    /// The command or query, encoded.
    pub body: Bytes,
    /// Whether it may change something.
    pub is_command: bool,
}

/// The outcome of a call, as its client sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum CallOutcome {
    /// The entity replied.
    Reply(Bytes),
    /// The entity refused: nothing has changed.
    Refusal(Bytes),
    /// It may have taken effect, or may do so later.
    Unknown,
}

impl Call {
    pub fn command<C: Command>(to: &<C::Kind as Kind>::Key, command: &C) -> Self {
        Self::new::<C::Kind>(to, C::TAG, command, true)
    }

    pub fn query<Q: Query>(of: &<Q::Kind as Kind>::Key, query: &Q) -> Self {
        Self::new::<Q::Kind>(of, Q::TAG, query, false)
    }

    /// Makes the call as `caller`. The default is [`Caller::Operator`].
    #[must_use]
    pub fn by(self, caller: Caller) -> Self {
        Self { caller, ..self }
    }

    /// A request of an operation.
    pub fn of(request: StepRequest, caller: &Caller, is_command: bool) -> Self {
        let StepRequest { to, tag, body } = request;
        Self { to, caller: caller.clone(), tag, body, is_command }
    }

    fn new<K: Kind>(key: &K::Key, tag: u16, body: &impl Data, is_command: bool) -> Self {
        let bytes = body.encoded(Release::NEWEST);
        let to = EntityAddress { kind: K::TAG, key: key.to_bytes() };
        Self { to, caller: Caller::Operator, tag, body: bytes, is_command }
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.is_command { "command" } else { "query" };
        write!(f, "{verb} {} {:02x?}", self.tag, &self.body[..])
    }
}

impl fmt::Display for CallOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Reply(bytes) => write!(f, "replied {:02x?}", &bytes[..]),
            Self::Refusal(bytes) => write!(f, "refused {:02x?}", &bytes[..]),
            Self::Unknown => write!(f, "unknown"),
        }
    }
}

impl CallOutcome {
    /// Decodes the reply.
    ///
    /// # Panics
    ///
    /// If the bytes do not decode as `R`.
    pub fn reply<R: Data>(&self) -> Option<R> {
        match self {
            Self::Reply(bytes) => Some(R::decode(bytes).expect("encoded by the entity")),
            Self::Refusal(_) | Self::Unknown => None,
        }
    }
}
