//! The query by which operations learn whether the cluster is finalized.

use entity::{Answer, Context, Never, Operating, Stop, data};

use crate::accounts::Account;
use crate::accounts::api::UserId;
use crate::released::ask_finalized;

/// Asks whether the cluster is finalized to release 5. Any id answers, also one without an account.
#[data]
pub struct IsRelease5 {}

impl Answer<IsRelease5> for Account {
    fn answer(&self, _: IsRelease5, view: &Context<'_, Self>) -> Result<bool, Never> {
        Ok(view.release().is_finalized())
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
