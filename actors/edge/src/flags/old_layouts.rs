//! The layout of flags without targeting, which nodes of release 4 still send.

use crate::flags::types::{FlagRule, FlagVariant, SetFlag};

base::old_layouts! {
    pub struct SetFlagV1 for SetFlag {
        key: String, variants: Vec<FlagVariant>, default_variant: String, rules: Vec<FlagRule>, is_disabled: bool,
        is_public: bool;
        targeting = None
    }
}
