//! Live channel of an inbox.

use entity::channel::{Audience, View};
use entity::{Channel, Operating, Stop, data};

use crate::notifications::api::{InboxCounts, Inboxes, ListedLine, NotificationId};
use crate::notifications::inbox::{Changes, InboxChange};
use crate::notifications::my_notifications::{NotificationItem, show};

/// The channel `notifications:USER`.
#[derive(Debug)]
pub enum NotificationsChannel {}

/// A change of the notifications of a user.
#[data]
pub enum NotificationEvent {
    /// A notification is new, or has changed. It replaces the one with the same id.
    Changed(NotificationItem),
    /// A notification is gone.
    Archived(NotificationId),
    /// The counts have changed. When nothing is unread or unseen, that holds for every notification.
    Counts(InboxCounts),
}

impl Channel for NotificationsChannel {
    const NAME: &'static str = "notifications";
    const KEY: &'static str = "user";
    const ABOUT: &'static str =
        "The user's notifications and how many are new, on whatever device they are read.";
    const AUDIENCE: Audience = Audience::Owner;
    const VIEW: View = View::Shared;
    type Kind = Inboxes;
    type Stream = Changes;
    type Shown = NotificationEvent;

    fn show(items: &[InboxChange], cx: &mut Operating<'_>) -> Result<Vec<NotificationEvent>, Stop> {
        let changed = |it: &InboxChange| match it {
            InboxChange::Changed(listed) => Some(listed.clone()),
            InboxChange::Archived(_) | InboxChange::Counts(_) => None,
        };
        let changed: Vec<ListedLine> = items.iter().filter_map(changed).collect();
        let mut changed = show(&changed, cx)?.into_iter();
        let shown = items.iter().filter_map(|it| match it {
            InboxChange::Changed(_) => changed.next().map(NotificationEvent::Changed),
            InboxChange::Archived(notification) => Some(NotificationEvent::Archived(*notification)),
            InboxChange::Counts(counts) => Some(NotificationEvent::Counts(*counts)),
        });
        Ok(shown.collect())
    }
}
