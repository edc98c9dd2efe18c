//! Errors of links: HTTP status, stable code, and message.

use entity::refusals;

use crate::links::api::{LINKS_AT_ONCE_MAX, VISITS_DAYS_MAX};
use crate::links::target::TARGET_CHARS_MAX;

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
