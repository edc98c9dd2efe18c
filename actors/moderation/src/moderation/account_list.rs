//! Account list entity: an index of all accounts by age and standing, kept up to date by their events.

use base::accounts::api::{Standing, UserId};
use base::page::page;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Id, Never, Table, data};

use crate::moderation::api::{
    AccountLists, AddAccounts, ListedAccount, ListedAccounts, NoteApplication, NoteStanding,
    PageAccounts, RemoveAccount,
};

/// The list of accounts; all of it is in tables.
#[data]
#[derive(Default)]
pub(super) struct AccountList {}

type Cx<'a> = Context<'a, AccountList>;

impl Entity for AccountList {
    type Kind = AccountLists;
    type Tables = (Rows<Listed>,);
}

/// Every account twice: in the section of all accounts, and in that of its standing.
pub(super) enum Listed {}

impl Table for Listed {
    const NAME: &'static str = "listed";
    const TAG: u8 = 1;
    type Key = (u8, UserId);
    type Row = ListedAccount;
}

impl Handle<AddAccounts> for AccountList {
    fn handle(&mut self, add: AddAccounts, cx: &mut Cx<'_>) -> Result<(), Never> {
        for user in add.users {
            if cx.get::<Listed>(&key(None, user)).is_none() {
                put(&ListedAccount { user, standing: Standing::Active, reason: None }, cx);
            }
        }
        Ok(())
    }
}

impl Handle<NoteStanding> for AccountList {
    fn handle(&mut self, note: NoteStanding, cx: &mut Cx<'_>) -> Result<(), Never> {
        let NoteStanding { user, standing } = note;
        let reason = take(user, cx).and_then(|it| it.reason);
        let reason = reason.filter(|_| standing == Standing::Pending);
        put(&ListedAccount { user, standing, reason }, cx);
        Ok(())
    }
}

impl Handle<NoteApplication> for AccountList {
    fn handle(&mut self, note: NoteApplication, cx: &mut Cx<'_>) -> Result<(), Never> {
        let NoteApplication { user, reason } = note;
        // It may come before the two events of a pending account, or between them, when that is listed as active.
        let standing =
            cx.get::<Listed>(&key(None, user)).map_or(Standing::Pending, |it| it.standing);
        put(&ListedAccount { user, standing, reason: Some(reason) }, cx);
        Ok(())
    }
}

impl Handle<RemoveAccount> for AccountList {
    fn handle(&mut self, remove: RemoveAccount, cx: &mut Cx<'_>) -> Result<(), Never> {
        take(remove.user, cx);
        Ok(())
    }
}

impl Answer<PageAccounts> for AccountList {
    fn answer(&self, asked: PageAccounts, cx: &Cx<'_>) -> Result<ListedAccounts, Never> {
        let before = key(asked.standing, asked.cursor.unwrap_or(UserId(Id::MAX)));
        let mut rows = cx.scan_back::<Listed>(&before, asked.limit.items() + 1);
        rows.retain(|((section, _), _)| *section == before.0);
        let (rows, next) = page(rows, asked.limit.items());
        let shown = |(_, it): (_, ListedAccount)| ListedAccount {
            reason: it.reason.filter(|_| it.standing == Standing::Pending),
            ..it
        };
        let accounts = rows.into_iter().map(shown).collect();
        Ok(ListedAccounts { accounts, next: next.map(|it| it.1) })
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
