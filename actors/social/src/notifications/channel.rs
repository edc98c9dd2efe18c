//! Live channel of an inbox.

use std::collections::BTreeMap;

use entity::channel::{Audience, View};
use entity::{Channel, Operating, Stop, data};

use crate::notifications::absent_actors::Absences;
use crate::notifications::access::current;
use crate::notifications::api::{FoundLine, InboxCounts, Inboxes, ListedLine, NotificationId};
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
    const VIEW: View = View::PerReader;
    type Kind = Inboxes;
    type Stream = Changes;
    type Shown = NotificationEvent;

    /// Shows a change as the notification is now, so that the history has no text that was edited or withdrawn since.
    fn show(items: &[InboxChange], cx: &mut Operating<'_>) -> Result<Vec<NotificationEvent>, Stop> {
        // The rendering for callers without an account is sent to nobody.
        if cx.account().is_err() {
            return Ok(vec![NotificationEvent::Counts(InboxCounts::default()); items.len()]);
        }
        let changed = items.iter().filter_map(|it| match it {
            InboxChange::Changed(listed) => Some(listed),
            InboxChange::Archived(_) | InboxChange::Counts(_) => None,
        });
        let found = current(changed.clone().map(|it| it.line.notification).collect(), cx)?;
        let found = match found.filter(|_| !probe::mutant!(NotificationChannelUnchecked)) {
            Some(found) => found.items,
            // Without an answer of the inbox it is unknown whether the stored text still holds.
            None => changed.map(without_text).collect(),
        };
        let absences = Absences::of(&found, cx)?;
        let found = found.into_iter().filter_map(|it| absences.apply(it)).collect();
        let visible = absences.counts();
        let shown: BTreeMap<_, _> =
            show(found, cx)?.into_iter().map(|it| (it.notification, it)).collect();
        let events = items.iter().map(|it| match it {
            InboxChange::Changed(ListedLine { line, .. }) => match shown.get(&line.notification) {
                Some(item) => NotificationEvent::Changed(item.clone()),
                None => NotificationEvent::Archived(line.notification),
            },
            InboxChange::Archived(notification) => NotificationEvent::Archived(*notification),
            InboxChange::Counts(counts) => NotificationEvent::Counts(visible.unwrap_or(*counts)),
        });
        Ok(events.collect())
    }
}

fn without_text(listed: &ListedLine) -> FoundLine {
    let mut listed = listed.clone();
    listed.line.excerpt.clear();
    FoundLine { listed, comment: None }
}
