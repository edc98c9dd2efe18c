//! URL signatures, which any node of the cluster can create and verify.

use std::fmt;

use boot::secret::ClusterSecret;
use entity::digest::{DIGEST_BYTES, hex};
use ring::hmac;

/// Bytes of a signature: 128 bits cannot be guessed, and addresses stay short.
const SIGNATURE_BYTES: usize = 16;

/// Signs texts with a key derived from the cluster secret.
#[derive(Clone)]
pub struct ClusterSigner {
    key: hmac::Key,
    second: Option<Box<ClusterSigner>>,
}

impl ClusterSigner {
    pub fn of(secret: &ClusterSecret) -> Self {
        let key: [u8; DIGEST_BYTES] = secret.derive("addresses");
        let second = secret.second().map(|it| Box::new(Self::of(it)));
        Self { key: hmac::Key::new(hmac::HMAC_SHA256, &key), second }
    }

    /// The signature of a text, in hexadecimal digits.
    pub fn sign(&self, text: &str) -> String {
        hex(&hmac::sign(&self.key, text.as_bytes()).as_ref()[..SIGNATURE_BYTES])
    }

    /// Whether a text has this signature, under either secret. Timing reveals nothing about the correct signature.
    pub fn is_signed(&self, text: &str, signature: &str) -> bool {
        let expected = self.sign(text);
        let pairs = expected.bytes().zip(signature.bytes());
        let is_own = expected.len() == signature.len()
            && pairs.fold(0, |differing, (a, b)| differing | (a ^ b)) == 0;
        is_own || self.second.as_ref().is_some_and(|it| it.is_signed(text, signature))
    }
}

impl fmt::Debug for ClusterSigner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterSigner(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_belongs_to_one_text_and_one_cluster() {
        let signer = ClusterSigner::of(&ClusterSecret::random());
        let signature = signer.sign("a");
        assert_eq!(signature.len(), 2 * SIGNATURE_BYTES);
        let wrong = [("b", &signature[..]), ("a", &signature[1..]), ("a", "")];
        assert!(signer.is_signed("a", &signature));
        assert!(wrong.iter().all(|(text, signature)| !signer.is_signed(text, signature)));
        assert!(!ClusterSigner::of(&ClusterSecret::random()).is_signed("a", &signature));
    }

    #[test]
    fn a_second_secret_is_accepted_and_signs_nothing() {
        let (old, new) = (ClusterSecret::random(), ClusterSecret::random());
        let both = ClusterSigner::of(&new.clone().accepting(old.clone()));
        assert!(both.is_signed("a", &ClusterSigner::of(&old).sign("a")));
        assert_eq!(both.sign("a"), ClusterSigner::of(&new).sign("a"));
    }
}
