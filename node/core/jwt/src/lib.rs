//! Signs and verifies JSON Web Tokens.
//!
//! - `token`: signature and claims of a token (RFC 7515, 7519), and verification with a shared secret
//! - `issuers`: verification with published keys: `OpenID` discovery, and the cache of keys
//! - `signing`: keys that make tokens
//!
//! The crate `jsonwebtoken` is not used: it reads the system's clock instead of the node's, and has no back end for `ring`,
//! so every application would build a second cryptography library.

mod issuers;
mod signing;
mod token;

pub use issuers::{ExpectedClaims, Issuers, Metadata};
pub use signing::SigningKey;
pub use token::{Claims, Secret, TokenError};
