//! Inbox entity: keeps notifications in step with the texts that they quote, and finds their current state.
//!
//! Changes in the live channel and jobs of workers hold old copies of a notification. Both are shown from what
//! [`FindNotifications`] answers instead.

use std::collections::BTreeSet;

use entity::{Answer, Context, Handle, Id, Never, Table, data};

use crate::notifications::api::{
    Amend, Category, DispatcherId, Line, ListedLine, Notice, NotificationId, excerpt,
};
use crate::notifications::inbox::{Inbox, find};
use crate::notifications::item::{Item, key_of};
use crate::posts::api::PostId;

type Cx<'a> = Context<'a, Inbox>;

/// Category of comments. The subject of such a notice is the answered post, and its key is the id of the comment.
pub const COMMENT: &str = "comment";

/// Most notifications that are kept only to be sent. Older ones are not tracked.
pub(super) const UNLISTED_MAX: usize = 200;

/// Replaces the excerpt of a notice whose text was edited, if a notification shows it. Nothing is sent again.
#[data]
pub struct Reword {
    /// The category of the notice.
    pub category: Category,
    /// Its key: at most 200 bytes.
    pub key: String,
    /// Its group: at most 200 bytes.
    pub group: String,
    /// The beginning of the new text: the first 200 characters are kept.
    pub excerpt: String,
}

/// Removes whole groups, because what they concern is deleted or closed to the user. Unknown ones are skipped.
#[data]
pub struct WithdrawGroups {
    /// The groups, at most 10.
    pub groups: Vec<NotificationId>,
}

/// Asks for the current state of notifications.
#[data]
pub struct FindNotifications {
    /// Which ones, at most 100.
    pub notifications: Vec<NotificationId>,
}

/// Notifications as they are now.
#[data]
#[derive(Default)]
pub struct FoundNotifications {
    /// Those that still exist, at most 100.
    pub items: Vec<FoundLine>,
    /// Those that were never listed and are withdrawn, at most 100.
    pub withdrawn: Vec<NotificationId>,
    /// The categories that are sent but not listed, at most 64.
    pub unlisted: Vec<Category>,
}

impl FoundNotifications {
    /// Whether the inbox has no record of a line that may still hold: older inboxes lack what they did not list.
    pub(super) fn is_untracked(&self, line: &Line) -> bool {
        self.unlisted.contains(&line.category)
            && !self.withdrawn.contains(&line.notification)
            && !self.items.iter().any(|it| it.listed.line.notification == line.notification)
    }
}

/// A notification with the reference to its text.
#[data]
pub struct FoundLine {
    /// The notification.
    pub listed: ListedLine,
    /// The comment of its latest actor that it quotes. Older notifications have none.
    pub comment: Option<PostId>,
}

/// The comments that notifications quote, by the key of the notice that is shown.
pub enum QuotedComments {}

impl Table for QuotedComments {
    const NAME: &'static str = "quoted_comments";
    const TAG: u8 = 7;
    type Key = Id;
    type Row = PostId;
}

/// Notifications of categories that the user wants sent but not listed, numbered in order of arrival.
pub enum Unlisted {}

impl Table for Unlisted {
    const NAME: &'static str = "unlisted";
    const TAG: u8 = 8;
    type Key = u64;
    type Row = UnlistedItem;
}

/// One notice that is not listed.
#[data]
pub struct UnlistedItem {
    /// The group that it would be in.
    group: NotificationId,
    comment: Option<PostId>,
    pub(super) item: Item,
    /// A withdrawn one is kept without its text, so that waiting jobs leave it out.
    is_withdrawn: bool,
}

impl Handle<Reword> for Inbox {
    fn handle(&mut self, reword: Reword, cx: &mut Cx<'_>) -> Result<(), Never> {
        let (key, text) = (key_of(&reword.category, &reword.key), excerpt(&reword.excerpt));
        amend_unlisted(cx, |it| Some(it.item.clone().reworded(key, &text)));
        let notification = NotificationId::of(&reword.category, &reword.group);
        let Some((place, item)) = find(notification, cx) else { return Ok(()) };

        let reworded = item.clone().reworded(key, &text);
        if reworded != item {
            let line = self.leave(place, &item, Some(reworded), cx);
            cx.send(&DispatcherId(cx.key().0), &Amend { notification, line });
        }
        Ok(())
    }
}

impl Handle<WithdrawGroups> for Inbox {
    fn handle(&mut self, withdraw: WithdrawGroups, cx: &mut Cx<'_>) -> Result<(), Never> {
        amend_unlisted(cx, |it| (!withdraw.groups.contains(&it.group)).then(|| it.item.clone()));
        for notification in withdraw.groups {
            if let Some((place, item)) = find(notification, cx) {
                let line = self.leave(place, &item, None, cx);
                cx.send(&DispatcherId(cx.key().0), &Amend { notification, line });
            }
        }
        Ok(())
    }
}

impl Answer<FindNotifications> for Inbox {
    fn answer(&self, asked: FindNotifications, cx: &Cx<'_>) -> Result<FoundNotifications, Never> {
        let (mut items, mut missing) = (Vec::new(), BTreeSet::new());
        for notification in asked.notifications {
            match find(notification, cx) {
                Some((place, item)) => items.push(FoundLine {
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
                let listed = ListedLine { line: item.line(), is_seen: false, is_read: false };
                items.push(FoundLine { listed, comment });
            }
        }
        Ok(FoundNotifications { items, withdrawn, unlisted: self.hidden.clone() })
    }
}

/// The comment that a notice quotes.
pub(super) fn quoted_comment(notice: &Notice) -> Option<PostId> {
    (notice.category.as_str() == COMMENT).then(|| notice.key.parse().ok()).flatten()
}

/// Keeps a notice that is not listed, as a notification of its own: a group would never be read, and grow for ever.
pub(super) fn add_unlisted(notice: Notice, number: u64, cx: &mut Cx<'_>) -> Item {
    let (group, comment) =
        (NotificationId::of(&notice.category, &notice.group), quoted_comment(&notice));
    let item = Item::new(Notice { group: notice.key.clone(), ..notice }, number, cx.now());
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

/// Replaces each notification that is not listed by what is left of it, and tells the dispatcher of changes.
pub(super) fn amend_unlisted(cx: &mut Cx<'_>, left: impl Fn(&UnlistedItem) -> Option<Item>) {
    let rows = cx.scan_all::<Unlisted>(UNLISTED_MAX).into_iter();
    for (number, row) in rows.filter(|(_, it)| !it.is_withdrawn) {
        let (notification, left) = (row.item.notification, left(&row));
        let line = left.as_ref().map(Item::line);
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
