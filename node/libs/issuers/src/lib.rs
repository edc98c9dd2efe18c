//! Verifies JSON Web Tokens with the published keys of their issuers.
//!
//! - `issuers`: `OpenID` discovery, and the cache of keys
//! - `token`: signature and claims of a token (RFC 7515, 7519)

mod issuers;
mod token;

pub use issuers::{Expected, Issuers, Metadata};
pub use token::{Claims, TokenError};
