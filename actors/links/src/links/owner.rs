//! Owner entity: the index of one user's links, and the operations that list, change and create them.

use base::accounts::api::UserId;
use base::closing::go_on;
use base::page::PageLimit;
use entity::builtin::prelude::*;
use entity::digest::sha256;
use entity::reply::RedirectStatus;

use crate::links::code::{LinkCode, LinkTarget};
use crate::links::link::{Abandon, Change, Claim, ReadLink};
use crate::links::types::{
    AbandonAll, ClaimError, Forget, FoundLink, LINKS_AT_ONCE_MAX, LinkError, LinkList, LinkOwnerId,
    LinkView, ManyError, Note, RedirectTerms, TargetError, TermsError,
};

/// Most links deleted by one command.
const PAGE: usize = 100;

#[data]
#[derive(Default)]
pub struct LinkOwner {}

tables! {
    /// Links by the order in which they were made.
    1: pub Codes "codes": Id => LinkCode;
    /// The latest link to each address, by a digest of the address.
    2: pub Targets "targets": u128 => OwnedLink;
}

#[data]
pub struct OwnedLink {
    link: Id,
    code: LinkCode,
}

fn digest(target: &LinkTarget) -> u128 {
    let digest = sha256(target.0.as_bytes());
    u128::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes"))
}

#[actor("links.owner", key = LinkOwnerId, tables(Codes, Targets))]
impl LinkOwner {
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
            // The link replies with `Forget`, which removes its row in `Targets`.
            cx.send(code, &Abandon {});
        }

        go_on(!links.is_empty(), all.is_last, |is_last| AbandonAll { is_last }, cx);
    }

    /// Reads the links of a user, the latest first.
    #[query(1)]
    fn list_links(
        &self,
        cx: &Context,
        /// The last link of the previous page.
        cursor: Option<Id>,
        limit: PageLimit,
    ) -> LinkList {
        let items_max = limit.items();
        let rows = cx.scan_back::<Codes>(&cursor.unwrap_or(Id::MAX), items_max + 1);
        let Page { items: codes, next } = Page::of_rows(rows, items_max).map(|it| it.1);
        LinkList { codes, next }
    }

    /// Reads a link that leads to an address.
    #[query(2)]
    fn find_target(&self, cx: &Context, target: LinkTarget) -> FoundLink {
        let found = cx.get::<Targets>(&digest(&target));
        FoundLink { code: found.map(|it| it.code) }
    }
}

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
    // A link may have been deleted since it was listed.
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
    let terms = RedirectTerms::read(&url, status, expires_at, visits_max)?;
    cx.call(&code, &Change { terms }).await
}

/// How often another code is drawn when one is taken.
const DRAWS_MAX: u32 = 4;

/// Makes a short link to an address.
#[json]
pub struct Shorten {
    /// Where it leads: an address that begins with `http://` or `https://`, at most 2,048 characters.
    pub url: String,
    /// Its code, the last part of its path. Drawn when not given.
    #[serde(default)]
    pub code: Option<LinkCode>,
    /// HTTP status of the redirect: 302 when not given, which has each visit counted. Browsers keep 301.
    #[serde(default)]
    pub status: RedirectStatus,
    /// When it ceases to redirect.
    #[serde(default)]
    pub expires_at: Option<Time>,
    /// After how many visits it does.
    #[serde(default)]
    pub visits_max: Option<u32>,
    /// Whether one's latest link to the same address will do, if there is one.
    #[serde(default)]
    pub reuse: bool,
}

/// What became of each link.
#[json]
pub struct ShortenedMany {
    /// In the order of the request, at most [`LINKS_AT_ONCE_MAX`].
    pub links: Vec<Shortened>,
}

/// What became of a link.
#[json]
pub struct Shortened {
    /// The link, if it was made.
    pub link: Option<LinkView>,
    /// Why it was not: the code of a problem, at most 64 bytes.
    pub problem: Option<String>,
}

/// Codes that a request draws: one secret makes all of them, and a repeat gets the same.
struct CodeGenerator {
    secret: [u8; 32],
    drawn: u64,
}

impl CodeGenerator {
    fn next(&mut self) -> LinkCode {
        self.drawn += 1;
        let digest = sha256(&[&self.secret[..], &self.drawn.to_be_bytes()].concat());
        LinkCode::drawn(u64::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes")))
    }
}

impl RedirectTerms {
    /// Validates the terms of a link.
    pub fn read(
        url: &str,
        status: RedirectStatus,
        expires_at: Option<Time>,
        visits_max: Option<u32>,
    ) -> Result<Self, Problem> {
        let target = LinkTarget::read(url)?;
        if visits_max == Some(0) {
            return Err(TermsError::NoVisits.into());
        }
        if visits_max.is_some() && status.is_permanent() {
            return Err(TermsError::Uncounted.into());
        }
        Ok(Self { target, status, expires_at, visits_max })
    }
}

fn problems() -> Vec<ProblemClass> {
    [TargetError::PROBLEMS, TermsError::PROBLEMS, ClaimError::PROBLEMS].concat()
}

impl Shorten {
    async fn make(
        &self,
        owner: UserId,
        draws: &mut CodeGenerator,
        cx: &RequestContext,
    ) -> Result<LinkView, Problem> {
        let Self { url, code, status, expires_at, visits_max, reuse } = self;
        let terms = RedirectTerms::read(url, *status, *expires_at, *visits_max)?;
        if *reuse && code.is_none() {
            let found =
                cx.ask(&LinkOwnerId(owner), &FindTarget { target: terms.target.clone() }).await?;
            // The link may have been deleted a moment ago.
            if let Some(code) = found.code
                && let Ok(link) = cx.try_ask(&code, &ReadLink {}).await?
            {
                return Ok(link);
            }
        }
        let claim = Claim { owner, terms };
        if let Some(code) = code {
            return cx.call(code, &claim).await;
        }
        for _ in 1..DRAWS_MAX {
            match cx.try_call(&draws.next(), &claim).await? {
                Err(ClaimError::Taken) => {}
                claimed => return Ok(claimed?),
            }
        }
        cx.call(&draws.next(), &claim).await
    }
}

#[operation(errors(problems()))]
async fn shorten(request: &Shorten, cx: &RequestContext) -> Result<LinkView, Problem> {
    let (owner, secret) = (UserId(cx.account()?), cx.secret().await?);
    request.make(owner, &mut CodeGenerator { secret, drawn: 0 }, cx).await
}

/// Makes up to 50 short links. One that is refused keeps none of the others back.
#[operation(errors(ManyError))]
async fn shorten_many(
    cx: &RequestContext,
    /// What to shorten, at most [`LINKS_AT_ONCE_MAX`].
    links: Vec<Shorten>,
) -> Result<ShortenedMany, Problem> {
    let count = links.len();
    if !(1..=LINKS_AT_ONCE_MAX).contains(&count) {
        return Err(ManyError::Count { count: count as u64 }.into());
    }
    let (owner, secret) = (UserId(cx.account()?), cx.secret().await?);
    let mut draws = CodeGenerator { secret, drawn: 0 };
    let mut results = Vec::with_capacity(count);
    for link in &links {
        results.push(match link.make(owner, &mut draws, cx).await {
            Ok(link) => Shortened { link: Some(link), problem: None },
            Err(problem) => Shortened { link: None, problem: Some(problem.class.code.to_owned()) },
        });
    }
    Ok(ShortenedMany { links: results })
}
