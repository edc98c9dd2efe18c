//! Scan of one shard's rows for the entities of some kinds. Keys begin with slot and kind, so it skips all others.

use std::sync::Arc;

use bytes::Bytes;
use cluster::operator::ListQuarantined;
use cluster::request::Failure;
use cluster::slots::{SLOTS, ShardId};
use cluster::storage;
use entity::transaction::{Order, Range};
use entity::{Address, Key, Kind, Release};
use runtime::calls::ask;
use runtime::client::Client;

/// The first release whose shards report their accounts and attachments.
pub(crate) const RELEASE: Release = Release(3);

/// Rows of one read. Few, because most that follow a head are of no use.
pub(crate) const ROWS_MAX: usize = 64;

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

/// The head of an entity.
pub(crate) struct Head {
    address: Address,
    pub(crate) row: Bytes,
}

impl Head {
    /// The key of the entity, if it is of kind `K`.
    pub(crate) fn key<K: Kind>(&self) -> Option<K::Key> {
        K::Key::from_bytes(&self.address.key).filter(|_| self.address.kind == K::TAG)
    }
}

/// A scan of a shard that this node leads.
pub(crate) struct Scan<'a> {
    client: &'a Client,
    shard: ShardId,
    kinds: &'a [u16],
    /// The first key of the next read; none at the end.
    from: Option<Vec<u8>>,
}

impl<'a> Scan<'a> {
    /// Begins at a slot.
    pub(crate) async fn open(
        client: &'a Client,
        shard: ShardId,
        kinds: &'a [u16],
        slot: u16,
    ) -> Result<Self, ScanError> {
        // A leader answers only when it has applied everything that was committed before.
        let Ok(_) = ask(client, &shard, &ListQuarantined {}).await?;
        Ok(Self { client, shard, kinds, from: Some(slot.to_bytes()) })
    }

    /// The heads among the next rows, which may be none. Returns `None` at the end of the shard.
    pub(crate) async fn read(&mut self) -> Result<Option<Vec<Head>>, ScanError> {
        // Checked at the end too: a replica that was removed meanwhile has no rows, which looks like their end.
        let hosted = self.client.router().hosted(self.shard);
        let led = hosted.filter(|it| it.release >= Some(RELEASE));
        let group = led.and_then(|it| it.group).ok_or(ScanError::NotLeader)?;
        let Some(from) = self.from.take() else { return Ok(None) };

        let (engine, id) = (Arc::clone(group.engine()), group.id());
        let range = Range { from, to: SLOTS.to_bytes(), order: Order::Up, limit: ROWS_MAX };
        let rows = if let Some(fdb) = self.client.node().fdb() {
            fdb.rows(self.shard, &range).await.map_err(|error| error.to_string())
        } else {
            let rows =
                group.offload().run(move || engine.scan(id, &range).map_err(|it| it.to_string()));
            rows.await.unwrap_or_else(|error| Err(error.to_string()))
        };
        let rows = rows.map_err(ScanError::Rows)?;

        self.from = rows.last().map(|(key, _)| next_key(key, self.kinds));
        let heads = rows.into_iter().filter_map(|(key, row)| {
            let address = entity_of(&key, self.kinds)?;
            (key == storage::head(&address)).then_some(Head { address, row })
        });
        Ok(Some(heads.collect()))
    }

    /// The slot of the next read. All earlier slots were read. None at the end.
    pub(crate) fn slot(&self) -> Option<u16> {
        self.from.as_deref().and_then(|it| u16::from_bytes(&it[..2]))
    }
}

fn slot_and_kind(key: &[u8]) -> (u16, u16) {
    Key::from_bytes(&key[..4]).expect("every key has slot and kind")
}

/// The entity that a row belongs to, if it is of one of `kinds`.
fn entity_of(key: &[u8], kinds: &[u16]) -> Option<Address> {
    let (_, kind) = slot_and_kind(key);
    kinds.contains(&kind).then(|| {
        let end = PREFIX_BYTES + usize::from(key[PREFIX_BYTES - 1]);
        Address { kind, key: key[PREFIX_BYTES..end].to_vec() }
    })
}

/// The first key behind `key` that can be a head of one of `kinds`. A head precedes all other rows of its entity.
fn next_key(key: &[u8], kinds: &[u16]) -> Vec<u8> {
    if let Some(address) = entity_of(key, kinds) {
        return storage::join(&storage::entity_prefix(&address), &[u8::MAX]).to_vec();
    }
    let (slot, kind) = slot_and_kind(key);
    let starts = kinds.iter().map(|it| (if *it > kind { slot } else { slot + 1 }, *it));
    starts.min().expect("a scan has a kind").to_bytes()
}
