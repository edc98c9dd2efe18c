//! Feature flags, their rules, limits and refusals.

use entity::{data, refusals};

use crate::flags::old_layouts::SetFlagV1;
use crate::json::AnyJson;
use crate::syntax::number;

/// Most flags.
pub const FLAGS_MAX: usize = 1_000;

/// Largest flag as it is stored, in bytes.
pub const FLAG_BYTES_MAX: usize = 50_000;

/// Most bytes of all flags together: they fit into one answer.
pub const FLAGS_BYTES_MAX: usize = 900_000;

/// The scope of an API key that may evaluate all flags.
pub const FLAGS_SCOPE: &str = "flags";

/// Creates or replaces a flag: it holds on all nodes within a second.
#[data(json, version = 2, previous = SetFlagV1)]
pub struct SetFlag {
    /// Its key: at most 100 letters, digits, `_`, `-` and `.`.
    pub key: String,
    /// The values that it can have, all of one JSON type; at most as many as fit. `on` and `off` when not given.
    #[serde(default = "on_and_off")]
    pub variants: Vec<FlagVariant>,
    /// The variant where no rule fits, at most 63 characters.
    pub default_variant: String,
    /// The first one that fits counts; at most as many as fit.
    #[serde(default)]
    pub rules: Vec<FlagRule>,
    /// In place of `rules`: an expression in the language of flagd that yields the name of a variant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub targeting: Option<AnyJson>,
    /// Whether it is turned off: a boolean is false, and another type has its default variant. With `targeting` it has no value, as in flagd.
    #[serde(default)]
    pub is_disabled: bool,
    /// Whether clients without an API key may evaluate it, such as browsers.
    #[serde(default)]
    pub is_public: bool,
}

/// A value of a flag.
#[data(json)]
pub struct FlagVariant {
    /// Its name: at most 63 characters of a-z, 0-9, `_` and `-`.
    pub name: String,
    /// A boolean, a string, a number or an object.
    pub value: AnyJson,
}

/// Gives a variant to some of the contexts.
#[data(json)]
pub struct FlagRule {
    /// Which variant, at most 63 characters.
    pub variant: String,
    /// Conditions that all have to hold; at most as many as fit.
    #[serde(default)]
    pub when: Vec<FlagCondition>,
    /// The share of the targeting keys that it fits, 0 to 100: all when not given. A key stays in while it grows.
    #[serde(default = "number::<100>")]
    pub percent: u32,
}

/// An attribute of the context has one of some values.
#[data(json)]
pub struct FlagCondition {
    /// Its name, such as `targetingKey`; at most as long as fits.
    pub attribute: String,
    /// The values; at most as many as fit. Of an attribute that is a list, any item counts.
    pub one_of: Vec<AnyJson>,
}

/// Flags.
#[data(json, version = 2)]
pub struct FlagList {
    /// At most [`FLAGS_MAX`], by key.
    #[serde(rename = "items")]
    pub flags: Vec<SetFlag>,
}

pub(super) fn on_and_off() -> Vec<FlagVariant> {
    let variant = |(name, value): (&str, bool)| FlagVariant {
        name: name.to_owned(),
        value: AnyJson::of(&value),
    };
    [("on", true), ("off", false)].map(variant).into()
}

refusals! {
    /// Why there is no flag.
    pub FlagError {
        Unknown => 404 "flag_unknown" "There is no such flag.",
        Invalid { field: String, expected: String } => 422 "flag_invalid" "The field {field} needs {expected}.",
        Size => 422 "flag_size" "A flag has at most {FLAG_BYTES_MAX} bytes.",
        Full => 409 "flags_full" "There are at most {FLAGS_MAX} flags, of {FLAGS_BYTES_MAX} bytes in all; delete one.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }
}
