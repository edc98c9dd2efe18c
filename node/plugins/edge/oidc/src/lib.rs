//! Log-in with `OpenID` Connect providers: the authorization code flow with PKCE, up to a ticket in a cookie.

mod flow;
mod plugin;
mod provider;

pub use edge::identities::api::register_with;
pub use plugin::{Oidc, plugin};
