//! The layouts of release 3, with their conversions.

use entity::data;

use crate::stores::batch::{CountReads, Outcome, Ran, Signal};
use crate::stores::blob::{Binary, Blob};
use crate::stores::events::{Audience, KeyObservers, Published};
use crate::stores::partition::rows::{Collection, Consumer, Database, Listener, Partition};
use crate::stores::store::{Budget, StoreUsage};

base::old_layouts! {
    pub struct PartitionV1 for Partition {
        counter: u64, databases: Vec<Database>, usage: StoreUsage, loose_bytes: u64, budget: Option<Budget>,
        next_deadline: Option<u64>, next_garbage: Option<u64>, wake_ups: Vec<u64>, is_awaited: bool, is_watched: bool,
        is_dropped: bool, prepared: u32, scripts: Option<Box<Collection>>, script_bytes: u64,
        functions: Option<Box<Collection>>, listeners: Vec<Listener>;
        observers = KeyObservers::default(); generation_at = 0; turnover = 0
    }
}

/// The layout before `Ran`.
#[data]
pub struct RanV1 {
    outcomes: Vec<Outcome>,
    signals: Vec<Signal>,
    reads: CountReads,
}

impl From<RanV1> for Ran {
    fn from(RanV1 { outcomes, signals, reads }: RanV1) -> Self {
        Self { steps: vec![0; outcomes.len()], outcomes, signals, reads }
    }
}

/// The layout before `Consumer`.
#[data]
pub struct ConsumerV1 {
    seen_at: u64,
    pending: u64,
}

impl From<ConsumerV1> for Consumer {
    fn from(ConsumerV1 { seen_at, pending }: ConsumerV1) -> Self {
        Self { seen_at, active_at: Some(seen_at), pending }
    }
}

/// The layout before `Published`.
#[data]
pub struct PublishedV1(Vec<(Binary, Blob)>);

impl From<PublishedV1> for Published {
    fn from(old: PublishedV1) -> Self {
        Self(old.0.into_iter().map(|it| (Audience::Channel, it.0, it.1)).collect())
    }
}
