//! Owner entity: the index of one user's links, and the operation that lists them.

use base::accounts::api::UserId;
use base::closing::go_on;
use base::page::{PageLimit, page};
use entity::builtin::prelude::*;
use entity::digest::sha256;
use entity::reply::RedirectStatus;

use crate::links::code::LinkCode;
use crate::links::link::{Abandon, Change, ReadLink};
use crate::links::target::Target;
use crate::links::types::{
    AbandonAll, Forget, FoundLink, LinkError, LinkList, LinkOwnerId, LinkView, Note, TargetError,
    Terms, TermsError,
};

/// Most links deleted by one command.
const PAGE: usize = 100;

/// A user as the owner of links. All of it is in tables.
#[data]
#[derive(Default)]
pub struct Owner {}

tables! {
    /// Links by the order in which they were made.
    1: pub Codes "codes": Id => LinkCode;
    /// The latest link to each address, by a digest of the address.
    2: pub Targets "targets": u128 => OwnedLink;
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

#[actor("links.owner", key = LinkOwnerId, tables(Codes, Targets))]
impl Owner {
    #[command(1)]
    fn note(&mut self, note: Note, cx: &mut Context) {
        let Note { link, code, target } = note;
        cx.put::<Codes>(&link, &code);
        cx.put::<Targets>(&digest(&target), &OwnedLink { link, code });
    }

    #[command(2, frees_space)]
    fn forget(&mut self, forget: Forget, cx: &mut Context) {
        let Forget { link, target, is_deleted } = forget;
        let target = digest(&target);
        // A later link may lead there, too.
        if cx.get::<Targets>(&target).is_some_and(|it| it.link == link) {
            cx.remove::<Targets>(&target);
        }
        if is_deleted {
            cx.remove::<Codes>(&link);
        }
    }

    #[command(3, frees_space)]
    fn abandon_all(&mut self, all: AbandonAll, cx: &mut Context) {
        let links = cx.scan_all::<Codes>(PAGE);
        for (link, code) in &links {
            cx.remove::<Codes>(link);
            // The link answers where it has led, which is then forgotten, too.
            cx.send(code, &Abandon {});
        }

        go_on(!links.is_empty(), all.is_last, |is_last| AbandonAll { is_last }, cx);
    }

    /// Asks for the links of a user, the latest first.
    #[query(1)]
    fn list_links(
        &self,
        cx: &Context,
        /// Begins behind this one, with the latest when not given.
        cursor: Option<Id>,
        /// Most links wanted.
        limit: PageLimit,
    ) -> LinkList {
        let items_max = limit.items();
        let rows = cx.scan_back::<Codes>(&cursor.unwrap_or(Id::MAX), items_max + 1);
        let (rows, next) = page(rows, items_max);
        LinkList { codes: rows.into_iter().map(|(_, code)| code).collect(), next }
    }

    /// Asks for a link that leads to an address.
    #[query(2)]
    fn find_target(
        &self,
        cx: &Context,
        /// Which address.
        target: Target,
    ) -> FoundLink {
        let found = cx.get::<Targets>(&digest(&target));
        FoundLink { code: found.map(|it| it.code) }
    }
}

// List operation: the links of the calling user.

/// Links of a user.
#[json]
pub struct LinkPage {
    /// At most as many as were wanted.
    pub items: Vec<LinkView>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

/// Asks for one's own links, the latest first.
#[operation]
async fn my_links(
    cx: &RequestContext,
    /// The `next` of the page before; the first page when not given.
    #[serde(default)]
    cursor: Option<Id>,
    /// Most links wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<LinkPage, Problem> {
    let owner = LinkOwnerId(UserId(cx.account()?));
    let asked = ListLinks { cursor, limit };
    let list = cx.ask(&owner, &asked).await?;
    let links = cx.ask_many(list.codes.into_iter().map(|code| (code, ReadLink {}))).await?;
    // One that was deleted a moment ago is not there any more.
    Ok(LinkPage { items: links.into_iter().flatten().collect(), next: list.next })
}

/// Replaces where a link leads, and on what terms. Nodes redirect accordingly within a second.
#[operation(errors(TargetError, TermsError, LinkError))]
async fn change_link(
    cx: &RequestContext,
    /// Its code.
    code: LinkCode,
    /// Where it leads from now on: at most 2,048 characters.
    url: String,
    /// HTTP status of the redirect, 302 when not given.
    #[serde(default)]
    status: RedirectStatus,
    /// When it ceases to redirect.
    #[serde(default)]
    expires_at: Option<Time>,
    /// After how many visits it does, those so far included.
    #[serde(default)]
    visits_max: Option<u32>,
) -> Result<LinkView, Problem> {
    let terms = Terms::read(&url, status, expires_at, visits_max)?;
    cx.call(&code, &Change { terms }).await
}
