//! SHA-256 for secrets, with constant-time comparison and hexadecimal text.

use sha2::{Digest, Sha256};

/// Length of a digest, in bytes.
pub const DIGEST_BYTES: usize = 32;

/// The SHA-256 of `bytes`. For secrets of high entropy such as tokens; passwords need argon2id.
pub fn sha256(bytes: &[u8]) -> [u8; DIGEST_BYTES] {
    Sha256::digest(bytes).into()
}

/// Bytes as hexadecimal digits in lower case.
pub fn hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(bytes)
}

/// Compares two digests in constant time.
pub fn same(one: &[u8; DIGEST_BYTES], other: &[u8; DIGEST_BYTES]) -> bool {
    one.iter().zip(other).fold(0, |difference, (one, other)| difference | (one ^ other)) == 0
}
