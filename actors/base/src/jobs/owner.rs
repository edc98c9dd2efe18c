//! Owner entity: the queues of an account, or of the system, with their settings.

use entity::builtin::prelude::*;

use crate::accounts::api::UserId;
use crate::closing::go_on;
use crate::jobs::partition::Configure;
use crate::jobs::queue::{QueueId, first_of};
use crate::jobs::types::{
    LABELS_BYTES_MAX, NoteQueue, QUEUES_MAX, QueueError, QueueOwnerId, QueueSettings, SettingsError,
};
use crate::page::PageLimit;

type Cx<'a> = Context<'a, QueueOwner>;

/// Most queues deleted by one command, which sends a message for each.
const PAGE: usize = 100;

#[data]
#[derive(Default)]
pub struct QueueOwner {
    count: u32,
}

tables! {
    1: pub Queues "queues": QueueId => OwnedQueue;
}

#[data]
pub struct OwnedQueue {
    settings: QueueSettings,
    labels: Vec<(String, String)>,
    created_at: Time,
    changed_at: Time,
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
    /// The partition learns of it by a message. `CreateQueue` waits for that.
    #[command(1)]
    fn open_queue(
        &mut self,
        cx: &mut Context,
        queue: QueueId,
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

    /// Deletes all queues with their jobs, page by page, because the account was deleted.
    #[command(5, frees_space)]
    #[derive(Copy)]
    fn close_all_queues(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were in flight during the first.
        is_last: bool,
    ) {
        let queues = cx.scan_all::<Queues>(PAGE);
        for (queue, _) in &queues {
            self.close_queue(cx, queue.clone()).expect("it was just read");
        }

        go_on(!queues.is_empty(), is_last, |is_last| CloseAllQueues { is_last }, cx);
    }

    #[command(4)]
    fn note_queue(&mut self, NoteQueue { queue }: NoteQueue, cx: &mut Context) {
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
        // One extra row for the cursor, which is skipped, and one that shows whether more follow.
        let rows = cx.scan::<Queues>(&from, limit + 2).into_iter().map(|(queue, _)| queue);
        let is_wanted =
            |it: &QueueId| Some(it) != list.cursor.as_ref() && it.name().starts_with(&list.prefix);
        let mut queues: Vec<_> = rows.filter(is_wanted).collect();
        let is_cut = queues.len() > limit;
        queues.truncate(limit);
        let next = queues.last().filter(|_| is_cut).cloned();
        QueueList { queues, next }
    }

    /// Reads the settings of a queue.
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

/// Stores a queue, and sends its settings to its partitions.
fn set(queue: QueueId, row: OwnedQueue, cx: &mut Cx<'_>) -> QueueView {
    cx.put::<Queues>(&queue, &row);
    let (settings, changed_at) = (Some(row.settings.clone()), row.changed_at);
    cx.send_many(queue.partitions(), &Configure { settings, changed_at });
    row.view(queue)
}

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
