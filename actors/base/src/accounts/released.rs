//! Earlier layouts of profiles, and their conversions.

use entity::{Id, Time, Upgrade, data};

use crate::accounts::NameRow;
use crate::accounts::api::{
    AccountProfile, HandleName, InspectedAccount, ProfileLink, Standing, UserId, UserProfile,
};

/// Declares earlier layouts: their fields in stored order, then the values of the fields that the next layout adds.
macro_rules! earlier {
    ($(#[$data:meta] $old:ident for $new:ident { $($field:ident: $type:ty),+ $(; $added:ident = $value:expr)+ })+) => { $(
        #[doc = concat!("The layout before [`", stringify!($new), "`].")]
        #[$data]
        pub struct $old { $($field: $type),+ }

        impl Upgrade<$old> for $new {
            fn up($old { $($field),+ }: $old) -> Self {
                Self { $($field,)+ $($added: $value),+ }
            }

            fn down(&self) -> $old {
                let Self { $($field,)+ .. } = self.clone();
                $old { $($field),+ }
            }
        }
    )+ };
}

earlier! {
    #[data]
    AccountProfileV1 for AccountProfileV2 {
        user: UserId, handle: HandleName, created_at: Time;
        display_name = None; avatar = None; is_locked = false
    }
    #[data(version = 2, release = 2, previous = AccountProfileV1)]
    AccountProfileV2 for AccountProfile {
        user: UserId, handle: HandleName, created_at: Time, display_name: Option<String>, avatar: Option<Id>, is_locked: bool;
        custom = None
    }
    #[data]
    NameRowV1 for NameRow { display_name: Option<String>, avatar: Option<Id>, is_locked: bool; custom = None }
    #[data]
    UserProfileV1 for UserProfile {
        user: UserId, handle: HandleName, created_at: Time, display_name: Option<String>, about: Option<String>,
        avatar: Option<Id>, links: Vec<ProfileLink>, is_locked: bool;
        custom = None
    }
}

/// The layout before [`InspectedAccount`].
#[data]
pub struct InspectedAccountV1 {
    profile: UserProfileV1,
    standing: Standing,
}

impl Upgrade<InspectedAccountV1> for InspectedAccount {
    fn up(old: InspectedAccountV1) -> Self {
        Self { profile: UserProfile::up(old.profile), standing: old.standing }
    }

    fn down(&self) -> InspectedAccountV1 {
        InspectedAccountV1 { profile: self.profile.down(), standing: self.standing }
    }
}
