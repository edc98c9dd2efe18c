//! Snapshots: after each upkeep the leader of a shard scans its accounts, follows and posts into files of that day.
//!
//! The shard serves meanwhile, so a snapshot is not of one instant. It has no text but handles.

use std::sync::Arc;

use base::accounts::api::{Account, UserId};
use cluster::slots::ShardId;
use entity::{Data, Key, Kind, Problem, Table as _};
use files::objects::api::ObjectPrecondition;
use runtime::led::{self, LeaderShardScan};
use social::follows::api::{FollowedSince, Follower, Follows};
use social::posts::api::{Archive, Author, CommentArchive, Post};
use warehouse::warehouse::api::{Day, NoteSnapshot, WarehouseId, WarehouseSettings, WarehouseView};

use crate::bucket::{FULL_BYTES, bytes_of, stem};
use crate::event::milliseconds;
use crate::parquet_io::ColumnType::{Integer, Text};
use crate::parquet_io::{ColumnType, ParquetCell, ParquetRow, ParquetTable};
use crate::part::{TaskSchedule, WarehouseNode, failed};

pub(crate) struct SnapshotTable {
    pub(crate) name: &'static str,
    pub(crate) columns: &'static [(&'static str, ColumnType)],
    kind: u16,
    /// Tags of the entity's tables to read; `None` is the head.
    tables: &'static [Option<u8>],
    /// Makes a row of an entity's key, the key of one of its rows, and the value.
    row: fn(UserId, &[u8], &[u8]) -> Option<ParquetRow>,
}

pub(crate) const SNAPSHOTS: [SnapshotTable; 3] = [
    SnapshotTable {
        name: "accounts",
        columns: &[("user_id", Text), ("handle", Text), ("created_ms", Integer)],
        kind: Account::TAG,
        tables: &[None],
        row: account,
    },
    SnapshotTable {
        name: "follows",
        columns: &[("user_id", Text), ("followed_id", Text), ("since_ms", Integer)],
        kind: Follower::TAG,
        tables: &[Some(Follows::TAG)],
        row: follow,
    },
    SnapshotTable {
        name: "posts",
        columns: &[
            ("post", Text),
            ("user_id", Text),
            ("published_ms", Integer),
            ("visibility", Text),
            ("reply_to", Text),
            ("chars", Integer),
        ],
        kind: Author::TAG,
        tables: &[Some(Archive::TAG), Some(CommentArchive::TAG)],
        row: post,
    },
];

fn text(id: impl std::fmt::Display) -> ParquetCell {
    ParquetCell::Text(id.to_string())
}

fn account(user: UserId, _: &[u8], head: &[u8]) -> Option<ParquetRow> {
    let Ok(Account::Active { handle, created_at, .. }) = Account::decode(head) else { return None };
    Some(vec![text(user), text(handle), milliseconds(created_at)])
}

fn follow(user: UserId, key: &[u8], row: &[u8]) -> Option<ParquetRow> {
    Some(vec![
        text(user),
        text(UserId::from_bytes(key)?),
        milliseconds(FollowedSince::decode(row).ok()?.time),
    ])
}

fn post(user: UserId, key: &[u8], row: &[u8]) -> Option<ParquetRow> {
    let (id, Post { body, details }) = (entity::Id::from_bytes(key)?, Post::decode(row).ok()?);
    let details = details.unwrap_or_default();
    Some(vec![
        text(id),
        text(user),
        milliseconds(id.time()),
        serde_json::to_value(details.visibility).ok()?.as_str()?.into(),
        details.reply_to.map(|it| it.post.to_string()).into(),
        ParquetCell::Integer(body.chars().count().try_into().ok()?),
    ])
}

pub(crate) async fn take(
    warehouse: Arc<WarehouseNode>,
    view: WarehouseView,
) -> Result<TaskSchedule, Problem> {
    let Some((settings, upkeep)) = view.settings.zip(view.upkeep) else {
        return Ok(TaskSchedule::Later);
    };
    for shard in
        led::shards(warehouse.client()).into_iter().filter(|it| upkeep.shards_left.contains(&it.0))
    {
        for snapshot in &SNAPSHOTS {
            snapshot.write(&warehouse, &settings, shard, Day::of(upkeep.at)).await?;
        }
        warehouse
            .cx
            .call(&WarehouseId::ONLY, &NoteSnapshot { at: upkeep.at, shard: shard.0 })
            .await?;
    }
    Ok(TaskSchedule::Later)
}

impl SnapshotTable {
    /// Writes the files of a shard, in the place of those that it has of that day.
    async fn write(
        &self,
        warehouse: &WarehouseNode,
        settings: &WarehouseSettings,
        shard: ShardId,
        day: Day,
    ) -> Result<(), Problem> {
        let (client, kinds) = (warehouse.client(), [self.kind]);
        let pick =
            |it: led::ScannedRow| (self.row)(UserId::from_bytes(&it.of.key)?, &it.key, &it.value);
        let (bucket, prefix) =
            (warehouse.bucket(settings), format!("{}/day={day}/{}-", self.name, shard.0));
        let (mut rows, mut bytes, mut written) = (Vec::new(), 0, 0);
        let mut before = bucket.files(&prefix).await?;
        for (at, table) in self.tables.iter().enumerate() {
            let mut scan =
                LeaderShardScan::open(client, shard, &kinds, *table, 0).await.map_err(failed)?;
            while let Some(page) = scan.read().await.map_err(failed)? {
                let found: Vec<_> = page.into_iter().filter_map(pick).collect();
                bytes += bytes_of(&found);
                rows.extend(found);
                if bytes >= FULL_BYTES || scan.slot().is_none() && at + 1 == self.tables.len() {
                    let (erased, key) =
                        (warehouse.erased().await?, format!("{prefix}{written}.parquet"));
                    rows.retain(|it| erased.allows(it));
                    let table = ParquetTable::new(self.columns, std::mem::take(&mut rows));
                    if let Some(place) =
                        before.iter().position(|it| stem(&it.object.key) == stem(&key))
                    {
                        let old = before.remove(place).object;
                        bucket
                            .rewrite(
                                &old.key,
                                table,
                                Vec::new(),
                                ObjectPrecondition::Matches(old.etag),
                            )
                            .await?;
                    } else {
                        bucket.write(&key, table, Vec::new(), ObjectPrecondition::Absent).await?;
                    }
                    written += 1;
                    bytes = 0;
                }
            }
        }
        bucket.delete(before.into_iter().map(|it| it.object.key).collect()).await
    }
}
