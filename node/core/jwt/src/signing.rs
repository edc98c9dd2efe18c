//! Keys that sign tokens.

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use ring::error::Unspecified;
use ring::hmac;
use ring::rand::SystemRandom;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, RSA_PKCS1_SHA256, RsaKeyPair,
};
use serde_json::Value;

/// A key that signs tokens.
#[derive(Debug)]
pub enum SigningKey {
    /// ECDSA with P-256 and SHA-256.
    Es256(EcdsaKeyPair),
    /// HMAC with SHA-256.
    Hs256(hmac::Key),
    /// RSA with PKCS#1 and SHA-256.
    Rs256(RsaKeyPair),
}

impl SigningKey {
    /// The key of a shared secret.
    pub fn hs256(secret: &[u8]) -> Self {
        Self::Hs256(hmac::Key::new(hmac::HMAC_SHA256, secret))
    }

    /// Reads a private P-256 key, PKCS#8 as PEM.
    pub fn es256(pem: &str) -> Option<Self> {
        let encoded: String = pem.split("-----").nth(2)?.split_whitespace().collect();
        let (der, random) = (BASE64_STANDARD.decode(encoded).ok()?, SystemRandom::new());
        EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &der, &random)
            .ok()
            .map(Self::Es256)
    }

    /// Makes a token with these claims, and the id of the key if it has one.
    pub fn token(&self, key_id: Option<&str>, claims: &Value) -> String {
        let algorithm = match self {
            Self::Es256(_) => "ES256",
            Self::Hs256(_) => "HS256",
            Self::Rs256(_) => "RS256",
        };
        let mut header = serde_json::json!({ "typ": "JWT", "alg": algorithm });
        if let Some(id) = key_id {
            header["kid"] = id.into();
        }
        let encoded = |it: &Value| BASE64_URL_SAFE_NO_PAD.encode(it.to_string());
        let signed = format!("{}.{}", encoded(&header), encoded(claims));
        let signature = self.sign(signed.as_bytes()).expect("the system has entropy");
        format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature))
    }

    fn sign(&self, text: &[u8]) -> Result<Vec<u8>, Unspecified> {
        let random = SystemRandom::new();
        match self {
            Self::Es256(key) => Ok(key.sign(&random, text)?.as_ref().to_vec()),
            Self::Hs256(key) => Ok(hmac::sign(key, text).as_ref().to_vec()),
            Self::Rs256(key) => {
                let mut signature = vec![0; key.public().modulus_len()];
                key.sign(&RSA_PKCS1_SHA256, &random, text, &mut signature)?;
                Ok(signature)
            }
        }
    }
}
