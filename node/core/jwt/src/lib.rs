//! Signs and verifies JSON Web Tokens.
//!
//! - `token`: signature and claims of a token (RFC 7515, 7519), and verification with a shared secret
//!
//! The crate `jsonwebtoken` is not used: it reads the system's clock instead of the node's, and has no back end for `ring`,
//! so every application would build a second cryptography library.

mod token;

pub use token::{Claims, ExpectedClaims, Issuers, Metadata, Secret, SigningKey, TokenError};
