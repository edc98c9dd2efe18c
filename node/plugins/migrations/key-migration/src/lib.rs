//! Up to release 4, stores and the warehouse held keys of their own. This moves them into the keyring, and verifies their secrets.
//!
//! The keyring finds such a key by a digest that also covers its owner. So the key of a store opens no later store of the
//! same name, and a capture key passes as nothing else.

mod plugin;

pub use plugin::{move_keys, plugin};
