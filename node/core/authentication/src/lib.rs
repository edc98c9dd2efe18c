//! An application's own authentication: a JWT or a function maps a bearer token to a user.
//!
//! - `user`: the result of a verification
//! - `part`: [`Authentication`], which `App::authenticate` takes
//! - `web_token`: verification of JSON Web Tokens
//! - `user_tokens`: the section `[user_tokens]`, whose JWTs stand for accounts
//! - `cache`: runs verifications, and remembers accepted tokens

mod cache;
mod part;
mod user;
mod user_tokens;
mod web_token;

pub use part::{Authentication, development_users};
pub use user::{AuthError, User};
pub use user_tokens::plugin;
pub use web_token::Jwt;
