//! Session tokens.

use std::fmt;
use std::str::FromStr;

use entity::builtin::prelude::*;
use entity::digest::{DIGEST_BYTES, same, sha256};
use entity::id::ID_TEXT_CHARS;

use crate::accounts::handle_name::HandleName;
use crate::accounts::types::{SessionId, UserId};
use crate::text::{read_hex, text, write_hex};

/// Prefix of every token, so that scanners of leaked secrets find it.
pub const TOKEN_PREFIX: &str = "roost_";

/// Length of a session's secret, in bytes: 256 bits cannot be guessed.
pub const SECRET_BYTES: usize = 32;

/// Proves a session: `roost_`, account, session, and the secret in hexadecimal, without spaces.
///
/// A client that has it acts as the account. Only a digest of the secret is stored.
#[json]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("pattern" = "^roost_[0-9a-z]{52}[0-9a-f]{64}$"))]
pub struct Token {
    /// The owner of the session.
    pub user: UserId,
    /// Which session.
    pub session: SessionId,
    /// The secret, which only the client has.
    pub secret: TokenSecret,
}

impl Token {
    /// The digest of the secret, which the account stores.
    pub fn digest(&self) -> TokenDigest {
        self.secret.digest()
    }
}

/// The secret of a token, which only the client has. `Debug` does not show it.
#[data(json, secret)]
pub struct TokenSecret(pub [u8; SECRET_BYTES]);

impl TokenSecret {
    /// The digest that the account stores instead.
    pub fn digest(&self) -> TokenDigest {
        TokenDigest(sha256(&self.0))
    }
}

/// The SHA-256 of a [`TokenSecret`]; in JSON 64 hexadecimal digits in lower case.
#[data(json)]
#[derive(Copy)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend(
    "pattern" = "^[0-9a-f]{64}$",
    "examples" = ["9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"]
))]
pub struct TokenDigest(pub [u8; DIGEST_BYTES]);

impl TokenDigest {
    /// Compares in constant time.
    pub fn is(&self, other: &Self) -> bool {
        same(&self.0, &other.0)
    }
}

/// A session has started.
#[json]
pub struct LoggedIn {
    /// The account.
    pub user: UserId,
    /// Its handle.
    pub handle: HandleName,
    /// The token of the session. It is returned only once.
    pub token: Token,
    /// When the token was issued.
    pub created_at: Time,
    /// When the session ends by itself.
    pub expires_at: Time,
}

impl LoggedIn {
    /// The reply for a token of the usual lifetime.
    pub fn new(handle: HandleName, token: Token) -> Self {
        let (created_at, expires_at) = (token.session.0.time(), token.session.expires_at());
        Self { user: token.user, handle, token, created_at, expires_at }
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoToken;

impl fmt::Display for NoToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a token: {TOKEN_PREFIX} and what followed it at log-in")
    }
}

impl std::error::Error for NoToken {}

impl FromStr for Token {
    type Err = NoToken;

    fn from_str(text: &str) -> Result<Self, NoToken> {
        let text = text.strip_prefix(TOKEN_PREFIX).ok_or(NoToken)?;
        let (user, text) = text.split_at_checked(ID_TEXT_CHARS).ok_or(NoToken)?;
        let (session, secret) = text.split_at_checked(ID_TEXT_CHARS).ok_or(NoToken)?;
        Ok(Self {
            user: UserId(id(user)?),
            session: SessionId(id(session)?),
            secret: TokenSecret(read_hex(secret).ok_or(NoToken)?),
        })
    }
}

fn id(text: &str) -> Result<Id, NoToken> {
    text.parse().or(Err(NoToken))
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{TOKEN_PREFIX}{}{}", self.user, self.session)?;
        write_hex(&self.secret.0, f)
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoDigest;

impl fmt::Display for NoDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a digest: {} hexadecimal digits in lower case", 2 * DIGEST_BYTES)
    }
}

impl std::error::Error for NoDigest {}

impl FromStr for TokenDigest {
    type Err = NoDigest;

    fn from_str(text: &str) -> Result<Self, NoDigest> {
        read_hex(text).map(Self).ok_or(NoDigest)
    }
}

impl fmt::Display for TokenDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_hex(&self.0, f)
    }
}

text!(Token TokenDigest);
