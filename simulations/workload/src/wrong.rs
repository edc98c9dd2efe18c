//! Violations that checks report.

use std::collections::BTreeSet;
use std::fmt;

use entity::{EntityAddress, Key};

/// A violation, with the entity keys involved, if known.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Violation {
    what: String,
    keys: BTreeSet<Vec<u8>>,
}

/// Attaches an entity key to a violation.
pub trait ViolationContext<T> {
    /// Adds `key` to the keys involved.
    fn under(self, key: &impl Key) -> Result<T, Violation>;
}

/// Fails with the message of `otherwise` unless the condition holds.
pub fn holds(condition: bool, otherwise: impl FnOnce() -> String) -> Result<(), String> {
    if condition { Ok(()) } else { Err(otherwise()) }
}

impl Violation {
    /// A violation that involves an entity.
    pub fn with(entity: &EntityAddress, what: impl Into<String>) -> Self {
        Self { what: what.into(), keys: BTreeSet::from([entity.key.clone()]) }
    }

    /// Prefixes the description with the name of a part.
    #[must_use]
    pub fn of(self, part: &str) -> Self {
        Self { what: format!("{part}: {}", self.what), ..self }
    }

    /// Whether an entity may be involved.
    pub fn concerns(&self, entity: &EntityAddress) -> bool {
        self.keys.is_empty() || self.keys.contains(&entity.key)
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)
    }
}

impl From<String> for Violation {
    fn from(what: String) -> Self {
        Self { what, keys: BTreeSet::new() }
    }
}

impl From<&str> for Violation {
    fn from(what: &str) -> Self {
        what.to_owned().into()
    }
}

impl<T, E: Into<Violation>> ViolationContext<T> for Result<T, E> {
    fn under(self, key: &impl Key) -> Result<T, Violation> {
        self.map_err(|wrong| {
            let mut wrong = wrong.into();
            wrong.keys.insert(key.to_bytes());
            wrong
        })
    }
}
