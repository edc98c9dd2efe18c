//! Inbox entity: the notifications of one user, grouped, with unread counts.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{Profile, UserId};
use base::page::PageLimit;
use entity::builtin::prelude::*;
use entity::operation::ASKED_MAX;

use crate::notifications::dispatcher::{
    Amend, Dispatch, DropAll, Hide, KeepNotification, NoteOpened,
};
use crate::notifications::types::{
    COMMENT, Category, DispatcherId, InboxId, NAMED_MAX, Notice, NoticeError, NotificationId,
    NotificationSummary, Reword, Subject, Withdraw, digest, excerpt,
};
use crate::posts::api::PostId;

/// Most notifications in an inbox. The oldest fall out, first those of strangers above their share.
pub const ITEMS_MAX: usize = 500;

/// Most actors that a notification tracks individually. One who comes back after this many others counts again.
pub const ACTORS_MAX: usize = 64;

/// Most deduplication keys that an inbox remembers. The oldest are forgotten.
pub const KEYS_MAX: u64 = 2_000;

/// Most changes of an inbox that are kept for clients that reconnect. Clients that missed more read the list.
pub const CHANGES_MAX: u64 = 256;

type Cx<'a> = Context<'a, NotificationInbox>;

/// The inbox of a user.
///
/// Items are kept by [places](Items), which rise: a notification moves to the end when something new comes into its
/// group. So what was seen and what was read are positions, and marking everything writes no rows.
#[data(json)]
#[derive(Default)]
pub struct NotificationInbox {
    /// Rows of [`Items`].
    items: u32,
    counts: InboxCounts,
    /// Everything up to this place was seen.
    seen_until: Id,
    /// Everything up to this place was read.
    pub(super) read_until: Id,
    /// Number of the latest key.
    keys: u64,
    /// The categories that the user has turned off for the inbox, at most 64.
    pub(super) hidden: Vec<Category>,
}

tables! {
    /// Notifications by place: the latest has the largest.
    1: pub Items "items": Id => NotificationRow;
    /// The position of each notification in [`Items`].
    2: pub Places "places": NotificationId => Id;
    /// Digests of the keys of the notices received, for deduplication.
    3: pub Keys "keys": Id => NoticeDeduplicationRow;
    /// Keys in the order in which they came.
    4: pub KeyOrder "key_order": u64 => Id;
    /// The comments that notifications quote, by the key of the notice that is shown.
    7: pub QuotedComments "quoted_comments": Id => PostId;
    /// Notifications of categories that the user wants sent but not listed, numbered in order of arrival.
    8: pub Unlisted "unlisted": u64 => UnlistedItem;
    /// Users whose notices are not taken.
    6: pub HiddenActors "hidden_actors": UserId => ();
    /// The places of notifications that only strangers have caused, with the stranger if it is one alone.
    9: pub StrangerItems "stranger_items": Id => StrangerItem;
}

/// The deduplication record of a received notice.
#[data]
#[derive(Copy)]
pub struct NoticeDeduplicationRow {
    /// Notices are numbered from 1.
    pub(super) number: u64,
    pub(super) is_withdrawn: bool,
}

streams! {
    /// Stream of recent changes.
    5: pub Changes "changes": [InboxChange; CHANGES_MAX];
}

#[data]
pub enum InboxChange {
    /// A notification is new, or has changed.
    Changed(ListedNotification),
    Archived(NotificationId),
    Counts(InboxCounts),
}

#[data]
pub struct NotificationList {
    /// The latest first, at most as many as were wanted.
    pub items: Vec<ListedNotification>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
    /// The counts of the whole inbox.
    pub counts: InboxCounts,
}

#[data]
pub struct ListedNotification {
    pub line: NotificationSummary,
    /// Whether it was shown in the list, even if it was not read.
    pub is_seen: bool,
    pub is_read: bool,
}

/// How many notifications wait for the user.
#[data(json)]
#[derive(Copy, Default)]
pub struct InboxCounts {
    /// Those that are not read: at most [`ITEMS_MAX`].
    pub unread: u32,
    /// Those that are neither seen nor read.
    pub unseen: u32,
}

refusals! {
    /// Why there is nothing to do with a notification.
    pub NotificationError {
        Unknown => 404 "notification_unknown" "You have no such notification; it may have been archived.",
    }
}

#[actor(
    "notifications.inbox", key = InboxId, tables(Items, Places, Keys, KeyOrder, HiddenActors,
    QuotedComments, Unlisted, StrangerItems), streams(Changes), handlers(closing)
)]
impl NotificationInbox {
    /// Adds a notice to the inbox and dispatches it. A notice with a known key is ignored.
    #[command(1)]
    fn notify(&mut self, cx: &mut Context, mut notice: Notice) -> Result<(), NoticeError> {
        notice.check()?;
        let key = key_of(&notice.category, &notice.key);
        let told = cx.get::<Keys>(&key);
        // Users are not notified of their own actions.
        if notice.actor == Some(cx.key().0) || told.is_some_and(|it| !it.is_withdrawn) {
            return Ok(());
        }
        if notice.actor.is_some_and(|it| is_hidden(it, cx)) {
            return Ok(());
        }

        notice.excerpt = excerpt(&notice.excerpt);
        let urgency = notice.urgency;
        let number = self.remember(key, told, cx);
        let line = if self.hidden.contains(&notice.category) {
            add_unlisted(notice, number, cx).line()
        } else {
            self.list(notice, number, cx)
        };

        // A notice that was withdrawn and is repeated has been sent already.
        if told.is_none() {
            cx.send(&DispatcherId(cx.key().0), &Dispatch { line, urgency });
        }
        Ok(())
    }

    #[command(2, frees_space)]
    fn withdraw(&mut self, withdraw: Withdraw, cx: &mut Context) {
        let key = key_of(&withdraw.category, &withdraw.key);
        amend_unlisted(cx, |it| (it.item.shown != key).then(|| it.item.clone()));
        let group = NotificationId::of(&withdraw.category, &withdraw.group);
        let found = find(group, cx);
        let number = match (cx.get::<Keys>(&key), &found) {
            (Some(told), _) if !told.is_withdrawn => {
                cx.put::<Keys>(&key, &NoticeDeduplicationRow { is_withdrawn: true, ..told });
                told.number
            }
            // A notification may outlive its key.
            (None, Some((_, item))) if item.quotes(key) => item.from,
            _ => return,
        };

        let alone = NotificationId::of(&withdraw.category, &withdraw.key);
        let amended = if found.is_some() { group } else { alone };
        let line = found.and_then(|(place, item)| {
            let has_left =
                withdraw.actor.is_some_and(|it| !item.names(it) && is_uncounted(it, &item, cx));
            let left =
                if has_left { Some(item.clone()) } else { item.clone().without(&withdraw, number) };
            self.leave(place, &item, left, cx)
        });
        cx.send(&DispatcherId(cx.key().0), &Amend { notification: amended, line });
    }

    /// Marks notifications as seen: one, and all before it.
    #[command(3, frees_space, json)]
    fn mark_seen(
        &mut self,
        cx: &mut Context,
        /// The latest one that was seen.
        until: NotificationId,
    ) -> Result<(), NotificationError> {
        let place = cx.get::<Places>(&until).ok_or(NotificationError::Unknown)?;
        if place <= self.seen_until {
            return Ok(());
        }

        self.seen_until = place;
        let later = cx.scan::<Items>(&Id(place.0.saturating_add(1)), ITEMS_MAX);
        let unseen = later.iter().filter(|(place, item)| !self.is_read(*place, item)).count();
        self.counts.unseen = u32::try_from(unseen).unwrap_or(u32::MAX);
        self.report_counts(cx);
        Ok(())
    }

    /// Marks a notification as read. It is not sent any more.
    #[command(4, frees_space, json)]
    fn mark_read(
        &mut self,
        cx: &mut Context,
        /// Which one.
        notification: NotificationId,
    ) -> Result<(), NotificationError> {
        let (place, item) = find(notification, cx).ok_or(NotificationError::Unknown)?;
        self.read(place, item, cx);
        cx.send(&DispatcherId(cx.key().0), &Amend { notification, line: None });
        Ok(())
    }

    /// Marks all notifications as read. None of them is sent any more.
    #[command(5, frees_space, json)]
    fn mark_all_read(&mut self, cx: &mut Context) {
        self.read_until = cx.id();
        self.counts = InboxCounts::default();
        self.report_counts(cx);
        cx.send(&DispatcherId(cx.key().0), &DropAll {});
    }

    /// Removes a notification from the inbox. Something new in its group brings it back.
    #[command(6, frees_space, json)]
    fn archive_notification(
        &mut self,
        cx: &mut Context,
        /// Which one.
        notification: NotificationId,
    ) -> Result<(), NotificationError> {
        let (place, item) = find(notification, cx).ok_or(NotificationError::Unknown)?;
        self.remove(place, &item, cx);
        self.report_gone(notification, cx);
        cx.send(&DispatcherId(cx.key().0), &Amend { notification, line: None });
        Ok(())
    }

    /// Tells that the user has opened a notification on a device, or from a mail: it is read.
    #[command(7, frees_space, json)]
    fn mark_opened(
        &mut self,
        cx: &mut Context,
        /// Which one. It need not be in the inbox.
        notification: NotificationId,
    ) {
        if let Some((place, item)) = find(notification, cx) {
            self.read(place, item, cx);
        }
        cx.send(&DispatcherId(cx.key().0), &NoteOpened { notification });
    }

    #[command(8, frees_space)]
    fn hide(&mut self, hide: Hide) {
        self.hidden = hide.categories;
    }

    #[command(14, frees_space)]
    fn keep_notification(&mut self, keep: KeepNotification, cx: &mut Context) {
        if let Some(place) = cx.get::<Places>(&keep.notification) {
            unmark(place, cx);
        }
    }

    /// Reads notifications, the latest first.
    #[query(1)]
    fn list_notifications(
        &self,
        cx: &Context,
        /// The `next` of the page before; the first page when not given.
        cursor: Option<Id>,
        /// Most notifications wanted.
        #[serde(default)]
        limit: PageLimit,
    ) -> NotificationList {
        let items_max = limit.items();
        let rows = cx.scan_back::<Items>(&cursor.unwrap_or(Id::MAX), items_max + 1);
        let Page { items: rows, next } = Page::of_rows(rows, items_max);
        let items = rows.iter().map(|(place, item)| self.listed(*place, item)).collect();
        NotificationList { items, next, counts: self.counts }
    }

    #[command(12, frees_space)]
    fn reword(&mut self, reword: Reword, cx: &mut Context) {
        let (key, text) = (key_of(&reword.category, &reword.key), excerpt(&reword.excerpt));
        amend_unlisted(cx, |it| Some(it.item.clone().reworded(key, &text)));
        let notification = NotificationId::of(&reword.category, &reword.group);
        let Some((place, item)) = find(notification, cx) else { return };

        let reworded = item.clone().reworded(key, &text);
        if reworded != item {
            let line = self.leave(place, &item, Some(reworded), cx);
            cx.send(&DispatcherId(cx.key().0), &Amend { notification, line });
        }
    }

    /// Removes whole groups, because what they concern is deleted or closed to the user. Unknown ones are skipped.
    #[command(13, frees_space)]
    fn withdraw_groups(
        &mut self,
        cx: &mut Context,
        /// At most 10.
        groups: Vec<NotificationId>,
    ) {
        amend_unlisted(cx, |it| (!groups.contains(&it.group)).then(|| it.item.clone()));
        for notification in groups {
            if let Some((place, item)) = find(notification, cx) {
                let line = self.leave(place, &item, None, cx);
                cx.send(&DispatcherId(cx.key().0), &Amend { notification, line });
            }
        }
    }

    /// Reads the current state of notifications.
    #[query(2)]
    fn find_notifications(
        &self,
        cx: &Context,
        /// At most 100.
        notifications: Vec<NotificationId>,
    ) -> CurrentNotifications {
        let (mut items, mut missing) = (Vec::new(), BTreeSet::new());
        for notification in notifications {
            match find(notification, cx) {
                Some((place, item)) => items.push(CurrentNotification {
                    listed: self.listed(place, &item),
                    comment: cx.get::<QuotedComments>(&item.shown),
                }),
                None => {
                    missing.insert(notification);
                }
            }
        }
        let mut withdrawn = Vec::new();
        let rows =
            if missing.is_empty() { Vec::new() } else { cx.scan_all::<Unlisted>(UNLISTED_MAX) };
        // The latest row counts: a withdrawn notice may have come again.
        for (_, UnlistedItem { comment, item, is_withdrawn, .. }) in rows.into_iter().rev() {
            if !missing.remove(&item.notification) {
                continue;
            }
            if is_withdrawn {
                withdrawn.push(item.notification);
            } else {
                let listed =
                    ListedNotification { line: item.line(), is_seen: false, is_read: false };
                items.push(CurrentNotification { listed, comment });
            }
        }
        CurrentNotifications { items, withdrawn, unlisted: self.hidden.clone() }
    }

    /// Hides a user: their notices leave the inbox, and new ones are ignored.
    #[command(9, frees_space)]
    fn hide_actor(&mut self, cx: &mut Context, user: UserId) {
        cx.put::<HiddenActors>(&user, &());
        amend_unlisted(cx, |it| it.item.clone().without_actor(user));
        let items = cx.scan_all::<Items>(ITEMS_MAX).into_iter();
        for (place, item) in items.filter(|(_, item)| item.names(user)) {
            let left = item.clone().without_actor(user);
            let line = self.leave(place, &item, left, cx);
            let amend = Amend { notification: item.notification, line };
            cx.send(&DispatcherId(cx.key().0), &amend);
        }
    }

    /// Accepts a user's notices again. Removed ones do not come back.
    #[command(10, frees_space)]
    fn show_actor(&mut self, cx: &mut Context, user: UserId) {
        cx.remove::<HiddenActors>(&user);
    }

    /// Leaves a suspended actor out of a group that only counts them, or counts them again. A repeat changes nothing.
    #[command(20)]
    #[data(release = 5)]
    fn mark_actor(
        &mut self,
        cx: &mut Context,
        /// Identifies the action of the actor.
        notice: Withdraw,
        /// Whether the suspension begins.
        is_suspended: bool,
    ) {
        let told = cx.get::<Keys>(&key_of(&notice.category, &notice.key));
        let found = find(NotificationId::of(&notice.category, &notice.group), cx);
        let (Some(told), Some((place, item)), Some(actor)) = (told, found, notice.actor) else {
            return;
        };
        if told.number < item.from
            || told.is_withdrawn
            || is_hidden(actor, cx)
            || is_uncounted(actor, &item, cx) == is_suspended
        {
            return;
        }
        let Some(item) = item.recounted(actor, is_suspended) else { return };

        let key = suspension_key(actor, &item);
        let number = self.remember(key, cx.get::<Keys>(&key), cx);
        cx.put::<Keys>(&key, &NoticeDeduplicationRow { number, is_withdrawn: !is_suspended });
        cx.put::<Items>(&place, &item);
    }

    /// Reads the actors of some notifications, and of all that are unread.
    #[query(15)]
    fn list_actors(
        &self,
        cx: &Context,
        /// At most 100.
        notifications: Vec<NotificationId>,
    ) -> ActorLists {
        let wanted = BTreeSet::from_iter(notifications);
        let mut unread = cx.scan::<Items>(&self.read_until, ITEMS_MAX);
        unread.retain(|(_, it)| !it.is_read && !wanted.contains(&it.notification));
        let rows = wanted.iter().filter_map(|it| find(*it, cx)).chain(unread);
        let items = rows.map(|(place, item)| {
            let (is_read, is_seen) = (self.is_read(place, &item), self.is_seen(place, &item));
            let (notification, actors) = (item.notification, item.actors());
            ActorList { notification, place, actors, is_read, is_seen }
        });
        ActorLists { items: items.collect() }
    }
}

impl NotificationInbox {
    /// Gives a notice its number, and remembers its key. The oldest one is forgotten if there are too many.
    fn remember(&mut self, key: Id, told: Option<NoticeDeduplicationRow>, cx: &mut Cx<'_>) -> u64 {
        if let Some(told) = told {
            cx.remove::<KeyOrder>(&told.number);
        }
        self.keys += 1;
        let number = self.keys;
        cx.put::<Keys>(&key, &NoticeDeduplicationRow { number, is_withdrawn: false });
        cx.put::<KeyOrder>(&number, &key);
        if let Some(oldest) = number.checked_sub(KEYS_MAX)
            && let Some(key) = cx.get::<KeyOrder>(&oldest)
        {
            cx.remove::<KeyOrder>(&oldest);
            cx.remove::<Keys>(&key);
        }
        number
    }

    /// Puts a notice into its group, at the end of the list.
    fn list(&mut self, notice: Notice, number: u64, cx: &mut Cx<'_>) -> NotificationSummary {
        let group = NotificationId::of(&notice.category, &notice.group);
        let (comment, mut is_kept) = (quoted_comment(&notice), false);
        let item = match find(group, cx) {
            Some((place, item)) => {
                // A stranger who joins the group of a followed user does not make it a stranger's.
                is_kept = cx.get::<StrangerItems>(&place).is_none() && !self.is_read(place, &item);
                self.remove(place, &item, cx);
                if self.is_read(place, &item) {
                    NotificationRow::new(notice, number, cx.now())
                } else {
                    item.with(notice, cx.now())
                }
            }
            None => NotificationRow::new(notice, number, cx.now()),
        };
        let place = cx.id();
        if let Some(comment) = comment {
            cx.put::<QuotedComments>(&item.shown, &comment);
        }
        if !is_kept {
            mark(place, &item, cx);
        }
        self.add(place, &item, cx);
        item.line()
    }

    fn add(&mut self, place: Id, item: &NotificationRow, cx: &mut Cx<'_>) {
        cx.put::<Items>(&place, item);
        cx.put::<Places>(&item.notification, &place);
        self.items += 1;
        self.counts.unread += 1;
        self.counts.unseen += 1;
        if self.items as usize > ITEMS_MAX
            && let Some((place, old)) = displaced(cx)
        {
            self.remove(place, &old, cx);
            cx.append::<Changes>(&InboxChange::Archived(old.notification));
        }
        self.report_changed(place, item, cx);
        self.report_counts(cx);
    }

    pub(super) fn remove(&mut self, place: Id, item: &NotificationRow, cx: &mut Cx<'_>) {
        cx.remove::<Items>(&place);
        cx.remove::<Places>(&item.notification);
        if cx.get::<QuotedComments>(&item.shown).is_some() {
            cx.remove::<QuotedComments>(&item.shown);
        }
        unmark(place, cx);
        self.items -= 1;
        self.uncount(place, item);
    }

    /// Replaces an item by its remainder. Returns the line that is still to be sent.
    fn leave(
        &mut self,
        place: Id,
        item: &NotificationRow,
        left: Option<NotificationRow>,
        cx: &mut Cx<'_>,
    ) -> Option<NotificationSummary> {
        let Some(left) = left else {
            self.remove(place, item, cx);
            self.report_gone(item.notification, cx);
            return None;
        };
        cx.put::<Items>(&place, &left);
        self.report_changed(place, &left, cx);
        (!self.is_read(place, &left)).then_some(left.line())
    }

    fn read(&mut self, place: Id, mut item: NotificationRow, cx: &mut Cx<'_>) {
        if self.is_read(place, &item) {
            return;
        }
        self.uncount(place, &item);
        item.is_read = true;
        cx.put::<Items>(&place, &item);
        self.report_changed(place, &item, cx);
        self.report_counts(cx);
    }

    /// Takes an item out of the counts that it is in.
    fn uncount(&mut self, place: Id, item: &NotificationRow) {
        self.counts.unread -= u32::from(!self.is_read(place, item));
        self.counts.unseen -= u32::from(!self.is_seen(place, item));
    }

    fn is_read(&self, place: Id, item: &NotificationRow) -> bool {
        item.is_read || place <= self.read_until
    }

    fn is_seen(&self, place: Id, item: &NotificationRow) -> bool {
        self.is_read(place, item) || place <= self.seen_until
    }

    fn listed(&self, place: Id, item: &NotificationRow) -> ListedNotification {
        let (is_seen, is_read) = (self.is_seen(place, item), self.is_read(place, item));
        ListedNotification { line: item.line(), is_seen, is_read }
    }

    fn report_changed(&self, place: Id, item: &NotificationRow, cx: &mut Cx<'_>) {
        cx.append::<Changes>(&InboxChange::Changed(self.listed(place, item)));
    }

    fn report_gone(&self, notification: NotificationId, cx: &mut Cx<'_>) {
        cx.append::<Changes>(&InboxChange::Archived(notification));
        self.report_counts(cx);
    }

    fn report_counts(&self, cx: &mut Cx<'_>) {
        cx.append::<Changes>(&InboxChange::Counts(self.counts));
    }
}

/// A notification and its place.
fn find(notification: NotificationId, cx: &Cx<'_>) -> Option<(Id, NotificationRow)> {
    let place = cx.get::<Places>(&notification)?;
    Some((place, cx.get::<Items>(&place).expect("every place has an item")))
}

/// A notification: what is new in a group since the user has read it last.
#[data(json)]
pub struct NotificationRow {
    pub(super) notification: NotificationId,
    category: Category,
    /// Who has done it, the latest first: at most [`ACTORS_MAX`].
    actors: Vec<NotificationActor>,
    /// How many others have.
    others: u32,
    /// How many notices are in it.
    notices: u32,
    /// Number of the first notice in it. Earlier ones of the group were read.
    pub(super) from: u64,
    /// The key of the notice that is shown.
    pub(super) shown: Id,
    subject: Option<Subject>,
    excerpt: String,
    link: Option<String>,
    at: Time,
    pub(super) is_read: bool,
}

/// A user who has done something, perhaps several times.
#[data(json)]
#[derive(Copy)]
pub struct NotificationActor {
    user: UserId,
    times: u32,
}

/// The key of a notice, as an inbox remembers it.
fn key_of(category: &Category, key: &str) -> Id {
    digest(&["key", category.as_str(), key])
}

impl NotificationRow {
    /// The item of a group with one notice, which has a number in its inbox.
    pub fn new(notice: Notice, number: u64, at: Time) -> Self {
        let notification = NotificationId::of(&notice.category, &notice.group);
        let shown = key_of(&notice.category, &notice.key);
        let Notice { category, actor, subject, excerpt, link, .. } = notice;
        let actors = actor.map(|user| NotificationActor { user, times: 1 }).into_iter().collect();
        let (others, notices, from, is_read) = (0, 1, number, false);
        Self {
            notification,
            category,
            actors,
            others,
            notices,
            from,
            shown,
            subject,
            excerpt,
            link,
            at,
            is_read,
        }
    }

    /// The group with another notice, which is shown from now on.
    #[must_use]
    pub fn with(self, notice: Notice, at: Time) -> Self {
        let latest = Self::new(notice, self.from, at);
        let (mut actors, mut others) = (self.actors, self.others);
        if let Some(NotificationActor { user, .. }) = latest.actors.first().copied() {
            let known = actors.iter().position(|it| it.user == user).map(|it| actors.remove(it));
            actors.insert(0, NotificationActor { user, times: known.map_or(0, |it| it.times) + 1 });
        }
        if actors.len() > ACTORS_MAX {
            actors.pop();
            others += 1;
        }
        Self { actors, others, notices: self.notices + 1, ..latest }
    }

    /// The group without a notice, which had a number in its inbox. `None` if nothing is left.
    pub fn without(mut self, withdrawn: &Withdraw, number: u64) -> Option<Self> {
        // An actor who was hidden since has left with all notices.
        let has_left = withdrawn.actor.is_some_and(|it| self.others == 0 && !self.names(it));
        if number < self.from || has_left {
            return Some(self);
        }
        self.notices -= 1;
        if self.notices == 0 {
            return None;
        }
        if let Some(user) = withdrawn.actor {
            match self.actors.iter_mut().find(|it| it.user == user) {
                Some(actor) => actor.times -= 1,
                None => self.others = self.others.saturating_sub(1),
            }
            self.actors.retain(|it| it.times > 0);
        }
        if self.shown == key_of(&withdrawn.category, &withdrawn.key) {
            self.excerpt.clear();
            self.link = None;
        }
        Some(self)
    }

    /// The group with one fewer or one more of the actors that it only counts. `None` if `user` is not among these.
    fn recounted(self, user: UserId, is_suspended: bool) -> Option<Self> {
        let step = if is_suspended { -1 } else { 1 };
        let is_counted = (self.others > 0 || self.actors.len() == ACTORS_MAX) && !self.names(user);
        let others = self.others.checked_add_signed(step).filter(|_| is_counted)?;
        let notices = self.notices.checked_add_signed(step).filter(|it| *it > 0)?;
        Some(Self { others, notices, ..self })
    }

    /// The group with another excerpt for a notice, if it shows that one.
    pub(super) fn reworded(mut self, key: Id, excerpt: &str) -> Self {
        if self.quotes(key) {
            excerpt.clone_into(&mut self.excerpt);
        }
        self
    }

    /// Whether it shows the excerpt of a notice. That of a withdrawn one is empty.
    pub(super) fn quotes(&self, key: Id) -> bool {
        self.shown == key && !self.excerpt.is_empty()
    }

    /// The individually tracked actors, the latest first.
    pub(super) fn actors(&self) -> Vec<UserId> {
        self.actors.iter().map(|it| it.user).collect()
    }

    /// Whether a user is among the individually tracked actors.
    pub(super) fn names(&self, user: UserId) -> bool {
        self.actors.iter().any(|it| it.user == user)
    }

    /// The group without all that one of its actors has done. `None` if nothing is left.
    pub fn without_actor(mut self, user: UserId) -> Option<Self> {
        let at = self.actors.iter().position(|it| it.user == user);
        let Some(at) = at else { return Some(self) };
        self.notices = self.notices.saturating_sub(self.actors.remove(at).times);
        if self.notices == 0 {
            return None;
        }
        // The excerpt and the link belong to the latest actor.
        if at == 0 {
            self.excerpt.clear();
            self.link = None;
        }
        Some(self)
    }

    /// The notification as a list or a message shows it.
    pub fn line(&self) -> NotificationSummary {
        let named = self.actors.iter().take(NAMED_MAX).map(|it| it.user).collect::<Vec<_>>();
        let others = u32::try_from(self.actors.len() - named.len()).unwrap_or(u32::MAX);
        NotificationSummary {
            notification: self.notification,
            category: self.category.clone(),
            actors: named,
            others: self.others.saturating_add(others),
            subject: self.subject,
            excerpt: self.excerpt.clone(),
            link: self.link.clone(),
            at: self.at,
        }
    }
}

// Changes in the live channel and jobs of workers hold old copies of a notification. Both are rendered from the reply of
// `FindNotifications` instead, which follows edits of the quoted texts.

/// Most notifications that are kept only to be sent. Older ones are not tracked.
pub(super) const UNLISTED_MAX: usize = 200;

/// Notifications as they are now.
#[data]
#[derive(Default)]
pub struct CurrentNotifications {
    /// Those that still exist, at most 100.
    pub items: Vec<CurrentNotification>,
    /// Those that were never listed and are withdrawn, at most 100.
    pub withdrawn: Vec<NotificationId>,
    /// The categories that are sent but not listed, at most 64.
    pub unlisted: Vec<Category>,
}

impl CurrentNotifications {
    /// Whether the inbox has no record of a line that may still hold: older inboxes lack what they did not list.
    pub(super) fn is_untracked(&self, line: &NotificationSummary) -> bool {
        self.unlisted.contains(&line.category)
            && !self.withdrawn.contains(&line.notification)
            && !self.items.iter().any(|it| it.listed.line.notification == line.notification)
    }
}

/// A notification with the reference to its text.
#[data]
pub struct CurrentNotification {
    pub listed: ListedNotification,
    /// The comment of its latest actor that it quotes. Older notifications have none.
    pub comment: Option<PostId>,
}

/// One notice that is not listed.
#[data]
pub struct UnlistedItem {
    /// The group that it would be in.
    group: NotificationId,
    comment: Option<PostId>,
    pub(super) item: NotificationRow,
    /// A withdrawn one is kept without its text, so that waiting jobs leave it out.
    is_withdrawn: bool,
}

/// The comment that a notice quotes.
fn quoted_comment(notice: &Notice) -> Option<PostId> {
    (notice.category.as_str() == COMMENT).then(|| notice.key.parse().ok()).flatten()
}

/// Keeps a notice that is not listed, as a notification of its own: a group would never be read, and grow for ever.
fn add_unlisted(notice: Notice, number: u64, cx: &mut Cx<'_>) -> NotificationRow {
    let (group, comment) =
        (NotificationId::of(&notice.category, &notice.group), quoted_comment(&notice));
    let item =
        NotificationRow::new(Notice { group: notice.key.clone(), ..notice }, number, cx.now());
    let next = cx.scan_back::<Unlisted>(&u64::MAX, 1).first().map_or(0, |(last, _)| last + 1);
    cx.put::<Unlisted>(
        &next,
        &UnlistedItem { group, comment, item: item.clone(), is_withdrawn: false },
    );
    if let Some(oldest) = next.checked_sub(UNLISTED_MAX as u64) {
        cx.remove::<Unlisted>(&oldest);
    }
    item
}

/// Replaces each unlisted notification by its remainder, and sends the changes to the dispatcher.
fn amend_unlisted(cx: &mut Cx<'_>, left: impl Fn(&UnlistedItem) -> Option<NotificationRow>) {
    let rows = cx.scan_all::<Unlisted>(UNLISTED_MAX).into_iter();
    for (number, row) in rows.filter(|(_, it)| !it.is_withdrawn) {
        let (notification, left) = (row.item.notification, left(&row));
        let line = left.as_ref().map(NotificationRow::line);
        match left {
            Some(item) if item == row.item => continue,
            Some(item) => cx.put::<Unlisted>(&number, &UnlistedItem { item, ..row }),
            None => {
                let item = row.item.clone().reworded(row.item.shown, "");
                cx.put::<Unlisted>(&number, &UnlistedItem { item, is_withdrawn: true, ..row });
            }
        }
        cx.send(&DispatcherId(cx.key().0), &Amend { notification, line });
    }
}

/// Whether the owner of the inbox is not to see a user.
fn is_hidden(user: UserId, cx: &Context<'_, NotificationInbox>) -> bool {
    cx.get::<HiddenActors>(&user).is_some()
}

// Notifications by suspended and deleted accounts are left out when they are read, so they come back as they were.
//
// A large group only counts its oldest actors, so their services report a suspension with `MarkActor`.

/// Most actors that are checked at once. It covers a page of 30 full groups.
const CHECKED_MAX: usize = 2 * ASKED_MAX;

#[data]
pub struct ActorLists {
    /// The requested ones come first. At most [`ITEMS_MAX`].
    items: Vec<ActorList>,
}

#[data]
pub struct ActorList {
    notification: NotificationId,
    place: Id,
    /// The latest first, at most 64.
    actors: Vec<UserId>,
    is_read: bool,
    is_seen: bool,
}

/// Reports to the inbox of `reader` that the actor of a notice is suspended, or no longer is.
pub fn mark_actor<E: Entity>(
    reader: UserId,
    notice: Notice,
    is_suspended: bool,
    cx: &mut Context<'_, E>,
) {
    cx.send(&InboxId(reader), &MarkActor { notice: notice.withdrawn(), is_suspended });
}

/// Whether a group has ceased to count an actor, because of a suspension.
fn is_uncounted(
    actor: UserId,
    item: &NotificationRow,
    cx: &Context<'_, NotificationInbox>,
) -> bool {
    let mark = cx.get::<Keys>(&suspension_key(actor, item));
    mark.is_some_and(|it| !it.is_withdrawn && it.number >= item.from)
}

/// A suspension is remembered like a notice, once for all notices of its actor in a group.
fn suspension_key(actor: UserId, item: &NotificationRow) -> Id {
    digest(&["suspended", &item.notification.to_string(), &actor.to_string()])
}

/// The actors of the caller's notifications who have no profile.
pub(super) struct AbsentActors {
    lists: BTreeMap<NotificationId, ActorList>,
    absent: BTreeSet<UserId>,
}

impl AbsentActors {
    /// Checks some notifications and all unread ones. It finds none if the inbox does not answer.
    pub(super) async fn of(
        found: &[CurrentNotification],
        cx: &RequestContext,
    ) -> Result<Self, Problem> {
        let notifications = found.iter().map(|it| it.listed.line.notification).collect();
        let question = (InboxId(UserId(cx.account()?)), ListActors { notifications });
        let answer = cx.ask_reachable([question]).await?.pop().flatten();
        let lists = answer.map_or_else(Vec::new, |Ok(it)| it.items);
        // One actor with a profile keeps a notification, so mostly the latest one decides.
        let named = found.iter().flat_map(|it| &it.listed.line.actors);
        let latest = lists.iter().filter_map(|it| it.actors.first());
        let mut absent = without_profile(named.chain(latest).copied().collect(), cx).await?;
        let affected = lists.iter().filter(|it| it.actors.iter().any(|user| absent.contains(user)));
        // Groups that are shown also count their unnamed actors.
        let large = lists.iter().take(found.len()).filter(|it| it.actors.len() > NAMED_MAX);
        let more = affected.chain(large).flat_map(|it| &it.actors).copied().collect();
        absent.extend(without_profile(more, cx).await?);
        Ok(Self { lists: lists.into_iter().map(|it| (it.notification, it)).collect(), absent })
    }

    /// A notification without its absent actors. `None` if it has no others.
    pub(super) fn apply(&self, mut found: CurrentNotification) -> Option<CurrentNotification> {
        let line = &mut found.listed.line;
        let is_absent = |it: &UserId| self.absent.contains(it);
        let list = self.lists.get(&line.notification).filter(|it| it.actors.iter().any(is_absent));
        let Some(list) = list else { return Some(found) };
        let mut left: Vec<_> = list.actors.iter().copied().filter(|it| !is_absent(it)).collect();
        if line.actors.first() != Some(left.first()?) {
            (line.excerpt, line.link) = (String::new(), None);
        }
        let unnamed = |all: &[UserId]| all.iter().skip(NAMED_MAX).map(|_| 1).sum::<u32>();
        line.others = (line.others + unnamed(&left)).saturating_sub(unnamed(&list.actors));
        left.truncate(NAMED_MAX);
        line.actors = left;
        Some(found)
    }

    /// The counts without the notifications of absent actors, if there are such.
    pub(super) fn counts(&self) -> Option<InboxCounts> {
        let (mut counts, mut has_hidden) = (InboxCounts::default(), false);
        for list in self.lists.values().filter(|it| !it.is_read) {
            if !list.actors.is_empty() && list.actors.iter().all(|it| self.absent.contains(it)) {
                has_hidden = true;
            } else {
                counts.unread += 1;
                counts.unseen += u32::from(!list.is_seen);
            }
        }
        has_hidden.then_some(counts)
    }

    /// The cursor of the page behind a notification.
    pub(super) fn place(&self, found: &CurrentNotification) -> Option<Id> {
        self.lists.get(&found.listed.line.notification).map(|it| it.place)
    }
}

/// Checks the first [`CHECKED_MAX`] distinct users, through the read cache.
async fn without_profile(
    mut users: Vec<UserId>,
    cx: &RequestContext,
) -> Result<BTreeSet<UserId>, Problem> {
    let mut distinct = BTreeSet::new();
    users.retain(|it| distinct.insert(*it));
    users.truncate(CHECKED_MAX);
    let mut profiles = Vec::new();
    for batch in users.chunks(ASKED_MAX) {
        profiles.extend(cx.ask_many_recent(batch.iter().map(|it| (*it, Profile {}))).await?);
    }
    Ok(users.into_iter().zip(profiles).filter(|it| it.1.is_err()).map(|it| it.0).collect())
}

/// Notifications that one stranger keeps in a full inbox. Above that, the oldest of them falls out first.
pub const STRANGER_ITEMS_MAX: usize = 20;

/// Notifications that all strangers together keep in a full inbox. Above that, the oldest of them falls out first.
pub const STRANGERS_ITEMS_MAX: usize = ITEMS_MAX / 2;

/// A notification of strangers.
#[data]
#[derive(Copy)]
pub struct StrangerItem {
    /// Its only actor. A group of several is charged to none of them.
    actor: Option<UserId>,
}

/// Counts a notification with actors among those of strangers, until the dispatcher says otherwise.
fn mark(place: Id, item: &NotificationRow, cx: &mut Cx<'_>) {
    let actor = match item.line().actors[..] {
        [] => return,
        [only] => Some(only),
        _ => None,
    };
    cx.put::<StrangerItems>(&place, &StrangerItem { actor });
}

/// No longer counts a notification among those of strangers.
fn unmark(place: Id, cx: &mut Cx<'_>) {
    if cx.get::<StrangerItems>(&place).is_some() {
        cx.remove::<StrangerItems>(&place);
    }
}

/// The notification that falls out of a full inbox: the oldest of the stranger who has most, or of all strangers, if
/// they are above their share; else the oldest of all.
fn displaced(cx: &mut Cx<'_>) -> Option<(Id, NotificationRow)> {
    let rows = cx.scan_all::<StrangerItems>(ITEMS_MAX + 1);
    let mut by_actor = BTreeMap::<UserId, (usize, Id)>::new();
    for (place, actor) in rows.iter().filter_map(|(place, it)| Some((*place, it.actor?))) {
        by_actor.entry(actor).or_insert((0, place)).0 += 1;
    }
    let of_one = by_actor.into_values().max().filter(|(count, _)| *count > STRANGER_ITEMS_MAX);
    let of_all = rows.first().filter(|_| rows.len() > STRANGERS_ITEMS_MAX).map(|it| it.0);
    if let Some(place) = of_one.map(|it| it.1).or(of_all) {
        match cx.get::<Items>(&place) {
            Some(item) => return Some((place, item)),
            // Older data has marks of notifications that are gone.
            None => unmark(place, cx),
        }
    }
    cx.scan_all::<Items>(1).pop()
}
