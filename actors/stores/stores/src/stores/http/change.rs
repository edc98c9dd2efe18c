//! Conditional changes of keys.

use entity::builtin::prelude::*;

use crate::stores::blob::Binary;
use crate::stores::types::CHANGE_KEYS_MAX;

/// A condition of a change.
#[data(json)]
pub struct KeyCondition {
    /// Which key, at most 512 bytes.
    pub key: String,
    /// The version that it has to have; 0 if it must not be there.
    pub version: u64,
}

/// What a change does to a key.
#[data(json)]
pub enum KeyAction {
    /// Sets its value and its expiry.
    Put(Binary, Option<u64>),
    /// Sets its expiry, in milliseconds from now, and keeps its version.
    Renew(u64),
    /// Deletes it.
    Delete,
}

/// Writes that take effect together, if all conditions hold.
#[data(json)]
#[derive(Default)]
pub struct ConditionalWrites {
    /// With the writes at most [`CHANGE_KEYS_MAX`].
    pub conditions: Vec<KeyCondition>,
    /// Of different keys. With the conditions at most [`CHANGE_KEYS_MAX`].
    pub writes: Vec<(String, KeyAction)>,
}

/// A change that has taken effect.
#[data(json)]
#[derive(Default)]
pub struct AppliedKeyWrites {
    /// Each key that was written, in the order of the keys: at most 128.
    pub written: Vec<WrittenKey>,
}

/// A key that was written.
#[data(json)]
pub struct WrittenKey {
    /// Which key, at most 512 bytes.
    pub key: String,
    /// Its version now; 0 if it was deleted.
    pub version: u64,
    /// When it expires.
    pub expires_at: Option<Time>,
}
