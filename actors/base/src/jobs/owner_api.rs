//! Commands and queries of the owners of queues.

use entity::{Time, data};

use crate::jobs::api::{QueueId, QueueSettings};
use crate::page::PageLimit;

/// Creates a queue of an account. A repeat with the same settings changes nothing.
///
/// The partition learns of it by a message. [`CreateQueue`](crate::jobs::own_queues::CreateQueue) waits for that.
#[data]
pub struct OpenQueue {
    /// Its name.
    pub queue: QueueId,
    /// How it hands out jobs.
    pub settings: QueueSettings,
    /// The metadata of a protocol adapter: names and values, at most 16,000 bytes together.
    pub labels: Vec<(String, String)>,
}

/// Replaces settings and labels of a queue.
#[data]
pub struct ChangeQueue {
    /// Which one.
    pub queue: QueueId,
    /// The new settings.
    pub settings: QueueSettings,
    /// The new labels: at most 16,000 bytes together.
    pub labels: Vec<(String, String)>,
}

/// Deletes a queue of an account with all its jobs.
#[data]
pub struct CloseQueue {
    /// Which one.
    pub queue: QueueId,
}

/// A queue that was deleted.
#[data]
#[derive(Copy)]
pub struct QueueClosed {
    /// The time of the last change.
    pub changed_at: Time,
}

/// Notes that the system has a queue: its first job has come. A repeat changes nothing.
#[data]
pub struct NoteQueue {
    /// Which one.
    pub queue: QueueId,
}

/// Asks for the queues of an owner, in the order of their names.
#[data]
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

/// Asks for the settings of a queue.
#[data]
pub struct ReadQueue {
    /// Which one.
    pub queue: QueueId,
}

/// A queue as its owner sees it.
#[data]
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
