//! Feed entity: ids of posts for one user.

use std::iter;

use base::accounts::api::UserId;
use entity::registry::{Items, Rows};
use entity::{Answer, Context, Entity, Handle, Never, Offset, Stream, Table, data};

use crate::feeds::api::{
    AuthorPulled, Deliver, DeliverEdit, DeliverShare, EXAMINED_MAX, FeedEntry, FeedId, FeedPage,
    Feeds, ITEMS_MAX, Page, Withdraw,
};
use crate::feeds::gaps::{self, GapEnds, Gaps, TakenIn};
use crate::feeds::hidden::{HiddenAuthors, is_hidden};
use crate::feeds::old_layouts::{FeedItemV1, FeedV1};
use crate::feeds::window::{Arrivals, note_arrival};
use crate::posts::api::PostId;

/// Items read at once: mostly a page is full after the first of them.
const READ_ITEMS: usize = 101;

/// Most edits among the latest [`READ_ITEMS`] items of the public feed.
const PUBLIC_EDITS_MAX: usize = 75;

/// A feed. Nearly all of it is in its tables.
#[data(version = 2, previous = FeedV1)]
#[derive(Default)]
pub struct Feed {
    /// Whether there are [`HiddenAuthors`]: others' deliveries need not look. Older heads lack it, so what
    /// hidden authors push may reach the channel; pages leave it out all the same.
    pub(super) has_hidden: bool,
}

impl Entity for Feed {
    const INSPECTION: entity::Inspection = entity::Inspection::Restricted;
    type Kind = Feeds;
    type Tables = (
        Items<Pushed>,
        Rows<FollowedAuthors>,
        Rows<PulledFrom>,
        Rows<Arrivals>,
        Rows<Gaps>,
        Rows<GapEnds>,
        Rows<TakenIn>,
        Rows<HiddenAuthors>,
    );
}

/// What was pushed, whether it is shown or not.
pub enum Pushed {}

impl Stream for Pushed {
    const NAME: &'static str = "pushed";
    const TAG: u8 = 1;
    const ITEMS_MAX: u64 = ITEMS_MAX;
    type Item = FeedItem;
}

/// What was pushed.
#[data(version = 2, previous = FeedItemV1)]
pub enum FeedItem {
    /// A followed user has published a post.
    Post {
        /// Who.
        author: UserId,
        /// Which post.
        post: PostId,
        /// Its text, for those who are there when it comes. No feed keeps it.
        body: Option<String>,
    },
    /// Its author has deleted a post that was pushed before.
    Withdrawn {
        /// Who.
        author: UserId,
        /// Which post.
        post: PostId,
    },
    /// Its author has edited a post. Since release 5.
    Edited {
        /// Who.
        author: UserId,
        /// Which post.
        post: PostId,
    },
}

/// Whose items are shown.
pub enum FollowedAuthors {}

impl Table for FollowedAuthors {
    const NAME: &'static str = "followed_authors";
    const TAG: u8 = 2;
    type Key = UserId;
    type Row = ();
}

/// Who has posts to pull, followed or not. Authors never cease to: what is known of them need not be
/// forgotten when they are unfollowed, so no order of messages can lose it.
pub enum PulledFrom {}

impl Table for PulledFrom {
    const NAME: &'static str = "pulled_from";
    const TAG: u8 = 3;
    type Key = UserId;
    type Row = ();
}

impl Handle<Deliver> for Feed {
    fn handle(&mut self, deliver: Deliver, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Deliver { author, post, body } = deliver;
        if self.hides(author, cx) {
            return Ok(());
        }

        let item = |body| FeedItem::Post { author, post, body };
        let offset = cx.append_enriched::<Pushed>(&item(None), &item(body));
        note_arrival(offset, cx);
        Ok(())
    }
}

impl Handle<DeliverShare> for Feed {
    fn handle(&mut self, deliver: DeliverShare, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let DeliverShare { author, post, of } = deliver;
        if self.hides(author, cx) {
            return Ok(());
        }

        // Pages leave it out as long as its author is hidden, and have it afterwards.
        let item = FeedItem::Post { author, post, body: None };
        let is_shown = !self.hides(of, cx);
        let told = if is_shown { item.clone() } else { FeedItem::Withdrawn { author, post } };
        let offset = cx.append_enriched::<Pushed>(&item, &told);
        note_arrival(offset, cx);
        Ok(())
    }
}

impl Handle<Withdraw> for Feed {
    fn handle(&mut self, withdraw: Withdraw, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Withdraw { author, post } = withdraw;
        let offset = cx.append::<Pushed>(&FeedItem::Withdrawn { author, post });
        note_arrival(offset, cx);
        Ok(())
    }
}

impl Handle<DeliverEdit> for Feed {
    fn handle(&mut self, edit: DeliverEdit, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let DeliverEdit { author, post } = edit;
        if !self.hides(author, cx) && has_room_for_edit(cx) {
            let offset = cx.append::<Pushed>(&FeedItem::Edited { author, post });
            note_arrival(offset, cx);
        }
        Ok(())
    }
}

impl Handle<AuthorPulled> for Feed {
    fn handle(&mut self, told: AuthorPulled, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<PulledFrom>(&told.author, &());
        gaps::open(told.author, cx);
        Ok(())
    }
}

impl Answer<Page> for Feed {
    fn answer(&self, wanted: Page, view: &Context<'_, Self>) -> Result<FeedPage, Never> {
        let mut before = wanted.before.unwrap_or(Offset::MAX);
        let mut items = Vec::new();
        let mut pushed = newest_first(before, view).peekable();
        for (offset, item) in pushed.by_ref().take(EXAMINED_MAX) {
            before = offset;
            let post = item.post(offset);
            items.extend(post.filter(|it| is_shown(it.author, view)));
            if items.len() == wanted.limit.items() {
                break;
            }
        }
        let next = pushed.peek().map(|_| before);
        Ok(FeedPage { items, next })
    }
}

impl Feed {
    /// Whether the user is not to see an author. Costs nothing while nobody is hidden.
    fn hides(&self, author: UserId, view: &Context<'_, Self>) -> bool {
        self.has_hidden && is_hidden(author, view)
    }
}

impl FeedItem {
    /// The post that was pushed. One that was withdrawn later is passed over when it is looked up.
    fn post(self, offset: Offset) -> Option<FeedEntry> {
        match self {
            Self::Post { author, post, .. } => Some(FeedEntry { offset, author, post }),
            Self::Withdrawn { .. } | Self::Edited { .. } => None,
        }
    }
}

/// Whether the feed takes another edit. The public feed has only the posts of its stream, so edits must not displace them
/// all. A user's feed gets older posts from their authors.
fn has_room_for_edit(view: &Context<'_, Feed>) -> bool {
    if view.key() != FeedId::PUBLIC {
        return true;
    }
    let latest = view.read_back::<Pushed>(Offset::MAX, READ_ITEMS);
    latest.iter().filter(|it| matches!(it.1, FeedItem::Edited { .. })).count() < PUBLIC_EDITS_MAX
}

/// Reads items backwards, in steps of [`READ_ITEMS`], only as far as they are taken.
fn newest_first(
    mut before: Offset,
    view: &Context<'_, Feed>,
) -> impl Iterator<Item = (Offset, FeedItem)> {
    let steps = iter::from_fn(move || {
        let items = view.read_back::<Pushed>(before, READ_ITEMS);
        before = items.last()?.0;
        Some(items)
    });
    steps.flatten()
}

/// Whether an author's items are shown. The user's own always are, and everyone's in the public feed.
pub(super) fn is_shown(author: UserId, view: &Context<'_, Feed>) -> bool {
    let feed = view.key();
    author == feed.0 || feed == FeedId::PUBLIC || is_followed(author, view)
}

pub(super) fn is_followed(author: UserId, view: &Context<'_, Feed>) -> bool {
    view.get::<FollowedAuthors>(&author).is_some()
}
