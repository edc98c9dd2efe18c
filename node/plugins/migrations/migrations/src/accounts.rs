//! Accounts: what events do for new ones, and none will do for those of earlier releases.

use base::accounts::NameRow;
use base::accounts::api::{Account, AnnounceLock, UserId};
use entity::{Data, Problem};
use futures::future::try_join_all;
use moderation::moderation::api::{ADDED_ACCOUNTS_MAX, AccountListId, AddAccounts};
use runtime::led::Row;
use social::notifications::api::{JoinAllTopic, SubscriberId};

use crate::step::Batch;

/// Adds accounts to the moderators' list.
pub(crate) async fn list_accounts(Batch { cx, rows, .. }: Batch<'_>) -> Result<(), Problem> {
    for users in active(rows).chunks(ADDED_ACCOUNTS_MAX) {
        cx.call(&AccountListId::ONLY, &AddAccounts { users: users.to_vec() }).await?;
    }
    Ok(())
}

/// Adds accounts to the topic `all`, which they have joined only if their app asked for it.
pub(crate) async fn join_all_topic(Batch { cx, rows, .. }: Batch<'_>) -> Result<(), Problem> {
    let subscribers: Vec<_> = active(rows).into_iter().map(SubscriberId).collect();
    try_join_all(subscribers.iter().map(|it| cx.try_call(it, &JoinAllTopic {}))).await.map(drop)
}

/// Announces the locks in rows of names, so that the posts of these accounts are kept to their followers.
pub(crate) async fn announce_locks(Batch { cx, rows, .. }: Batch<'_>) -> Result<(), Problem> {
    let locked = rows.iter().filter(|it| NameRow::decode(&it.value).is_ok_and(|it| it.is_locked));
    let users: Vec<_> = locked.filter_map(Row::entity::<Account>).collect();
    try_join_all(users.iter().map(|it| cx.try_call(it, &AnnounceLock {}))).await.map(drop)
}

/// The accounts among some heads that have an owner.
fn active(heads: &[Row]) -> Vec<UserId> {
    let is_active = |it: &&Row| matches!(Account::decode(&it.value), Ok(Account::Active { .. }));
    heads.iter().filter(is_active).filter_map(Row::entity::<Account>).collect()
}
