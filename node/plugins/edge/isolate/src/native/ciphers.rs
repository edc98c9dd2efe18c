//! Symmetric cryptography: digests, HMAC, key derivation and the modes of AES.

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::consts::U16;
use aes::cipher::{
    BlockCipherDecrypt, BlockCipherEncrypt, BlockModeDecrypt, BlockModeEncrypt, KeyInit, KeyIvInit,
    StreamCipher,
};
use aes::{Aes128, Aes192, Aes256};
use ghash::GHash;
use ghash::universal_hash::UniversalHash;
use md5::{Digest, Md5};
use ring::{digest, hkdf, hmac, pbkdf2};
use rquickjs::{Object, Result};

use super::values::{JsBytes, define};

const BLOCK_BYTES: usize = 16;

/// The one length of an IV that GCM does not hash.
const GCM_IV_BYTES: usize = 12;

pub(super) fn install(native: &Object<'_>) -> Result<()> {
    define(native, "digest", |hash: String, data: JsBytes| digest(&hash, &data).map(JsBytes))?;
    define(native, "hmac", |hash: String, key: JsBytes, data: JsBytes| {
        let key = hmac::Key::new(algorithms(&hash)?.0.hmac_algorithm(), &key);
        Some(JsBytes::of(hmac::sign(&key, &data)))
    })?;
    // `hkdf` and the next function overwrite their last argument, so the heap limit bounds the size of the result.
    define(
        native,
        "hkdf",
        |hash: String, key: JsBytes, salt: JsBytes, info: JsBytes, mut out: JsBytes| {
            let secret = hkdf::Salt::new(algorithms(&hash)?.0, &salt).extract(&key);
            secret.expand(&[&info], HkdfLength(out.len())).ok()?.fill(&mut out.0).ok()?;
            Some(out)
        },
    )?;
    define(
        native,
        "pbkdf2",
        |hash: String, key: JsBytes, salt: JsBytes, count: u32, mut out: JsBytes| {
            pbkdf2::derive(algorithms(&hash)?.1, count.try_into().ok()?, &salt, &key, &mut out.0);
            Some(out)
        },
    )?;
    define(
        native,
        "aes",
        |operation: String, key: JsBytes, data: JsBytes, iv: JsBytes, extra: JsBytes| {
            let run = match key.len() {
                16 => aes::<Aes128>,
                24 => aes::<Aes192>,
                _ => aes::<Aes256>,
            };
            run(&operation, &key, data.0, &iv, &extra).map(JsBytes)
        },
    )
}

pub(super) fn digest(hash: &str, data: &[u8]) -> Option<Vec<u8>> {
    if hash == "MD5" {
        return Some(Md5::digest(data).to_vec());
    }
    let algorithm = algorithms(hash)?.0.hmac_algorithm().digest_algorithm();
    Some(digest::digest(algorithm, data).as_ref().to_vec())
}

fn algorithms(hash: &str) -> Option<(hkdf::Algorithm, pbkdf2::Algorithm)> {
    match hash {
        "SHA-1" => Some((hkdf::HKDF_SHA1_FOR_LEGACY_USE_ONLY, pbkdf2::PBKDF2_HMAC_SHA1)),
        "SHA-256" => Some((hkdf::HKDF_SHA256, pbkdf2::PBKDF2_HMAC_SHA256)),
        "SHA-384" => Some((hkdf::HKDF_SHA384, pbkdf2::PBKDF2_HMAC_SHA384)),
        "SHA-512" => Some((hkdf::HKDF_SHA512, pbkdf2::PBKDF2_HMAC_SHA512)),
        _ => None,
    }
}

struct HkdfLength(usize);

impl hkdf::KeyType for HkdfLength {
    fn len(&self) -> usize {
        self.0
    }
}

/// Runs one mode. GCM appends the whole tag in both directions: the caller shortens or compares it.
fn aes<C>(
    operation: &str,
    key: &[u8],
    mut data: Vec<u8>,
    iv: &[u8],
    additional: &[u8],
) -> Option<Vec<u8>>
where
    C: BlockCipherEncrypt<BlockSize = U16> + BlockCipherDecrypt + KeyInit,
{
    let length = data.len();
    match operation {
        "encrypt CBC" => {
            data.resize((length + 1).next_multiple_of(BLOCK_BYTES), 0);
            let mode = cbc::Encryptor::<C>::new_from_slices(key, iv).ok()?;
            mode.encrypt_padded::<Pkcs7>(&mut data, length).ok()?;
        }
        "decrypt CBC" => {
            let mode = cbc::Decryptor::<C>::new_from_slices(key, iv).ok()?;
            return mode.decrypt_padded::<Pkcs7>(&mut data).ok().map(<[u8]>::to_vec);
        }
        "CTR" => ctr::Ctr128BE::<C>::new_from_slices(key, iv).ok()?.apply_keystream(&mut data),
        // The crates for GCM fix the lengths of IV and tag in their types, while a script may choose any.
        "encrypt GCM" | "decrypt GCM" => {
            let mut hash_key = [0; BLOCK_BYTES];
            C::new_from_slice(key).ok()?.encrypt_block((&mut hash_key).into());
            let counter = match iv.len() {
                GCM_IV_BYTES => [iv, &1_u32.to_be_bytes()].concat(),
                _ => ghash(hash_key, &[], iv),
            };
            let mut stream = ctr::Ctr32BE::<C>::new_from_slices(key, &counter).ok()?;
            let mut mask = [0; BLOCK_BYTES];
            stream.apply_keystream(&mut mask);
            let received = (operation == "decrypt GCM").then(|| ghash(hash_key, additional, &data));
            stream.apply_keystream(&mut data);
            let hash = received.unwrap_or_else(|| ghash(hash_key, additional, &data));
            data.extend(hash.iter().zip(mask).map(|(byte, mask)| byte ^ mask));
        }
        "encrypt KW" => {
            let plain = std::mem::replace(&mut data, vec![0; length + aes_kw::IV_LEN]);
            aes_kw::AesKw::<C>::new_from_slice(key).ok()?.wrap_key(&plain, &mut data).ok()?;
        }
        "decrypt KW" => {
            let wrapped =
                std::mem::replace(&mut data, vec![0; length.checked_sub(aes_kw::IV_LEN)?]);
            aes_kw::AesKw::<C>::new_from_slice(key).ok()?.unwrap_key(&wrapped, &mut data).ok()?;
        }
        _ => return None,
    }
    Some(data)
}

fn ghash(key: [u8; BLOCK_BYTES], additional: &[u8], data: &[u8]) -> Vec<u8> {
    let lengths = [additional, data].map(|it| (it.len() as u64 * 8).to_be_bytes());
    let mut hash = GHash::new(&key.into());
    for part in [additional, data, lengths.as_flattened()] {
        hash.update_padded(part);
    }
    hash.finalize().to_vec()
}
