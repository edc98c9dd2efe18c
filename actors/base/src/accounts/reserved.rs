//! Reserved handles: names that no new account gets, because people or programs would take it for something else.

use entity::{Operating, Stop};

use crate::accounts::api::{HandleName, IsReservedHandle, ReservedListId};

/// Names of those who run a site and of what it does by itself: a message from them would be believed.
const OPERATORS: [&str; 24] = [
    "admin",
    "administrator",
    "billing",
    "help",
    "helpdesk",
    "mod",
    "moderation",
    "moderator",
    "moderators",
    "notifications",
    "official",
    "operator",
    "operators",
    "owner",
    "payments",
    "privacy",
    "roost",
    "safety",
    "staff",
    "superuser",
    "sysadmin",
    "system",
    "team",
    "verification",
];

/// Mailboxes that a domain has for its operators, and those that may prove a domain to an authority for certificates.
/// Source: RFC 2142; CA/Browser Forum, Baseline Requirements, 3.2.2.4.4.
const MAILBOXES: [&str; 13] = [
    "abuse",
    "hostmaster",
    "info",
    "marketing",
    "news",
    "noc",
    "postmaster",
    "root",
    "sales",
    "security",
    "support",
    "usenet",
    "webmaster",
];

/// Names of hosts and first parts of paths: an address with the handle in their place would lead elsewhere.
const ADDRESSES: [&str; 24] = [
    "account",
    "accounts",
    "api",
    "app",
    "assets",
    "connection",
    "console",
    "docs",
    "ftp",
    "join",
    "links",
    "localhost",
    "login",
    "logout",
    "mail",
    "metrics",
    "openapi",
    "register",
    "session",
    "sessions",
    "settings",
    "signup",
    "static",
    "www",
];

/// Words that mean no account or all of them, to people or to programs.
const NO_ONE: [&str; 9] =
    ["all", "anonymous", "everybody", "everyone", "here", "nobody", "null", "undefined", "unknown"];

impl HandleName {
    /// Whether no new account gets it, at any site or by the operators of this one.
    pub(super) fn is_reserved(&self, cx: &mut Operating<'_>) -> Result<bool, Stop> {
        let asked = IsReservedHandle { handle: self.clone() };
        Ok(self.is_always_reserved() || cx.ask(&ReservedListId::ONLY, &asked)??)
    }

    /// Underscores make no other name of a reserved handle: `_admin_` reads like `admin`.
    pub(super) fn without_underscores(&self) -> String {
        self.to_string().replace('_', "")
    }

    fn is_always_reserved(&self) -> bool {
        let name = self.without_underscores();
        let lists = [&OPERATORS[..], &MAILBOXES, &ADDRESSES, &NO_ONE];
        lists.into_iter().any(|it| it.contains(&&*name))
    }
}
