//! Contract of short links: commands, queries, and limits.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::reply::RedirectStatus;
use entity::{Id, Time, contract, data, event, refusals};

use crate::links::code::LinkCode;
use crate::links::target::TARGET_CHARS_MAX;
pub use crate::links::target::Target;
use crate::links::visit::{Tally, Visitor};

contract! {
    /// The family of links, by their codes.
    pub Links(LinkCode) "links.link" {
        commands {
            1: Claim -> LinkView | ClaimError,
            2: Change -> LinkView | LinkError,
            #[frees_space]
            3: DeleteLink -> () | LinkError,
            4: Visit -> () | VisitError,
            5: CountVisits -> (),
            6: Expire -> (),
            #[frees_space]
            7: Abandon -> (),
        }
        queries {
            1: Resolve -> Resolved | VisitError,
            2: ReadLink -> LinkView | LinkError,
            3: ReadStatistics -> Statistics | StatisticsError,
        }
    }

    /// The family of users as those who have links, one per user.
    pub LinkOwners(LinkOwnerId) "links.owner" {
        commands {
            1: Note -> (),
            #[frees_space]
            2: Forget -> (),
            #[frees_space]
            3: AbandonAll -> (),
        }
        queries {
            1: ListLinks -> LinkList,
            2: FindTarget -> FoundLink,
        }
    }
}

/// Names a user as the owner of links. Lives where the user's account lives.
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

/// On what terms a link redirects.
#[data]
pub struct Terms {
    /// Where it leads.
    pub target: Target,
    /// For how long a redirect holds: visits are counted unless it holds for good.
    pub status: RedirectStatus,
    /// When it ceases to redirect.
    pub expires_at: Option<Time>,
    /// After how many visits it does. Those of bots do not count.
    pub visits_max: Option<u32>,
}

/// Claims a code for a link. A claimed code stays taken for good: no link inherits the visitors of another.
#[data]
pub struct Claim {
    /// Whose link it is.
    pub owner: UserId,
    /// How it redirects.
    pub terms: Terms,
}

/// Replaces the terms of a link.
#[data]
pub struct Change {
    /// The new ones.
    pub terms: Terms,
}

/// Deletes a link with its statistics. Its code stays taken.
#[data]
pub struct DeleteLink {}

event! { LinkVisited "links.visited" }

/// Visits of a link were counted: one, or those of a second on one node.
#[data]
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
    /// Who visits.
    pub visitor: Visitor,
}

/// Counts visits that nodes have redirected.
#[data]
pub struct CountVisits {
    /// How many, and of whom.
    pub tally: Tally,
}

/// Wake-up of a link: expires it if its time has come.
#[data]
pub struct Expire {}

/// Deletes the link as [`DeleteLink`] does, because the account of its owner was deleted.
#[data]
pub struct Abandon {}

/// Asks where a link leads.
#[data]
pub struct Resolve {}

/// Where a link leads, and how its visits are counted.
#[data(version = 2)]
pub struct Resolved {
    /// Whose link it is. It is always set.
    pub owner: Option<UserId>,
    /// Where.
    pub target: Target,
    /// For how long a redirect holds.
    pub status: RedirectStatus,
    /// Whether each visit has to count before it is redirected.
    pub is_limited: bool,
}

/// Asks for a link of one's own.
#[data]
pub struct ReadLink {}

/// A link as its owner sees it.
#[data]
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
#[data]
pub struct ReadStatistics {
    /// Of how many days, the latest first: 1 to 366, 30 when not given.
    #[serde(default = "thirty")]
    pub days: u32,
}

fn thirty() -> u32 {
    30
}

/// How often a link was visited. Bots are counted apart: nothing else has them.
#[data]
pub struct Statistics {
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
#[data]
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
#[data]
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
    /// Its code.
    pub code: LinkCode,
    /// Where it leads.
    pub target: Target,
}

/// Forgets where a link of a user leads, and the link with it unless that only leads elsewhere.
#[data]
pub struct Forget {
    /// Which link.
    pub link: Id,
    /// Where it led.
    pub target: Target,
    /// Whether it is gone.
    pub is_deleted: bool,
}

/// Deletes all links, page by page, because the account was deleted. Their codes stay taken.
#[data]
#[derive(Copy)]
pub struct AbandonAll {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

/// Asks for the links of a user, the latest first.
#[data]
pub struct ListLinks {
    /// Begins behind this one, with the latest when not given.
    pub cursor: Option<Id>,
    /// Most links wanted.
    pub limit: PageLimit,
}

/// Links of a user.
#[data]
pub struct LinkList {
    /// At most as many as were wanted.
    pub codes: Vec<LinkCode>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

/// Asks for a link that leads to an address.
#[data]
pub struct FindTarget {
    /// Which address.
    pub target: Target,
}

/// The latest link of a user that leads there.
#[data]
pub struct FoundLink {
    /// Its code.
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
