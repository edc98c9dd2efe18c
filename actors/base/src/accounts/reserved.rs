//! Reserved handles, which no new account gets: the built-in ones, and the entity with those of the operators.

use entity::builtin::prelude::*;

use crate::accounts::handle_name::HandleName;
use crate::page::PageLimit;

/// Names that suggest a site's staff or the system: users would trust a message from them.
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
    /// Whether the handle is on a built-in list or on that of the operators.
    pub(super) async fn is_reserved(&self, cx: &RequestContext) -> Result<bool, Problem> {
        let asked = IsReservedHandle { handle: self.clone() };
        Ok(self.is_always_reserved() || cx.ask(&ReservedListId::ONLY, &asked).await?)
    }

    /// The form in which handles are compared: `_admin_` reads like `admin`.
    fn without_underscores(&self) -> String {
        self.to_string().replace('_', "")
    }

    fn is_always_reserved(&self) -> bool {
        let name = self.without_underscores();
        let lists = [&OPERATORS[..], &MAILBOXES, &ADDRESSES, &NO_ONE];
        lists.into_iter().any(|it| it.contains(&&*name))
    }
}

/// Key of the singleton entity.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ReservedListId(pub u8);

entity::key! { ReservedListId(u8) }

impl ReservedListId {
    pub const ONLY: Self = Self(0);
}

/// Some reserved handles.
#[data(json)]
pub struct ReservedHandlesPage {
    /// At most as many as wanted.
    pub items: Vec<HandleName>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<HandleName>,
}

/// The handles that the operators of a site withhold from new accounts.
#[data]
#[derive(Default)]
pub struct ReservedList {}

tables! {
    /// The handles as operators wrote them, by their form without underscores.
    1: pub Reserved "reserved": String => HandleName;
}

#[actor("accounts.reserved", key = ReservedListId, tables(Reserved))]
impl ReservedList {
    /// Keeps a handle from registrations and changes of handles. An account that has it keeps it. A repeat changes nothing.
    #[command(1, json)]
    fn add_reserved_handle(
        &mut self,
        cx: &mut Context,
        /// Which one. Underscores make no difference.
        handle: HandleName,
    ) {
        cx.put::<Reserved>(&handle.without_underscores(), &handle);
    }

    /// Frees a handle that an operator has reserved. Those that roost reserves stay so. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn remove_reserved_handle(
        &mut self,
        cx: &mut Context,
        /// Which one. Underscores make no difference.
        handle: HandleName,
    ) {
        cx.remove::<Reserved>(&handle.without_underscores());
    }

    /// Checks whether an operator has reserved a handle.
    #[query(1)]
    fn is_reserved_handle(&self, cx: &Context, handle: HandleName) -> bool {
        cx.get::<Reserved>(&handle.without_underscores()).is_some()
    }

    /// Asks which handles operators have reserved, in alphabetical order.
    #[query(2, json)]
    fn list_reserved_handles(
        &self,
        cx: &Context,
        /// The `next` of the page before; begins with the first when not given.
        cursor: Option<HandleName>,
        /// Most handles wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> ReservedHandlesPage {
        // A space comes before every character of a handle.
        let from = cursor.map_or_else(String::new, |it| it.without_underscores() + " ");
        let rows = cx.scan::<Reserved>(&from, limit.items() + 1);
        let rows = rows.into_iter().map(|(_, handle)| (handle, ())).collect();
        let Page { items, next } = Page::of_rows(rows, limit.items()).map(|it| it.0);
        ReservedHandlesPage { items, next }
    }
}
