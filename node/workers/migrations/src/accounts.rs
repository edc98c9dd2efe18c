//! Backfill of the list of accounts. Events keep it up to date, but none announces an account of an earlier release again.

use base::accounts::Account;
use base::accounts::api::{Accounts, UserId};
use cluster::slots::ShardId;
use entity::{Data, Kind};
use moderation::moderation::api::{ADDED_ACCOUNTS_MAX, AccountListId, AddAccounts};
use runtime::calls::call;
use runtime::client::Client;
use runtime::led::{Row, Scan, ScanError};

/// Adds all accounts of a shard that this node leads to the list. A repeat changes nothing.
///
/// # Errors
///
/// [`ScanError`]; some accounts may have been added.
pub async fn list_accounts(client: &Client, shard: ShardId) -> Result<(), ScanError> {
    let (mut scan, mut users) =
        (Scan::open(client, shard, &[Accounts::TAG], None, 0).await?, Vec::new());
    while let Some(heads) = scan.read().await? {
        users.extend(active(&heads));
        let is_last = scan.slot().is_none() && !users.is_empty();
        if is_last || users.len() + Scan::ROWS_MAX > ADDED_ACCOUNTS_MAX {
            let add = AddAccounts { users: std::mem::take(&mut users) };
            let Ok(()) = call(client, &AccountListId::ONLY, &add).await?;
        }
    }
    Ok(())
}

/// The accounts among some heads that have an owner.
pub(crate) fn active(heads: &[Row]) -> impl Iterator<Item = UserId> {
    let is_active = |it: &&Row| matches!(Account::decode(&it.value), Ok(Account::Active { .. }));
    heads.iter().filter(is_active).filter_map(Row::entity::<Accounts>)
}
