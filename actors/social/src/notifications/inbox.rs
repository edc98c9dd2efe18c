//! Inbox entity: the notifications of one user, grouped, with unread counts.

use base::page::page;
use entity::registry::{self, Rows};
use entity::{Answer, Context, Entity, Handle, Id, Never, Stream, Table, data};

use crate::notifications::absent_actors::is_uncounted;
use crate::notifications::api::{
    Amend, ArchiveNotification, CHANGES_MAX, Category, Dispatch, DispatcherId, DropAll, Hide,
    ITEMS_MAX, InboxCounts, Inboxes, KEYS_MAX, Line, ListNotifications, ListedLine, MarkAllRead,
    MarkOpened, MarkRead, MarkSeen, NoteOpened, Notice, NoticeError, NotificationError,
    NotificationId, NotificationList, Notify, Withdraw,
};
use crate::notifications::copies::{
    QuotedComments, Unlisted, add_unlisted, amend_unlisted, quoted_comment,
};
use crate::notifications::hidden_actors::{HiddenActors, is_hidden};
use crate::notifications::item::{Item, key_of};
use crate::notifications::notice::excerpt;
use crate::notifications::strangers::{StrangerItems, displaced, mark, unmark};

type Cx<'a> = Context<'a, Inbox>;

/// The inbox of a user.
///
/// Items are kept by [places](Items), which rise: a notification moves to the end when something new comes into its
/// group. So what was seen and what was read are positions, and marking everything writes no rows.
#[data]
#[derive(Default)]
pub struct Inbox {
    /// Rows of [`Items`].
    items: u32,
    counts: InboxCounts,
    /// Everything up to this place was seen.
    seen_until: Id,
    /// Everything up to this place was read.
    pub(super) read_until: Id,
    /// Number of the latest key.
    keys: u64,
    /// What the user does not want here, at most 64.
    pub(super) hidden: Vec<Category>,
}

impl Entity for Inbox {
    type Kind = Inboxes;
    type Tables = (
        Rows<Items>,
        Rows<Places>,
        Rows<Keys>,
        Rows<KeyOrder>,
        registry::Items<Changes>,
        Rows<HiddenActors>,
        Rows<QuotedComments>,
        Rows<Unlisted>,
        Rows<StrangerItems>,
    );
}

/// Notifications by place: the latest has the largest.
pub enum Items {}

impl Table for Items {
    const NAME: &'static str = "items";
    const TAG: u8 = 1;
    type Key = Id;
    type Row = Item;
}

/// The position of each notification in [`Items`].
pub enum Places {}

impl Table for Places {
    const NAME: &'static str = "places";
    const TAG: u8 = 2;
    type Key = NotificationId;
    type Row = Id;
}

/// Digests of the keys of the notices received, for deduplication.
pub enum Keys {}

impl Table for Keys {
    const NAME: &'static str = "keys";
    const TAG: u8 = 3;
    type Key = Id;
    type Row = ToldKey;
}

/// A notice that the user was told.
#[data]
#[derive(Copy)]
pub struct ToldKey {
    /// Notices are numbered from 1.
    pub(super) number: u64,
    pub(super) is_withdrawn: bool,
}

/// Keys in the order in which they came.
pub enum KeyOrder {}

impl Table for KeyOrder {
    const NAME: &'static str = "key_order";
    const TAG: u8 = 4;
    type Key = u64;
    type Row = Id;
}

/// Stream of recent changes.
pub enum Changes {}

impl Stream for Changes {
    const NAME: &'static str = "changes";
    const TAG: u8 = 5;
    const ITEMS_MAX: u64 = CHANGES_MAX;
    type Item = InboxChange;
}

/// A change of an inbox.
#[data]
pub enum InboxChange {
    /// A notification is new, or has changed.
    Changed(ListedLine),
    /// A notification is gone.
    Archived(NotificationId),
    /// The counts have changed.
    Counts(InboxCounts),
}

impl Handle<Notify> for Inbox {
    fn handle(&mut self, notify: Notify, cx: &mut Cx<'_>) -> Result<(), NoticeError> {
        let mut notice = notify.notice;
        notice.check()?;
        let key = key_of(&notice.category, &notice.key);
        let told = cx.get::<Keys>(&key);
        // What users do themselves is no news to them.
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

        // What was taken back and comes again has been sent already.
        if told.is_none() {
            cx.send(&DispatcherId(cx.key().0), &Dispatch { line, urgency });
        }
        Ok(())
    }
}

impl Handle<Withdraw> for Inbox {
    fn handle(&mut self, withdraw: Withdraw, cx: &mut Cx<'_>) -> Result<(), Never> {
        let key = key_of(&withdraw.category, &withdraw.key);
        amend_unlisted(cx, |it| (it.item.shown != key).then(|| it.item.clone()));
        let group = NotificationId::of(&withdraw.category, &withdraw.group);
        let found = find(group, cx);
        let number = match (cx.get::<Keys>(&key), &found) {
            (Some(told), _) if !told.is_withdrawn => {
                cx.put::<Keys>(&key, &ToldKey { is_withdrawn: true, ..told });
                told.number
            }
            // A notification may outlive its key.
            (None, Some((_, item))) if item.quotes(key) => item.from,
            _ => return Ok(()),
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
        Ok(())
    }
}

impl Handle<MarkSeen> for Inbox {
    fn handle(&mut self, see: MarkSeen, cx: &mut Cx<'_>) -> Result<(), NotificationError> {
        let place = cx.get::<Places>(&see.until).ok_or(NotificationError::Unknown)?;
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
}

impl Handle<MarkRead> for Inbox {
    fn handle(&mut self, mark: MarkRead, cx: &mut Cx<'_>) -> Result<(), NotificationError> {
        let (place, item) = find(mark.notification, cx).ok_or(NotificationError::Unknown)?;
        self.read(place, item, cx);
        let (notification, line) = (mark.notification, None);
        cx.send(&DispatcherId(cx.key().0), &Amend { notification, line });
        Ok(())
    }
}

impl Handle<MarkAllRead> for Inbox {
    fn handle(&mut self, _: MarkAllRead, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.read_until = cx.id();
        self.counts = InboxCounts::default();
        self.report_counts(cx);
        cx.send(&DispatcherId(cx.key().0), &DropAll {});
        Ok(())
    }
}

impl Handle<ArchiveNotification> for Inbox {
    fn handle(
        &mut self,
        archive: ArchiveNotification,
        cx: &mut Cx<'_>,
    ) -> Result<(), NotificationError> {
        let notification = archive.notification;
        let (place, item) = find(notification, cx).ok_or(NotificationError::Unknown)?;
        self.remove(place, &item, cx);
        self.report_gone(notification, cx);
        cx.send(&DispatcherId(cx.key().0), &Amend { notification, line: None });
        Ok(())
    }
}

impl Handle<MarkOpened> for Inbox {
    fn handle(&mut self, mark: MarkOpened, cx: &mut Cx<'_>) -> Result<(), Never> {
        let notification = mark.notification;
        if let Some((place, item)) = find(notification, cx) {
            self.read(place, item, cx);
        }
        cx.send(&DispatcherId(cx.key().0), &NoteOpened { notification });
        Ok(())
    }
}

impl Handle<Hide> for Inbox {
    fn handle(&mut self, hide: Hide, _: &mut Cx<'_>) -> Result<(), Never> {
        self.hidden = hide.categories;
        Ok(())
    }
}

impl Answer<ListNotifications> for Inbox {
    fn answer(&self, asked: ListNotifications, cx: &Cx<'_>) -> Result<NotificationList, Never> {
        let items_max = asked.limit.items();
        let rows = cx.scan_back::<Items>(&asked.cursor.unwrap_or(Id::MAX), items_max + 1);
        let (rows, next) = page(rows, items_max);
        let items = rows.iter().map(|(place, item)| self.listed(*place, item)).collect();
        Ok(NotificationList { items, next, counts: self.counts })
    }
}

impl Inbox {
    /// Gives a notice its number, and remembers its key. The oldest one is forgotten if there are too many.
    pub(super) fn remember(&mut self, key: Id, told: Option<ToldKey>, cx: &mut Cx<'_>) -> u64 {
        if let Some(told) = told {
            cx.remove::<KeyOrder>(&told.number);
        }
        self.keys += 1;
        let number = self.keys;
        cx.put::<Keys>(&key, &ToldKey { number, is_withdrawn: false });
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
    fn list(&mut self, notice: Notice, number: u64, cx: &mut Cx<'_>) -> Line {
        let group = NotificationId::of(&notice.category, &notice.group);
        let (comment, mut is_kept) = (quoted_comment(&notice), false);
        let item = match find(group, cx) {
            Some((place, item)) => {
                // A stranger who joins the group of a followed user does not make it a stranger's.
                is_kept = cx.get::<StrangerItems>(&place).is_none() && !self.is_read(place, &item);
                self.remove(place, &item, cx);
                if self.is_read(place, &item) {
                    Item::new(notice, number, cx.now())
                } else {
                    item.with(notice, cx.now())
                }
            }
            None => Item::new(notice, number, cx.now()),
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

    fn add(&mut self, place: Id, item: &Item, cx: &mut Cx<'_>) {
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

    pub(super) fn remove(&mut self, place: Id, item: &Item, cx: &mut Cx<'_>) {
        cx.remove::<Items>(&place);
        cx.remove::<Places>(&item.notification);
        if cx.get::<QuotedComments>(&item.shown).is_some() {
            cx.remove::<QuotedComments>(&item.shown);
        }
        unmark(place, cx);
        self.items -= 1;
        self.uncount(place, item);
    }

    /// Replaces an item by what is left of it. Yields what is still to be sent.
    pub(super) fn leave(
        &mut self,
        place: Id,
        item: &Item,
        left: Option<Item>,
        cx: &mut Cx<'_>,
    ) -> Option<Line> {
        let Some(left) = left else {
            self.remove(place, item, cx);
            self.report_gone(item.notification, cx);
            return None;
        };
        cx.put::<Items>(&place, &left);
        self.report_changed(place, &left, cx);
        (!self.is_read(place, &left)).then_some(left.line())
    }

    fn read(&mut self, place: Id, mut item: Item, cx: &mut Cx<'_>) {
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
    fn uncount(&mut self, place: Id, item: &Item) {
        self.counts.unread -= u32::from(!self.is_read(place, item));
        self.counts.unseen -= u32::from(!self.is_seen(place, item));
    }

    pub(super) fn is_read(&self, place: Id, item: &Item) -> bool {
        item.is_read || place <= self.read_until
    }

    pub(super) fn is_seen(&self, place: Id, item: &Item) -> bool {
        self.is_read(place, item) || place <= self.seen_until
    }

    pub(super) fn listed(&self, place: Id, item: &Item) -> ListedLine {
        let (is_seen, is_read) = (self.is_seen(place, item), self.is_read(place, item));
        ListedLine { line: item.line(), is_seen, is_read }
    }

    fn report_changed(&self, place: Id, item: &Item, cx: &mut Cx<'_>) {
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
pub(super) fn find(notification: NotificationId, cx: &Cx<'_>) -> Option<(Id, Item)> {
    let place = cx.get::<Places>(&notification)?;
    Some((place, cx.get::<Items>(&place).expect("every place has an item")))
}
