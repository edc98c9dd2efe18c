//! Targets, terms, views, limits and refusals of short links.

use base::accounts::api::UserId;
use base::url::{self, UrlError};
use entity::builtin::prelude::*;
use entity::reply::RedirectStatus;

use crate::links::code::{LinkCode, LinkTarget, TARGET_CHARS_MAX};
use crate::links::visit::{LinkVisitor, VisitCounts};

/// Names a user as the owner of links. Lives on the shard of the user's account.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct LinkOwnerId(pub UserId);

entity::key! { LinkOwnerId(UserId) }

/// Most links that are made in one request: each is a command, and a request has 64 steps.
pub const LINKS_AT_ONCE_MAX: usize = 50;

/// Most hosts that visits of a link are counted for. Those beyond are counted together.
pub const REFERRERS_MAX: u32 = 500;

/// Most days in the answer to [`ReadStatistics`].
pub const VISITS_DAYS_MAX: u32 = 366;

/// Most hosts in the answer to [`ReadStatistics`].
pub const REFERRERS_TOLD_MAX: usize = 100;

/// The target and the limits of a link's redirect.
#[data(json)]
pub struct RedirectTerms {
    /// Where it leads.
    pub target: LinkTarget,
    /// The redirect's HTTP status. Visits are counted unless it is permanent.
    pub status: RedirectStatus,
    /// When it ceases to redirect.
    pub expires_at: Option<Time>,
    /// The number of visits after which the link stops redirecting. Visits by bots do not count.
    pub visits_max: Option<u32>,
}

event! { LinkVisited "links.visited" }

/// Visits of a link were counted: one, or those of a second on one node.
#[data(json)]
pub struct LinkVisited {
    /// Whose link it is.
    pub owner: UserId,
    /// Which one.
    pub code: LinkCode,
    /// How many, without those of bots.
    pub visits: u64,
}

/// Visits a link whose visits are limited: each counts before it is redirected.
#[data]
pub struct Visit {
    pub visitor: LinkVisitor,
}

/// Counts visits that nodes have redirected.
#[data]
pub struct CountVisits {
    pub tally: VisitCounts,
}

/// Returns where a link leads.
#[data]
pub struct Resolve {}

/// Where a link leads, and how its visits are counted.
#[data(version = 2)]
pub struct ResolvedLink {
    /// Always set.
    pub owner: Option<UserId>,
    pub target: LinkTarget,
    /// For how long a redirect holds.
    pub status: RedirectStatus,
    /// Whether each visit has to count before it is redirected.
    pub is_limited: bool,
}

/// A link as its owner sees it.
#[data(json)]
pub struct LinkView {
    /// Its code, the last part of its path.
    pub code: LinkCode,
    /// Where it is found on every node, at most 67 bytes.
    pub path: String,
    /// Where it leads, at most 2,048 characters. Those that are not ASCII are escaped.
    pub url: String,
    /// HTTP status of the redirect.
    pub status: RedirectStatus,
    /// When it was made.
    pub created_at: Time,
    /// When it ceases to redirect, if it does.
    pub expires_at: Option<Time>,
    /// After how many visits it does, if it does.
    pub visits_max: Option<u32>,
    /// Visits so far, without those of bots.
    pub visits: u64,
}

/// Asks how often a link was visited, by whom, and from where.
#[data(json)]
pub struct ReadStatistics {
    /// Of how many days, the latest first: 1 to 366, 30 when not given.
    #[serde(default = "thirty")]
    pub days: u32,
}

fn thirty() -> u32 {
    30
}

/// How often a link was visited. Bots are counted apart: nothing else has them.
#[data(json)]
pub struct LinkStatistics {
    /// Visits so far.
    pub visits: u64,
    /// Visits of bots so far.
    pub bots: u64,
    /// Days with visits, the latest first, at most [`VISITS_DAYS_MAX`].
    pub days: Vec<DayVisits>,
    /// Where visits came from, the most frequent first, at most [`REFERRERS_TOLD_MAX`].
    pub referrers: Vec<ReferrerVisits>,
}

/// Visits of a day, in UTC.
#[data(json)]
pub struct DayVisits {
    /// When the day began.
    pub day: Time,
    /// All of them, without bots.
    pub visits: u64,
    /// Of phones.
    pub phones: u64,
    /// Of tablets.
    pub tablets: u64,
    /// Of computers.
    pub computers: u64,
    /// Of bots, which count nowhere else.
    pub bots: u64,
}

/// Visits that came from a page of a host.
#[data(json)]
pub struct ReferrerVisits {
    /// The host, at most 253 bytes; empty if unknown.
    pub host: String,
    /// How many.
    pub visits: u64,
}

/// Notes that a user has a link, and where it leads. A repeat changes nothing.
#[data]
pub struct Note {
    /// Names the link among those of its owner. Later ones are larger.
    pub link: Id,
    pub code: LinkCode,
    pub target: LinkTarget,
}

/// Removes a link's former target from the owner's index, and the link too if it was deleted.
#[data]
pub struct Forget {
    pub link: Id,
    pub target: LinkTarget,
    pub is_deleted: bool,
}

/// Deletes all links, page by page, because the account was deleted. Their codes stay taken.
#[data]
#[derive(Copy)]
pub struct AbandonAll {
    /// Whether this is the final pass, which catches requests that were in flight during the first.
    pub is_last: bool,
}

#[data]
pub struct LinkList {
    /// At most as many as were wanted.
    pub codes: Vec<LinkCode>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

/// A user's latest link to an address.
#[data]
pub struct FoundLink {
    pub code: Option<LinkCode>,
}

refusals! {
    /// Why an address is not shortened.
    pub TargetError {
        Scheme => 422 "link_url_scheme" "Links lead to addresses that begin with http:// or https://.",
        Host => 422 "link_url_host" "The address has no host, or one that is not plain: write names that are not ASCII in Punycode, and no user name.",
        Size { chars: u64 } => 422 "link_url_size" "The address has {chars} characters; use at most {TARGET_CHARS_MAX}.",
    }

    /// Why a link is not as it is wanted.
    pub TermsError {
        Past => 422 "link_expires_in_past" "The link would have expired already; choose a later time.",
        Uncounted => 422 "link_status_uncounted" "Browsers keep permanent redirects (301, 308), so their visits cannot be limited; use 302 or 307.",
        NoVisits => 422 "link_visits_max" "The limit of visits is 0; allow at least one visit.",
    }

    /// Why a code is not claimed.
    pub ClaimError {
        Taken => 409 "link_code_taken" "The code is taken, or was; choose another one.",
        Past => 422 "link_expires_in_past" "The link would have expired already; choose a later time.",
    }

    /// Why there is nothing to do with a link.
    pub LinkError {
        Unknown => 404 "link_unknown" "You have no such link; it may have been deleted.",
        Past => 422 "link_expires_in_past" "The link would have expired already; choose a later time.",
    }

    /// Why a link leads nowhere.
    pub VisitError {
        Unknown => 404 "link_unknown" "There is no such link; it may have been deleted.",
        Expired => 410 "link_expired" "The link has expired.",
    }

    /// Why several links are not made.
    pub ManyError {
        Count { count: u64 } => 422 "link_count" "{count} links were given; give 1 to {LINKS_AT_ONCE_MAX} at once.",
    }

    /// Why no statistics are told.
    pub StatisticsError {
        Unknown => 404 "link_unknown" "You have no such link; it may have been deleted.",
        Days { days: u32 } => 422 "link_days" "{days} days were asked for; ask for 1 to {VISITS_DAYS_MAX}.",
    }
}

impl LinkTarget {
    /// Reads an address as people paste it. Non-ASCII characters after the host are percent-encoded.
    pub fn read(text: &str) -> Result<Self, TargetError> {
        url::normalize(text).map(Self).map_err(|error| match error {
            UrlError::Scheme => TargetError::Scheme,
            UrlError::Host => TargetError::Host,
            UrlError::Size { chars } => TargetError::Size { chars },
        })
    }
}
