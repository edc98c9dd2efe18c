//! The keyring: named secrets with scopes, for operators and their programs.

mod keyring;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::Service;

use crate::api_keys::keyring::{KeyUsage, Keyring};

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::keyring::*;
    pub use super::types::*;
}

pub fn service() -> Service {
    Service::new("api_keys").entity::<Keyring>().entity::<KeyUsage>()
}
