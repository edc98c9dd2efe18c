//! Caller of a request (account, operator, entity, or anonymous), and addresses of entities.

use crate::{Id, data};

/// The type-erased address of an entity.
#[data(json)]
#[derive(Ord, PartialOrd)]
pub struct EntityAddress {
    /// [`crate::Kind::TAG`].
    pub kind: u16,
    /// The encoded key, at most [`crate::limits::ENTITY_KEY_BYTES_MAX`] bytes.
    pub key: Vec<u8>,
}

/// The authenticated sender of a request. The gateway determines it, and the cluster only passes it on.
#[data(json)]
#[derive(Ord, PartialOrd)]
pub enum Caller {
    /// A client without a token.
    Anyone,
    /// The account that a valid token names.
    Account(Id),
    /// A person with the operator's token.
    Operator,
    /// Another entity, by a message.
    Entity(EntityAddress),
    /// The entity itself, by a wake-up.
    Itself,
}

impl Caller {
    /// The account, if the caller is one.
    pub fn account(&self) -> Option<Id> {
        if let Self::Account(account) = self { Some(*account) } else { None }
    }
}
