//! Operations that grant, revoke and read the role of a moderator.

use base::accounts::api::{FindOwner, FindOwnerError, HandleName, UserId};
use base::page::PageLimit;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::moderation::access::{authorize, problems};
use crate::moderation::api::{DeskId, IsModerator, ModeratorError, PageModerators, SetModerator};
use crate::moderation::inspect::{AccountSummary, summaries};

/// Makes an account a moderator. A repeat changes nothing.
#[data]
pub struct GrantModerator {
    /// Handle of the account.
    pub handle: HandleName,
}

/// Takes the role of a moderator from an account. A repeat changes nothing.
#[data]
pub struct RevokeModerator {
    /// Handle of the account.
    pub handle: HandleName,
}

/// Asks whether the caller is a moderator.
#[data]
pub struct ReadOwnRole {}

/// The role of the caller.
#[data]
pub struct OwnRole {
    /// Whether the caller is a moderator.
    pub is_moderator: bool,
}

/// Lists the moderators, oldest account first. For moderators.
#[data]
pub struct ListModerators {
    /// The `next` of the page before; the first page when not given.
    pub cursor: Option<UserId>,
    /// Most moderators wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some moderators.
#[data]
pub struct ModeratorPage {
    /// At most as many as wanted.
    pub items: Vec<AccountSummary>,
    /// The cursor of the next page, if there is one.
    pub next: Option<UserId>,
}

impl Operation for GrantModerator {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [FindOwnerError::PROBLEMS, ModeratorError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let user = cx.ask(&self.handle, &FindOwner {})??.user;
        Ok(cx.call(&DeskId::ONLY, &SetModerator { user, is_moderator: true })??)
    }
}

impl Operation for RevokeModerator {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        GrantModerator::problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let user = cx.ask(&self.handle, &FindOwner {})??.user;
        Ok(cx.call(&DeskId::ONLY, &SetModerator { user, is_moderator: false })??)
    }
}

impl Operation for ReadOwnRole {
    type Reply = OwnRole;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<OwnRole, Stop> {
        let user = UserId(cx.account()?);
        Ok(OwnRole { is_moderator: cx.ask(&DeskId::ONLY, &IsModerator { user })?? })
    }
}

impl Operation for ListModerators {
    type Reply = ModeratorPage;

    fn problems() -> Vec<ProblemClass> {
        problems(&[])
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ModeratorPage, Stop> {
        authorize(cx)?;
        let Self { cursor, limit } = *self;
        let page = cx.ask(&DeskId::ONLY, &PageModerators { cursor, limit })??;
        Ok(ModeratorPage { items: summaries(page.users, cx)?, next: page.next })
    }
}
