//! The result of a verification: a user, or why the token is not accepted.

use entity::digest::sha256;
use entity::{Id, Time};

/// The user of a token. Handlers see `Caller::Account(user.id())`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct User {
    pub(crate) id: Id,
    pub(crate) expires_at: Time,
}

/// Why a token is not accepted.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum AuthError {
    /// The client gets 401 `token_invalid`.
    #[error("the token is invalid")]
    Invalid,
    /// The client gets 401 `token_expired`.
    #[error("the token has expired")]
    Expired,
    /// The client gets 503 `not_ready`. The reason goes only to the log.
    #[error("the token cannot be verified now: {0}")]
    Unavailable(String),
}

impl User {
    /// The user with a name that never changes, such as the `sub` of a JWT. Handlers may call this too.
    pub fn new(name: impl AsRef<str>) -> Self {
        let digest = sha256(name.as_ref().as_bytes());
        let bits = u128::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes"));
        // No id of an account or of the system has the highest bit: those begin with a time.
        Self { id: Id(bits | (1 << 127)), expires_at: Time::MAX }
    }

    /// Ends the token at this time, also in the cache and on open sockets.
    #[must_use]
    pub fn until(self, expires_at: Time) -> Self {
        Self { expires_at, ..self }
    }

    /// A hash of the name: the same on every node and in every release.
    pub fn id(self) -> Id {
        self.id
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Applications store these ids.
    #[test]
    fn ids_never_change() {
        assert_eq!("69j5f0tzab80q305yg22y1r3m3".parse(), Ok(User::new("ann").id()));
    }
}
