//! The keyring: named secrets with scopes, for operators and their programs.

mod keyring;
mod migration;
mod operations;
mod types;
mod usage;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::Service;

use crate::api_keys::keyring::Keyring;
use crate::api_keys::usage::KeyUsage;

/// What other services and plugins may use.
pub mod api {
    pub use super::keyring::*;
    pub use super::migration::*;
    pub use super::operations::*;
    pub use super::types::*;
    pub use super::usage::*;
}

/// The entities of the keyring.
pub fn service() -> Service {
    Service::new("api_keys").entity::<Keyring>().entity::<KeyUsage>()
}
