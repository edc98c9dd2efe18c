//! An application's own authentication: a JWT or a function maps a bearer token to a user.

mod hmac_secret;
mod part;
mod verification;
mod web_token;

pub use hmac_secret::hmac_secret;
pub use part::{Authentication, development_users};
pub use verification::{AuthError, User};
pub use web_token::{Jwt, plugin};
