//! Name and encryption of an entry of the shared cache. Both follow from the cluster secret and from what the entry is
//! for, so a value that is foreign, damaged, or copied from another key does not decrypt.

use boot::secret::Secret;
use boot::world;
use entity::digest::hex;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;

/// Bytes of a digest in a name: 128 bits do not collide.
const NAME_BYTES: usize = 16;

/// Derives the slots of one cluster secret.
pub struct SlotDeriver(hmac::Key);

/// The place of one entry.
pub struct CacheSlot {
    /// Its key on the server.
    pub name: String,
    key: LessSafeKey,
}

impl SlotDeriver {
    /// The slots of a cluster secret.
    pub fn of(secret: &Secret) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA512, &secret.derive("shared cache")))
    }

    /// The slot of a label, which the server does not learn.
    pub fn get(&self, label: &str) -> CacheSlot {
        let digest = hmac::sign(&self.0, label.as_bytes());
        let (key, rest) = digest.as_ref().split_at(CHACHA20_POLY1305.key_len());
        let key = UnboundKey::new(&CHACHA20_POLY1305, key).expect("it has the length of a key");
        CacheSlot {
            name: format!("roost:{}", hex(&rest[..NAME_BYTES])),
            key: LessSafeKey::new(key),
        }
    }
}

impl CacheSlot {
    /// Encrypts and authenticates a value.
    pub fn seal(&self, mut value: Vec<u8>) -> Vec<u8> {
        let mut random = [0; NONCE_LEN];
        world::fill(&mut random);
        let nonce = Nonce::assume_unique_for_key(random);
        let sealed = self.key.seal_in_place_append_tag(nonce, Aad::empty(), &mut value);
        sealed.expect("entries are far below the limit of the cipher");
        value.extend(random);
        value
    }

    /// Decrypts a value in place. None unless it was sealed for this slot.
    pub fn open<'a>(&self, sealed: &'a mut [u8]) -> Option<&'a [u8]> {
        let (value, random) = sealed.split_last_chunk_mut()?;
        let nonce = Nonce::assume_unique_for_key(*random);
        Some(self.key.open_in_place(nonce, Aad::empty(), value).ok()?)
    }
}
