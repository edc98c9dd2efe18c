//! Replaces `encryption` in a program without that feature, and refuses all keys. The library age brings some 75 crates.

#![expect(clippy::unused_self, reason = "the signatures are those of `encryption`")]

use std::future::{Ready, ready};
use std::io::{self, Read};

use blob_store::ByteStream;
use boot::secret::ClusterSecret;
use entity::Problem;
use serde::Deserialize;

use crate::problems::IDENTITY_INVALID;

const MISSING: &str = "this program has no encryption of backups; build it with the feature `encrypted-backups` of roost";

/// An empty list of public keys.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(try_from = "Vec<String>")]
pub(crate) struct Recipients {}

/// Private keys, which this program cannot read.
pub(crate) struct Identities {
    pub(crate) labels: Vec<String>,
}

/// A key pair, which this program cannot make.
pub struct KeyPair {
    /// The private key.
    pub identity: String,
    /// The public key.
    pub recipient: String,
}

impl KeyPair {
    /// Always fails: the program has no encryption.
    pub fn generate(_is_post_quantum: bool) -> io::Result<Self> {
        Err(io::Error::other(MISSING))
    }

    /// Always fails: the program has no encryption.
    pub fn of(_secret: &ClusterSecret) -> io::Result<Self> {
        Err(io::Error::other(MISSING))
    }
}

impl TryFrom<Vec<String>> for Recipients {
    type Error = &'static str;

    fn try_from(texts: Vec<String>) -> Result<Self, Self::Error> {
        if texts.is_empty() { Ok(Self {}) } else { Err(MISSING) }
    }
}

impl Recipients {
    pub(crate) fn is_empty(&self) -> bool {
        true
    }

    pub(crate) fn labels(&self) -> Vec<String> {
        Vec::new()
    }

    pub(crate) fn encrypt(&self, plain: ByteStream) -> ByteStream {
        plain
    }
}

impl Identities {
    pub(crate) fn parse(_: impl Read) -> Result<Self, Problem> {
        Err(IDENTITY_INVALID.because(format!("The identity cannot be used: {MISSING}.")))
    }

    pub(crate) fn decrypt(&self, _: ByteStream) -> Ready<io::Result<ByteStream>> {
        ready(Err(io::Error::other(MISSING)))
    }
}
