//! The layouts of release 3, with their conversions.

use entity::data;

use crate::stores::batch::{BatchResult, CountReads, KeyReadySignal, UnitOutcome};
use crate::stores::blob::{Binary, ChunkedBytes};
use crate::stores::events::{KeyObservers, PubSubAudience, Published};
use crate::stores::partition::rows::{
    Collection, NumberedDatabase, StorePartition, StreamConsumer, SubscriberNode,
};
use crate::stores::store::{StoreMemoryBudget, StoreUsage};

base::old_layouts! {
    pub struct PartitionV1 for StorePartition {
        counter: u64, databases: Vec<NumberedDatabase>, usage: StoreUsage, loose_bytes: u64, budget: Option<StoreMemoryBudget>,
        next_deadline: Option<u64>, next_garbage: Option<u64>, wake_ups: Vec<u64>, is_awaited: bool, is_watched: bool,
        is_dropped: bool, prepared: u32, scripts: Option<Box<Collection>>, script_bytes: u64,
        functions: Option<Box<Collection>>, listeners: Vec<SubscriberNode>;
        observers = KeyObservers::default(); generation_at = 0; turnover = 0
    }
}

/// The layout before `BatchResult`.
#[data]
pub struct BatchResultV1 {
    outcomes: Vec<UnitOutcome>,
    signals: Vec<KeyReadySignal>,
    reads: CountReads,
}

impl From<BatchResultV1> for BatchResult {
    fn from(BatchResultV1 { outcomes, signals, reads }: BatchResultV1) -> Self {
        Self { steps: vec![0; outcomes.len()], outcomes, signals, reads }
    }
}

/// The layout before `StreamConsumer`.
#[data]
pub struct StreamConsumerV1 {
    seen_at: u64,
    pending: u64,
}

impl From<StreamConsumerV1> for StreamConsumer {
    fn from(StreamConsumerV1 { seen_at, pending }: StreamConsumerV1) -> Self {
        Self { seen_at, active_at: Some(seen_at), pending }
    }
}

/// The layout before `Published`.
#[data]
pub struct PublishedV1(Vec<(Binary, ChunkedBytes)>);

impl From<PublishedV1> for Published {
    fn from(old: PublishedV1) -> Self {
        Self(old.0.into_iter().map(|it| (PubSubAudience::Channel, it.0, it.1)).collect())
    }
}
