//! Backfill of locked accounts, whose posts earlier releases did not keep to their followers.

use base::accounts::api::{Accounts, AnnounceLock};
use base::accounts::{NameRow, Names};
use cluster::slots::ShardId;
use entity::{Data, Kind, Table};
use runtime::calls::{ask, call};
use runtime::client::Client;
use runtime::led::{Row, Scan, ScanError};
use social::posts::api::{AreLocksAnnounced, BucketId, NoteLocksAnnounced};

/// Announces all locked accounts of a shard that this node leads, once.
pub(crate) async fn announce_locks(client: &Client, shard: ShardId) -> Result<bool, ScanError> {
    let Ok(is_done) = ask(client, &BucketId::FIRST, &AreLocksAnnounced { shard: shard.0 }).await?;
    if is_done {
        return Ok(true);
    }

    let mut scan = Scan::open(client, shard, &[Accounts::TAG], Some(Names::TAG), 0).await?;
    while let Some(rows) = scan.read().await? {
        let locked =
            rows.iter().filter(|it| NameRow::decode(&it.value).is_ok_and(|it| it.is_locked));
        let users: Vec<_> = locked.filter_map(Row::entity::<Accounts>).collect();
        for user in users {
            let Ok(()) = call(client, &user, &AnnounceLock {}).await?;
        }
    }
    let Ok(()) = call(client, &BucketId::FIRST, &NoteLocksAnnounced { shard: shard.0 }).await?;
    Ok(true)
}
