//! Head of a partition.

use entity::registry::{Items, Rows};
use entity::{Answer, Context, Entity, Handle, Id, Key, Never, data};

use super::observers::Invalidations;
use super::rows::{
    Chunks, Collection, Consumers, Creations, Deadlines, Elements, Garbage, Groups, Hashes,
    Holders, Keys, Locks, Messages, Pending, Prepared, Signals,
};
use crate::stores::api::{
    Budget, CountReads, KeyObservers, PartitionId, PartitionUsage, Partitions, ReadUsage,
    StoreUsage,
};
use crate::stores::old_layouts::PartitionV1;

/// A partition. Times are in milliseconds since 1970.
#[data(version = 2, previous = PartitionV1)]
#[derive(Default)]
pub struct Partition {
    /// The last version or id that was given out.
    pub(crate) counter: u64,
    /// As far as they have been used.
    pub(crate) databases: Vec<Database>,
    /// Its keys are counted in `databases` instead.
    pub usage: StoreUsage,
    /// Bytes of chunks that no row holds.
    pub(crate) loose_bytes: u64,
    pub(crate) budget: Option<Budget>,
    /// No key expires before this.
    pub(crate) next_deadline: Option<u64>,
    /// No garbage is due before this.
    pub next_garbage: Option<u64>,
    /// The wake-ups that are set, the earliest last.
    pub(crate) wake_ups: Vec<u64>,
    /// Whether a call has ever blocked. Signals cost nothing until then.
    pub(crate) is_awaited: bool,
    /// Whether a missing key has ever been watched. [`Creations`] cost nothing until then.
    pub(crate) is_watched: bool,
    pub(crate) is_dropped: bool,
    /// How many transactions are prepared.
    pub(crate) prepared: u32,
    /// Sources by SHA-1.
    pub(crate) scripts: Option<Box<Collection>>,
    /// What those take, as long as there are any.
    pub(crate) script_bytes: u64,
    /// Sources of libraries by name, and the names of libraries by those of their functions.
    pub(crate) functions: Option<Box<Collection>>,
    pub(crate) listeners: Vec<Listener>,
    pub(crate) observers: KeyObservers,
    /// In a volatile partition: the tick at which the current generation of keys began.
    pub(crate) generation_at: u32,
    /// How many keys have been created or removed since then.
    pub(crate) turnover: u64,
}

/// A numbered database.
#[data]
#[derive(Copy)]
pub(crate) struct Database {
    /// What the rows of its keys begin with. A flush takes a new one.
    pub(crate) space: u64,
    pub(crate) keys: u64,
    pub(crate) expiring: u64,
}

/// A node with subscribers. Its collections have their number for each name.
#[data]
pub(crate) struct Listener {
    pub(crate) id: Id,
    pub(crate) until: u64,
    pub(crate) channels: Collection,
    pub(crate) patterns: Collection,
}

impl Entity for Partition {
    const HAS_LONG_ANSWERS: bool = true;
    type Kind = Partitions;
    type Tables = (
        Rows<Keys>,
        Rows<Hashes>,
        Rows<Deadlines>,
        Rows<Elements>,
        Rows<Groups>,
        Rows<Consumers>,
        Rows<Pending>,
        Rows<Chunks>,
        Rows<Holders>,
        Rows<Garbage>,
        Rows<Creations>,
        Rows<Locks>,
        Rows<Prepared>,
        Items<Signals>,
        Items<Messages>,
        Items<Invalidations>,
    );

    fn is_volatile(key: &[u8]) -> bool {
        PartitionId::from_bytes(key).is_some_and(|it| it.is_volatile)
    }
}

pub(crate) type Cx<'a> = Context<'a, Partition>;

impl Partition {
    pub(crate) fn database(&self, number: u8) -> Database {
        let unused = Database { space: number.into(), keys: 0, expiring: 0 };
        self.databases.get(usize::from(number)).copied().unwrap_or(unused)
    }

    pub(crate) fn database_mut(&mut self, number: u8) -> &mut Database {
        for unused in (0..=number).skip(self.databases.len()) {
            self.databases.push(self.database(unused));
        }
        &mut self.databases[usize::from(number)]
    }
}

impl Handle<CountReads> for Partition {
    fn handle(&mut self, reads: CountReads, _: &mut Cx<'_>) -> Result<(), Never> {
        self.usage.hits += u64::from(reads.hits);
        self.usage.misses += u64::from(reads.misses);
        Ok(())
    }
}

impl Answer<ReadUsage> for Partition {
    fn answer(&self, _: ReadUsage, _: &Cx<'_>) -> Result<PartitionUsage, Never> {
        let databases: Vec<_> = self.databases.iter().map(|it| (it.keys, it.expiring)).collect();
        let keys = databases.iter().map(|it| it.0).sum();
        let expiring_keys = databases.iter().map(|it| it.1).sum();
        Ok(PartitionUsage { usage: StoreUsage { keys, expiring_keys, ..self.usage }, databases })
    }
}
