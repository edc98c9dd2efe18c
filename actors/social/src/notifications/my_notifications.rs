//! Reading the caller's notifications: the list operation, and the live channel.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::notifications::access::{NamedUser, VisibleUsers, check, current};
use crate::notifications::inbox::{
    AbsentActors, Changes, CurrentNotification, ITEMS_MAX, InboxChange, InboxCounts,
    ListNotifications, ListedNotification, NotificationInbox,
};
use crate::notifications::template::path;
use crate::notifications::types::{COMMENT, Category, InboxId, NotificationId, Subject};

/// Notifications of a user.
#[json]
pub struct NotificationPage {
    /// At most as many as were wanted.
    pub items: Vec<NotificationItem>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
    /// How many are not read, in all pages.
    pub unread: u32,
    /// How many are neither seen nor read.
    pub unseen: u32,
}

/// A notification. What happens in the same group before it is read is one.
#[json]
pub struct NotificationItem {
    /// Which one.
    pub notification: NotificationId,
    /// What it is about.
    pub category: Category,
    /// Who has done it, the latest first: at most 3.
    pub actors: Vec<NamedUser>,
    /// How many others have.
    pub others: u32,
    /// The post that it concerns.
    pub subject: Option<Subject>,
    /// The beginning of a text, at most 200 characters; empty if there is none, or the user may not read it now.
    pub excerpt: String,
    /// Where it leads: a path in the app, at most 300 bytes.
    pub link: String,
    /// When the latest of it happened.
    pub created_at: Time,
    /// This is the older name of `created_at`.
    #[schemars(extend("deprecated" = true))]
    pub at: Time,
    /// Whether the user has seen it in the list.
    pub is_seen: bool,
    /// Whether the user has read it.
    pub is_read: bool,
}

/// Asks for one's own notifications, the latest first.
#[operation]
async fn my_notifications(
    cx: &RequestContext,
    /// The `next` of the page before; the first page when not given.
    #[serde(default)]
    cursor: Option<Id>,
    /// Most notifications wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<NotificationPage, Problem> {
    let (inbox, wanted) = (InboxId(UserId(cx.account()?)), limit.items());
    let mut asked = ListNotifications { cursor, limit };
    let (mut shown, mut counts) = (Vec::new(), InboxCounts::default());
    // Further reads replace what is left out, even if a spammer has filled the whole inbox.
    for _ in 0..=ITEMS_MAX / PageLimit::MAX.items() {
        let list = cx.ask(&inbox, &asked).await?;
        let found = with_comments(list.items, cx).await?;
        let absences = AbsentActors::of(&found, cx).await?;
        shown.extend(found.into_iter().filter_map(|it| absences.apply(it)));
        counts = absences.counts().unwrap_or(list.counts);
        let is_cut = shown.len() > wanted;
        shown.truncate(wanted);
        let cursor = if is_cut {
            shown.iter().rev().find_map(|it| absences.place(it)).or(asked.cursor)
        } else {
            list.next
        };
        asked = ListNotifications { cursor, limit: PageLimit::MAX };
        if cursor.is_none() || shown.len() == wanted {
            break;
        }
    }
    let InboxCounts { unread, unseen } = counts;
    Ok(NotificationPage { items: show(shown, cx).await?, next: asked.cursor, unread, unseen })
}

/// Only comments need a second query: other notifications name their source in the list.
async fn with_comments(
    items: Vec<ListedNotification>,
    cx: &RequestContext,
) -> Result<Vec<CurrentNotification>, Problem> {
    let lines = items.iter().map(|it| &it.line);
    let comments = lines.filter(|it| it.category.as_str() == COMMENT).map(|it| it.notification);
    let comments = current(comments.collect(), cx).await?.unwrap_or_default().items.into_iter();
    let mut comments: BTreeMap<_, _> =
        comments.map(|it| (it.listed.line.notification, it)).collect();
    let found = items.into_iter().map(|listed| {
        let current = comments.remove(&listed.line.notification);
        current.unwrap_or(CurrentNotification { listed, comment: None })
    });
    Ok(found.collect())
}

/// Shows notifications as the caller may see them, each in its place. An actor who is gone or hidden is counted among
/// the others.
async fn show(
    found: Vec<CurrentNotification>,
    cx: &RequestContext,
) -> Result<Vec<NotificationItem>, Problem> {
    let (checked, people) = check(found, cx).await?;
    Ok(checked.into_iter().map(|it| item(it.listed, &people)).collect())
}

fn item(listed: ListedNotification, people: &VisibleUsers) -> NotificationItem {
    let ListedNotification { line, is_seen, is_read } = listed;
    let actors: Vec<_> = line.actors.iter().filter_map(|it| people.get(it).cloned()).collect();
    let gone = u32::try_from(line.actors.len() - actors.len()).unwrap_or(u32::MAX);
    NotificationItem {
        link: path(&line, people),
        notification: line.notification,
        category: line.category,
        actors,
        others: line.others.saturating_add(gone),
        subject: line.subject,
        excerpt: line.excerpt,
        created_at: line.at,
        at: line.at,
        is_seen,
        is_read,
    }
}

/// The channel `notifications:USER`.
#[derive(Debug)]
pub enum NotificationsChannel {}

/// A change of the notifications of a user.
#[json]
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
    type Kind = NotificationInbox;
    type Stream = Changes;
    type Shown = NotificationEvent;

    /// Shows a change as the notification is now, so that the history has no text that was edited or withdrawn since.
    async fn show(
        items: &[InboxChange],
        cx: &RequestContext,
    ) -> Result<Vec<NotificationEvent>, Problem> {
        // The rendering for callers without an account is never sent.
        if cx.account().is_err() {
            return Ok(vec![NotificationEvent::Counts(InboxCounts::default()); items.len()]);
        }
        let changed = items.iter().filter_map(|it| match it {
            InboxChange::Changed(listed) => Some(listed),
            InboxChange::Archived(_) | InboxChange::Counts(_) => None,
        });
        let changed: Vec<_> = changed.collect();
        let found = current(changed.iter().map(|it| it.line.notification).collect(), cx).await?;
        let found = match found.filter(|_| !probe::mutant!(NotificationChannelUnchecked)) {
            Some(found) => found.items,
            // Without an answer of the inbox it is unknown whether the stored text still holds.
            None => changed.into_iter().map(without_text).collect(),
        };
        let absences = AbsentActors::of(&found, cx).await?;
        let found = found.into_iter().filter_map(|it| absences.apply(it)).collect();
        let visible = absences.counts();
        let shown: BTreeMap<_, _> =
            show(found, cx).await?.into_iter().map(|it| (it.notification, it)).collect();
        let events = items.iter().map(|it| match it {
            InboxChange::Changed(ListedNotification { line, .. }) => {
                match shown.get(&line.notification) {
                    Some(item) => NotificationEvent::Changed(item.clone()),
                    None => NotificationEvent::Archived(line.notification),
                }
            }
            InboxChange::Archived(notification) => NotificationEvent::Archived(*notification),
            InboxChange::Counts(counts) => NotificationEvent::Counts(visible.unwrap_or(*counts)),
        });
        Ok(events.collect())
    }
}

fn without_text(listed: &ListedNotification) -> CurrentNotification {
    let mut listed = listed.clone();
    listed.line.excerpt.clear();
    CurrentNotification { listed, comment: None }
}
