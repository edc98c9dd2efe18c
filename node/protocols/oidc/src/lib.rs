//! Log-in with `OpenID` Connect providers: the authorization code flow with PKCE, up to a ticket in a cookie.
//!
//! - `part`: settings and routes
//! - `flow`: the way to the provider and back

mod flow;
mod part;
mod plugin;

pub use part::Oidc;
pub use plugin::plugin;
