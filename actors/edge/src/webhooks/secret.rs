//! Signing secrets, in the form of Standard Webhooks 1.0.

use std::ops::RangeInclusive;

use data_encoding::BASE64;
use entity::data;

use crate::syntax::{Checked, need};

const PREFIX: &str = "whsec_";

/// Shortest and longest key, in bytes. Source: Standard Webhooks 1.0.
const KEY_BYTES: RangeInclusive<usize> = 24..=64;

/// The secret that signs the requests of a webhook.
#[data(secret)]
pub struct WebhookSecret {
    /// `whsec_` and 24 to 64 bytes as base64.
    pub secret: String,
}

impl WebhookSecret {
    /// Makes the secret of a random key.
    pub fn of(key: &[u8]) -> Self {
        Self { secret: format!("{PREFIX}{}", BASE64.encode(key)) }
    }

    /// The key of the HMAC. A secret that is malformed or locked has none.
    pub fn key(&self) -> Option<Vec<u8>> {
        let key = BASE64.decode(self.secret.strip_prefix(PREFIX)?.as_bytes()).ok()?;
        KEY_BYTES.contains(&key.len()).then_some(key)
    }

    pub(super) fn check(&self) -> Checked {
        need(self.key().is_some(), "secret", "whsec_ and 24 to 64 random bytes as base64")
    }
}
