//! Earlier layouts of profiles, and their conversions.

use entity::{Id, Time};

use crate::accounts::NameRow;
use crate::accounts::api::{
    AccountProfile, HandleName, InspectedAccount, ProfileLink, Standing, UserId, UserProfile,
};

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
    pub struct InspectedAccountV1 for InspectedAccount { profile: UserProfileV1 => one, standing: Standing }
}
