//! Public-key cryptography: RSA, the NIST curves, Ed25519 and X25519.
//!
//! Reading or generating a key returns all its forms. The script's heap holds them, and an operation takes the one that it needs.

use std::collections::BTreeMap;

use ecdsa::elliptic_curve::Generate;
use ecdsa::elliptic_curve::ecdh::diffie_hellman;
use ecdsa::elliptic_curve::sec1::ToSec1Point;
use ecdsa::hazmat::{sign_prehashed_rfc6979, verify_prehashed};
use getrandom::SysRng;
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use rquickjs::{Object, Result};
use rsa::pkcs8::{
    AssociatedOid, DecodePrivateKey, DecodePublicKey, EncodePrivateKey, EncodePublicKey,
};
use rsa::traits::{PrivateKeyParts, PublicKeyParts};
use rsa::{BoxedUint, Oaep, Pkcs1v15Sign, Pss};
use sha2::digest::{Digest, FixedOutputReset};
use sha2::{Sha256, Sha384, Sha512};
use x25519_dalek::{X25519_BASEPOINT_BYTES, x25519};

use super::ciphers::digest;
use super::values::{JsBytes, define};

/// A key as `raw`, `spki` and `pkcs8`, and the members of its JWK.
type KeyExportFormats = BTreeMap<&'static str, JsBytes>;

/// Shortest modulus that is generated. Source: workerd.
const RSA_BITS_MIN: usize = 256;

/// Evaluates an expression with `$curve` as the crate of a NIST curve.
macro_rules! on_curve {
    ($name:expr, $curve:ident => $body:expr) => {
        match $name {
            "P-256" => {
                use p256 as $curve;
                $body
            }
            "P-384" => {
                use p384 as $curve;
                $body
            }
            "P-521" => {
                use p521 as $curve;
                $body
            }
            _ => None,
        }
    };
}

pub(super) fn install(native: &Object<'_>) -> Result<()> {
    define(native, "readRsaKey", |form: String, parts: Vec<JsBytes>| read_rsa_key(&form, &parts))?;
    define(native, "generateRsaKey", |bits: usize, exponent: u32| {
        if bits < RSA_BITS_MIN {
            return None;
        }
        private_rsa_forms(&rsa::PrivateKey::new_with_exp(&mut SysRng, bits, exponent.into()).ok()?)
    })?;
    define(
        native,
        "rsa",
        |operation: String,
         hash: String,
         key: JsBytes,
         data: JsBytes,
         extra: JsBytes,
         salt_bytes: usize| {
            let run = match &*hash {
                "SHA-1" => rsa::<sha1::Sha1>,
                "SHA-256" => rsa::<Sha256>,
                "SHA-384" => rsa::<Sha384>,
                "SHA-512" => rsa::<Sha512>,
                _ => return None,
            };
            run(&operation, &key, &data, &extra, salt_bytes).map(JsBytes)
        },
    )?;
    define(native, "readCurveKey", |curve: String, form: String, data: JsBytes| match &*curve {
        "Ed25519" | "X25519" => read_25519_key(&curve, &form, &data),
        _ => read_nist_key(&curve, &form, &data),
    })?;
    define(
        native,
        "signOnCurve",
        |curve: String, hash: String, secret: JsBytes, data: JsBytes| {
            sign(&curve, &hash, &secret, &data)
        },
    )?;
    define(
        native,
        "verifyOnCurve",
        |curve: String, hash: String, point: JsBytes, data: JsBytes, signature: JsBytes| {
            verify(&curve, &hash, &point, &data, &signature).is_some()
        },
    )?;
    define(native, "agree", |curve: String, secret: JsBytes, point: JsBytes| {
        agree(&curve, &secret, &point)
    })
}

fn read_rsa_key(form: &str, parts: &[JsBytes]) -> Option<KeyExportFormats> {
    let number = |it: &JsBytes| BoxedUint::from_be_slice_vartime(it);
    match (form, parts) {
        ("spki", [der]) => public_rsa_forms(&rsa::PublicKey::from_public_key_der(der).ok()?),
        ("pkcs8", [der]) => private_rsa_forms(&rsa::PrivateKey::from_pkcs8_der(der).ok()?),
        // No member of a key is empty or zero, and the library's arithmetic relies on that.
        _ if parts.iter().any(|it| it.iter().all(|&byte| byte == 0)) => None,
        ("jwk", [n, e]) => public_rsa_forms(&rsa::PublicKey::new(number(n), number(e)).ok()?),
        ("jwk", [n, e, d, primes @ ..]) => {
            let primes = primes.iter().map(number).collect();
            private_rsa_forms(
                &rsa::PrivateKey::from_components(number(n), number(e), number(d), primes).ok()?,
            )
        }
        _ => None,
    }
}

fn public_rsa_forms(key: &rsa::PublicKey) -> Option<KeyExportFormats> {
    let spki = JsBytes::of(key.to_public_key_der().ok()?);
    Some(
        [("spki", spki), ("n", JsBytes::of(key.n_bytes())), ("e", JsBytes::of(key.e_bytes()))]
            .into(),
    )
}

fn private_rsa_forms(key: &rsa::PrivateKey) -> Option<KeyExportFormats> {
    let mut forms = public_rsa_forms(key.as_public_key())?;
    let [p, q] = key.primes() else { return None };
    let numbers: [&BoxedUint; 6] = [key.d(), p, q, key.dp()?, key.dq()?, &key.crt_coefficient()?];
    let numbers = numbers.map(|it| JsBytes::of(it.to_be_bytes_trimmed_vartime()));
    forms.extend(["d", "p", "q", "dp", "dq", "qi"].into_iter().zip(numbers));
    forms.insert("pkcs8", JsBytes::of(key.to_pkcs8_der().ok()?.as_bytes()));
    Some(forms)
}

/// Runs an operation with a key in DER. `extra` is the signature to verify, or the label of OAEP.
fn rsa<D>(
    operation: &str,
    key: &[u8],
    data: &[u8],
    extra: &[u8],
    salt_bytes: usize,
) -> Option<Vec<u8>>
where
    D: AssociatedOid + Digest + FixedOutputReset,
{
    let public = || rsa::PublicKey::from_public_key_der(key).ok();
    let private = || rsa::PrivateKey::from_pkcs8_der(key).ok();
    let (pkcs1, pss) = (Pkcs1v15Sign::new::<D>(), Pss::<D>::new_blinded_with_salt(salt_bytes));
    let (oaep, hash) = (Oaep::<D>::new_with_label(extra), D::digest(data));
    let result = match operation {
        "sign RSASSA-PKCS1-v1_5" => private()?.sign_with_rng(&mut SysRng, pkcs1, &hash),
        "sign RSA-PSS" => private()?.sign_with_rng(&mut SysRng, pss, &hash),
        "verify RSASSA-PKCS1-v1_5" => public()?.verify(pkcs1, &hash, extra).map(|()| Vec::new()),
        "verify RSA-PSS" => public()?.verify(pss, &hash, extra).map(|()| Vec::new()),
        "encrypt RSA-OAEP" => public()?.encrypt(&mut SysRng, oaep, data),
        "decrypt RSA-OAEP" => private()?.decrypt_blinded(&mut SysRng, oaep, data),
        _ => return None,
    };
    result.ok()
}

fn read_nist_key(name: &str, form: &str, data: &[u8]) -> Option<KeyExportFormats> {
    let mut forms = KeyExportFormats::new();
    on_curve!(name, curve => {
        let mut private = |key: curve::SecretKey| {
            forms.insert("d", JsBytes::of(key.to_bytes()));
            forms.insert("pkcs8", JsBytes::of(key.to_pkcs8_der().ok()?.as_bytes()));
            Some(key.public_key())
        };
        let public = match form {
            "new" => private(curve::SecretKey::try_generate_from_rng(&mut SysRng).ok()?)?,
            "d" => private(curve::SecretKey::from_slice(data).ok()?)?,
            "pkcs8" => private(curve::SecretKey::from_pkcs8_der(data).ok()?)?,
            "spki" => curve::PublicKey::from_public_key_der(data).ok()?,
            _ => curve::PublicKey::from_sec1_bytes(data).ok()?,
        };
        let point = public.to_sec1_point(false);
        forms.extend([("x", JsBytes::of(point.x()?)), ("y", JsBytes::of(point.y()?))]);
        forms.insert("raw", JsBytes::of(point));
        forms.insert("spki", JsBytes::of(public.to_public_key_der().ok()?));
        Some(forms)
    })
}

/// The DER of these keys is a fixed prefix and 32 bytes. Source: RFC 8410.
fn read_25519_key(curve: &str, form: &str, data: &[u8]) -> Option<KeyExportFormats> {
    let arc = if curve == "Ed25519" { 112 } else { 110 };
    let spki: &[u8] = &[0x30, 42, 0x30, 5, 6, 3, 43, 101, arc, 3, 33, 0];
    let pkcs8: &[u8] = &[0x30, 46, 2, 1, 0, 0x30, 5, 6, 3, 43, 101, arc, 4, 34, 4, 32];
    let mut key: [u8; 32] = match form {
        "new" => Generate::try_generate_from_rng(&mut SysRng).ok()?,
        "pkcs8" => data.strip_prefix(pkcs8)?.try_into().ok()?,
        "spki" => data.strip_prefix(spki)?.try_into().ok()?,
        _ => data.try_into().ok()?,
    };
    let mut forms = KeyExportFormats::new();
    if matches!(form, "new" | "d" | "pkcs8") {
        forms.extend([("d", JsBytes::of(key)), ("pkcs8", JsBytes([pkcs8, &key].concat()))]);
        key = if curve == "Ed25519" {
            Ed25519KeyPair::from_seed_unchecked(&key).ok()?.public_key().as_ref().try_into().ok()?
        } else {
            x25519(key, X25519_BASEPOINT_BYTES)
        };
    }
    forms.extend([("raw", JsBytes::of(key)), ("x", JsBytes::of(key))]);
    forms.insert("spki", JsBytes([spki, &key].concat()));
    Some(forms)
}

fn sign(name: &str, hash: &str, secret: &[u8], data: &[u8]) -> Option<JsBytes> {
    if name == "Ed25519" {
        return Some(JsBytes::of(Ed25519KeyPair::from_seed_unchecked(secret).ok()?.sign(data)));
    }
    let noise: [u8; 32] = Generate::try_generate_from_rng(&mut SysRng).ok()?;
    on_curve!(name, curve => {
        let secret = curve::SecretKey::from_slice(secret).ok()?.to_nonzero_scalar();
        let signed = sign_prehashed_rfc6979::<_, Sha512>(&secret, &digest(hash, data)?, &noise);
        Some(JsBytes::of(signed.0.to_bytes()))
    })
}

fn verify(name: &str, hash: &str, point: &[u8], data: &[u8], signature: &[u8]) -> Option<()> {
    // ring is several times as fast, for the combinations that it has.
    let algorithm: &dyn ring::signature::VerificationAlgorithm = match (name, hash) {
        ("Ed25519", _) => &ED25519,
        ("P-256", "SHA-256") => &ring::signature::ECDSA_P256_SHA256_FIXED,
        ("P-384", "SHA-384") => &ring::signature::ECDSA_P384_SHA384_FIXED,
        _ => {
            return on_curve!(name, curve => {
                let point = curve::PublicKey::from_sec1_bytes(point).ok()?.to_projective();
                let signature = curve::ecdsa::Signature::from_slice(signature).ok()?;
                verify_prehashed(&point, &digest(hash, data)?, &signature).ok()
            });
        }
    };
    UnparsedPublicKey::new(algorithm, point).verify(data, signature).ok()
}

fn agree(name: &str, secret: &[u8], point: &[u8]) -> Option<JsBytes> {
    if name == "X25519" {
        let shared = x25519(secret.try_into().ok()?, point.try_into().ok()?);
        // A point of small order gives zero, whatever the secret.
        return (shared.iter().fold(0, |bits, it| bits | it) != 0).then(|| JsBytes::of(shared));
    }
    on_curve!(name, curve => {
        let secret = curve::SecretKey::from_slice(secret).ok()?.to_nonzero_scalar();
        let point = curve::PublicKey::from_sec1_bytes(point).ok()?;
        Some(JsBytes::of(diffie_hellman(secret, point.as_affine()).raw_secret_bytes()))
    })
}
