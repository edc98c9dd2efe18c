//! Operations that read profiles: the caller's own, and many at once.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;

use crate::accounts::account::Profile;
use crate::accounts::types::{AccountProfile, ProfileError, UserId};
use crate::page::PAGE_ITEMS_MAX;
use crate::text::text;

/// Most accounts in one [`Users`]. As many as a page has items.
pub const USERS_MAX: usize = PAGE_ITEMS_MAX as usize;

/// Some accounts.
#[data(json)]
pub struct AccountProfileList {
    /// In the order asked, each once. Those that do not exist are left out.
    pub items: Vec<AccountProfile>,
}

/// The accounts of a whole table.
#[data]
pub struct AllUsers {
    /// At most as many as the query says.
    pub users: Vec<UserId>,
}

impl AllUsers {
    /// The keys of a table, or the first `count_max` of them and the rest of that page.
    pub fn in_table<T: Table<Key = UserId>, E: Entity>(
        count_max: u32,
        cx: &Context<'_, E>,
    ) -> Self {
        let mut users = Vec::new();
        while users.len() < count_max as usize {
            let from = users.last().copied().map_or(UserId::MIN, UserId::next);
            let rows = cx.scan::<T>(&from, SCAN_ROWS_MAX);
            users.extend(rows.iter().map(|it| it.0));
            if rows.len() < SCAN_ROWS_MAX {
                break;
            }
        }
        Self { users }
    }
}

/// Ids of accounts, written with commas between them: 1 to [`USERS_MAX`].
#[data(json)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend(
    "pattern" = "^[0-7][0-9a-hjkmnp-tv-z]{25}(,[0-7][0-9a-hjkmnp-tv-z]{25}){0,99}$",
    "examples" = ["0000000000000g000000000001,0000000000000g000000000002"],
))]
pub struct UserIds(Vec<UserId>);

impl UserIds {
    /// The requested users in their order, without duplicates.
    pub fn distinct(&self) -> Vec<UserId> {
        let mut seen = BTreeSet::new();
        self.0.iter().copied().filter(|it| seen.insert(*it)).collect()
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoUserIds;

impl fmt::Display for NoUserIds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected 1 to {USERS_MAX} ids of users with commas between them")
    }
}

impl std::error::Error for NoUserIds {}

impl FromStr for UserIds {
    type Err = NoUserIds;

    fn from_str(text: &str) -> Result<Self, NoUserIds> {
        let ids = text.split(',').take(USERS_MAX + 1).map(str::parse);
        let ids: Vec<UserId> = ids.collect::<Result<_, _>>().map_err(|_no_id| NoUserIds)?;
        if ids.len() > USERS_MAX { Err(NoUserIds) } else { Ok(Self(ids)) }
    }
}

impl fmt::Display for UserIds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        f.pad(&ids.join(","))
    }
}

text!(UserIds);

/// Asks for accounts by their ids.
#[operation]
async fn users(
    cx: &RequestContext,
    /// 1 to 100 ids with commas between them.
    ids: UserIds,
) -> Result<AccountProfileList, Problem> {
    let found = cx.ask_many_recent(ids.distinct().into_iter().map(|it| (it, Profile {}))).await?;
    Ok(AccountProfileList { items: found.into_iter().flatten().collect() })
}

/// Asks who the token's account is.
#[operation(errors(ProfileError))]
async fn me(cx: &RequestContext) -> Result<AccountProfile, Problem> {
    let user = UserId(cx.account()?);
    cx.ask(&user, &Profile {}).await
}
