//! Owner entity: the queues of an account, or of the system, with their settings.

use std::time::Duration;

use entity::builtin::prelude::*;

use crate::accounts::api::UserId;
use crate::closing::go_on;
use crate::jobs::partition::Configure;
use crate::jobs::queue::{QueueId, first_of};
use crate::jobs::types::{
    LABELS_BYTES_MAX, LEASE_SECONDS_MAX, QUEUES_MAX, QueueError, QueueOwnerId, SettingsError,
};
use crate::page::PageLimit;

/// The context of its handlers.
type Cx<'a> = Context<'a, QueueOwner>;

/// Most queues deleted by one command: each has a partition that is told.
const PAGE: usize = 100;

/// An owner of queues.
#[data]
#[derive(Default)]
pub struct QueueOwner {
    count: u32,
}

tables! {
    /// Its queues.
    1: pub Queues "queues": QueueId => OwnedQueue;
}

/// A queue of an owner.
#[data]
pub struct OwnedQueue {
    settings: QueueSettings,
    labels: Vec<(String, String)>,
    created_at: Time,
    changed_at: Time,
}

/// Deletes all queues with their jobs, page by page, because the account was deleted.
#[data]
#[derive(Copy)]
pub struct CloseAllQueues {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

impl OwnedQueue {
    fn view(self, queue: QueueId) -> QueueView {
        let Self { settings, labels, created_at, changed_at } = self;
        QueueView { queue, settings, labels, created_at, changed_at }
    }
}

#[actor("jobs.owner", key = QueueOwnerId, tables(Queues))]
impl QueueOwner {
    /// Creates a queue of an account. A repeat with the same settings changes nothing.
    ///
    /// The partition learns of it by a message. [`CreateQueue`](crate::jobs::own_queues::CreateQueue) waits for that.
    #[command(1)]
    fn open_queue(
        &mut self,
        cx: &mut Context,
        /// Its name.
        queue: QueueId,
        /// How it hands out jobs.
        settings: QueueSettings,
        /// The metadata of a protocol adapter: names and values, at most 16,000 bytes together.
        labels: Vec<(String, String)>,
    ) -> Result<QueueView, SettingsError> {
        check(&queue, &settings, &labels, cx)?;
        if let Some(found) = cx.get::<Queues>(&queue) {
            let is_same = found.settings == settings && found.labels == labels;
            return is_same.then(|| found.view(queue)).ok_or(SettingsError::Exists);
        }
        if self.count >= QUEUES_MAX {
            return Err(SettingsError::Count);
        }

        self.count += 1;
        let (created_at, changed_at) = (cx.now(), cx.now());
        Ok(set(queue, OwnedQueue { settings, labels, created_at, changed_at }, cx))
    }

    /// Replaces settings and labels of a queue.
    #[command(2)]
    fn change_queue(
        &mut self,
        cx: &mut Context,
        queue: QueueId,
        /// The new settings.
        settings: QueueSettings,
        /// The new labels: at most 16,000 bytes together.
        labels: Vec<(String, String)>,
    ) -> Result<QueueView, SettingsError> {
        check(&queue, &settings, &labels, cx)?;
        let found = cx.get::<Queues>(&queue).ok_or(SettingsError::Unknown)?;
        let (created_at, changed_at) = (found.created_at, cx.now());
        Ok(set(queue, OwnedQueue { settings, labels, created_at, changed_at }, cx))
    }

    /// Deletes a queue of an account with all its jobs.
    #[command(3, frees_space)]
    fn close_queue(&mut self, cx: &mut Context, queue: QueueId) -> Result<QueueClosed, QueueError> {
        cx.get::<Queues>(&queue).ok_or(QueueError::Unknown)?;
        let changed_at = cx.now();

        self.count -= 1;
        cx.remove::<Queues>(&queue);
        cx.send_many(queue.partitions(), &Configure { settings: None, changed_at });
        Ok(QueueClosed { changed_at })
    }

    #[command(5, frees_space)]
    fn close_all_queues(&mut self, all: CloseAllQueues, cx: &mut Context) {
        let queues = cx.scan_all::<Queues>(PAGE);
        for (queue, _) in &queues {
            self.handle(CloseQueue { queue: queue.clone() }, cx).expect("it was just read");
        }

        go_on(!queues.is_empty(), all.is_last, |is_last| CloseAllQueues { is_last }, cx);
    }

    /// Notes that the system has a queue: its first job has come. A repeat changes nothing.
    #[command(4)]
    fn note_queue(&mut self, cx: &mut Context, queue: QueueId) {
        if queue.is_valid() && cx.get::<Queues>(&queue).is_none() {
            self.count += 1;
            let (settings, created_at) = (QueueSettings::default(), cx.now());
            let row = OwnedQueue { settings, labels: vec![], created_at, changed_at: created_at };
            cx.put::<Queues>(&queue, &row);
        }
    }

    #[query(1)]
    fn list_queues(&self, list: ListQueues, cx: &Context) -> QueueList {
        let (prefix, limit) = (first_of(account(cx), &list.prefix), list.limit.items());
        let from = list.cursor.clone().map_or(prefix.clone(), |it| it.max(prefix.clone()));
        // One more because of the cursor, which is not wanted again, and one that tells whether more follow.
        let rows = cx.scan::<Queues>(&from, limit + 2).into_iter().map(|(queue, _)| queue);
        let is_wanted =
            |it: &QueueId| Some(it) != list.cursor.as_ref() && it.name().starts_with(&list.prefix);
        let mut queues: Vec<_> = rows.filter(is_wanted).collect();
        let is_cut = queues.len() > limit;
        queues.truncate(limit);
        let next = queues.last().filter(|_| is_cut).cloned();
        QueueList { queues, next }
    }

    /// Asks for the settings of a queue.
    #[query(2)]
    fn read_queue(&self, cx: &Context, queue: QueueId) -> Result<QueueView, QueueError> {
        let found = cx.get::<Queues>(&queue).ok_or(QueueError::Unknown)?;
        Ok(found.view(queue))
    }
}

/// The account whose queues these are; none if they are the system's.
fn account(cx: &Cx<'_>) -> Option<UserId> {
    let owner = cx.key();
    (owner != QueueOwnerId::SYSTEM).then_some(UserId(owner.0))
}

fn check(
    queue: &QueueId,
    settings: &QueueSettings,
    labels: &[(String, String)],
    cx: &Cx<'_>,
) -> Result<(), SettingsError> {
    if !queue.is_valid() || queue.account() != account(cx) {
        return Err(SettingsError::Foreign);
    }
    let bytes: usize = labels.iter().map(|(name, value)| name.len() + value.len()).sum();
    if bytes > LABELS_BYTES_MAX {
        return Err(SettingsError::Labels { bytes: bytes as u64 });
    }
    settings.check()
}

/// Keeps a queue, and tells its partitions.
fn set(queue: QueueId, row: OwnedQueue, cx: &mut Cx<'_>) -> QueueView {
    cx.put::<Queues>(&queue, &row);
    let (settings, changed_at) = (Some(row.settings.clone()), row.changed_at);
    cx.send_many(queue.partitions(), &Configure { settings, changed_at });
    row.view(queue)
}

// Commands and queries of the owners of queues.

/// A queue that was deleted.
#[data(json)]
#[derive(Copy)]
pub struct QueueClosed {
    /// The time of the last change.
    pub changed_at: Time,
}

/// Asks for the queues of an owner, in the order of their names.
#[data(json)]
pub struct ListQueues {
    /// The prefix of their names: at most 80 bytes. All when empty.
    #[serde(default)]
    pub prefix: String,
    /// Begins behind this one, with the first when not given.
    pub cursor: Option<QueueId>,
    /// Most queues wanted.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Queues of an owner.
#[data]
pub struct QueueList {
    /// At most as many as were wanted.
    pub queues: Vec<QueueId>,
    /// The cursor of the next page, if there is one.
    pub next: Option<QueueId>,
}

/// A queue as its owner sees it.
#[data(json)]
pub struct QueueView {
    /// Its name.
    pub queue: QueueId,
    /// How it hands out jobs.
    pub settings: QueueSettings,
    /// The metadata of a protocol adapter: at most 16,000 bytes together.
    pub labels: Vec<(String, String)>,
    /// When it was created.
    pub created_at: Time,
    /// When it was changed last.
    pub changed_at: Time,
}

// Settings of a queue: attempts, back-off, leases, limits, retention.

/// Settings of a queue. The default is that of the queues of the system.
#[data(json)]
pub struct QueueSettings {
    /// Attempts before a job is a dead letter; without a limit when not given.
    pub attempts_max: Option<u32>,
    /// How long a failed job waits.
    pub backoff: Backoff,
    /// How long a lease lasts that is given without a time, in seconds.
    pub lease_seconds: u32,
    /// How long a job waits that is enqueued without a time, in seconds.
    pub delay_seconds: u32,
    /// How many jobs of the whole queue may run at once; without a limit when not given.
    pub running_max: Option<u32>,
    /// How many jobs of a group may run at once. With 1 they run in their order.
    pub running_per_group_max: u32,
    /// After how many seconds a job is deleted that is not done; never when not given.
    pub retention_seconds: Option<u32>,
    /// Which queue gets dead letters; they stay in this one when not given.
    pub dead_letters: Option<QueueId>,
}

/// Exponential back-off with full jitter: attempt `n` fails, and the next one begins after a random time of at most
/// `first_seconds` * 2^(n-1), and of at most `max_seconds`.
#[data(json)]
#[derive(Copy)]
pub struct Backoff {
    /// Longest time after the first failure, in seconds.
    pub first_seconds: u32,
    /// Longest time after any, in seconds.
    pub max_seconds: u32,
}

impl Default for QueueSettings {
    fn default() -> Self {
        Self {
            attempts_max: Some(10),
            backoff: Backoff { first_seconds: 2, max_seconds: 600 },
            lease_seconds: 30,
            delay_seconds: 0,
            running_max: None,
            running_per_group_max: 1,
            retention_seconds: None,
            dead_letters: None,
        }
    }
}

impl QueueSettings {
    /// Checks the limits.
    pub fn check(&self) -> Result<(), SettingsError> {
        let seconds = self.lease_seconds;
        if seconds > LEASE_SECONDS_MAX {
            return Err(SettingsError::Lease { seconds });
        }
        let limits = [
            self.attempts_max,
            self.running_max,
            self.retention_seconds,
            Some(self.running_per_group_max),
        ];
        if limits.contains(&Some(0)) { Err(SettingsError::Zero) } else { Ok(()) }
    }
}

impl Backoff {
    /// How long a job waits whose attempts have failed so many times, by 64 random bits.
    pub fn after(self, failures: u32, bits: u64) -> Duration {
        let [min, max] =
            [self.first_seconds, self.max_seconds].map(|it| Duration::from_secs(it.into()));
        entity::Backoff::new(min, max).fully_jittered(failures.saturating_sub(1), bits)
    }
}
