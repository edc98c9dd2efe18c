//! An application's own authentication: a JWT or a function maps a bearer token to a user.
//!
//! - `part`: [`Authentication`], which `App::authenticate` takes
//! - `web_token`: verification of JSON Web Tokens

mod part;
mod web_token;

pub use part::{AuthError, Authentication, User, development_users};
pub use web_token::{Jwt, plugin};
