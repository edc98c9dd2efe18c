//! Shorten operations: create one link, or many at once.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;
use entity::digest::sha256;
use entity::reply::RedirectStatus;

use crate::links::code::LinkCode;
use crate::links::link::{Claim, ReadLink};
use crate::links::owner::FindTarget;
use crate::links::target::Target;
use crate::links::types::{
    ClaimError, LINKS_AT_ONCE_MAX, LinkOwnerId, LinkView, ManyError, TargetError, Terms, TermsError,
};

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

impl Terms {
    /// The terms of a link, if it can have them.
    pub fn read(
        url: &str,
        status: RedirectStatus,
        expires_at: Option<Time>,
        visits_max: Option<u32>,
    ) -> Result<Self, Problem> {
        let target = Target::read(url)?;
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
        let terms = Terms::read(url, *status, *expires_at, *visits_max)?;
        if *reuse && code.is_none() {
            let found =
                cx.ask(&LinkOwnerId(owner), &FindTarget { target: terms.target.clone() }).await?;
            // It may have been deleted a moment ago.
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
    let mut made = async |it: &Shorten| match it.make(owner, &mut draws, cx).await {
        Ok(link) => Ok(Shortened { link: Some(link), problem: None }),
        Err(problem) => Ok(Shortened { link: None, problem: Some(problem.class.code.to_owned()) }),
        Err(Problem::Suspended) => Err(Problem::Suspended),
    };
    Ok(ShortenedMany { links: links.iter().map(&mut made).collect::<Result<_, _>>()? })
}
