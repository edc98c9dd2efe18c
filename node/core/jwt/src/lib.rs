//! Signs and verifies JSON Web Tokens.
//!
//! The crate `jsonwebtoken` is not used: it reads the system's clock instead of the node's, and has no back end for `ring`,
//! so every application would build a second cryptography library.

mod token;

pub use token::{
    Claims, ExpectedClaims, HmacSecret, IssuerKeyCache, IssuerMetadata, JwtError, SigningKey,
};
