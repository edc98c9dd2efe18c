//! Earlier layouts of profiles and second factors, with their conversions.

use entity::builtin::prelude::*;

use crate::accounts::handle_name::HandleName;
use crate::accounts::profile::{PatchProfile, ProfileLink, ProfileRow, UserProfile};
use crate::accounts::second_factor::{SecondFactor, TotpKey};
use crate::accounts::token::TokenDigest;
use crate::accounts::types::UserId;
use crate::custom::Custom;
use crate::released::LegacyPatchField;

crate::old_layouts! {
    written
    pub struct PatchProfileV1 for PatchProfile {
        display_name: LegacyPatchField<String>, about: LegacyPatchField<String>, avatar: LegacyPatchField<Id>, banner: LegacyPatchField<Id>,
        links: LegacyPatchField<Vec<ProfileLink>>, is_locked: LegacyPatchField<bool>, custom: LegacyPatchField<Custom>;
        if_match = None
    }
}

crate::old_layouts! {
    pub struct NameRowV1 for ProfileRow { display_name: Option<String>, avatar: Option<Id>, is_locked: bool; banner = None; custom = None }
    pub struct UserProfileV1 for UserProfile {
        user: UserId, handle: HandleName, created_at: Time, display_name: Option<String>, about: Option<String>,
        avatar: Option<Id>, links: Vec<ProfileLink>, is_locked: bool;
        banner = None; custom = None
    }
}

/// The layout before `SecondFactor`, whose key cannot be sealed.
#[data]
pub struct SecondFactorV1 {
    key: TotpKey,
    is_on: bool,
    recovery_codes: Vec<TokenDigest>,
    used_step: u64,
    failures: u32,
    locked_until: Time,
}

impl From<SecondFactorV1> for SecondFactor {
    fn from(old: SecondFactorV1) -> Self {
        let SecondFactorV1 { key, is_on, recovery_codes, used_step, failures, locked_until } = old;
        Self { key: key.0.to_vec(), is_on, recovery_codes, used_step, failures, locked_until }
    }
}
