//! Sealing: authenticated encryption of stored credentials, under keys that are never stored in the cluster's rows.
//!
//! A sealed value is a nonce, then the ChaCha20-Poly1305 ciphertext with its tag. The nonce is an HMAC of purpose and
//! value, so sealing needs no random numbers. That reveals only whether two values of one purpose are equal.

use std::fmt;

use bytes::Bytes;
use data_encoding::BASE64URL_NOPAD;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;

use crate::{Data, Key, ProblemClass, Release, Table};

/// A request needs a credential that no key of the node opens.
pub const LOCKED: ProblemClass = ProblemClass { status: 503, code: "credential_locked" };

/// The prefix of a sealed field. The sealed value follows in base64url.
const PREFIX: &str = "roost-sealed:";

/// Visits each field of a row that holds a credential, with its name for operators. See [`Table::CREDENTIALS`].
pub type CredentialVisitor<Row> =
    Option<fn(&mut Row, &mut dyn FnMut(&str, &mut dyn CredentialField))>;

/// A field that can hold a credential, open or sealed.
pub trait CredentialField: AsRef<[u8]> {
    /// Replaces its content.
    fn set(&mut self, bytes: Vec<u8>);
}

/// Whether a field is sealed. If it still is after it was read, it is locked, and must not be used.
pub fn is_sealed(field: &(impl AsRef<[u8]> + ?Sized)) -> bool {
    field.as_ref().starts_with(PREFIX.as_bytes())
}

/// The sealing keys of a node: the first one seals, and all of them open. The default has none, and seals nothing.
#[derive(Clone, Default)]
pub struct Sealer {
    /// The key of the cipher and that of the nonces.
    keys: Vec<(LessSafeKey, hmac::Key)>,
}

impl Sealer {
    /// A sealer with these keys.
    pub fn new(keys: &[[u8; 32]]) -> Self {
        let expand = |key: &[u8; 32]| {
            let both = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA512, key), b"sealing");
            let (cipher, nonces) = both.as_ref().split_at(CHACHA20_POLY1305.key_len());
            let cipher = UnboundKey::new(&CHACHA20_POLY1305, cipher).expect("it has that length");
            (LessSafeKey::new(cipher), hmac::Key::new(hmac::HMAC_SHA256, nonces))
        };
        Self { keys: keys.iter().map(expand).collect() }
    }

    /// A sealer without keys.
    pub fn none() -> &'static Self {
        static NONE: Sealer = Sealer { keys: Vec::new() };
        &NONE
    }

    /// Seals a value, so that it opens for the same purpose only. None if there is no key.
    pub fn seal(&self, purpose: &[u8], value: &[u8]) -> Option<Vec<u8>> {
        let (cipher, nonces) = self.keys.first()?;
        let signed = [&(purpose.len() as u64).to_be_bytes(), purpose, value].concat();
        let digest = hmac::sign(nonces, &signed);
        let nonce = *digest.as_ref().first_chunk().expect("a digest is longer than a nonce");
        let mut sealed = value.to_vec();
        let unique = Nonce::assume_unique_for_key(nonce);
        let done = cipher.seal_in_place_append_tag(unique, Aad::from(purpose), &mut sealed);
        done.expect("values are far below the limit of the cipher");
        Some([&nonce[..], &sealed].concat())
    }

    /// Opens a value. None if its key is missing, its purpose is another, or it was changed.
    pub fn open(&self, purpose: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, sealed) = sealed.split_first_chunk::<NONCE_LEN>()?;
        self.keys.iter().find_map(|(cipher, _)| {
            let (nonce, mut bytes) = (Nonce::assume_unique_for_key(*nonce), sealed.to_vec());
            Some(cipher.open_in_place(nonce, Aad::from(purpose), &mut bytes).ok()?.to_vec())
        })
    }

    /// Seals a field as text, unless it is sealed already.
    pub fn seal_field(&self, purpose: &[u8], field: &mut dyn CredentialField) {
        if !is_sealed(field)
            && let Some(sealed) = self.seal(purpose, (*field).as_ref())
        {
            field.set(format!("{PREFIX}{}", BASE64URL_NOPAD.encode(&sealed)).into_bytes());
        }
    }

    /// Opens a field. One that is not sealed, or that no key opens, stays as it is.
    pub fn open_field(&self, purpose: &[u8], field: &mut dyn CredentialField) {
        let text = (*field).as_ref().strip_prefix(PREFIX.as_bytes());
        let sealed = text.and_then(|it| BASE64URL_NOPAD.decode(it).ok());
        if let Some(value) = sealed.and_then(|it| self.open(purpose, &it)) {
            field.set(value);
        }
    }
}

/// The purpose of the credentials in the rows of an entity.
pub fn purpose_of(kind: u16, key: &[u8]) -> Vec<u8> {
    [b"row ", &kind.to_be_bytes()[..], key].concat()
}

/// Seals a stored row under the current key, given its purpose, key and bytes. None if they are no row of the table.
pub type ResealRow = fn(&Sealer, Release, &[u8], &[u8], &[u8]) -> Option<ResealedRow>;

/// A row as it is to be stored.
#[derive(Debug)]
pub struct ResealedRow {
    /// Its encoded key.
    pub key: Vec<u8>,
    /// Its key for operators.
    pub key_text: String,
    /// Its bytes.
    pub row: Bytes,
    /// The names of its credentials that no key opens.
    pub locked: Vec<String>,
}

pub(crate) fn reseal_row<T: Table>(
    sealer: &Sealer,
    release: Release,
    purpose: &[u8],
    key: &[u8],
    row: &[u8],
) -> Option<ResealedRow> {
    let (mut row, mut locked) = (T::Row::decode(row).ok()?, Vec::new());
    let key = T::conceal_key(T::Key::from_bytes(key)?, &mut row);
    T::CREDENTIALS?(&mut row, &mut |name, field| {
        sealer.open_field(purpose, field);
        if is_sealed(field) {
            locked.push(name.to_owned());
        }
        sealer.seal_field(purpose, field);
    });
    let row = row.encoded(release);
    Some(ResealedRow { key: key.to_bytes(), key_text: format!("{key:?}"), row, locked })
}

impl CredentialField for Vec<u8> {
    fn set(&mut self, bytes: Vec<u8>) {
        *self = bytes;
    }
}

impl CredentialField for String {
    fn set(&mut self, bytes: Vec<u8>) {
        *self = Self::from_utf8_lossy(&bytes).into_owned();
    }
}

impl fmt::Debug for Sealer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sealer(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// "hunter2" for the purpose "door" under the key of 32 ones, as computed with OpenSSL.
    const SEALED: &str = "roost-sealed:OQLzeSf3IFR6kmWTyg3_8zfcyeYBrFYx4qKktm2HDW6yrJY";

    fn opened(keys: &[[u8; 32]], purpose: &str, text: &[u8]) -> Vec<u8> {
        let mut field = text.to_vec();
        Sealer::new(keys).open_field(purpose.as_bytes(), &mut field);
        field
    }

    #[test]
    fn stored_bytes_do_not_change() {
        let (sealer, mut field) = (Sealer::new(&[[1; 32], [2; 32]]), "hunter2".to_owned());
        for _ in 0..2 {
            sealer.seal_field(b"door", &mut field);
            assert_eq!(field, SEALED);
        }
    }

    #[test]
    fn a_field_opens_with_its_key_and_purpose_only() {
        let sealed = SEALED.as_bytes();
        assert_eq!(opened(&[[2; 32], [1; 32]], "door", sealed), b"hunter2");
        assert_eq!(opened(&[[2; 32]], "door", sealed), sealed);
        assert_eq!(opened(&[[1; 32]], "gate", sealed), sealed);
    }

    #[test]
    fn arbitrary_input_does_not_open() {
        fuzz::target("sealed").seeds([SEALED]).run(|bytes| {
            assert!(bytes == SEALED.as_bytes() || opened(&[[1; 32]], "door", bytes) == bytes);
        });
    }
}
