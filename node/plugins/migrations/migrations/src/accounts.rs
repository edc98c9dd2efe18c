//! Accounts: what events do for new ones, and none will do for those of earlier releases.

use base::accounts::api::{Account, AnnounceLock, UserId};
use base::accounts::{Account, NameRow};
use cluster::request::Failure;
use entity::Data;
use futures::future::try_join_all;
use moderation::moderation::api::{ADDED_ACCOUNTS_MAX, AccountListId, AddAccounts};
use runtime::calls::call;
use runtime::led::Row;
use social::notifications::api::{JoinAllTopic, SubscriberId};

use crate::step::Batch;

/// Adds accounts to the moderators' list.
pub(crate) async fn list(Batch { client, rows, .. }: Batch<'_>) -> Result<(), Failure> {
    for users in active(rows).chunks(ADDED_ACCOUNTS_MAX) {
        let Ok(()) =
            call(client, &AccountListId::ONLY, &AddAccounts { users: users.to_vec() }).await?;
    }
    Ok(())
}

/// Adds accounts to the topic `all`, which they have joined only if their app asked for it.
pub(crate) async fn join_all_topic(Batch { client, rows, .. }: Batch<'_>) -> Result<(), Failure> {
    let subscribers: Vec<_> = active(rows).into_iter().map(SubscriberId).collect();
    try_join_all(subscribers.iter().map(|it| call(client, it, &JoinAllTopic {}))).await.map(drop)
}

/// Announces the locks in rows of names, so that the posts of these accounts are kept to their followers.
pub(crate) async fn announce_locks(Batch { client, rows, .. }: Batch<'_>) -> Result<(), Failure> {
    let locked = rows.iter().filter(|it| NameRow::decode(&it.value).is_ok_and(|it| it.is_locked));
    let users: Vec<_> = locked.filter_map(Row::entity::<Account>).collect();
    try_join_all(users.iter().map(|it| call(client, it, &AnnounceLock {}))).await.map(drop)
}

/// The accounts among some heads that have an owner.
fn active(heads: &[Row]) -> Vec<UserId> {
    let is_active = |it: &&Row| matches!(Account::decode(&it.value), Ok(Account::Active { .. }));
    heads.iter().filter(is_active).filter_map(Row::entity::<Account>).collect()
}
