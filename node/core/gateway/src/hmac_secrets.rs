//! The secrets that an application shares with the senders of its webhooks: the gateway's side of
//! `RequestContext::verify_hmac`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use entity::operation::HmacCheck;
use entity::{Data, Release};
use ring::hmac;
use tasks::Shared;

/// The secrets by name. Clones share state.
#[derive(Clone, Default)]
pub struct HmacSecrets(Arc<Shared<BTreeMap<&'static str, hmac::Key>>>);

impl HmacSecrets {
    pub fn insert(&self, name: &'static str, secret: &[u8]) {
        self.0.with(|all| all.insert(name, hmac::Key::new(hmac::HMAC_SHA256, secret)));
    }

    /// Answers an encoded [`HmacCheck`]. None if there is no such secret.
    pub(crate) fn answer(&self, question: &[u8]) -> Option<Bytes> {
        let HmacCheck { name, message, signature } = HmacCheck::decode(question).ok()?;
        let key = self.0.with(|all| all.get(name.as_str()).cloned())?;
        // The Base64 of a digest ends with `=`, so no signature has both forms.
        let text = signature.as_bytes();
        let digest = HEXLOWER_PERMISSIVE.decode(text).or_else(|_not_hex| BASE64.decode(text));
        let is_signed = digest.is_ok_and(|it| hmac::verify(&key, &message, &it).is_ok());
        Some(is_signed.encoded(Release::NEWEST))
    }
}

impl fmt::Debug for HmacSecrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HmacSecrets(..)")
    }
}
