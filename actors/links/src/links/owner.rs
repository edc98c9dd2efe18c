//! Owner entity: the index of one user's links, and the operation that lists them.

use base::accounts::api::UserId;
use base::closing::go_on;
use base::page::{PageLimit, page};
use entity::digest::sha256;
use entity::registry::Rows;
use entity::reply::RedirectStatus;
use entity::{
    Answer, Context, Entity, Handle, Id, Never, Operating, Operation, ProblemClass, Refusal, Stop,
    Table, Time, data,
};

use crate::links::api::{
    Abandon, AbandonAll, Change, FindTarget, Forget, FoundLink, LinkError, LinkList, LinkOwnerId,
    LinkOwners, LinkView, ListLinks, Note, ReadLink, TargetError, Terms, TermsError,
};
use crate::links::code::LinkCode;
use crate::links::target::Target;

/// Most links deleted by one command.
const PAGE: usize = 100;

/// A user as the owner of links. All of it is in tables.
#[data]
#[derive(Default)]
pub struct Owner {}

impl Entity for Owner {
    type Kind = LinkOwners;
    type Tables = (Rows<Codes>, Rows<Targets>);
}

/// Links by the order in which they were made.
pub enum Codes {}

impl Table for Codes {
    const NAME: &'static str = "codes";
    const TAG: u8 = 1;
    type Key = Id;
    type Row = LinkCode;
}

/// The latest link to each address, by a digest of the address.
pub enum Targets {}

impl Table for Targets {
    const NAME: &'static str = "targets";
    const TAG: u8 = 2;
    type Key = u128;
    type Row = OwnedLink;
}

/// One of the user's links.
#[data]
pub struct OwnedLink {
    link: Id,
    code: LinkCode,
}

fn digest(target: &Target) -> u128 {
    let digest = sha256(target.0.as_bytes());
    u128::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes"))
}

impl Handle<Note> for Owner {
    fn handle(&mut self, note: Note, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Note { link, code, target } = note;
        cx.put::<Codes>(&link, &code);
        cx.put::<Targets>(&digest(&target), &OwnedLink { link, code });
        Ok(())
    }
}

impl Handle<Forget> for Owner {
    fn handle(&mut self, forget: Forget, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Forget { link, target, is_deleted } = forget;
        let target = digest(&target);
        // A later link may lead there, too.
        if cx.get::<Targets>(&target).is_some_and(|it| it.link == link) {
            cx.remove::<Targets>(&target);
        }
        if is_deleted {
            cx.remove::<Codes>(&link);
        }
        Ok(())
    }
}

impl Handle<AbandonAll> for Owner {
    fn handle(&mut self, all: AbandonAll, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let links = cx.scan_all::<Codes>(PAGE);
        for (link, code) in &links {
            cx.remove::<Codes>(link);
            // The link answers where it has led, which is then forgotten, too.
            cx.send(code, &Abandon {});
        }

        go_on(!links.is_empty(), all.is_last, |is_last| AbandonAll { is_last }, cx);
        Ok(())
    }
}

impl Answer<ListLinks> for Owner {
    fn answer(&self, asked: ListLinks, cx: &Context<'_, Self>) -> Result<LinkList, Never> {
        let items_max = asked.limit.items();
        let rows = cx.scan_back::<Codes>(&asked.cursor.unwrap_or(Id::MAX), items_max + 1);
        let (rows, next) = page(rows, items_max);
        Ok(LinkList { codes: rows.into_iter().map(|(_, code)| code).collect(), next })
    }
}

impl Answer<FindTarget> for Owner {
    fn answer(&self, asked: FindTarget, cx: &Context<'_, Self>) -> Result<FoundLink, Never> {
        let found = cx.get::<Targets>(&digest(&asked.target));
        Ok(FoundLink { code: found.map(|it| it.code) })
    }
}

// List operation: the links of the calling user.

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
