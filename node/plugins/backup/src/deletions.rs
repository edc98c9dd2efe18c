//! Deletions after a restored moment: the accounts and keys that it has, and the newest backup of its target lacks.

use std::collections::BTreeMap;

use base::accounts::Account;
use base::accounts::api::{Accounts, ForceClose, UserId};
use base::api_keys::api::{DeleteApiKey, KeyringId, Keyrings};
use cluster::record::Write;
use cluster::storage::entity_of;
use entity::kind::tag_of;
use entity::transaction::Part;
use entity::{Data, Id, Key, Kind, Problem, Time};
use futures::{StreamExt, TryStreamExt, stream};
use runtime::calls::call;
use runtime::client::Client;

use crate::archive::Archive;
use crate::moment::{ProgressReporter, RestorePoint};
use crate::problems::{DAMAGED, TARGET_FAILED, retry, unavailable};

/// The tables of the keyring that have a row for each key, by its id.
const KEY_TABLES: [u8; 3] = [1, 3, 7];

/// The table of the keyring with the ids of revoked keys that a store or the warehouse may have held at an earlier moment.
const REVOKED_TABLE: u8 = 8;

/// The kind and the table of users' access keys. The crate that has them is not part of every application.
const ACCESS_KEYS: (u16, u8) = (tag_of("objects.storage"), 11);

/// Deletions that are sent at once.
const DELETIONS_AT_ONCE: usize = 16;

#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Deletable {
    Account(UserId),
    Key(Id),
    /// The record that a key is revoked.
    Revocation(Id),
    /// Its owner and its number.
    AccessKey(UserId, u32),
}

/// Accounts with their handles, and keys.
type Existing = BTreeMap<Deletable, String>;

/// What was deleted after a moment.
#[derive(Default)]
pub(crate) struct LaterDeletions {
    deleted: Existing,
    are_repeated: bool,
}

impl LaterDeletions {
    /// Compares a moment with the newest one that can be read. If they `are_repeated`, only damage excuses a later backup.
    pub(crate) async fn find(
        archive: &Archive,
        moment: &RestorePoint,
        are_repeated: bool,
        report: &dyn Fn(&str),
    ) -> Result<Self, Problem> {
        let chains = archive.chains().await?;
        let ends = chains.values().rev().filter_map(|it| it.last().copied());
        for end in ends.filter(|it| *it > moment.at) {
            match existing_at(archive, end, report).await {
                Ok(later) => {
                    let mut deleted = existing(moment, report).await?;
                    let revoked: Vec<_> = later
                        .keys()
                        .filter(|it| !deleted.contains_key(it))
                        .copied()
                        .filter_map(revoked_key)
                        .collect();
                    deleted.retain(|it, _| !later.contains_key(it));
                    deleted.extend(revoked.into_iter().map(|it| (it, String::new())));
                    return Ok(Self { deleted, are_repeated });
                }
                Err(problem) if problem.class == TARGET_FAILED => return Err(problem),
                Err(problem) if are_repeated && problem.class != DAMAGED => {
                    return Err(problem.class.because(format!(
                        "{} That backup tells which accounts and keys were deleted later. With --undo-deletions it is not needed, and they come back.",
                        problem.detail
                    )));
                }
                Err(problem) => tracing::warn!(
                    %end,
                    error = problem.detail,
                    "restore_deletions_unknown: a later backup cannot be read, so the accounts and keys that it lacks may come back"
                ),
            }
        }
        Ok(Self::default())
    }

    /// Lists them in the log.
    pub(crate) fn log(&self) {
        let fate = if self.are_repeated {
            "restore_deletion_repeated: this was deleted after the restored moment, and is deleted again; --undo-deletions would bring it back"
        } else {
            "restore_deletion_undone: this was deleted after the restored moment, and comes back"
        };
        for (deleted, handle) in &self.deleted {
            match deleted {
                Deletable::Account(account) => tracing::warn!(%account, handle, "{fate}"),
                Deletable::Key(key) | Deletable::Revocation(key) => tracing::warn!(%key, "{fate}"),
                Deletable::AccessKey(account, access_key) => {
                    tracing::warn!(%account, access_key, "{fate}");
                }
            }
        }
    }

    /// Whether a write is not to be restored. An access key is one row, so that deletes it.
    pub(crate) fn leaves_out(&self, write: &Write) -> bool {
        self.are_repeated && access_key_of(write).is_some_and(|it| self.deleted.contains_key(&it))
    }

    /// Deletes the others in the new cluster, unless they are to come back. A repeat changes nothing.
    pub(crate) async fn repeat(&self, client: &Client) -> Result<(), Problem> {
        let send = async |deleted: Deletable| {
            let sent = match deleted {
                Deletable::Account(user) => call(client, &user, &ForceClose {}).await,
                Deletable::Key(id) => call(client, &KeyringId::ONLY, &DeleteApiKey { id }).await,
                Deletable::AccessKey(..) | Deletable::Revocation(_) => return Ok(()),
            };
            sent.map(drop).map_err(unavailable)
        };
        let repeated = self.deleted.keys().filter(|_| self.are_repeated);
        let all = stream::iter(repeated).map(|it| retry(async || send(*it).await));
        all.buffer_unordered(DELETIONS_AT_ONCE).try_collect().await
    }
}

async fn existing_at(
    archive: &Archive,
    at: Time,
    report: &dyn Fn(&str),
) -> Result<Existing, Problem> {
    existing(&RestorePoint::open(archive, at).await?, report).await
}

async fn existing(moment: &RestorePoint, report: &dyn Fn(&str)) -> Result<Existing, Problem> {
    let what = format!("reading the accounts and keys of {}", moment.at);
    let progress = ProgressReporter::new(report, &what, moment.chunk_count(moment.shard_ids()));
    let mut all = Existing::new();
    for shard in moment.shard_ids() {
        // Of each shard apart: during a split one removes a row that another one has.
        let (mut records, mut found) = (moment.records(shard, &progress), Existing::new());
        while let Some(record) = records.try_next().await? {
            let writes = record.writes.iter().filter(|_| record.time <= moment.at);
            for (deletable, handle) in writes.filter_map(state_of) {
                match handle {
                    Some(handle) => found.insert(deletable, handle),
                    None => found.remove(&deletable),
                };
            }
        }
        all.append(&mut found);
    }
    Ok(all)
}

/// The account or key that a write is about, with its entry in [`Existing`] unless it is gone then.
fn state_of(write: &Write) -> Option<(Deletable, Option<String>)> {
    let (_, kind, entity, rest) = entity_of(&write.key)?;
    let (&part, rest) = rest.split_first()?;
    if kind == Accounts::TAG && part == Part::Head as u8 {
        let handle = match write.value.as_deref().map(Account::decode).transpose().ok()? {
            Some(Account::Active { handle, .. }) => Some(handle.to_string()),
            Some(Account::Nobody | Account::Opening { .. } | Account::Refused { .. }) | None => {
                None
            }
        };
        return Some((Deletable::Account(UserId::from_bytes(entity)?), handle));
    }
    let (table, id) = rest.split_first()?;
    let is_keyring = kind == Keyrings::TAG && part == Part::Row as u8;
    let key = match *table {
        REVOKED_TABLE if is_keyring => Deletable::Revocation(Id::from_bytes(id)?),
        _ if is_keyring && KEY_TABLES.contains(table) => Deletable::Key(Id::from_bytes(id)?),
        _ => access_key_of(write)?,
    };
    Some((key, write.value.as_ref().map(|_| String::new())))
}

fn revoked_key(existing: Deletable) -> Option<Deletable> {
    if let Deletable::Revocation(id) = existing { Some(Deletable::Key(id)) } else { None }
}

fn access_key_of(write: &Write) -> Option<Deletable> {
    let (_, kind, owner, rest) = entity_of(&write.key)?;
    let number = rest.strip_prefix(&[Part::Row as u8, ACCESS_KEYS.1])?;
    let number = u32::from_bytes(number).filter(|_| kind == ACCESS_KEYS.0)?;
    Some(Deletable::AccessKey(UserId::from_bytes(owner)?, number))
}
