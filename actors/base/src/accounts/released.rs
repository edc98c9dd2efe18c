//! Earlier layouts of profiles with their conversions, and the query for the release of the cluster.

use entity::{Answer, Context, Id, Never, Operating, Stop, Time, data};

use crate::accounts::api::{
    AccountProfile, HandleName, InspectedAccount, PatchProfile, ProfileLink, Standing, UserId,
    UserProfile,
};
use crate::accounts::{Account, NameRow};
use crate::custom::Custom;
use crate::released::{Patched, RELEASE_5, ask_finalized};

/// Asks whether the cluster is finalized to release 5. Any id answers, also one without an account.
#[data]
pub struct IsRelease5 {}

impl Answer<IsRelease5> for Account {
    fn answer(&self, _: IsRelease5, view: &Context<'_, Self>) -> Result<bool, Never> {
        Ok(view.release() >= RELEASE_5)
    }
}

/// Whether the commands of release 5 may be sent. It asks the shard of a user whom the operation concerns.
///
/// # Errors
///
/// [`Stop::Suspended`]
pub fn is_release_5(user: UserId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
    ask_finalized(&user, &IsRelease5 {}, cx)
}

crate::layouts! {
    pub struct AccountProfileV1 for AccountProfileV2 {
        user: UserId, handle: HandleName, created_at: Time;
        display_name = None; avatar = None; is_locked = false
    }
    pub struct AccountProfileV2(version = 2, release = 2, previous = AccountProfileV1) for AccountProfile {
        user: UserId, handle: HandleName, created_at: Time, display_name: Option<String>, avatar: Option<Id>, is_locked: bool;
        custom = None
    }
    pub struct NameRowV1 for NameRow { display_name: Option<String>, avatar: Option<Id>, is_locked: bool; banner = None; custom = None }
    pub struct UserProfileV1 for UserProfile {
        user: UserId, handle: HandleName, created_at: Time, display_name: Option<String>, about: Option<String>,
        avatar: Option<Id>, links: Vec<ProfileLink>, is_locked: bool;
        banner = None; custom = None
    }
    pub struct PatchProfileV1 for PatchProfile {
        display_name: Patched<String>, about: Patched<String>, avatar: Patched<Id>, banner: Patched<Id>,
        links: Patched<Vec<ProfileLink>>, is_locked: Patched<bool>, custom: Patched<Custom>;
        if_match = None
    }
    pub struct InspectedAccountV1 for InspectedAccount { profile: UserProfileV1 => one, standing: Standing }
}
