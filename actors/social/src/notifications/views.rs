//! Answers of an inbox: lists of notifications, targets, deliveries, authors and topics.

use base::accounts::api::{Secret, UserId};
use base::page::PageLimit;
use entity::{Id, Time, data};

use crate::notifications::api::{Channel, DeliveryId, Line, NotificationId, TargetId, TopicName};

/// Asks for notifications, the latest first.
#[data]
pub struct ListNotifications {
    /// The `next` of the page before; the first page when not given.
    pub cursor: Option<Id>,
    /// Most notifications wanted.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some notifications.
#[data]
pub struct NotificationList {
    /// The latest first, at most as many as were wanted.
    pub items: Vec<ListedLine>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
    /// How many there are in all.
    pub counts: InboxCounts,
}

/// A notification in the list.
#[data]
pub struct ListedLine {
    /// What it says.
    pub line: Line,
    /// Whether the user has seen it in the list.
    pub is_seen: bool,
    /// Whether the user has read it.
    pub is_read: bool,
}

/// How many notifications wait for the user.
#[data]
#[derive(Copy, Default)]
pub struct InboxCounts {
    /// Those that are not read: at most [`ITEMS_MAX`](crate::notifications::api::ITEMS_MAX).
    pub unread: u32,
    /// Those that are neither seen nor read.
    pub unseen: u32,
}

/// Asks for the preferences.
#[data]
pub struct ReadPreferences {}

/// Asks for the devices and addresses of the user.
#[data]
pub struct ListTargets {}

/// Devices and addresses of a user.
#[data]
pub struct TargetList {
    /// In the order of their ids, at most 20.
    pub items: Vec<TargetView>,
}

/// A device or an address as its owner sees it.
#[data]
pub struct TargetView {
    /// Which one.
    pub target: TargetId,
    /// How it is reached.
    pub channel: Channel,
    /// What the user knows it by: at most 100 characters.
    pub label: String,
    /// The mail address or phone number, at most 254 bytes. Devices have none.
    pub address: Option<String>,
    /// Whether anything is sent there: mail addresses and phone numbers have to be confirmed by a code first.
    pub is_confirmed: bool,
    /// When it was added.
    pub created_at: Time,
}

/// Asks what became of the latest deliveries.
#[data]
pub struct ListDeliveries {}

/// Deliveries of a user.
#[data]
pub struct DeliveryList {
    /// The latest first, at most 100.
    pub items: Vec<DeliveryView>,
}

/// How a delivery stands.
#[data]
pub struct DeliveryView {
    /// Which one.
    pub delivery: DeliveryId,
    /// To which device or address.
    pub target: TargetId,
    /// How it is reached.
    pub channel: Channel,
    /// The notifications in it, at most [`LINES_MAX`](crate::notifications::delivery::LINES_MAX).
    pub notifications: Vec<NotificationId>,
    /// How it stands.
    pub state: DeliveryState,
    /// When it was enqueued.
    pub created_at: Time,
}

/// How far a delivery is.
#[data]
pub enum DeliveryState {
    /// It waits for a worker, or is tried again.
    Queued,
    /// The provider has taken it.
    Sent,
    /// It has failed for good, for this reason: at most 200 characters.
    Failed(String),
    /// The user has opened it.
    Opened,
}

/// Asks for the authors whose posts the user hears of at once.
#[data]
pub struct ListAuthors {}

/// Authors whose posts a user hears of at once.
#[data]
pub struct AuthorList {
    /// In the order of their ids, at most 500.
    pub items: Vec<UserId>,
}

/// Asks for the topics of the user.
#[data]
pub struct ListTopics {}

/// Topics of a user.
#[data]
pub struct TopicList {
    /// In the order of their names, at most 100.
    pub items: Vec<TopicName>,
}

/// Asks which mail address a token is for.
#[data]
pub struct ReadMailTarget {
    /// Which address.
    pub target: TargetId,
    /// What the mail has told.
    pub secret: Secret,
}

/// A mail address that gets notifications.
#[data]
pub struct MailTarget {
    /// The address: at most 254 bytes.
    pub address: String,
}

/// Asks how many users a topic has, and how far its latest broadcasts are.
#[data]
pub struct ReadTopic {}

/// A topic.
#[data]
pub struct TopicView {
    /// How many users it has.
    pub users: u64,
    /// The latest first, at most [`ANNOUNCEMENTS_KEPT`](crate::notifications::api::ANNOUNCEMENTS_KEPT). What waits is among them.
    pub items: Vec<AnnouncementView>,
}

/// How far an announcement is.
#[data]
pub struct AnnouncementView {
    /// Which one.
    pub announcement: Id,
    /// How many users have been told.
    pub told: u64,
    /// Whether all have.
    pub is_done: bool,
}
