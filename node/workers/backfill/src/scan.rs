//! Scan of one shard's rows for accounts. Keys begin with slot and kind, so it skips the other kinds of each slot.

use std::cmp::Ordering;
use std::sync::Arc;

use base::accounts::Account;
use base::accounts::api::{Accounts, UserId};
use bytes::Bytes;
use cluster::operator::ListQuarantined;
use cluster::request::Failure;
use cluster::slots::{SLOTS, ShardId};
use cluster::storage;
use entity::transaction::{Order, Range};
use entity::{Data, Key, Kind};
use moderation::moderation::api::{ADDED_ACCOUNTS_MAX, AccountListId, AddAccounts};
use runtime::calls::{address, ask, call};
use runtime::client::Client;

/// Rows of one read. Few, because most that follow the accounts of a slot are of no use.
const ROWS_MAX: usize = 64;

/// Bytes of slot, kind and key length, which precede the key of an entity.
const PREFIX_BYTES: usize = 5;

/// Why the scan of a shard has to be repeated.
#[derive(Debug, thiserror::Error)]
pub enum ScanError {
    /// Another node leads the shard.
    #[error("this node does not lead the shard")]
    NotLeader,
    /// The row engine has failed.
    #[error("rows were not read: {0}")]
    Rows(String),
    /// A shard has not answered.
    #[error("{}", .0.problem().detail)]
    Unanswered(Failure),
}

impl From<Failure> for ScanError {
    fn from(failure: Failure) -> Self {
        Self::Unanswered(failure)
    }
}

/// Adds all accounts of a shard that this node leads to the list. A repeat changes nothing.
///
/// # Errors
///
/// [`ScanError`]; some accounts may have been added.
pub async fn list_accounts(client: &Client, shard: ShardId) -> Result<(), ScanError> {
    // A leader answers only when it has applied everything that was committed before.
    let Ok(_) = ask(client, &shard, &ListQuarantined {}).await?;
    let led = || client.router().hosted(shard).filter(|it| it.inbox.is_some())?.group;
    let (mut from, mut users) = (Some(first_key(0)), Vec::new());
    while let Some(key) = from {
        let group = led().ok_or(ScanError::NotLeader)?;
        let (engine, id) = (Arc::clone(group.engine()), group.id());
        let range = Range { from: key, to: SLOTS.to_bytes(), order: Order::Up, limit: ROWS_MAX };
        let rows = group.offload().run(move || engine.scan(id, &range)).await;
        let rows = rows.map_err(|error| ScanError::Rows(error.to_string()))?;
        let rows = rows.map_err(|error| ScanError::Rows(error.to_string()))?;

        users.extend(rows.iter().filter_map(account_of));
        from = rows.last().map(|(key, _)| next_key(key));
        if users.len() + ROWS_MAX > ADDED_ACCOUNTS_MAX || (from.is_none() && !users.is_empty()) {
            let add = AddAccounts { users: std::mem::take(&mut users) };
            let Ok(()) = call(client, &AccountListId::ONLY, &add).await?;
        }
    }
    // A replica that was removed meanwhile has no rows, which looks like their end.
    led().map(drop).ok_or(ScanError::NotLeader)
}

/// The account that a row is the head of, if that has an owner.
fn account_of((key, row): &(Bytes, Bytes)) -> Option<UserId> {
    let user = UserId::from_bytes(key.get(PREFIX_BYTES..key.len().checked_sub(1)?)?)?;
    let is_head = *key == storage::head(&address::<Accounts>(&user));
    (is_head && matches!(Account::decode(row), Ok(Account::Active { .. }))).then_some(user)
}

/// Where the accounts of a slot begin.
fn first_key(slot: u16) -> Vec<u8> {
    (slot, Accounts::TAG).to_bytes()
}

/// The first key behind `key` that can belong to an account.
fn next_key(key: &[u8]) -> Vec<u8> {
    let (slot, kind) = <(u16, u16)>::from_bytes(&key[..4]).expect("every key has slot and kind");
    match kind.cmp(&Accounts::TAG) {
        Ordering::Less => first_key(slot),
        Ordering::Equal => [key, &[0]].concat(),
        Ordering::Greater => first_key(slot + 1),
    }
}
