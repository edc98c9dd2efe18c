//! Operations that lead visitors to a short link: the redirect, which counts the visit, and the QR code.

use base::accounts::api::{ReadStanding, Standing, UserId};
use base::qr;
use entity::builtin::prelude::*;
use entity::reply::{Content, Redirect};

use crate::links::code::LinkCode;
use crate::links::target::Target;
use crate::links::types::{CountVisits, Resolve, Resolved, TargetError, Visit, VisitError};
use crate::links::visit::{Tally, Visitor};

/// Where links are found.
pub const PATH: &str = "/l/{code}";

/// Where a link is found.
pub fn path(code: &LinkCode) -> String {
    PATH.replace("{code}", &code.to_string())
}

/// Follows a short link. Nodes know where it leads for at most a second after it was changed.
#[operation(errors(VisitError))]
async fn follow_link(
    cx: &RequestContext,
    /// Its code.
    code: LinkCode,
    /// The header `User-Agent`.
    #[serde(default)]
    agent: Option<String>,
    /// The header `Referer`.
    #[serde(default)]
    referrer: Option<String>,
) -> Result<Redirect, Problem> {
    let mut answers = cx.ask_many_recent([(code.clone(), Resolve {})]).await?;
    let answer = answers.pop().expect("one answer for each question");
    let Resolved { owner, target, status, is_limited } = answer?;
    check_owner(owner, cx).await?;
    let visitor = || Visitor::of(agent.as_deref(), referrer.as_deref());
    if is_limited {
        cx.call(&code, &Visit { visitor: visitor() }).await?;
    } else if !status.is_permanent() {
        cx.gather(&code, CountVisits { tally: Tally::of(&visitor()) });
    }
    Ok(Redirect { status, location: target.0 })
}

/// Refuses the link of an account that is pending or suspended.
pub(super) async fn check_owner(owner: Option<UserId>, cx: &RequestContext) -> Result<(), Problem> {
    let standings = cx.ask_many_recent(owner.map(|it| (it, ReadStanding {}))).await?;
    let is_active = standings.into_iter().flatten().all(|it| it == Standing::Active);
    if is_active { Ok(()) } else { Err(VisitError::Unknown.into()) }
}

// QR code operation: renders a link as SVG.

/// Draws a link as a QR code, in SVG.
#[operation(errors(VisitError, TargetError))]
async fn draw_link(
    cx: &RequestContext,
    /// Its code.
    code: LinkCode,
    /// Where visitors find roost, such as `https://example.org`; the host of the request over `http` when not given.
    #[serde(default)]
    origin: Option<String>,
    /// The header `Host`.
    #[serde(default)]
    host: Option<String>,
) -> Result<Content, Problem> {
    check_owner(cx.ask(&code, &Resolve {}).await?.owner, cx).await?;
    let host = || format!("http://{}", host.as_deref().unwrap_or_default());
    let origin = origin.clone().unwrap_or_else(host);
    let address = Target::read(&format!("{}{}", origin.trim_end_matches('/'), path(&code)))?;
    // The code has the escapes of the address in it.
    let svg = qr::svg(&address.0).ok_or(TargetError::Size { chars: address.0.len() as u64 })?;
    Ok(Content { bytes: svg.into_bytes() })
}
