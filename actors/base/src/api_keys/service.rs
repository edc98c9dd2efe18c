//! Service definition of the keyring. Its routes are in the gateway, which knows the scopes of all parts.

use entity::Service;

use crate::api_keys::keyring::Keyring;
use crate::api_keys::usage::KeyUsage;

/// The entities of the keyring.
pub fn service() -> Service {
    Service::new("api_keys").entity::<Keyring>().entity::<KeyUsage>()
}
