//! Author entity: the posts of one user, and their delivery to followers.

use std::cmp::Reverse;

use base::accounts::api::UserId;
use base::closing::go_on;
use base::custom::Custom;
use base::page::PageLimit;
use base::suspension::{Marked, MarkedCount, Suspension, is_suspended, marked_count, unmark};
use entity::Command;
use entity::builtin::prelude::*;
use files::media::api::{FileUse, attach_files, detach_files};

use crate::feeds::api::{
    AnnouncePulled, AuthorPulled, BODY_DELIVERED_MAX, Deliver, DeliverEdit, DeliverShare, FanOut,
    FanOutId, Feed, FeedId, FollowersPage, GapMeasured, Spread, SpreadEdit, SpreadShare,
    SpreadWithdrawn, Withdraw,
};
use crate::follows::api::{FollowerId, Unfollow};
use crate::notifications::api::{InboxId, MENTION, Notice, Notify, Subject};
use crate::polls::api::NoteAttached;
use crate::posts::index::{BucketId, NoteAuthor};
use crate::posts::markup::tags;
use crate::posts::tag::{AddToTag, RemoveFromTag};
use crate::posts::types::{
    AuthorCounts, AuthorId, BODY_CHARS_MAX, EDITS_MAX, FOLLOWERS_INLINE_MAX, FOLLOWERS_PAGE_MAX,
    LOOKUP_MAX, Lookup, LookupError, PINS_MAX, POSTED_MAX, PinError, Post, PostCommented,
    PostDeleted, PostId, PostLookupResult, PostMentioned, PostRef, PostRevision, PostView,
    PostsPage, PublishError, PublishPost, PublishedPost, TEXTS_BYTES_MAX, UnknownPostError, files,
};

/// Whether posts come into the public feed, which is shown to everyone: 1 for yes, 0 for no.
#[derive(Debug)]
pub enum PublicFeed {}

/// Above this many followers, posts are not pushed into their feeds but pulled when they read.
#[derive(Debug)]
pub enum PullAboveFollowers {}

impl Setting for PublicFeed {
    const NAME: &'static str = "posts.public_feed";
    const DEFAULT: u64 = 0;
    const MIN: u64 = 0;
    const MAX: u64 = 1;
}

impl Setting for PullAboveFollowers {
    const NAME: &'static str = "posts.pull_above_followers";
    const DEFAULT: u64 = 10_000;
    const MIN: u64 = FOLLOWERS_INLINE_MAX as u64;
    const MAX: u64 = 10_000_000;
}

/// Most followers or shares removed by one command: each removal sends several messages.
const PAGE: usize = 50;

/// Most posts removed by one command: each removal may send messages to 30 tags and 50 mentioned accounts.
const POSTS_PAGE: usize = 10;

/// A user as an author of posts.
#[data(json)]
#[derive(Default)]
pub struct Author {
    pub(super) follower_count: u32,
    pub(super) post_count: u32,
    /// Whether posts go through the fan-out. Once true it stays so: a post that the author delivered
    /// itself could overtake one that the fan-out still has.
    spread: bool,
    /// Whether followers are told that there are posts to pull. Once true it stays so: those posts
    /// remain, even when later ones are pushed again.
    pulled: bool,
}

tables! {
    /// All posts that are not deleted, but for those that come into no feed.
    1: pub Archive "archive": PostId => Post;
    /// Followers of the author.
    2: pub Followers "followers": UserId => ();
    /// The posts that were not pushed.
    3: pub PulledPosts "pulled_posts": PostId => ();
    /// Comments on posts of others, and posts for mentioned accounts. They come into no feed, and are kept apart so that
/// reading the author's posts need not skip them.
    5: pub CommentArchive "comment_archive": PostId => Post;
    /// The shared posts by the ids of the shares, which sort them among the author's own posts.
    8: pub Shares "shares": PostId => PostRef;
    /// The shares by the posts that they pass on.
    9: pub SharedPosts "shared_posts": PostId => PostId;
    /// Earlier texts of posts, by post and number of the edit.
    6: pub Revisions "revisions": (PostId, u32) => PostRevision;
    /// The readers whom edits have added to posts that are not public.
    42: pub Newcomers "newcomers": PostId => AddedReaders;
    /// The pinned posts. One that is taken down keeps its row until a new pin needs the place.
    7: pub Pins "pins": PostId => ();
    /// The posts that are taken down. Only moderators and exports get them.
    40: pub TakenDown "taken_down": PostId => Post;
    /// Has one row while the account is locked.
    45: pub Locked "locked": () => ();
}

streams! {
    /// Stream of the author's recent public activity.
    4: pub Posted "posted": [PostChange; POSTED_MAX];
}

/// A post was published, changed or deleted.
#[data]
#[derive(Copy)]
pub enum PostChange {
    Published { author: UserId, post: PostId },
    Deleted { post: PostId },
    Edited { author: UserId, post: PostId },
}

/// The readers whom edits have added to one post.
#[data]
#[derive(Default)]
pub struct AddedReaders {
    /// At most [`MENTIONS_MAX`](crate::posts::markup::MENTIONS_MAX).
    pub(super) readers: Vec<AddedReader>,
}

#[data]
pub(super) struct AddedReader {
    pub(super) user: UserId,
    /// The number of the edit, counted from 1.
    pub(super) since_edit: u32,
}

/// Whether a user follows an author.
#[data]
pub struct IsFollowed {
    /// False until the author knows the follower.
    pub is_followed: bool,
}

#[data]
pub struct FollowerList {
    /// In the order of their ids, at most as many as wanted.
    pub followers: Vec<UserId>,
    /// The cursor of the next page.
    pub next: Option<UserId>,
}

/// Some of an author's posts and shares.
#[data]
pub struct PostIdsPage {
    /// Newest first, at most as many as wanted.
    pub posts: Vec<PostId>,
    /// The cursor of the next page.
    pub next: Option<PostId>,
}

/// The way by which a post reaches the author's followers.
enum PostDistribution {
    /// The author delivers it.
    Inline,
    /// The fan-out delivers it.
    Spread,
    /// Followers pull it when they read their feeds.
    Pull,
}

// Custom fields can take a lookup of the longest posts a little beyond the usual limit.
#[actor(
    "posts.author", key = AuthorId, id = 20, tables(Archive, Followers, PulledPosts, CommentArchive,
    Revisions, Pins, Shares, SharedPosts, Newcomers, TakenDown, Suspension, Marked, MarkedCount,
    Locked), streams(Posted), inspection = Restricted, long_answers, handlers(edit, migration, visibility)
)]
impl Author {
    /// Publishes a post: it comes into the author's own feed and into those of all followers.
    #[command(1, json)]
    fn publish(
        &mut self,
        cx: &mut Context,
        /// The text, at most 4096 characters, one of them visible at least.
        #[schemars(length(min = 1, max = BODY_CHARS_MAX))]
        body: String,
    ) -> Result<PublishedPost, PublishError> {
        self.add_post(PublishPost::of(body), None, cx)
    }

    #[command(6)]
    fn publish_post(
        &mut self,
        publish: PublishPost,
        cx: &mut Context,
    ) -> Result<PublishedPost, PublishError> {
        self.add_post(publish, None, cx)
    }

    /// Publishes a post with custom fields.
    #[command(12, json)]
    fn publish_with_custom(
        &mut self,
        cx: &mut Context,
        /// The post.
        post: PublishPost,
        /// The application's own fields.
        custom: Custom,
    ) -> Result<PublishedPost, PublishError> {
        self.add_post(post, Some(custom), cx)
    }

    /// Deletes a post: it is gone from every feed.
    #[command(2, frees_space, json)]
    fn delete(
        &mut self,
        cx: &mut Context,
        /// Which post.
        post: PostId,
    ) -> Result<(), UnknownPostError> {
        let author = cx.key().0;
        let row = self.put_back(post, cx).or_else(|| stored(post, cx));
        let row = row.ok_or(UnknownPostError::Unknown)?;

        forget_revisions(post, &row, cx);
        detach_files(author, files(&row), FileUse::Post(post.0), cx);
        note_author(post, None, cx);
        self.remove(post, &row, cx);
        cx.publish(&PostDeleted { author, post });
        if row.is_in_feeds(author) {
            self.withdraw_for_good(post, cx);
        }
        Ok(())
    }

    /// Adds a follower, who gets every post from now on. A repeat changes nothing.
    #[command(3, json)]
    fn add_follower(
        &mut self,
        cx: &mut Context,
        /// Who.
        follower: UserId,
    ) {
        if cx.get::<Followers>(&follower).is_some() {
            return;
        }

        self.follower_count += 1;
        cx.put::<Followers>(&follower, &());

        if self.pulled {
            cx.send(&FeedId(follower), &AuthorPulled { author: cx.key().0 });
        }
    }

    /// Removes a follower. A repeat changes nothing.
    #[command(4, frees_space, json)]
    fn remove_follower(
        &mut self,
        cx: &mut Context,
        /// Who.
        follower: UserId,
    ) {
        if cx.get::<Followers>(&follower).is_none() {
            return;
        }

        self.follower_count -= 1;
        cx.remove::<Followers>(&follower);
        unmark(follower, cx);
    }

    /// Tells the author's fan-out the next followers in the order of their ids, at most
    /// [`FOLLOWERS_PAGE_MAX`], by a [`FollowersPage`](crate::feeds::api::FollowersPage).
    #[command(5, json)]
    fn list_followers(
        &mut self,
        cx: &mut Context,
        /// The page starts after this follower, or at the first when not given.
        after: Option<UserId>,
    ) {
        let page = cx.page::<Followers>(after.as_ref(), FOLLOWERS_PAGE_MAX);
        let Page { items: followers, next } = page.map(|(follower, ())| follower);
        cx.send(&FanOutId(cx.key().0), &FollowersPage { after, followers, next });
    }

    /// Asks for posts for an export, newest first, including those that a suspension or a take-down hides.
    #[query(61, json)]
    fn export_posts(
        &self,
        cx: &Context,
        /// The `next` of the page before.
        before: Option<PostId>,
        /// Most posts wanted. A page may have fewer although more follow.
        limit: PageLimit,
        /// True for the list of [`Posts`], and false for that of [`Comments`].
        is_in_feeds: bool,
    ) -> PostsPage {
        let (before, limit) = (before.unwrap_or(PostId::MAX), limit.items());
        let mut rows = if is_in_feeds {
            cx.scan_back::<Archive>(&before, limit + 1)
        } else {
            cx.scan_back::<CommentArchive>(&before, limit + 1)
        };
        rows.extend(cx.scan_back::<TakenDown>(&before, limit + 1));
        rows.sort_by_key(|it| Reverse(it.0));
        let items_max = limit.min(fitting(&rows));
        let Page { items: mut rows, next } = Page::of_rows(rows, items_max);
        // Filtering before the cut could move the cursor past take-downs that were not scanned.
        rows.retain(|(_, row)| row.is_in_feeds(cx.key().0) == is_in_feeds);
        PostsPage { posts: rows.into_iter().map(|(post, row)| row.view(post)).collect(), next }
    }

    #[query(1)]
    fn lookup(&self, lookup: Lookup, cx: &Context) -> Result<PostLookupResult, LookupError> {
        let count = lookup.posts.len();
        if count > LOOKUP_MAX {
            return Err(LookupError::Count { count: count as u64 });
        }
        let is_shown = !is_suspended(cx);
        let shown = viewer(cx);
        let own = |post| stored(post, cx).map(|row| shown((post, row)));
        let read = |post| own(post).or_else(|| read_share(post, cx));
        let posts = lookup.posts.into_iter().map(|post| read(post).filter(|_| is_shown));
        Ok(PostLookupResult { posts: posts.collect() })
    }

    /// Asks for one post.
    #[query(2, json)]
    fn read_post(
        &self,
        cx: &Context,
        /// Which post.
        post: PostId,
    ) -> Result<PostView, UnknownPostError> {
        let row = stored(post, cx).filter(|_| !is_suspended(cx));
        Ok(viewer(cx)((post, row.ok_or(UnknownPostError::Unknown)?)))
    }

    /// Asks for the author's posts, newest first. What comes into no feed is not among them.
    #[query(3, json)]
    fn posts(
        &self,
        cx: &Context,
        /// Begins with the first post older than this one, with the newest when not given.
        before: Option<PostId>,
        /// Most posts wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> PostsPage {
        newest::<Archive>(before, limit, cx)
    }

    /// Asks for the author's comments on posts of others and posts for mentioned accounts, newest first.
    #[query(6, json)]
    fn comments(
        &self,
        cx: &Context,
        /// Begins with the first comment older than this one, with the newest when not given.
        before: Option<PostId>,
        /// Most comments wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> PostsPage {
        newest::<CommentArchive>(before, limit, cx)
    }

    /// Asks which posts were not pushed into followers' feeds, newest first.
    #[query(4, json)]
    fn pulled(
        &self,
        cx: &Context,
        /// Begins with the first post older than this one, with the newest when not given.
        before: Option<PostId>,
        /// Most posts wanted.
        #[serde(default)]
        limit: PageLimit,
    ) -> Page<PostId, PostId> {
        let rows = cx.scan_back::<PulledPosts>(&before.unwrap_or(PostId::MAX), limit.items() + 1);
        Page::of_rows(rows, limit.items()).map(|(post, ())| post)
    }

    /// Asks how many followers and posts there are.
    #[query(5, json)]
    fn counts(&self, cx: &Context) -> AuthorCounts {
        let followers = self.follower_count - marked_count(cx);
        AuthorCounts { followers, posts: self.post_count }
    }

    /// Asks who follows the author, in the order of their ids.
    #[query(20, json)]
    fn find_followers(
        &self,
        cx: &Context,
        /// Begins behind this follower, with the first one when not given.
        after: Option<UserId>,
        /// Most followers wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> FollowerList {
        let Page { items: rows, next } = cx.page::<Followers>(after.as_ref(), limit.items());
        FollowerList { followers: rows.into_iter().map(|(user, ())| user).collect(), next }
    }

    /// Asks which posts a follower's feed may lack. The feed gets a [`GapMeasured`]: all later posts are pushed.
    #[command(30, json)]
    fn measure_gap(
        &mut self,
        cx: &mut Context,
        /// The owner of the feed.
        follower: UserId,
        /// When the feed sent the request.
        asked: Time,
    ) {
        let is_known = cx.get::<Followers>(&follower).is_some();
        let newest = is_known.then(|| newest_id(cx));
        cx.send(&FeedId(follower), &GapMeasured { author: cx.key().0, asked, newest });
    }

    /// Asks for the author's posts and shares without their texts, newest first.
    #[query(30, json)]
    fn post_ids(
        &self,
        cx: &Context,
        /// Begins with the first post older than this one.
        before: PostId,
        /// Most posts wanted.
        #[serde(default)]
        limit: PageLimit,
    ) -> PostIdsPage {
        let items_max = limit.items();
        let Page { items: rows, next } =
            Page::of_rows(ids_before(&before, items_max + 1, cx), items_max);
        PostIdsPage { posts: rows.into_iter().map(|(post, ())| post).collect(), next }
    }

    /// Passes a post on to the author's followers, because the author shares it. A repeat changes nothing.
    #[command(10, json)]
    fn add_share(
        &mut self,
        cx: &mut Context,
        /// Which post.
        of: PostRef,
    ) {
        if cx.get::<SharedPosts>(&of.post).is_some() {
            return;
        }

        let (author, share) = (cx.key().0, PostId(cx.id()));
        cx.put::<Shares>(&share, &of);
        cx.put::<SharedPosts>(&of.post, &share);

        let deliver = DeliverShare { author, post: share, of: of.author };
        self.bring(share, &deliver, &SpreadShare { post: share, of: of.author }, cx);
    }

    /// Takes a shared post back from the followers. A repeat changes nothing.
    #[command(11, frees_space, json)]
    fn remove_share(
        &mut self,
        cx: &mut Context,
        /// Which post.
        post: PostId,
    ) {
        let Some(share) = cx.get::<SharedPosts>(&post) else { return };

        cx.remove::<SharedPosts>(&post);
        cx.remove::<Shares>(&share);

        self.withdraw_for_good(share, cx);
    }

    /// Pins a post: the author's page shows it first. A repeat changes nothing.
    #[command(8, json)]
    fn pin(
        &mut self,
        cx: &mut Context,
        /// Which post.
        post: PostId,
    ) -> Result<(), PinError> {
        if cx.get::<Archive>(&post).is_none() {
            return Err(PinError::Unknown);
        }
        let pins = cx.scan_all::<Pins>(PINS_MAX);
        if pins.iter().any(|it| it.0 == post) {
            return Ok(());
        }
        if pins.len() == PINS_MAX {
            let hidden = pins.iter().find(|it| cx.get::<Archive>(&it.0).is_none());
            cx.remove::<Pins>(&hidden.ok_or(PinError::Full)?.0);
        }

        cx.put::<Pins>(&post, &());
        Ok(())
    }

    /// Unpins a post. A repeat changes nothing.
    #[command(9, frees_space, json)]
    fn unpin(
        &mut self,
        cx: &mut Context,
        /// Which post.
        post: PostId,
    ) {
        cx.remove::<Pins>(&post);
    }

    /// Asks for the author's pinned posts, newest first.
    #[query(8, json)]
    fn pinned(&self, cx: &Context) -> PostsPage {
        let pins = cx.scan_all::<Pins>(PINS_MAX).into_iter().rev().filter(|_| !is_suspended(cx));
        let posts = pins.filter_map(|(it, ())| Some((it, cx.get::<Archive>(&it)?)));
        PostsPage { posts: posts.map(viewer(cx)).collect(), next: None }
    }

    /// Asks whether a user follows the author.
    #[query(9, json)]
    fn is_followed_by(
        &self,
        cx: &Context,
        /// Who.
        user: UserId,
    ) -> IsFollowed {
        IsFollowed { is_followed: cx.get::<Followers>(&user).is_some() }
    }

    /// Removes all followers and posts, page by page, because the account was deleted.
    #[command(20, frees_space, json)]
    fn remove_all(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were in flight during the first.
        is_last: bool,
    ) {
        // Followers come first, so that the posts need not be withdrawn from their feeds.
        let followers = cx.scan_all::<Followers>(PAGE);
        for (follower, ()) in &followers {
            self.remove_follower(cx, *follower);
            cx.send(&FollowerId(*follower), &Unfollow { user: cx.key().0 });
        }
        let posts = if followers.is_empty() { some_posts(cx) } else { Vec::new() };
        for post in &posts {
            self.delete(cx, *post).expect("it was just read");
        }
        let shares = match (&followers[..], &posts[..]) {
            ([], []) => cx.scan_all::<SharedPosts>(PAGE),
            _ => Vec::new(),
        };
        for (post, _) in &shares {
            self.remove_share(cx, *post);
        }

        let had_some = !followers.is_empty() || !posts.is_empty() || !shares.is_empty();
        if !had_some && is_last && is_locked(cx) {
            cx.remove::<Locked>(&());
        }
        go_on(had_some, is_last, |is_last| RemoveAll { is_last }, cx);
    }
}

impl Author {
    fn add_post(
        &mut self,
        publish: PublishPost,
        custom: Option<Custom>,
        cx: &mut Context<'_, Self>,
    ) -> Result<PublishedPost, PublishError> {
        publish.check()?;

        let (author, post) = (cx.key().0, PostId(cx.id()));
        let (reply_to, row) = (publish.reply_to, publish.row(custom).under_lock(is_locked(cx)));
        let is_in_feeds = row.is_in_feeds(author);
        self.store(post, &row, cx);
        if is_in_feeds && row.is_public() {
            cx.append::<Posted>(&PostChange::Published { author, post });
        }

        note_author(post, Some(author), cx);
        // Files and polls are served to the readers of the posts that show them.
        cx.send_many(row.polls(), &NoteAttached { to: PostRef { author, post } });
        attach_files(author, files(&row), FileUse::Post(post.0), cx);
        cx.publish(&row.published(PostRef { author, post }));
        notify_mentioned(PostRef { author, post }, row.mentioned(), &row, cx);
        retag(PostRef { author, post }, "", row.public_body(), cx);
        if let Some(of) = reply_to {
            let is_follower = cx.get::<Followers>(&of.author).is_some();
            let is_read = of.author == author
                || row.visibility().admits(of.author, row.mentions(), is_follower);
            let excerpt = if is_read { row.excerpt() } else { String::new() };
            let (actor, comment) = (author, post);
            let (author, post) = (of.author, of.post);
            cx.publish(&PostCommented { author, post, actor, comment, excerpt });
        }
        if is_in_feeds {
            // Details other than the text are read from the author.
            let public = public_feed(&row, cx);
            let is_whole = row.details.is_none() && row.body.len() <= BODY_DELIVERED_MAX;
            let deliver = Deliver { author, post, body: is_whole.then_some(row.body) };
            cx.send_many(public, &deliver);
            self.deliver(&deliver, cx);
        }
        Ok(PublishedPost { post })
    }

    /// Stores a post in its table.
    pub(super) fn store(&mut self, post: PostId, row: &Post, cx: &mut Context<'_, Self>) {
        if row.is_in_feeds(cx.key().0) {
            self.post_count += 1;
            cx.put::<Archive>(&post, row);
        } else {
            cx.put::<CommentArchive>(&post, row);
        }
    }

    /// Removes a post from its table, the pins, its tags and the public feed.
    pub(super) fn remove(&mut self, post: PostId, row: &Post, cx: &mut Context<'_, Self>) {
        let author = cx.key().0;
        withdraw_notices(post, row, cx);
        retag(PostRef { author, post }, row.public_body(), "", cx);
        if !row.is_in_feeds(author) {
            return cx.remove::<CommentArchive>(&post);
        }

        self.post_count -= 1;
        cx.remove::<Archive>(&post);
        cx.remove::<Pins>(&post);
        if row.is_public() {
            cx.append::<Posted>(&PostChange::Deleted { post });
        }
        cx.send_many(public_feed(row, cx), &Withdraw { author, post });
    }

    /// Returns a post that is taken down to its table. Feeds still have its id, so their pages show it again.
    pub(super) fn put_back(&mut self, post: PostId, cx: &mut Context<'_, Self>) -> Option<Post> {
        let row = cx.get::<TakenDown>(&post)?;
        cx.remove::<TakenDown>(&post);
        self.store(post, &row, cx);
        Some(row)
    }

    /// Brings a post into the author's feed, and into those of followers.
    pub(super) fn deliver(&mut self, deliver: &Deliver, cx: &mut Context<'_, Self>) {
        let post = deliver.post;
        self.bring(post, deliver, &Spread { post }, cx);
    }

    /// Brings a post, or a share of one, into the author's feed, and into those of followers: `deliver` goes to each of
    /// them, or `spread` to the fan-out.
    pub(super) fn bring(
        &mut self,
        post: PostId,
        deliver: &impl Command<Kind = Feed>,
        spread: &impl Command<Kind = FanOut>,
        cx: &mut Context<'_, Self>,
    ) {
        let author = cx.key().0;
        cx.send(&FeedId(author), deliver);
        match self.reach(cx) {
            PostDistribution::Inline => notify(deliver, cx),
            PostDistribution::Spread => {
                self.spread = !probe::mutant!(FanOutOvertaken);
                cx.send(&FanOutId(author), spread);
            }
            PostDistribution::Pull => self.leave_to_pull(author, post, cx),
        }
    }

    /// Takes a post out of the author's feed, and out of those of followers.
    pub(super) fn withdraw(&self, author: UserId, post: PostId, cx: &mut Context<'_, Self>) {
        self.follow_up(post, &Withdraw { author, post }, &SpreadWithdrawn { post }, cx);
    }

    /// Sends an edit to the feeds of the author and of the followers.
    pub(super) fn deliver_edit(&self, post: PostId, cx: &mut Context<'_, Self>) {
        self.follow_up(post, &DeliverEdit { author: cx.key().0, post }, &SpreadEdit { post }, cx);
    }

    /// Sends a change of a post to the feeds that it was brought into. A pulled one is in none of the followers'.
    fn follow_up(
        &self,
        post: PostId,
        change: &impl Command<Kind = Feed>,
        spread: &impl Command<Kind = FanOut>,
        cx: &mut Context<'_, Self>,
    ) {
        let author = cx.key().0;
        cx.send(&FeedId(author), change);
        if cx.get::<PulledPosts>(&post).is_some() {
            return;
        }
        match self.reach(cx) {
            PostDistribution::Inline => notify(change, cx),
            // Goes through the fan-out, after the post's delivery, which may still be under way.
            PostDistribution::Spread | PostDistribution::Pull => cx.send(&FanOutId(author), spread),
        }
    }

    /// Withdraws a post or share permanently.
    pub(super) fn withdraw_for_good(&self, post: PostId, cx: &mut Context<'_, Self>) {
        self.withdraw(cx.key().0, post, cx);
        if cx.get::<PulledPosts>(&post).is_some() {
            cx.remove::<PulledPosts>(&post);
        }
    }

    fn reach(&self, cx: &Context<'_, Self>) -> PostDistribution {
        if u64::from(self.follower_count) > cx.setting::<PullAboveFollowers>() {
            PostDistribution::Pull
        } else if self.spread || self.follower_count > FOLLOWERS_INLINE_MAX {
            PostDistribution::Spread
        } else {
            PostDistribution::Inline
        }
    }

    /// Stores a post for followers to pull. The first such post is announced to their feeds.
    fn leave_to_pull(&mut self, author: UserId, post: PostId, cx: &mut Context<'_, Self>) {
        cx.put::<PulledPosts>(&post, &());
        if !self.pulled {
            self.pulled = true;
            cx.send(&FanOutId(author), &AnnouncePulled {});
        }
    }
}

/// A post that is neither deleted nor taken down.
pub(super) fn stored(post: PostId, cx: &Context<'_, Author>) -> Option<Post> {
    cx.get::<Archive>(&post).or_else(|| cx.get::<CommentArchive>(&post))
}

/// Whether the author's account is locked.
pub(super) fn is_locked(cx: &Context<'_, Author>) -> bool {
    cx.get::<Locked>(&()).is_some()
}

/// Makes the views that readers get of stored posts.
pub(super) fn viewer(cx: &Context<'_, Author>) -> impl Fn((PostId, Post)) -> PostView + use<> {
    let is_locked = is_locked(cx) && !probe::mutant!(LockIgnored);
    move |(post, row)| row.under_lock(is_locked).view(post)
}

/// The public feed, if there is one and a post belongs there.
pub(super) fn public_feed(post: &Post, cx: &Context<'_, Author>) -> Option<FeedId> {
    (post.is_public() && cx.setting::<PublicFeed>() == 1).then_some(FeedId::PUBLIC)
}

/// Sends a command to the feed of every follower.
fn notify<C: Command<Kind = Feed>>(what: &C, cx: &mut Context<'_, Author>) {
    let followers = cx.scan_all::<Followers>(FOLLOWERS_INLINE_MAX as usize);
    cx.send_many(followers.into_iter().map(|(follower, ())| FeedId(follower)), what);
}

/// A page of a table of posts, newest first.
fn newest<T: Table<Key = PostId, Row = Post>>(
    before: Option<PostId>,
    limit: PageLimit,
    cx: &Context<'_, Author>,
) -> PostsPage {
    if is_suspended(cx) {
        return PostsPage { posts: Vec::new(), next: None };
    }
    let rows = cx.scan_back::<T>(&before.unwrap_or(PostId::MAX), limit.items() + 1);
    let items_max = limit.items().min(fitting(&rows));
    let Page { items: rows, next } = Page::of_rows(rows, items_max);
    PostsPage { posts: rows.into_iter().map(viewer(cx)).collect(), next }
}

/// How many rows, from the first one on, have texts that fit into one answer.
fn fitting(rows: &[(PostId, Post)]) -> usize {
    let mut bytes = 0;
    let fits = |(_, row): &&(PostId, Post)| {
        bytes += row.text_bytes();
        bytes <= TEXTS_BYTES_MAX
    };
    rows.iter().take_while(fits).count()
}

/// The newest post or share, or [`PostId::MIN`].
fn newest_id(cx: &Context<'_, Author>) -> PostId {
    ids_before(&PostId::MAX, 1, cx).first().map_or(PostId::MIN, |(post, ())| *post)
}

/// Posts and shares before a position, newest first.
fn ids_before(position: &PostId, count: usize, cx: &Context<'_, Author>) -> Vec<(PostId, ())> {
    let posts = cx.scan_back::<Archive>(position, count).into_iter().map(|(post, _)| post);
    let shares = cx.scan_back::<Shares>(position, count).into_iter().map(|(share, _)| share);
    let mut all: Vec<_> = posts.chain(shares).map(|it| (it, ())).collect();
    all.sort_unstable_by_key(|(it, ())| Reverse(*it));
    all.truncate(count);
    all
}

/// A share as feeds get it: it says which post to show.
fn read_share(share: PostId, cx: &Context<'_, Author>) -> Option<PostView> {
    let share_of = cx.get::<Shares>(&share);
    share_of.map(|it| PostView { share_of: Some(it), ..PostView::new(share, String::new()) })
}

/// Some of the posts that are left; comments when there are no others.
fn some_posts(cx: &Context<'_, Author>) -> Vec<PostId> {
    let mut posts = cx.scan_all::<Archive>(POSTS_PAGE);
    if posts.is_empty() {
        posts = cx.scan_all::<CommentArchive>(POSTS_PAGE);
    }
    if posts.is_empty() {
        posts = cx.scan_all::<TakenDown>(POSTS_PAGE);
    }
    posts.into_iter().map(|(post, _)| post).collect()
}

/// Removes the revisions of a deleted post.
pub(super) fn forget_revisions(post: PostId, row: &Post, cx: &mut Context<'_, Author>) {
    if row.edits() == 0 {
        return;
    }
    for (revision, _) in revisions(post, cx) {
        cx.remove::<Revisions>(&revision);
    }
    if !row.is_public() {
        cx.remove::<Newcomers>(&post);
    }
}

/// The texts that a post had before, oldest first.
pub(super) fn revisions(
    post: PostId,
    cx: &Context<'_, Author>,
) -> Vec<((PostId, u32), PostRevision)> {
    let mut rows = cx.scan::<Revisions>(&(post, 0), EDITS_MAX as usize);
    rows.retain(|((it, _), _)| *it == post);
    rows
}

/// Moves a post from the tags of its text before to those of its text now.
pub(super) fn retag(of: PostRef, before: &str, now: &str, cx: &mut Context<'_, Author>) {
    let (before, now) = (tags(before), tags(now));
    let gone = before.iter().filter(|it| !now.contains(it)).cloned();
    cx.send_many(gone, &RemoveFromTag { post: of.post });
    let new = now.iter().filter(|it| !before.contains(it)).cloned();
    cx.send_many(new, &AddToTag { of });
}

/// Updates the index from post ids to authors.
pub(super) fn note_author(post: PostId, author: Option<UserId>, cx: &mut Context<'_, Author>) {
    cx.send(&BucketId::of(post), &NoteAuthor { post, author });
}

// Notices: authors are notified of comments, one line per post, and accounts of posts that mention them. The notices follow
// edits, deletions and take-downs.

/// Publishes which accounts a post mentions, if there are any.
pub(super) fn notify_mentioned(
    of: PostRef,
    mut users: Vec<UserId>,
    row: &Post,
    cx: &mut Context<'_, Author>,
) {
    let PostRef { author, post } = of;
    // The answered author gets the notice of a comment instead.
    users.retain(|it| Some(*it) != row.answered_in_private());
    if !users.is_empty() {
        cx.publish(&PostMentioned { author, post, users, excerpt: row.excerpt() });
    }
}

pub(super) fn comment_notices(it: &PostCommented) -> Vec<(InboxId, Notify)> {
    if it.excerpt.is_empty() {
        return Vec::new();
    }
    let answered = PostRef { author: it.author, post: it.post };
    let notice = Notice::of_comment(PostRef { author: it.actor, post: it.comment }, answered);
    vec![(InboxId(it.author), Notify { notice: Notice { excerpt: it.excerpt.clone(), ..notice } })]
}

pub(super) fn mention_notices(it: &PostMentioned) -> Vec<(InboxId, Notify)> {
    let notice = Notice { excerpt: it.excerpt.clone(), ..mention(it.author, it.post) };
    it.users.iter().map(|user| (InboxId(*user), Notify { notice: notice.clone() })).collect()
}

/// Withdraws the notices of a post that is deleted or taken down.
fn withdraw_notices(post: PostId, row: &Post, cx: &mut Context<'_, Author>) {
    let author = cx.key().0;
    cx.send_many(row.mentioned().into_iter().map(InboxId), &mention(author, post).withdrawn());
    if let Some(answered) = row.reply_to() {
        let notice = Notice::of_comment(PostRef { author, post }, answered);
        cx.send(&InboxId(answered.author), &notice.withdrawn());
    }
}

pub(super) fn is_reader(user: UserId, row: &Post, cx: &Context<'_, Author>) -> bool {
    row.visibility().admits(user, row.mentions(), cx.get::<Followers>(&user).is_some())
}

pub(super) fn mention(author: UserId, post: PostId) -> Notice {
    let (actor, subject) = (Some(author), Some(Subject { author, post }));
    Notice { actor, subject, ..Notice::new(MENTION, post.to_string()) }
}
