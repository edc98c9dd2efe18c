//! Cluster secret, and keys that are derived from it.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use entity::digest::{DIGEST_BYTES, hex, same, sha256};
use quic::identity::{ClusterAuthority, IdentityError, SECRET_BYTES_MIN};

use crate::world;

/// Maximum size of a secret, in bytes. A longer file is probably the wrong one.
const SECRET_BYTES_MAX: usize = 4_096;

const OPERATOR_PREFIX: &str = "roost_operator_";

/// The secret that all nodes of a cluster share. `Debug` does not show it.
#[derive(Clone)]
pub struct ClusterSecret {
    bytes: Vec<u8>,
    second: Option<Box<ClusterSecret>>,
}

#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The file cannot be read or created.
    #[error("the secret {0}: {1}")]
    Io(PathBuf, io::Error),
    /// The file is too short or too long for a secret.
    #[error(
        "the secret {0} has {1} bytes; expected {SECRET_BYTES_MIN} to {SECRET_BYTES_MAX}, \
         made by chance, such as: head -c 32 /dev/urandom | base64"
    )]
    Size(PathBuf, usize),
}

impl ClusterSecret {
    pub fn random() -> Self {
        Self::of(hex(&world::secret()).as_bytes())
    }

    pub fn of(bytes: &[u8]) -> Self {
        Self { bytes: bytes.to_vec(), second: None }
    }

    /// Adds a secret that signs nothing, but whose certificates, token and signatures are accepted.
    #[must_use]
    pub fn accepting(self, second: Self) -> Self {
        Self { second: Some(Box::new(second)), ..self }
    }

    /// The secret that is accepted besides this one, during a rotation.
    pub fn second(&self) -> Option<&Self> {
        self.second.as_deref()
    }

    /// Reads the secret in a file, without surrounding white space.
    pub fn read(file: &Path) -> Result<Self, SecretError> {
        let bytes = fs::read(file).map_err(|error| SecretError::Io(file.to_owned(), error))?;
        let secret = bytes.trim_ascii();
        if !(SECRET_BYTES_MIN..=SECRET_BYTES_MAX).contains(&secret.len()) {
            return Err(SecretError::Size(file.to_owned(), secret.len()));
        }
        Ok(Self::of(secret))
    }

    /// Reads the secret in a file. A missing file is created, readable by its owner only.
    pub fn read_or_make(file: &Path) -> Result<Self, SecretError> {
        let mut options = File::options();
        match options.write(true).create_new(true).mode(0o600).open(file) {
            Ok(mut new) => {
                let secret = Self::random();
                let written = new.write_all(&secret.bytes).and_then(|()| new.sync_all());
                written.map_err(|error| SecretError::Io(file.to_owned(), error))?;
                Ok(secret)
            }
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Self::read(file),
            Err(error) => Err(SecretError::Io(file.to_owned(), error)),
        }
    }

    /// The certificate authority of a cluster with this secret.
    pub fn authority(&self, cluster: &str) -> Result<ClusterAuthority, IdentityError> {
        let own = ClusterAuthority::of(cluster, &self.bytes)?;
        let Some(second) = self.second() else { return Ok(own) };
        Ok(own.trusting(second.authority(cluster)?))
    }

    /// Derives a key for one purpose. The key reveals nothing of the secret.
    pub fn derive(&self, purpose: &str) -> [u8; DIGEST_BYTES] {
        sha256(&[b"roost ", purpose.as_bytes(), &[0], &self.bytes].concat())
    }
}

impl fmt::Debug for ClusterSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterSecret(..)")
    }
}

/// The operator's token. `Debug` does not show it.
#[derive(Clone)]
pub struct OperatorToken {
    text: String,
    digest: [u8; DIGEST_BYTES],
    /// The token of the second secret.
    second: Option<Box<OperatorToken>>,
}

impl OperatorToken {
    /// The operator token of a cluster, derived from its secret.
    pub fn of(secret: &ClusterSecret) -> Self {
        let text = format!("{OPERATOR_PREFIX}{}", hex(&secret.derive("operator")));
        let digest = sha256(text.as_bytes());
        Self { text, digest, second: secret.second().map(|it| Box::new(Self::of(it))) }
    }

    /// The token as the operator sends it.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Whether a text is this token, or that of the second secret. Compares digests, so that timing reveals nothing of the token.
    pub fn is(&self, text: &str) -> bool {
        same(&self.digest, &sha256(text.as_bytes()))
            || self.second.as_ref().is_some_and(|it| it.is(text))
    }
}

impl fmt::Debug for OperatorToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OperatorToken(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_made_once() {
        let file = std::env::temp_dir().join(format!("roost-secret-{}", std::process::id()));
        fs::remove_file(&file).ok();
        let made = ClusterSecret::read_or_make(&file).unwrap();
        assert_eq!(ClusterSecret::read_or_make(&file).unwrap().bytes, made.bytes);
        fs::write(&file, "  too short\n").unwrap();
        let error = ClusterSecret::read(&file).unwrap_err().to_string();
        assert!(error.contains("has 9 bytes; expected 16 to 4096"), "{error}");
        fs::remove_file(&file).unwrap();
        assert!(matches!(ClusterSecret::read(&file), Err(SecretError::Io(..))));
    }

    #[test]
    fn purposes_have_independent_keys() {
        let secret = ClusterSecret::random();
        assert_ne!(secret.derive("operator"), secret.derive("repeats"));
        assert_eq!(format!("{secret:?}"), "ClusterSecret(..)");
    }

    #[test]
    fn operator_tokens_differ_and_are_not_shown() {
        let of = || OperatorToken::of(&ClusterSecret::random());
        let (one, other) = (of(), of());
        assert!(one.is(one.text()));
        assert!(!one.is(other.text()));
        assert!(!one.is(""));
        assert_eq!(format!("{one:?}"), "OperatorToken(..)");
    }
}
