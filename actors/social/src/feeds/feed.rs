//! Feed entity: ids of posts for one user.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use base::accounts::api::UserId;
use base::closing::go_on;
use base::page::PageLimit;
use entity::Gather;
use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;
use entity::operation::ASKED_MAX;

use crate::feeds::old_layouts::{DeliverV1, FeedItemV1, FeedV1};
use crate::posts::api::{AuthorId, MeasureGap, PostId};

/// Names a user as the owner of a feed. Lives where the user's account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct FeedId(pub UserId);

impl FeedId {
    /// The public feed: no user has this id, and every post comes into it.
    pub const PUBLIC: Self = Self(UserId::MIN);
}

entity::key! { FeedId(UserId) }

/// Most items that a feed keeps: people do not read on for longer than that.
pub const ITEMS_MAX: u64 = 4_096;

/// Most items that one [`Page`] examines. Items of authors who were unfollowed are skipped, and a page must not become
/// a scan of the whole feed because of them.
pub const EXAMINED_MAX: usize = 1_000;

/// Most authors in one answer to [`Newest`] or [`Sources`]: as many as can be queried at once.
pub const SOURCES_MAX: usize = ASKED_MAX;

/// Longest text that goes to feeds with its post, in bytes: what one command may send holds it once for every
/// follower whom an author delivers to itself.
pub const BODY_DELIVERED_MAX: usize = 1_000;

/// Puts a post into the feed. Two deliveries are two items: links deliver exactly once.
#[data(json, version = 2, previous = DeliverV1)]
pub struct Deliver {
    /// Who published it.
    pub author: UserId,
    /// Which post.
    pub post: PostId,
    /// Its text, at most [`BODY_DELIVERED_MAX`] bytes: connected followers see the post without a query to the
    /// author. None if it is longer, or comes through the fan-out.
    pub body: Option<String>,
}

impl Gather for MeasureGaps {
    fn gather(&mut self, _: Self) {}
}

/// Asks for the newest posts of a page of the home feed, and for the authors who may have more of them.
#[data(json)]
pub struct Newest {
    /// The page begins with the first post older than this one.
    pub before: PostId,
    /// Ignored. Nodes of release 4 send this layout.
    pub item: Option<Offset>,
    /// Most posts wanted.
    #[serde(default)]
    pub limit: PageLimit,
}

/// The part of a page that the feed has itself, and the authors to query for the rest.
#[data(version = 2)]
pub struct NewestPosts {
    /// The page begins with the first post older than this one.
    pub before: PostId,
    /// The page is complete back to this post, from `posts` and the posts of `sources`.
    pub since: PostId,
    /// Newest first, one more than wanted at most.
    pub posts: Vec<FeedPost>,
    /// Authors whose posts the feed may lack.
    pub sources: SourceList,
    /// The newest post to take from each source that pushes the later ones, at most [`SOURCES_MAX`].
    pub ends: Vec<FeedPost>,
    /// Whether [`MeasureGaps`] has a gap to measure.
    pub is_unmeasured: bool,
}

#[data]
#[derive(Copy)]
pub struct FeedPost {
    pub author: UserId,
    pub post: PostId,
}

/// Authors whose posts must be queried.
#[data]
pub struct SourceList {
    /// At most [`SOURCES_MAX`].
    pub authors: Vec<UserId>,
    /// The cursor of the next page.
    pub next: Option<UserId>,
}

#[data]
pub struct FeedPage {
    /// Newest first, at most as many as wanted.
    pub items: Vec<FeedEntry>,
    /// The cursor of the next page.
    pub next: Option<Offset>,
}

#[data]
#[derive(Copy)]
pub struct FeedEntry {
    pub offset: Offset,
    pub author: UserId,
    pub post: PostId,
}

/// Most rows of each table removed by one command.
const PAGE: usize = 250;

/// Items read at once: mostly a page is full after the first of them.
const READ_ITEMS: usize = 101;

/// Most edits among the latest [`READ_ITEMS`] items of the public feed.
const PUBLIC_EDITS_MAX: usize = 75;

/// A feed. Nearly all of it is in its tables.
#[data(json, version = 2, previous = FeedV1)]
#[derive(Default)]
pub struct Feed {
    /// Whether there are [`HiddenAuthors`]: others' deliveries need not look. Older heads lack it, so what
    /// hidden authors push may reach the channel; pages leave it out all the same.
    has_hidden: bool,
}

streams! {
    /// The pushed items, shown or not.
    1: pub Pushed "pushed": [FeedItem; ITEMS_MAX];
}

/// An item of the stream of a feed.
#[data(version = 2, previous = FeedItemV1)]
pub enum FeedItem {
    /// A followed user has published a post.
    Post {
        author: UserId,
        post: PostId,
        /// Its text, for live subscribers. No feed stores it.
        body: Option<String>,
    },
    /// Its author has deleted a post that was pushed before.
    Withdrawn { author: UserId, post: PostId },
    /// Its author has edited a post. Since release 5.
    Edited { author: UserId, post: PostId },
}

tables! {
    /// The authors whose items are shown.
    2: pub FollowedAuthors "followed_authors": UserId => ();
    /// Authors with posts to pull, followed or not. Authors never cease to: what is known of them need not be
    /// forgotten when they are unfollowed, so no order of messages can lose it.
    3: pub PulledFrom "pulled_from": UserId => ();
    /// The arrival time of every 32nd item of the stream.
    4: pub Arrivals "arrivals": Offset => Time;
    /// Gaps of the followed authors.
    5: pub Gaps "gaps": UserId => FeedGap;
    /// The gaps by their ends: a page queries the authors whose gaps reach into it. Those without a post are not here.
    6: pub GapEnds "gap_ends": (PostId, UserId) => ();
    /// Up to which author the follows of an earlier release, which have no gaps, have been taken in.
    7: pub TakenIn "taken_in": () => UserId;
    /// Authors who are hidden from this feed.
    8: pub HiddenAuthors "hidden_authors": UserId => HiddenAuthor;
}

#[actor(
    "feeds.feed", key = FeedId, id = 30, tables(FollowedAuthors, PulledFrom, Arrivals, Gaps,
    GapEnds, TakenIn, HiddenAuthors), streams(Pushed), inspection = Restricted
)]
impl Feed {
    #[command(1)]
    fn deliver(&mut self, deliver: Deliver, cx: &mut Context) {
        let Deliver { author, post, body } = deliver;
        if self.hides(author, cx) {
            return;
        }

        let item = |body| FeedItem::Post { author, post, body };
        let offset = cx.append_enriched::<Pushed>(&item(None), &item(body));
        note_arrival(offset, cx);
    }

    /// Puts a post into the feed that its author shares: under the id of the share, which leads to the post.
    #[command(10, json)]
    fn deliver_share(
        &mut self,
        cx: &mut Context,
        /// Who shares it.
        author: UserId,
        /// The id of the share.
        post: PostId,
        /// The author of the shared post. Connected clients do not get the share if that author is hidden from the user.
        of: UserId,
    ) {
        if self.hides(author, cx) {
            return;
        }

        // Pages leave it out as long as its author is hidden, and have it afterwards.
        let item = FeedItem::Post { author, post, body: None };
        let is_shown = !self.hides(of, cx);
        let told = if is_shown { item.clone() } else { FeedItem::Withdrawn { author, post } };
        let offset = cx.append_enriched::<Pushed>(&item, &told);
        note_arrival(offset, cx);
    }

    /// Tells the connected clients of the feed that a post which was delivered is deleted. A repeat tells it again.
    #[command(5, json)]
    fn withdraw(
        &mut self,
        cx: &mut Context,
        /// Who published it.
        author: UserId,
        /// Which post.
        post: PostId,
    ) {
        let offset = cx.append::<Pushed>(&FeedItem::Withdrawn { author, post });
        note_arrival(offset, cx);
    }

    /// Tells the connected clients of the feed that a post was edited.
    #[command(12)]
    #[data(json, release = 5)]
    fn deliver_edit(
        &mut self,
        cx: &mut Context,
        /// Who published it.
        author: UserId,
        /// Which post.
        post: PostId,
    ) {
        if !self.hides(author, cx) && has_room_for_edit(cx) {
            let offset = cx.append::<Pushed>(&FeedItem::Edited { author, post });
            note_arrival(offset, cx);
        }
    }

    /// Tells that an author has posts which are not pushed. A repeat changes nothing.
    ///
    /// It counts only while the author is followed, but is kept in any case: it comes from the author,
    /// and may overtake the [`AuthorFollowed`] that comes from the follower.
    #[command(4, json)]
    fn author_pulled(
        &mut self,
        cx: &mut Context,
        /// Which author.
        author: UserId,
    ) {
        cx.put::<PulledFrom>(&author, &());
        mark_pulled(author, cx);
    }

    /// Asks for what was pushed, newest first: items of authors who are followed now, and the user's own.
    #[query(1, json)]
    fn page(
        &self,
        cx: &Context,
        /// Begins with the first item before this one, with the newest when not given.
        before: Option<Offset>,
        /// Most items wanted. There may be fewer although more follow: see [`EXAMINED_MAX`].
        #[serde(default)]
        limit: PageLimit,
    ) -> FeedPage {
        let mut before = before.unwrap_or(Offset::MAX);
        let mut items = Vec::new();
        let mut pushed = newest_first(before, cx).peekable();
        for (offset, item) in pushed.by_ref().take(EXAMINED_MAX) {
            before = offset;
            let post = item.post(offset);
            items.extend(post.filter(|it| is_shown(it.author, cx)));
            if items.len() == limit.items() {
                break;
            }
        }
        let next = pushed.peek().map(|_| before);
        FeedPage { items, next }
    }

    /// Asks the authors of whom nothing is known how far their gaps reach. Pages send it while there are such authors; a
    /// repeat asks no author twice.
    #[command(6, json)]
    fn measure_gaps(&mut self, cx: &mut Context) {
        let has_taken_all_in = take_in(cx);
        let has_asked_all = ask_for_gaps(cx);
        if !has_taken_all_in || !has_asked_all {
            cx.send(&cx.key(), &MeasureGaps {});
        }
    }

    /// Tells up to which post the stream may lack those of an author: all later ones are pushed.
    #[command(7, json)]
    fn gap_measured(
        &mut self,
        cx: &mut Context,
        /// Which author.
        author: UserId,
        /// When the author was asked.
        asked: Time,
        /// The newest post of that time, [`PostId::MIN`] when there was none. None when the author does not know the
        /// follower, or could not answer: it is to be asked again.
        newest: Option<PostId>,
    ) {
        if cx.get::<Gaps>(&author) == Some(FeedGap::Asked { at: asked }) {
            set_gap(
                author,
                Some(newest.map_or(FeedGap::Unknown, |post| FeedGap::Until { post })),
                cx,
            );
        }
    }

    /// Tells that the user follows an author: items of theirs are shown. A repeat changes nothing.
    #[command(2, json)]
    fn author_followed(
        &mut self,
        cx: &mut Context,
        /// Whom.
        author: UserId,
    ) {
        if is_hidden(author, cx) {
            let is_followed = !probe::mutant!(HiddenFollowLost);
            cx.put::<HiddenAuthors>(&author, &HiddenAuthor { is_followed });
        } else {
            add_author(author, cx);
        }
    }

    /// Tells that the user does not follow an author any more: items of theirs are passed over. A repeat
    /// changes nothing.
    #[command(3, json)]
    fn author_unfollowed(
        &mut self,
        cx: &mut Context,
        /// Whom.
        author: UserId,
    ) {
        if is_hidden(author, cx) {
            cx.put::<HiddenAuthors>(&author, &HiddenAuthor { is_followed: false });
        }
        remove_author(author, cx);
    }

    /// Tells that the user is not to see an author: no items of theirs come into the feed, whether they are followed or not.
    /// A repeat changes nothing.
    #[command(8, json)]
    fn author_hidden(
        &mut self,
        cx: &mut Context,
        /// Whom.
        author: UserId,
    ) {
        if !is_hidden(author, cx) {
            let is_followed = is_followed(author, cx);
            cx.put::<HiddenAuthors>(&author, &HiddenAuthor { is_followed });
            remove_author(author, cx);
        }
        self.has_hidden = true;
    }

    /// Tells that the user is to see an author again, with all that they have published meanwhile, if they are followed. A
    /// repeat changes nothing.
    #[command(9, json)]
    fn author_shown(
        &mut self,
        cx: &mut Context,
        /// Whom.
        author: UserId,
    ) {
        let Some(hidden) = cx.get::<HiddenAuthors>(&author) else { return };
        cx.remove::<HiddenAuthors>(&author);
        self.has_hidden = !cx.scan_all::<HiddenAuthors>(1).is_empty();
        if hidden.is_followed {
            add_author(author, cx);
        }
    }

    #[query(3)]
    fn newest(&self, wanted: Newest, cx: &Context) -> NewestPosts {
        let before = wanted.before;
        // The extra post shows whether this page is the last.
        let count = wanted.limit.items() + 1;
        let FeedWindow { posts, since } = FeedWindow::read(before, count, cx);
        let has_old_follows = has_old_follows(cx);
        let mut reach = FeedPageBounds { before, count, since, newest: BTreeSet::new() };
        let reaching = if before <= since {
            // The feed has no data from before its window.
            reach.since = PostId::MIN;
            None
        } else {
            posts.keys().rev().take(count).for_each(|post| reach.take(*post));
            (!has_old_follows).then(|| reach.gaps(cx)).flatten()
        };
        let end = |&(end, author): &(PostId, UserId)| {
            Some(FeedPost { author, post: newest_taken(end, author, cx)? })
        };
        let ends = reaching.iter().flatten().filter_map(end).collect();
        let authors = reaching.map(|it| it.into_iter().map(|(_, author)| author).collect());
        let sources = authors.map(|authors| SourceList { authors, next: None });
        let posts = posts.range(reach.since..).rev().take(count);
        NewestPosts {
            before,
            since: reach.since,
            posts: posts.map(|(post, author)| FeedPost { author: *author, post: *post }).collect(),
            sources: sources.unwrap_or_else(|| everyone(None, cx)),
            ends,
            is_unmeasured: has_old_follows || has_unknown(cx),
        }
    }

    /// Asks for further sources of a page: see [`SourceList::next`].
    #[query(4, json)]
    fn sources(
        &self,
        cx: &Context,
        /// The list starts after this author.
        after: UserId,
    ) -> SourceList {
        everyone(Some(after), cx)
    }

    /// Forgets all authors and posts, page by page, because the account was deleted.
    #[command(11, frees_space, json)]
    fn forget_authors(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were in flight during the first.
        is_last: bool,
    ) {
        let followed = cx.scan_all::<FollowedAuthors>(PAGE);
        let hidden = cx.scan_all::<HiddenAuthors>(PAGE);
        let pulled = cx.scan_all::<PulledFrom>(PAGE);
        let arrivals = cx.scan_all::<Arrivals>(PAGE);
        for (author, ()) in &followed {
            remove_author(*author, cx);
        }
        for (author, _) in &hidden {
            cx.remove::<HiddenAuthors>(author);
        }
        for (author, ()) in &pulled {
            cx.remove::<PulledFrom>(author);
        }
        for (offset, _) in &arrivals {
            cx.remove::<Arrivals>(offset);
        }

        let posts = cx.forget::<Pushed>(PAGE);

        let rows = followed.len() + hidden.len() + pulled.len() + arrivals.len() + posts;
        if rows == 0 {
            cx.remove::<TakenIn>(&());
            *self = Self::default();
        }
        go_on(rows > 0, is_last, |is_last| ForgetAuthors { is_last }, cx);
    }
}

impl Feed {
    /// Whether an author is hidden from the user. Reads no row while no author is hidden.
    fn hides(&self, author: UserId, cx: &Context<'_, Self>) -> bool {
        self.has_hidden && is_hidden(author, cx)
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
fn has_room_for_edit(cx: &Context<'_, Feed>) -> bool {
    if cx.key() != FeedId::PUBLIC {
        return true;
    }
    let latest = cx.read_back::<Pushed>(Offset::MAX, READ_ITEMS);
    latest.iter().filter(|it| matches!(it.1, FeedItem::Edited { .. })).count() < PUBLIC_EDITS_MAX
}

/// Reads items backwards, in steps of [`READ_ITEMS`], only as far as they are taken.
fn newest_first(
    mut before: Offset,
    cx: &Context<'_, Feed>,
) -> impl Iterator<Item = (Offset, FeedItem)> {
    let steps = iter::from_fn(move || {
        let items = cx.read_back::<Pushed>(before, READ_ITEMS);
        before = items.last()?.0;
        Some(items)
    });
    steps.flatten()
}

/// Whether an author's items are shown. The user's own always are, and everyone's in the public feed.
fn is_shown(author: UserId, cx: &Context<'_, Feed>) -> bool {
    let feed = cx.key();
    author == feed.0 || feed == FeedId::PUBLIC || is_followed(author, cx)
}

fn is_followed(author: UserId, cx: &Context<'_, Feed>) -> bool {
    cx.get::<FollowedAuthors>(&author).is_some()
}

// Window of a feed: the posts that were pushed lately, newest first.
//
// The stream of a feed is in the order of arrival, for clients that follow it. A page is in the order of
// publishing, and a post can be late: its author's shard was without a leader, or its fan-out had much to do. So
// the feed notes the time at every `BLOCK_ITEMS`th arrival. **A message is handled later than it was sent, by
// the hybrid clock: whatever had arrived by then is older than that time.** Read backwards as far as such an
// arrival, the stream has all pushed posts since.

/// Items between two arrivals whose time is noted. A page of ordinary size needs two or three such blocks.
const BLOCK_ITEMS: u64 = 32;

/// Most blocks read at once: as many as one scan may have rows.
const BLOCKS_MAX: usize = 31;

/// Notes the time at which an item arrived, if it is one of those that count, and has new gaps measured.
fn note_arrival(offset: Offset, cx: &mut Context<'_, Feed>) {
    // Periodically: an unmeasured gap grows with each post, and pages then query its author for posts that the stream
    // already has.
    if offset.0 % BLOCK_ITEMS == 1 && has_unknown(cx) {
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

/// The posts that were pushed lately.
#[derive(Debug)]
struct FeedWindow {
    /// Posts that are shown, with their authors.
    posts: BTreeMap<PostId, UserId>,
    /// `posts` has every pushed post that is as new as this one or newer.
    since: PostId,
}

impl FeedWindow {
    /// Reads the posts older than `before`: the newest `count` at least, if there are as many.
    fn read(before: PostId, count: usize, cx: &Context<'_, Feed>) -> Self {
        let last = cx.last::<Pushed>();
        let end = end(last, cx);
        if before <= end {
            return Self { posts: BTreeMap::new(), since: end };
        }
        let mut reading = WindowScan::new(before, last);
        let mut blocks = 1;
        loop {
            let arrivals = cx.scan_back::<Arrivals>(&reading.unread, blocks);
            let oldest = arrivals.into_iter().rfind(|(offset, _)| is_whole(*offset, last));
            let since = oldest.as_ref().map_or(end, |(_, time)| published_before(*time));
            match oldest {
                Some((offset, _)) => reading.read_to(offset, cx),
                None if end == PostId::MIN => reading.read_to(Offset(0), cx),
                None => {}
            }
            if oldest.is_none() || reading.posts.range(since..).count() >= count {
                return Self { posts: reading.posts.split_off(&since), since };
            }
            blocks = (2 * blocks).min(BLOCKS_MAX);
        }
    }
}

/// The state of a backward scan of the stream.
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
    fn read_to(&mut self, until: Offset, cx: &Context<'_, Feed>) {
        while until < self.unread {
            let behind = Offset(self.unread.0 + 1);
            let count = usize::try_from(self.unread.0 - until.0).unwrap_or(usize::MAX);
            let count = count.min(SCAN_ROWS_MAX);
            for (_, item) in cx.read_back::<Pushed>(behind, count) {
                self.take(&item, cx);
            }
            self.unread = Offset(self.unread.0 - count as u64);
        }
    }

    fn take(&mut self, item: &FeedItem, cx: &Context<'_, Feed>) {
        match *item {
            FeedItem::Withdrawn { post, .. } => {
                self.withdrawn.insert(post);
            }
            FeedItem::Edited { .. } => {}
            FeedItem::Post { author, post, .. } => {
                let is_wanted = post < self.before && !self.withdrawn.contains(&post);
                let shown = || is_shown(author, cx);
                if is_wanted && *self.authors.entry(author).or_insert_with(shown) {
                    self.posts.insert(post, author);
                }
            }
        }
    }
}

/// All that was pushed and is as new as this post or newer is still there. [`PostId::MIN`] when nothing was ever
/// dropped.
fn end(last: Offset, cx: &Context<'_, Feed>) -> PostId {
    let Some(dropped @ 1..) = last.0.checked_sub(ITEMS_MAX) else { return PostId::MIN };
    let oldest = cx.scan::<Arrivals>(&Offset(dropped), 1).pop();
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

// Gaps of a feed: which posts of the followed authors its stream may lack.
//
// An author pushes posts from the moment at which it knows the follower: some time after the follow, or long after it
// if a node is down. The posts from before that moment are the author's gap, and pages query the author for it.
//
// **Every post of a followed author is in the stream, or in flight to it, unless it is in the author's gap or older
// than the window.** Nothing is known of a new follow, so its gap has no end. The next page that is read, or one of the
// next arrivals, lets the feed query how far the gap reaches (`MeasureGaps`), and the author answers with its newest
// post of that time (`GapMeasured`). Follow, unfollow and query take the same link, so the author answers while it
// knows the follower because of that very follow, or not at all.
//
// **A page takes from an author only what is in the gap** (`newest_taken`), so what it has shown is in later pages too.
// A later post would be missing from a page that does not query the author, until its delivery has arrived.

/// Most authors queried by one command, and most follows of an earlier release that it takes in.
const MEASURED_MAX: usize = 250;

/// The posts of an author that the stream may lack.
#[data]
#[derive(Copy)]
pub enum FeedGap {
    /// Unbounded: the author has yet to be queried.
    Unknown,
    /// Unbounded: the answer of the author is pending.
    Asked {
        /// The time of the request. The answer repeats it, and counts for this follow alone.
        at: Time,
    },
    /// Bounded: the posts up to and including `post`.
    Until {
        /// The newest post of the gap; [`PostId::MIN`] when there is none.
        post: PostId,
    },
    /// Unbounded: the posts of the author are pulled.
    Pulled,
}

/// Sentinel for an open gap that needs no query. It sorts behind every post, and before the ends of gaps that need one.
const ENDLESS: PostId = PostId(Id(Id::MAX.0 - 1));

impl FeedGap {
    fn end(self) -> PostId {
        match self {
            Self::Unknown => PostId::MAX,
            Self::Asked { .. } | Self::Pulled => ENDLESS,
            Self::Until { post } => post,
        }
    }
}

/// The gap of an author who is followed from now on.
fn begin_gap(author: UserId, cx: &mut Context<'_, Feed>) {
    if cx.get::<TakenIn>(&()).is_none() && !has_old_follows(cx) {
        cx.put::<TakenIn>(&(), &LAST);
    }
    let gap = unmeasured(author, cx);
    let is_forgotten = probe::mutant!(GapForgotten);
    set_gap(
        author,
        Some(if is_forgotten { FeedGap::Until { post: PostId::MIN } } else { gap }),
        cx,
    );
}

/// An author has posts to pull.
fn mark_pulled(author: UserId, cx: &mut Context<'_, Feed>) {
    if cx.get::<Gaps>(&author).is_some() {
        set_gap(author, Some(FeedGap::Pulled), cx);
    }
}

/// The newest post that a page may take from an author whose gap has this end; none if it may take any.
///
/// A gap that is not measured yet will reach at least to the time of the query: the author handles it later, by the
/// hybrid clock. If it has not been queried yet, that time is now or later.
fn newest_taken(end: PostId, author: UserId, cx: &Context<'_, Feed>) -> Option<PostId> {
    if probe::mutant!(GapOverread) {
        return Some(PostId::MAX);
    }
    if end < ENDLESS {
        return Some(end);
    }
    let time = match cx.get::<Gaps>(&author)? {
        FeedGap::Unknown => cx.now(),
        FeedGap::Asked { at } => at,
        FeedGap::Until { .. } | FeedGap::Pulled => return None,
    };
    Some(PostId(Id::of_record(time, u32::MAX, 0)))
}

/// Whether there are follows of an earlier release that have no gaps yet.
fn has_old_follows(cx: &Context<'_, Feed>) -> bool {
    let taken_in = cx.get::<TakenIn>(&()).unwrap_or(UserId::MIN);
    taken_in != LAST && !cx.scan::<FollowedAuthors>(&taken_in.next(), 1).is_empty()
}

/// Whether there are authors to be queried how far their gaps reach.
fn has_unknown(cx: &Context<'_, Feed>) -> bool {
    !unknown_gaps(1, cx).is_empty()
}

/// Sorts after every user.
const LAST: UserId = UserId(Id::MAX);

fn unmeasured(author: UserId, cx: &Context<'_, Feed>) -> FeedGap {
    if cx.get::<PulledFrom>(&author).is_some() { FeedGap::Pulled } else { FeedGap::Unknown }
}

fn unknown_gaps(count: usize, cx: &Context<'_, Feed>) -> Vec<UserId> {
    let ends = cx.scan::<GapEnds>(&(PostId::MAX, UserId::MIN), count);
    ends.into_iter().map(|((_, author), ())| author).collect()
}

/// Requests the extent of their gaps from authors. Returns whether all have been sent a request.
fn ask_for_gaps(cx: &mut Context<'_, Feed>) -> bool {
    let (authors, at) = (unknown_gaps(MEASURED_MAX, cx), cx.now());
    for author in &authors {
        set_gap(*author, Some(FeedGap::Asked { at }), cx);
        let question = MeasureGap { follower: cx.key().0, asked: at };
        let refused = GapMeasured { author: *author, asked: at, newest: None };
        cx.send_or(&AuthorId(*author), &question, &refused);
    }
    authors.len() < MEASURED_MAX
}

/// Gives follows of an earlier release their gaps. Returns whether all are done.
fn take_in(cx: &mut Context<'_, Feed>) -> bool {
    if !has_old_follows(cx) {
        return true;
    }
    let taken_in = cx.get::<TakenIn>(&()).unwrap_or(UserId::MIN);
    let follows = cx.scan::<FollowedAuthors>(&taken_in.next(), MEASURED_MAX);
    for (author, ()) in &follows {
        if cx.get::<Gaps>(author).is_none() {
            set_gap(*author, Some(unmeasured(*author, cx)), cx);
        }
    }
    let is_done = follows.len() < MEASURED_MAX;
    let last = follows.last().filter(|_| !is_done).map_or(LAST, |(author, ())| *author);
    cx.put::<TakenIn>(&(), &last);
    is_done
}

fn set_gap(author: UserId, gap: Option<FeedGap>, cx: &mut Context<'_, Feed>) {
    if let Some(before) = cx.get::<Gaps>(&author) {
        cx.remove::<GapEnds>(&(before.end(), author));
    }
    let Some(gap) = gap else { return cx.remove::<Gaps>(&author) };
    cx.put::<Gaps>(&author, &gap);
    if gap.end() != PostId::MIN {
        cx.put::<GapEnds>(&(gap.end(), author), &());
    }
}

// Hidden authors of a feed: those whom the user blocks or mutes, and those who block the user.
//
// **A hidden author counts as one who is not followed**: they are not among the `FollowedAuthors`, have no gap, and
// what they push is dropped. Whether the user follows them is kept here until they are shown again. That is like a new
// follow: pages query the author for what the feed has missed.

/// The state of a hidden author.
#[data]
#[derive(Copy)]
pub struct HiddenAuthor {
    /// Whether the user follows them.
    pub is_followed: bool,
}

/// Whether the user is not to see an author.
fn is_hidden(author: UserId, cx: &Context<'_, Feed>) -> bool {
    cx.get::<HiddenAuthors>(&author).is_some()
}

/// Shows the posts of an author from now on.
fn add_author(author: UserId, cx: &mut Context<'_, Feed>) {
    if !is_followed(author, cx) {
        begin_gap(author, cx);
        cx.put::<FollowedAuthors>(&author, &());
    }
}

/// Passes over the posts of an author from now on.
fn remove_author(author: UserId, cx: &mut Context<'_, Feed>) {
    cx.remove::<FollowedAuthors>(&author);
    set_gap(author, None, cx);
}

/// Gaps read at once: mostly the first one ends before the page.
const READ_GAPS: usize = 32;

/// How far back a page reaches.
struct FeedPageBounds {
    before: PostId,
    /// The number of posts that fill the page.
    count: usize,
    /// The oldest post of the page, as far as is known. It moves forward with each post that is found.
    since: PostId,
    /// The newest posts known, as many as fill it at most.
    newest: BTreeSet<PostId>,
}

impl FeedPageBounds {
    fn take(&mut self, post: PostId) {
        self.newest.insert(post);
        if self.newest.len() > self.count {
            self.newest.pop_first();
        }
        if self.newest.len() == self.count {
            self.since = self.since.max(*self.newest.first().expect("a page has a post"));
        }
    }

    /// The ends and authors of the gaps that reach into the page; none when they are too many. Each gap ends with a post, which
    /// fills the page as well, so there are few of them even if no followed author has published since.
    fn gaps(&mut self, cx: &Context<'_, Feed>) -> Option<Vec<(PostId, UserId)>> {
        let mut gaps = Vec::new();
        for (end, author) in gap_ends(cx) {
            if end < self.since {
                break;
            }
            if gaps.len() == SOURCES_MAX {
                return None;
            }
            gaps.push((end, author));
            if end < self.before.min(ENDLESS) {
                self.take(end);
            }
        }
        gaps.retain(|(end, _)| self.since <= *end);
        Some(gaps)
    }
}

/// Gaps with a post, the latest end first, read only as far as they are taken.
fn gap_ends(cx: &Context<'_, Feed>) -> impl Iterator<Item = (PostId, UserId)> {
    let mut before = (PostId::MAX, UserId(Id::MAX));
    let steps = iter::from_fn(move || {
        let ends = cx.scan_back::<GapEnds>(&before, READ_GAPS);
        before = ends.last()?.0;
        Some(ends)
    });
    steps.flatten().map(|(end, ())| end)
}

/// A page of all followed authors. The first page includes the user.
fn everyone(after: Option<UserId>, cx: &Context<'_, Feed>) -> SourceList {
    let entity::Page { items: follows, next } =
        cx.page::<FollowedAuthors>(after.as_ref(), SOURCES_MAX - 1);
    let own = after.is_none().then_some(cx.key().0);
    let authors = own.into_iter().chain(follows.into_iter().map(|(author, ())| author)).collect();
    SourceList { authors, next }
}
