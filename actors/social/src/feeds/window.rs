//! Window of a feed: the posts that were pushed lately, newest first.
//!
//! The stream of a feed is in the order of arrival, for clients that follow it. A page is in the order of
//! publishing, and a post can be late: its author's shard was without a leader, or its fan-out had much to do. So
//! the feed notes the time at every [`BLOCK_ITEMS`]th arrival. **A message is handled later than it was sent, by
//! the hybrid clock: whatever had arrived by then is older than that time.** Read backwards as far as such an
//! arrival, the stream has all pushed posts since.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::UserId;
use entity::limits::SCAN_ROWS_MAX;
use entity::{Context, Id, Offset, Table, Time};

use crate::feeds::api::{ITEMS_MAX, MeasureGaps};
use crate::feeds::feed::{Feed, FeedItem, Pushed, is_shown};
use crate::feeds::gaps;
use crate::posts::api::PostId;

/// Items between two arrivals whose time is noted. A page of ordinary size needs two or three such blocks.
const BLOCK_ITEMS: u64 = 32;

/// Most blocks read at once: as many as one scan may have rows.
const BLOCKS_MAX: usize = 31;

/// When items of the stream arrived, some of them.
pub enum Arrivals {}

impl Table for Arrivals {
    const NAME: &'static str = "arrivals";
    const TAG: u8 = 4;
    type Key = Offset;
    type Row = Time;
}

/// Notes the time at which an item arrived, if it is one of those that count, and has new gaps measured.
pub(super) fn note_arrival(offset: Offset, cx: &mut Context<'_, Feed>) {
    // Now and then: until a gap is measured it grows with each post, and pages ask its author for what the stream has.
    if offset.0 % BLOCK_ITEMS == 1 && gaps::has_unknown(cx) {
        cx.send(&cx.key(), &MeasureGaps {});
    }
    if !offset.0.is_multiple_of(BLOCK_ITEMS) {
        return;
    }
    cx.put::<Arrivals>(&offset, &cx.now());
    if let Some(outdated @ 1..) = offset.0.checked_sub(ITEMS_MAX + BLOCK_ITEMS) {
        cx.remove::<Arrivals>(&Offset(outdated));
    }
}

/// What was pushed.
#[derive(Debug)]
pub(super) struct Window {
    /// Posts that are shown, with their authors.
    pub(super) posts: BTreeMap<PostId, UserId>,
    /// These are all that were pushed and are as new as this one or newer.
    pub(super) since: PostId,
}

impl Window {
    /// Reads the posts older than `before`: the newest `count` at least, if there are as many.
    pub(super) fn read(before: PostId, count: usize, view: &Context<'_, Feed>) -> Self {
        let last = view.last::<Pushed>();
        let end = end(last, view);
        if before <= end {
            return Self { posts: BTreeMap::new(), since: end };
        }
        let mut reading = WindowScan::new(before, last);
        let mut blocks = 1;
        loop {
            let arrivals = view.scan_back::<Arrivals>(&reading.unread, blocks);
            let oldest = arrivals.into_iter().rfind(|(offset, _)| is_whole(*offset, last));
            let since = oldest.as_ref().map_or(end, |(_, time)| published_before(*time));
            match oldest {
                Some((offset, _)) => reading.read_to(offset, view),
                None if end == PostId::MIN => reading.read_to(Offset(0), view),
                None => {}
            }
            if oldest.is_none() || reading.posts.range(since..).count() >= count {
                return Self { posts: reading.posts.split_off(&since), since };
            }
            blocks = (2 * blocks).min(BLOCKS_MAX);
        }
    }
}

/// How far the stream has been read backwards.
#[derive(Debug)]
struct WindowScan {
    /// Only posts older than this one are wanted.
    before: PostId,
    /// Items up to this one have not been read.
    unread: Offset,
    posts: BTreeMap<PostId, UserId>,
    /// Posts whose withdrawal was read: it stands behind them in the stream.
    withdrawn: BTreeSet<PostId>,
    /// Whether the posts of an author are shown.
    authors: BTreeMap<UserId, bool>,
}

impl WindowScan {
    fn new(before: PostId, unread: Offset) -> Self {
        let (posts, withdrawn, authors) = (BTreeMap::new(), BTreeSet::new(), BTreeMap::new());
        Self { before, unread, posts, withdrawn, authors }
    }

    /// Reads the items behind `until`.
    fn read_to(&mut self, until: Offset, view: &Context<'_, Feed>) {
        while until < self.unread {
            let behind = Offset(self.unread.0 + 1);
            let count = usize::try_from(self.unread.0 - until.0).unwrap_or(usize::MAX);
            let count = count.min(SCAN_ROWS_MAX);
            for (_, item) in view.read_back::<Pushed>(behind, count) {
                self.take(&item, view);
            }
            self.unread = Offset(self.unread.0 - count as u64);
        }
    }

    fn take(&mut self, item: &FeedItem, view: &Context<'_, Feed>) {
        match *item {
            FeedItem::Withdrawn { post, .. } => {
                self.withdrawn.insert(post);
            }
            FeedItem::Edited { .. } => {}
            FeedItem::Post { author, post, .. } => {
                let is_wanted = post < self.before && !self.withdrawn.contains(&post);
                let shown = || is_shown(author, view);
                if is_wanted && *self.authors.entry(author).or_insert_with(shown) {
                    self.posts.insert(post, author);
                }
            }
        }
    }
}

/// All that was pushed and is as new as this post or newer is still there. [`PostId::MIN`] when nothing was ever
/// dropped.
fn end(last: Offset, view: &Context<'_, Feed>) -> PostId {
    let Some(dropped @ 1..) = last.0.checked_sub(ITEMS_MAX) else { return PostId::MIN };
    let oldest = view.scan::<Arrivals>(&Offset(dropped), 1).pop();
    oldest.map_or(PostId::MAX, |(_, time)| published_before(time))
}

/// Whether everything that arrived behind an item is still there.
fn is_whole(offset: Offset, last: Offset) -> bool {
    last.0 <= offset.0 + ITEMS_MAX
}

/// Every post that had arrived at this time is older than this one.
fn published_before(time: Time) -> PostId {
    PostId(Id::of_record(time, 0, 0))
}
