//! Log-in with `OpenID` Connect providers: the authorization code flow with PKCE, up to a ticket in a cookie.
//!
//! - `provider`: settings of a provider, and what follows from its discovery
//! - `flow`: the way to the provider and back, and the ID tokens of native apps

mod flow;
mod plugin;
mod provider;

pub use edge::identities::api::register_with;
pub use plugin::{Oidc, plugin};
