//! New jobs: payload, priority, earliest time, group, and deduplication key.

use std::panic::resume_unwind;

use entity::Key;
use entity::builtin::prelude::*;
use entity::kind::JsonType;
use entity::transaction::{Limit, UnwindReason};

use crate::jobs::queue::{PartitionId, QueueId};
use crate::jobs::types::{
    Enqueue, EnqueueError, GROUP_BYTES_MAX, JobId, PAYLOAD_BYTES_MAX, UNIQUE_BYTES_MAX,
    UNIQUE_SECONDS_MAX,
};

/// A job that is to be enqueued.
#[data]
pub struct NewJob {
    /// Names it. Choose an id that nothing else has, such as `cx.id()`.
    pub id: JobId,
    /// The input of the job, mostly as JSON: at most 50,000 bytes of UTF-8.
    pub payload: String,
    /// How urgent it is.
    #[serde(default)]
    pub priority: Priority,
    /// When it may begin.
    #[serde(default)]
    pub start: Start,
    /// Jobs of one group run one after the other, in their order, unless the queue allows more at once: at most 128
    /// bytes.
    pub group: Option<String>,
    /// Its deduplication key.
    pub unique: Option<Unique>,
    /// The queue that gave it up, if it is a dead letter.
    pub source: Option<QueueId>,
}

/// How urgent a job is. Less urgent ones wait while there are more urgent ones.
#[data(json)]
#[derive(Copy, Default, Ord, PartialOrd)]
pub enum Priority {
    /// People wait for it.
    Urgent,
    /// Before most.
    High,
    /// As most.
    #[default]
    Normal,
    /// When there is nothing else to do.
    Low,
}

/// When a job may begin.
#[data(json)]
#[derive(Copy, Default)]
pub enum Start {
    /// After the usual delay of its queue, which is none for those of the system.
    #[default]
    Usual,
    /// So many seconds after it was enqueued.
    After(u32),
    /// At a time, or at once if it has passed.
    At(Time),
}

/// Another job with the same key is not enqueued within a time.
#[data]
pub struct Unique {
    /// The key: 1 to 128 bytes.
    pub key: String,
    /// The time from the first one on, in seconds: at most a week.
    pub seconds: u32,
}

/// Where a job is found.
#[data(json)]
pub struct Place {
    /// Its partition.
    pub partition: PartitionId,
    /// Its id there.
    pub job: JobId,
}

impl NewJob {
    /// A job that may begin at once, with the JSON of `payload`.
    pub fn new(id: JobId, payload: &impl JsonType) -> Self {
        let payload = serde_json::to_string(payload).expect("plain data has a JSON form");
        Self::of_text(id, payload)
    }

    /// A job that may begin at once, with a payload of any text.
    pub fn of_text(id: JobId, payload: String) -> Self {
        let (priority, start) = Default::default();
        Self { id, payload, priority, start, group: None, unique: None, source: None }
    }

    /// The partition of the queue that the job belongs to. Jobs that have to know of each other share it: those of one
    /// group, otherwise those with one deduplication key.
    pub fn partition(&self, queue: &QueueId) -> PartitionId {
        let key = self.group.as_deref().or(self.unique.as_ref().map(|it| it.key.as_str()));
        match key {
            Some(key) => queue.partition_of(key.as_bytes()),
            None => queue.partition_of(&self.id.to_bytes()),
        }
    }

    /// Enqueues the job if and once the transaction of `cx` commits. A job that breaks a limit refuses the command with
    /// `message_too_large`; [`NewJob::check`] tells which limit.
    pub fn enqueue<E: Entity>(self, cx: &mut Context<'_, E>, queue: &QueueId) -> Place {
        let partition = self.partition(queue);
        self.send(cx, partition)
    }

    /// Enqueues a job without group and deduplication key, in one partition with all that have the same `key`:
    /// priority and order hold among them.
    pub fn enqueue_with<E: Entity>(
        self,
        key: Id,
        cx: &mut Context<'_, E>,
        queue: &QueueId,
    ) -> Place {
        assert!(self.group.is_none() && self.unique.is_none(), "these decide the partition");
        self.send(cx, queue.partition_of(&key.to_bytes()))
    }

    fn send<E: Entity>(self, cx: &mut Context<'_, E>, partition: PartitionId) -> Place {
        // The partition would refuse it when the command has long been acknowledged.
        if self.check().is_err() {
            resume_unwind(Box::new(UnwindReason::Limit(Limit::BodyBytes)));
        }
        let place = Place { partition, job: self.id };
        cx.send(&place.partition, &Enqueue { jobs: vec![self] });
        place
    }

    /// Checks the limits.
    pub fn check(&self) -> Result<(), EnqueueError> {
        let bytes = self.payload.len();
        if bytes > PAYLOAD_BYTES_MAX {
            return Err(EnqueueError::Payload { bytes: bytes as u64 });
        }
        let group = self.group.as_ref().map(String::len);
        if let Some(bytes) = group.filter(|it| !(1..=GROUP_BYTES_MAX).contains(it)) {
            return Err(EnqueueError::Group { bytes: bytes as u64 });
        }
        let Some(Unique { key, seconds }) = &self.unique else { return Ok(()) };
        if !(1..=UNIQUE_BYTES_MAX).contains(&key.len()) {
            return Err(EnqueueError::Unique { bytes: key.len() as u64 });
        }
        let is_allowed = (1..=UNIQUE_SECONDS_MAX).contains(seconds);
        is_allowed.then_some(()).ok_or(EnqueueError::Window { seconds: *seconds })
    }
}
