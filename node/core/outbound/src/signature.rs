//! Signatures of requests, in the form of Standard Webhooks 1.0.

use std::ops::RangeInclusive;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ring::hmac;

/// Shortest and longest key, in bytes. Source: Standard Webhooks 1.0.
const KEY_BYTES: RangeInclusive<usize> = 24..=64;

/// The key that signs requests to one receiver.
#[derive(Clone, Debug)]
pub struct WebhookKey(hmac::Key);

impl WebhookKey {
    pub fn new(key: &[u8]) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, key))
    }

    /// The key of a secret. The error says what was expected.
    pub fn of_secret(secret: &str) -> Result<Self, &'static str> {
        let key = secret.strip_prefix("whsec_").and_then(|it| BASE64_STANDARD.decode(it).ok());
        let key = key.filter(|it| KEY_BYTES.contains(&it.len()));
        key.map(|it| Self::new(&it)).ok_or("expected whsec_ and 24 to 64 random bytes as base64")
    }

    /// The header `webhook-signature` of a request with this `webhook-id`, `webhook-timestamp` and body.
    pub fn sign(&self, id: &str, seconds: u64, body: &str) -> String {
        let tag = hmac::sign(&self.0, format!("{id}.{seconds}.{body}").as_bytes());
        format!("v1,{}", BASE64_STANDARD.encode(tag))
    }
}
