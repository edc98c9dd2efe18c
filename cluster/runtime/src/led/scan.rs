//! Scan of the heads or of one table of some kinds. Keys begin with slot and kind, so it skips all others.

use std::io;

use bytes::Bytes;
use cluster::operator::ListQuarantined;
use cluster::slots::{SLOTS, ShardId};
use cluster::storage::entity_of;
use entity::transaction::{Order, Part, Range};
use entity::{Address, Key, Kind, Problem};
use raft::group::Group;

use crate::client::Client;

/// A scan of a shard that this node leads. The shard serves meanwhile, so the rows are not of one instant.
#[derive(Debug)]
pub struct Scan<'a> {
    client: &'a Client,
    shard: ShardId,
    kinds: &'a [u16],
    /// How the keys of the wanted rows go on behind that of their entity.
    part: Vec<u8>,
    /// The first key of the next read; none at the end.
    from: Option<Vec<u8>>,
}

/// A head, or a row of a table.
#[derive(Debug)]
pub struct Row {
    /// Its entity.
    pub of: Address,
    /// Its key in the table; empty for a head.
    pub key: Bytes,
    /// Its encoded value.
    pub value: Bytes,
}

/// Why the scan of a shard has to be repeated.
#[derive(Debug, thiserror::Error)]
pub enum ScanError {
    /// Another node leads the shard.
    #[error("this node does not lead the shard")]
    NotLeader,
    /// The row engine has failed.
    #[error("rows were not read: {0}")]
    Rows(#[from] io::Error),
    /// A shard has not answered.
    #[error(transparent)]
    Unanswered(#[from] Problem),
}

impl Row {
    /// The key of its entity, if that is of kind `K`.
    pub fn entity<K: Kind>(&self) -> Option<K::Key> {
        K::Key::from_bytes(&self.of.key).filter(|_| self.of.kind == K::TAG)
    }
}

impl<'a> Scan<'a> {
    /// Rows of one read. Few, because those behind the last wanted one are of no use.
    const ROWS_MAX: usize = 64;

    /// Begins at a slot. Without the tag of a table, it reads heads.
    pub async fn open(
        client: &'a Client,
        shard: ShardId,
        kinds: &'a [u16],
        table: Option<u8>,
        slot: u16,
    ) -> Result<Self, ScanError> {
        // A leader answers only when it has applied everything that was committed before.
        client.context().ask(&shard, &ListQuarantined {}).await?;
        let part = table.map_or_else(|| vec![Part::Head as u8], |it| vec![Part::Row as u8, it]);
        Ok(Self { client, shard, kinds, part, from: Some(slot.to_bytes()) })
    }

    /// The wanted ones among the next rows, which may be none. Returns `None` at the end of the shard.
    pub async fn read(&mut self) -> Result<Option<Vec<Row>>, ScanError> {
        let Some(from) = self.from.clone() else { return Ok(None) };
        let range = Range { from, to: SLOTS.to_bytes(), order: Order::Up, limit: Self::ROWS_MAX };
        let rows = if let Some(fdb) = self.client.node().fdb() {
            fdb.rows(self.shard, &range).await.map_err(io::Error::other)?
        } else {
            let (group, shard) = (self.group()?, self.shard);
            let read = group.offload().clone().run(move || group.rows(shard).range(&range)).await?;
            read.map_err(io::Error::other)?
        };
        // A replica that was removed meanwhile has no rows, which looks like their end.
        self.group()?;
        self.from =
            rows.last().and_then(|it| self.behind(&it.0)).filter(|it| *it < SLOTS.to_bytes());
        let wanted = rows.into_iter().filter_map(|(key, value)| {
            let (_, kind, entity, rest) =
                entity_of(&key).filter(|it| self.kinds.contains(&it.1))?;
            let key = key.slice_ref(rest.strip_prefix(self.part.as_slice())?);
            Some(Row { of: Address { kind, key: entity.to_vec() }, key, value })
        });
        Ok(Some(wanted.collect()))
    }

    /// The slot of the next read. All earlier slots were read. None at the end.
    pub fn slot(&self) -> Option<u16> {
        self.from.as_deref().and_then(|it| u16::from_bytes(&it[..2]))
    }

    fn group(&self) -> Result<Group, ScanError> {
        let led = self.client.router().hosted(self.shard).filter(|it| it.inbox.is_some());
        led.and_then(|it| it.group).ok_or(ScanError::NotLeader)
    }

    /// The first key behind `key` that can be wanted.
    fn behind(&self, key: &[u8]) -> Option<Vec<u8>> {
        let Some((_, _, _, rest)) = entity_of(key).filter(|it| self.kinds.contains(&it.1)) else {
            let (slot, kind) = <(u16, u16)>::from_bytes(&key[..4]).expect("every key has both");
            return self
                .kinds
                .iter()
                .map(|it| (slot + u16::from(*it <= kind), *it).to_bytes())
                .min();
        };
        let (entity, part) = (&key[..key.len() - rest.len()], self.part.as_slice());
        if rest.starts_with(part) {
            return Some([key, &[0]].concat());
        }
        Some([entity, if rest < part { part } else { &[u8::MAX] }].concat())
    }
}
