//! List operation: the links of the calling user.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::reply::RedirectStatus;
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::links::api::{
    Change, LinkError, LinkOwnerId, LinkView, ListLinks, ReadLink, TargetError, Terms, TermsError,
};
use crate::links::code::LinkCode;

/// Asks for one's own links, the latest first.
#[data]
pub struct MyLinks {
    /// The `next` of the page before; the first page when not given.
    #[serde(default)]
    pub cursor: Option<Id>,
    /// Most links wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Links of a user.
#[data]
pub struct LinkPage {
    /// At most as many as were wanted.
    pub items: Vec<LinkView>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

/// Replaces where a link leads, and on what terms. Nodes redirect accordingly within a second.
#[data]
pub struct ChangeLink {
    /// Its code.
    pub code: LinkCode,
    /// Where it leads from now on: at most 2,048 characters.
    pub url: String,
    /// HTTP status of the redirect, 302 when not given.
    #[serde(default)]
    pub status: RedirectStatus,
    /// When it ceases to redirect.
    #[serde(default)]
    pub expires_at: Option<Time>,
    /// After how many visits it does, those so far included.
    #[serde(default)]
    pub visits_max: Option<u32>,
}

impl Operation for MyLinks {
    type Reply = LinkPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LinkPage, Stop> {
        let owner = LinkOwnerId(UserId(cx.account()?));
        let asked = ListLinks { cursor: self.cursor, limit: self.limit };
        let list = cx.ask(&owner, &asked)??;
        let links = cx.ask_many(list.codes.into_iter().map(|code| (code, ReadLink {})))?;
        // One that was deleted a moment ago is not there any more.
        Ok(LinkPage { items: links.into_iter().flatten().collect(), next: list.next })
    }
}

impl Operation for ChangeLink {
    type Reply = LinkView;

    fn problems() -> Vec<ProblemClass> {
        [TargetError::PROBLEMS, TermsError::PROBLEMS, LinkError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LinkView, Stop> {
        let terms = Terms::read(&self.url, self.status, self.expires_at, self.visits_max)?;
        Ok(cx.call(&self.code, &Change { terms })??)
    }
}
