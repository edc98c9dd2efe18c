//! Account list entity: an index of all accounts by age and standing, kept up to date by their events.

use base::accounts::api::{Standing, UserId};
use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::moderation::types::AccountListId;

#[data]
pub struct ListedAccount {
    pub user: UserId,
    pub standing: Standing,
    /// The application of a pending account, at most 500 characters.
    pub reason: Option<String>,
}

/// The list of accounts; all of it is in tables.
#[data]
#[derive(Default)]
pub struct AccountList {}

type Cx<'a> = Context<'a, AccountList>;

tables! {
    /// Every account twice: in the section of all accounts, and in that of its standing.
    1: pub Listed "listed": (u8, UserId) => ListedAccount;
}

// Command 5, query 2 and table 2 are retired.
#[actor("moderation.accounts", key = AccountListId, tables(Listed))]
impl AccountList {
    /// Lists accounts as active. Those that are listed already stay as they are.
    #[command(1)]
    fn add_accounts(
        &mut self,
        cx: &mut Context,
        /// At most `ADDED_ACCOUNTS_MAX`.
        users: Vec<UserId>,
    ) {
        for user in users {
            if cx.get::<Listed>(&key(None, user)).is_none() {
                put(&ListedAccount { user, standing: Standing::Active, reason: None }, cx);
            }
        }
    }

    /// Lists an account with this standing.
    #[command(2)]
    fn note_standing(&mut self, cx: &mut Context, user: UserId, standing: Standing) {
        let reason = take(user, cx).and_then(|it| it.reason);
        let reason = reason.filter(|_| standing == Standing::Pending);
        put(&ListedAccount { user, standing, reason }, cx);
    }

    /// Keeps what an applicant wrote for the moderators. It is shown as long as the account is pending.
    #[command(3)]
    fn note_application(
        &mut self,
        cx: &mut Context,
        user: UserId,
        /// At most 500 characters.
        reason: String,
    ) {
        // The application may arrive before a pending account's two events, or between them, while it is listed as active.
        let standing =
            cx.get::<Listed>(&key(None, user)).map_or(Standing::Pending, |it| it.standing);
        put(&ListedAccount { user, standing, reason: Some(reason) }, cx);
    }

    /// Removes a deleted account from the list.
    #[command(4, frees_space)]
    fn remove_account(&mut self, cx: &mut Context, user: UserId) {
        take(user, cx);
    }

    /// Reads accounts, newest first.
    #[query(1)]
    fn page_accounts(
        &self,
        cx: &Context,
        /// Only those with this standing.
        standing: Option<Standing>,
        cursor: Option<UserId>,
        limit: PageLimit,
    ) -> Page<ListedAccount, UserId> {
        let before = key(standing, cursor.unwrap_or(UserId(Id::MAX)));
        let mut rows = cx.scan_back::<Listed>(&before, limit.items() + 1);
        rows.retain(|((section, _), _)| *section == before.0);

        let shown = |(_, it): (_, ListedAccount)| ListedAccount {
            reason: it.reason.filter(|_| it.standing == Standing::Pending),
            ..it
        };
        Page::of_rows(rows, limit.items()).map(shown).map_next(|it| it.1)
    }
}

fn put(account: &ListedAccount, cx: &mut Cx<'_>) {
    cx.put::<Listed>(&key(None, account.user), account);
    cx.put::<Listed>(&key(Some(account.standing), account.user), account);
}

/// Removes an account from the list, and returns it.
fn take(user: UserId, cx: &mut Cx<'_>) -> Option<ListedAccount> {
    let account = cx.get::<Listed>(&key(None, user))?;
    cx.remove::<Listed>(&key(None, user));
    cx.remove::<Listed>(&key(Some(account.standing), user));
    Some(account)
}

/// The key of an account in the section of a standing, or in that of all accounts.
fn key(standing: Option<Standing>, user: UserId) -> (u8, UserId) {
    let section = match standing {
        None => 0,
        Some(Standing::Active) => 1,
        Some(Standing::Pending) => 2,
        Some(Standing::Suspended) => 3,
    };
    (section, user)
}
