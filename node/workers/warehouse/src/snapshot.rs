//! Snapshots: after each upkeep the leader of a shard scans its accounts, follows and posts into files of that day.
//!
//! The shard serves meanwhile, so a snapshot is not of one instant. It has no text but handles.

use std::sync::Arc;

use base::accounts::Account;
use base::accounts::api::{Accounts, UserId};
use bytes::Bytes;
use cluster::slots::{SLOTS, ShardId};
use cluster::storage::{entity_of, join};
use columns::ColumnType::{Integer, Text};
use columns::{Cell, ColumnType, Row, Table};
use entity::transaction::{Order, Part, Range};
use entity::{Data, Key, Kind, Problem, Table as _};
use files::objects::api::Condition;
use runtime::changes::ChangeFeed;
use social::follows::api::Followers;
use social::follows::{Follows, Since};
use social::posts::api::Authors;
use social::posts::{Archive, CommentArchive, Post};
use warehouse::warehouse::api::{Day, NoteSnapshot, WarehouseId, WarehouseSettings, WarehouseView};

use crate::bucket::{FULL_BYTES, bytes_of};
use crate::event::milliseconds;
use crate::part::{Next, Running, failed};

/// Rows of one read. Few, because those behind the last wanted one are of no use.
const PAGE_ROWS: usize = 64;

/// A table of snapshots.
pub(crate) struct Snapshot {
    pub(crate) name: &'static str,
    pub(crate) columns: &'static [(&'static str, ColumnType)],
    kind: u16,
    /// How the keys of the wanted rows go on behind that of their entity.
    parts: &'static [&'static [u8]],
    /// Makes a row of an entity's key, the key of one of its rows, and the value.
    row: fn(UserId, &[u8], &[u8]) -> Option<Row>,
}

const ROW: u8 = Part::Row as u8;

pub(crate) const SNAPSHOTS: [Snapshot; 3] = [
    Snapshot {
        name: "accounts",
        columns: &[("user_id", Text), ("handle", Text), ("created_ms", Integer)],
        kind: Accounts::TAG,
        parts: &[&[Part::Head as u8]],
        row: account,
    },
    Snapshot {
        name: "follows",
        columns: &[("user_id", Text), ("followed_id", Text), ("since_ms", Integer)],
        kind: Followers::TAG,
        parts: &[&[ROW, Follows::TAG]],
        row: follow,
    },
    Snapshot {
        name: "posts",
        columns: &[
            ("post", Text),
            ("user_id", Text),
            ("published_ms", Integer),
            ("visibility", Text),
            ("reply_to", Text),
            ("chars", Integer),
        ],
        kind: Authors::TAG,
        parts: &[&[ROW, Archive::TAG], &[ROW, CommentArchive::TAG]],
        row: post,
    },
];

fn text(id: impl std::fmt::Display) -> Cell {
    Cell::Text(id.to_string())
}

fn account(user: UserId, _: &[u8], head: &[u8]) -> Option<Row> {
    let Ok(Account::Active { handle, created_at, .. }) = Account::decode(head) else { return None };
    Some(vec![text(user), text(handle), milliseconds(created_at)])
}

fn follow(user: UserId, key: &[u8], row: &[u8]) -> Option<Row> {
    Some(vec![
        text(user),
        text(UserId::from_bytes(key)?),
        milliseconds(Since::decode(row).ok()?.time),
    ])
}

fn post(user: UserId, key: &[u8], row: &[u8]) -> Option<Row> {
    let (id, Post { body, details }) = (entity::Id::from_bytes(key)?, Post::decode(row).ok()?);
    let details = details.unwrap_or_default();
    Some(vec![
        text(id),
        text(user),
        milliseconds(id.time()),
        serde_json::to_value(details.visibility).ok()?.as_str()?.into(),
        details.reply_to.map(|it| it.post.to_string()).into(),
        Cell::Integer(body.chars().count().try_into().ok()?),
    ])
}

pub(crate) async fn take(running: Arc<Running>, view: WarehouseView) -> Result<Next, Problem> {
    let Some((settings, upkeep)) = view.settings.zip(view.upkeep) else { return Ok(Next::Later) };
    for shard in running.led().into_iter().filter(|it| upkeep.shards_left.contains(&it.0)) {
        for snapshot in &SNAPSHOTS {
            snapshot.write(&running, &settings, shard, Day::of(upkeep.at)).await?;
        }
        running.call(&WarehouseId::ONLY, &NoteSnapshot { at: upkeep.at, shard: shard.0 }).await?;
    }
    Ok(Next::Later)
}

impl Snapshot {
    /// Writes the files of a shard, in the place of those that it has of that day.
    async fn write(
        &self,
        running: &Running,
        settings: &WarehouseSettings,
        shard: ShardId,
        day: Day,
    ) -> Result<(), Problem> {
        let moved = || failed(format_args!("shard {} has moved during its snapshot", shard.0));
        let feed = ChangeFeed::of(running.client().node(), shard, self.name).ok_or_else(moved)?;
        let (bucket, prefix) =
            (running.bucket(settings), format!("{}/day={day}/{}-", self.name, shard.0));
        let (mut rows, mut bytes, mut written) = (Vec::new(), 0, Vec::new());
        for (at, part) in self.parts.iter().enumerate() {
            let mut from = Some((0_u16, self.kind).to_bytes());
            while let Some(key) = from {
                // The engine answers at once: without this, a scan would keep its thread.
                tokio::task::coop::consume_budget().await;
                let range =
                    Range { from: key, to: SLOTS.to_bytes(), order: Order::Up, limit: PAGE_ROWS };
                let page = feed.rows(&range).await.map_err(failed)?;
                from = page.last().map(|it| self.behind(part, &it.0)).filter(|it| *it < range.to);
                let found: Vec<_> = page.iter().filter_map(|it| self.pick(part, it)).collect();
                bytes += bytes_of(&found);
                rows.extend(found);
                if bytes >= FULL_BYTES || from.is_none() && at + 1 == self.parts.len() {
                    // A replica that was removed has no rows, which looks like their end.
                    running.led().contains(&shard).then_some(()).ok_or_else(moved)?;
                    let (erased, key) =
                        (running.erased().await?, format!("{prefix}{}.parquet", written.len()));
                    rows.retain(|it| erased.allows(it));
                    let table = Table::new(self.columns, std::mem::take(&mut rows));
                    bucket.write(&key, table, Vec::new(), Condition::Any).await?;
                    written.push(key);
                    bytes = 0;
                }
            }
        }
        let keys = bucket.files(&prefix).await?.into_iter().map(|it| it.object.key);
        bucket.delete(keys.filter(|it| !written.contains(it)).collect()).await
    }

    fn pick(&self, part: &[u8], (key, value): &(Bytes, Bytes)) -> Option<Row> {
        let (_, _, entity, rest) = entity_of(key).filter(|it| it.1 == self.kind)?;
        (self.row)(UserId::from_bytes(entity)?, rest.strip_prefix(part)?, value)
    }

    /// The first key behind `key` that can be wanted. Keys begin with slot and kind.
    fn behind(&self, part: &[u8], key: &[u8]) -> Vec<u8> {
        let Some((_, _, _, rest)) = entity_of(key).filter(|it| it.1 == self.kind) else {
            let (slot, kind) = <(u16, u16)>::from_bytes(&key[..4]).expect("every key has both");
            return (slot + u16::from(kind > self.kind), self.kind).to_bytes();
        };
        let entity = &key[..key.len() - rest.len()];
        if rest.starts_with(part) {
            join(key, &[0]).to_vec()
        } else {
            join(entity, if rest < part { part } else { &[u8::MAX] }).to_vec()
        }
    }
}
