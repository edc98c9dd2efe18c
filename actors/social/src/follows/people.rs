//! People in lists: users with what everybody may know of them.

use base::accounts::api::{AccountProfile, HandleName, Profile, UserId};
use base::custom::Custom;
use base::page::{PageLimit, fill};
use entity::builtin::prelude::*;

/// Some people of a list.
#[json]
pub struct PeoplePage {
    /// In the order of their ids, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<Person>,
    /// Where to go on, when there are more.
    pub next: Option<UserId>,
}

/// A user in a list.
#[data(json)]
pub struct Person {
    /// Who.
    pub user: UserId,
    /// The user's handle.
    pub handle: HandleName,
    /// Name that is shown beside the handle, at most 50 characters, if the user has one.
    pub display_name: Option<String>,
    /// The file with the user's picture.
    pub avatar: Option<Id>,
    /// Whether the user decides who follows.
    pub is_locked: bool,
    /// The application's own fields of the account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
    /// When the account was opened.
    pub created_at: Time,
    /// Since when the user is in the list, where that is known.
    pub since: Option<Time>,
}

/// A user of a list, of whom nothing else is known yet.
#[derive(Clone, Copy, Debug)]
pub struct ListedUser {
    pub user: UserId,
    /// Since when the user is in the list.
    pub since: Option<Time>,
}

/// Makes a page of people: reads the list on where users have no account any more, or are left out.
///
/// # Errors
///
/// [`Stop`] of `read`, which gets the cursor and how many users are wanted.
pub async fn people(
    cursor: Option<UserId>,
    limit: PageLimit,
    cx: &RequestContext,
    read: impl Fn(
        Option<UserId>,
        PageLimit,
        &RequestContext,
    ) -> Result<(Vec<ListedUser>, Option<UserId>), Problem>,
) -> Result<PeoplePage, Problem> {
    let (users, next) = fill(cursor, limit, async |cursor, limit| {
        let (listed, next) = read(cursor, limit, cx).await?;
        Ok((with_profiles(&listed, cx).await?, next))
    })?;
    Ok(PeoplePage { items: users, next })
}

/// Adds their profiles to users of a list. Those who have no account any more are left out.
pub async fn with_profiles(
    listed: &[ListedUser],
    cx: &RequestContext,
) -> Result<Vec<Person>, Problem> {
    let profiles = cx.ask_many_recent(listed.iter().map(|it| (it.user, Profile {}))).await?;
    let people = listed.iter().zip(profiles).filter_map(|(it, profile)| {
        let AccountProfile { user, handle, created_at, display_name, avatar, is_locked, custom } =
            profile.ok()?;
        let since = it.since;
        Some(Person { user, handle, display_name, avatar, is_locked, custom, created_at, since })
    });
    Ok(people.collect())
}
