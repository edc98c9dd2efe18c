//! Operations that lead visitors to a short link: the redirect, which counts the visit, and the QR code.

use base::accounts::api::{ReadStanding, Standing, UserId};
use base::qr;
use entity::reply::{Content, Redirect};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::links::api::{CountVisits, Resolve, Resolved, TargetError, Visit, VisitError};
use crate::links::code::LinkCode;
use crate::links::target::Target;
use crate::links::visit::{Tally, Visitor};

/// Where links are found.
pub const PATH: &str = "/l/{code}";

/// Where a link is found.
pub fn path(code: &LinkCode) -> String {
    PATH.replace("{code}", &code.to_string())
}

/// Follows a short link. Nodes know where it leads for at most a second after it was changed.
#[data]
pub struct FollowLink {
    /// Its code.
    pub code: LinkCode,
    /// The header `User-Agent`.
    #[serde(default)]
    pub agent: Option<String>,
    /// The header `Referer`.
    #[serde(default)]
    pub referrer: Option<String>,
}

impl Operation for FollowLink {
    type Reply = Redirect;

    fn problems() -> Vec<ProblemClass> {
        VisitError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Redirect, Stop> {
        let mut answers = cx.ask_many_recent([(self.code.clone(), Resolve {})])?;
        let answer = answers.pop().expect("one answer for each question");
        let Resolved { owner, target, status, is_limited } = answer?;
        check_owner(owner, cx)?;
        let visitor = || Visitor::of(self.agent.as_deref(), self.referrer.as_deref());
        if is_limited {
            cx.call(&self.code, &Visit { visitor: visitor() })??;
        } else if !status.is_permanent() {
            cx.gather(&self.code, CountVisits { tally: Tally::of(&visitor()) });
        }
        Ok(Redirect { status, location: target.0 })
    }
}

/// Refuses the link of an account that is pending or suspended.
pub(super) fn check_owner(owner: Option<UserId>, cx: &mut Operating<'_>) -> Result<(), Stop> {
    let standings = cx.ask_many_recent(owner.map(|it| (it, ReadStanding {})))?;
    let is_active = standings.into_iter().flatten().all(|it| it == Standing::Active);
    if is_active { Ok(()) } else { Err(VisitError::Unknown.into()) }
}

// QR code operation: renders a link as SVG.

/// Draws a link as a QR code, in SVG.
#[data]
pub struct DrawLink {
    /// Its code.
    pub code: LinkCode,
    /// Where visitors find roost, such as `https://example.org`; the host of the request over `http` when not given.
    #[serde(default)]
    pub origin: Option<String>,
    /// The header `Host`.
    #[serde(default)]
    pub host: Option<String>,
}

impl Operation for DrawLink {
    type Reply = Content;

    fn problems() -> Vec<ProblemClass> {
        [VisitError::PROBLEMS, TargetError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Content, Stop> {
        check_owner(cx.ask(&self.code, &Resolve {})??.owner, cx)?;
        let host = || format!("http://{}", self.host.as_deref().unwrap_or_default());
        let origin = self.origin.clone().unwrap_or_else(host);
        let address =
            Target::read(&format!("{}{}", origin.trim_end_matches('/'), path(&self.code)))?;
        // The code has the escapes of the address in it.
        let svg = qr::svg(&address.0).ok_or(TargetError::Size { chars: address.0.len() as u64 })?;
        Ok(Content { bytes: svg.into_bytes() })
    }
}
