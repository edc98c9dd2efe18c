//! Checksums that a client sends with a file: `Content-MD5`, and `OC-Checksum` of `ownCloud`.

use axum::http::HeaderMap;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use entity::Problem;
use entity::digest::hex;
use md5::digest::DynDigest;
use md5::{Digest, Md5};
use sha1::Sha1;
use sha2::Sha256;

use crate::storing::incomplete;
use crate::webdav::BAD_REQUEST;

/// Digests under way, each with the value that the client claims, in hex.
pub(crate) struct Checksums(Vec<(Box<dyn DynDigest + Send>, String)>);

impl Checksums {
    pub(crate) fn of(headers: &HeaderMap) -> Result<Self, Problem> {
        let wrong = || {
            BAD_REQUEST.because(
                "Send Content-MD5 in base64, and OC-Checksum as MD5:, SHA1: or SHA256: with hex.",
            )
        };
        let mut all = Self(Vec::new());
        if let Some(claimed) = headers.get("content-md5") {
            let claimed = BASE64_STANDARD.decode(claimed).map_err(|_no_base64| wrong())?;
            all.0.push((Box::new(Md5::new()), hex(&claimed)));
        }
        if let Some(claimed) = headers.get("oc-checksum") {
            let text = String::from_utf8_lossy(claimed.as_bytes()).to_ascii_lowercase();
            let before = all.0.len();
            // Of several, those count that are known.
            for (name, value) in text.split(' ').filter_map(|it| it.split_once(':')) {
                let digest: Box<dyn DynDigest + Send> = match name {
                    "md5" => Box::new(Md5::new()),
                    "sha1" => Box::new(Sha1::new()),
                    "sha256" => Box::new(Sha256::new()),
                    _ => continue,
                };
                all.0.push((digest, value.to_owned()));
            }
            (all.0.len() > before).then_some(()).ok_or_else(wrong)?;
        }
        Ok(all)
    }

    pub(crate) fn update(&mut self, piece: &[u8]) {
        for (digest, _) in &mut self.0 {
            digest.update(piece);
        }
    }

    pub(crate) fn verify(self) -> Result<(), Problem> {
        let is_right = self.0.into_iter().all(|(it, claimed)| hex(&it.finalize()) == claimed);
        is_right.then_some(()).ok_or_else(|| incomplete(&"it does not have its checksum"))
    }
}
