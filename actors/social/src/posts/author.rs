//! Author entity: the posts of one user, and their delivery to followers.

use std::cmp::Reverse;

use base::accounts::api::UserId;
use base::closing::go_on;
use base::custom::Custom;
use base::page::{PageLimit, page};
use base::suspension::{Marked, MarkedCount, Suspension, is_suspended, marked_count, unmark};
use base::text::is_blank;
use entity::Command;
use entity::builtin::prelude::*;
use files::media::api::{FileId, FileUse, attach_files, detach_files};

use crate::feeds::api::{
    AnnouncePulled, AuthorPulled, BODY_DELIVERED_MAX, Deliver, DeliverEdit, DeliverShare, FanOut,
    FanOutId, Feed, FeedId, FollowersPage, GapMeasured, Spread, SpreadEdit, SpreadShare,
    SpreadWithdrawn, Withdraw,
};
use crate::follows::api::{FollowerId, Unfollow};
use crate::polls::api::{NoteAttached, PollId};
use crate::posts::attachment::{AttachedPicture, Attachment, Visibility};
use crate::posts::edit::{Newcomers, Revisions, forget_revisions, notify_mentioned, retag};
use crate::posts::index::note_author;
use crate::posts::markup::marks::MENTIONS_MAX;
use crate::posts::new_post::{PublicFeed, PublishWithCustom, PullAboveFollowers};
use crate::posts::notices::withdraw_notices;
use crate::posts::old_layouts::PostV2;
use crate::posts::pins::Pins;
use crate::posts::types::{
    ATTACHMENTS_MAX, AuthorCounts, AuthorId, BODY_CHARS_MAX, EXCERPT_CHARS_MAX,
    FOLLOWERS_INLINE_MAX, FOLLOWERS_PAGE_MAX, Found, LOOKUP_MAX, Lookup, LookupError,
    MENTION_BYTES_MAX, Mention, PICTURE_BYTES_MAX, POSTED_MAX, PostCommented, PostDeleted, PostId,
    PostPublished, PostRef, PostView, PostsPage, Publish, PublishError, PublishPost, Published,
    PulledPage, RemoveAll, TEXTS_BYTES_MAX, UnknownPostError, WARNING_CHARS_MAX,
};
use crate::posts::visibility::{Locked, TakenDown, is_locked, stored, viewer};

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
    /// What comes into no feed, and is not deleted: comments on posts of others, and posts for mentioned accounts. It stays
    /// out of the way of those who read the author's posts.
    5: pub CommentArchive "comment_archive": PostId => Post;
    /// The shared posts by the ids of the shares, which sort them among the author's own posts.
    8: pub Shares "shares": PostId => PostRef;
    /// The shares by the posts that they pass on.
    9: pub SharedPosts "shared_posts": PostId => PostId;
}

streams! {
    /// Stream of the author's recent public activity.
    4: pub Posted "posted": [PostChange; POSTED_MAX];
}

/// A post came, changed, or went.
#[data]
#[derive(Copy)]
pub enum PostChange {
    /// It was published.
    Published { author: UserId, post: PostId },
    /// It was deleted.
    Deleted { post: PostId },
    /// Its text was changed.
    Edited { author: UserId, post: PostId },
}

/// How a post comes to the author's followers.
enum PostDistribution {
    /// The author delivers it.
    Inline,
    /// The fan-out delivers it.
    Spread,
    /// They pull it.
    Pull,
}

// Custom fields can take a lookup of the longest posts a little beyond the usual limit.
#[actor(
    "posts.author", key = AuthorId, id = 20, tables(Archive, Followers, PulledPosts, CommentArchive,
    Revisions, Pins, Shares, SharedPosts, Newcomers, TakenDown, Suspension, Marked, MarkedCount,
    Locked), streams(Posted), inspection = Restricted, long_answers, handlers(access, edit,
    migration, pins, visibility)
)]
impl Author {
    #[command(1)]
    fn handle_publish(
        &mut self,
        Publish { body }: Publish,
        cx: &mut Context,
    ) -> Result<Published, PublishError> {
        self.publish(PublishPost::of(body), None, cx)
    }

    #[command(6)]
    fn publish_post(
        &mut self,
        publish: PublishPost,
        cx: &mut Context,
    ) -> Result<Published, PublishError> {
        self.publish(publish, None, cx)
    }

    #[command(12)]
    fn publish_with_custom(
        &mut self,
        with: PublishWithCustom,
        cx: &mut Context,
    ) -> Result<Published, PublishError> {
        self.publish(with.post, Some(with.custom), cx)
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
        deleted(post, &row, cx);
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
        /// Begins behind this follower, with the first one when not given.
        after: Option<UserId>,
    ) {
        let from = after.map_or(UserId::MIN, UserId::next);
        let rows = cx.scan::<Followers>(&from, FOLLOWERS_PAGE_MAX + 1);
        let (rows, next) = page(rows, FOLLOWERS_PAGE_MAX);
        let followers = rows.into_iter().map(|(follower, ())| follower).collect();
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
        let (mut rows, next) = page(rows, items_max);
        // Filtering before the cut could move the cursor past take-downs that were not scanned.
        rows.retain(|(_, row)| row.is_in_feeds(cx.key().0) == is_in_feeds);
        PostsPage { posts: rows.into_iter().map(|(post, row)| row.view(post)).collect(), next }
    }

    #[query(1)]
    fn lookup(&self, lookup: Lookup, cx: &Context) -> Result<Found, LookupError> {
        let count = lookup.posts.len();
        if count > LOOKUP_MAX {
            return Err(LookupError::Count { count: count as u64 });
        }
        let is_shown = !is_suspended(cx);
        let shown = viewer(cx);
        let own = |post| stored(post, cx).map(|row| shown((post, row)));
        let read = |post| own(post).or_else(|| read_share(post, cx));
        let posts = lookup.posts.into_iter().map(|post| read(post).filter(|_| is_shown));
        Ok(Found { posts: posts.collect() })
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
    ) -> PulledPage {
        let before = before.unwrap_or(PostId::MAX);
        let items_max = limit.items();
        let (rows, next) = page(cx.scan_back::<PulledPosts>(&before, items_max + 1), items_max);
        PulledPage { posts: rows.into_iter().map(|(post, ())| post).collect(), next }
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
        let from = after.map_or(UserId::MIN, UserId::next);
        let items_max = limit.items();
        let (rows, next) = page(cx.scan::<Followers>(&from, items_max + 1), items_max);
        FollowerList { followers: rows.into_iter().map(|(user, ())| user).collect(), next }
    }

    #[command(30)]
    fn measure_gap(&mut self, asked: MeasureGap, cx: &mut Context) {
        let MeasureGap { follower, asked } = asked;
        let is_known = cx.get::<Followers>(&follower).is_some();
        let newest = is_known.then(|| newest_id(cx));
        cx.send(&FeedId(follower), &GapMeasured { author: cx.key().0, asked, newest });
    }

    #[query(30)]
    fn post_ids(&self, wanted: PostIds, cx: &Context) -> PostIdsPage {
        let items_max = wanted.limit.items();
        let (rows, next) = page(before(&wanted.before, items_max + 1, cx), items_max);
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

    #[command(20, frees_space)]
    fn remove_all(&mut self, all: RemoveAll, cx: &mut Context) -> Result<(), Never> {
        // Followers come first: then no feed has to be told of the posts.
        let followers = cx.scan_all::<Followers>(PAGE);
        for (follower, ()) in &followers {
            self.handle(RemoveFollower { follower: *follower }, cx)?;
            cx.send(&FollowerId(*follower), &Unfollow { user: cx.key().0 });
        }
        let posts = if followers.is_empty() { some_posts(cx) } else { Vec::new() };
        for post in &posts {
            self.handle(Delete { post: *post }, cx).expect("it was just read");
        }
        let shares = match (&followers[..], &posts[..]) {
            ([], []) => cx.scan_all::<SharedPosts>(PAGE),
            _ => Vec::new(),
        };
        for (post, _) in &shares {
            self.handle(RemoveShare { post: *post }, cx)?;
        }

        let had_some = !followers.is_empty() || !posts.is_empty() || !shares.is_empty();
        if !had_some && all.is_last && is_locked(cx) {
            cx.remove::<Locked>(&());
        }
        go_on(had_some, all.is_last, |is_last| RemoveAll { is_last }, cx);
        Ok(())
    }
}

impl Author {
    fn publish(
        &mut self,
        publish: PublishPost,
        custom: Option<Custom>,
        cx: &mut Context<'_, Self>,
    ) -> Result<Published, PublishError> {
        publish.check()?;

        let (author, post) = (cx.key().0, PostId(cx.id()));
        let (reply_to, row) = (publish.reply_to, publish.row(custom).under_lock(is_locked(cx)));
        let is_in_feeds = row.is_in_feeds(author);
        self.store(post, &row, cx);
        if is_in_feeds && row.is_public() {
            cx.append::<Posted>(&PostChange::Published { author, post });
        }

        note_author(post, Some(author), cx);
        published(post, &row, cx);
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
            // What a post has besides a text is read from its author.
            let public = public_feed(&row, cx);
            let is_whole = row.details.is_none() && row.body.len() <= BODY_DELIVERED_MAX;
            let deliver = Deliver { author, post, body: is_whole.then_some(row.body) };
            cx.send_many(public, &deliver);
            self.deliver(&deliver, cx);
        }
        Ok(Published { post })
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

    /// Tells the author's feed, and those of followers, that a post was edited.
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
            // Behind its delivery, which may still be under way.
            PostDistribution::Spread | PostDistribution::Pull => cx.send(&FanOutId(author), spread),
        }
    }

    /// Withdraws a post or share that cannot come back.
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

    /// Keeps the post where followers look for it, and has them told to look when it is the first.
    fn leave_to_pull(&mut self, author: UserId, post: PostId, cx: &mut Context<'_, Self>) {
        cx.put::<PulledPosts>(&post, &());
        if !self.pulled {
            self.pulled = true;
            cx.send(&FanOutId(author), &AnnouncePulled {});
        }
    }
}

/// The public feed, if there is one and a post belongs there.
pub(super) fn public_feed(post: &Post, cx: &Context<'_, Author>) -> Option<FeedId> {
    (post.is_public() && cx.setting::<PublicFeed>() == 1).then_some(FeedId::PUBLIC)
}

/// Tells the feed of every follower.
fn notify<C: Command<Kind = Feed>>(what: &C, cx: &mut Context<'_, Author>) {
    let followers = cx.scan_all::<Followers>(FOLLOWERS_INLINE_MAX as usize);
    cx.send_many(followers.into_iter().map(|(follower, ())| FeedId(follower)), what);
}

// A post as its author stores it.

/// One post; its id says when it was published.
#[data(version = 3, previous = PostV2)]
pub struct Post {
    /// The text.
    pub body: String,
    /// What most posts do not have.
    pub details: Option<Box<Details>>,
}

/// What a post may have besides a text.
#[data(json)]
#[derive(Default)]
pub struct Details {
    /// The post that it answers.
    pub reply_to: Option<PostRef>,
    /// When its text was changed last.
    pub edited_at: Option<Time>,
    /// What readers are told before they see the text.
    pub warning: Option<String>,
    /// Accounts that the text names.
    pub mentions: Vec<Mention>,
    /// How often its text was changed.
    pub edits: u32,
    /// Who may read it.
    pub visibility: Visibility,
    /// The post that it quotes.
    pub quote: Option<PostRef>,
    /// What is attached to it.
    pub attachments: Vec<Attachment>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

impl Post {
    /// The post as readers get it.
    pub(super) fn view(self, post: PostId) -> PostView {
        let view = PostView::new(post, self.body);
        let Some(details) = self.details else { return view };
        let Details { reply_to, edited_at, warning, mentions, .. } = *details;
        let Details { visibility, quote, attachments, custom, .. } = *details;
        PostView {
            reply_to,
            edited_at,
            warning,
            mentions,
            visibility,
            quote,
            attachments,
            custom,
            ..view
        }
    }

    /// Who may read it.
    pub(super) fn visibility(&self) -> Visibility {
        self.details.as_ref().map_or(Visibility::Public, |it| it.visibility)
    }

    /// Whether everyone may read it.
    pub(super) fn is_public(&self) -> bool {
        self.visibility() == Visibility::Public
    }

    /// Its text, if everyone may read it.
    pub(super) fn public_body(&self) -> &str {
        if self.is_public() { &self.body } else { "" }
    }

    /// The event of its publication.
    pub(super) fn published(&self, of: PostRef) -> PostPublished {
        let PostRef { author, post } = of;
        let (visibility, body) = (self.visibility(), self.public_body().to_owned());
        let Details { reply_to, warning, custom, .. } =
            self.details.as_deref().cloned().unwrap_or_default();
        let (warning, mentions, custom) =
            if self.is_public() { (warning, self.mentioned(), custom) } else { Default::default() };
        PostPublished { author, post, visibility, body, warning, reply_to, mentions, custom }
    }

    /// Whether it comes into feeds: comments on posts of others, and posts for mentioned accounts, do not.
    pub(super) fn is_in_feeds(&self, author: UserId) -> bool {
        let is_comment = self.reply_to().is_some_and(|it| it.author != author);
        !is_comment && self.visibility() != Visibility::Mentioned
    }

    /// The post that it answers.
    pub(super) fn reply_to(&self) -> Option<PostRef> {
        self.details.as_ref()?.reply_to
    }

    /// The polls that are attached to it.
    pub(super) fn polls(&self) -> impl Iterator<Item = PollId> {
        self.details.iter().flat_map(|it| &it.attachments).filter_map(|it| match it {
            Attachment::Poll(poll) => Some(*poll),
            Attachment::Files(_) => None,
        })
    }

    /// Its mentions.
    pub(super) fn mentions(&self) -> &[Mention] {
        self.details.as_ref().map_or(&[], |it| &it.mentions)
    }

    /// The accounts that it mentions.
    pub(super) fn mentioned(&self) -> Vec<UserId> {
        self.mentions().iter().map(|it| it.user).collect()
    }

    /// The beginning of its text. What a warning hides is not shown elsewhere.
    pub(super) fn excerpt(&self) -> String {
        let warning = self.details.as_ref().and_then(|it| it.warning.as_ref());
        warning.unwrap_or(&self.body).chars().take(EXCERPT_CHARS_MAX).collect()
    }

    /// Roughly what its texts take in an answer, in bytes.
    fn text_bytes(&self) -> usize {
        let of_details = self.details.as_ref().map_or(0, |it| {
            let warning = it.warning.as_ref().map_or(0, String::len);
            let attachments: usize = it.attachments.iter().map(Attachment::text_bytes).sum();
            let custom = it.custom.as_ref().map_or(0, |it| it.text().len());
            warning + it.mentions.len() * MENTION_BYTES_MAX + attachments + custom
        });
        self.body.len() + of_details
    }
}

impl PostView {
    /// A post with nothing but this text. Its id says when it was published.
    pub(crate) fn new(post: PostId, body: String) -> Self {
        let created_at = post.0.time();
        let (reply_to, edited_at, warning, mentions) = Default::default();
        let (visibility, quote, attachments, share_of) = Default::default();
        Self {
            post,
            body,
            created_at,
            reply_to,
            edited_at,
            warning,
            mentions,
            visibility,
            quote,
            attachments,
            share_of,
            custom: None,
        }
    }
}

impl Attachment {
    /// Roughly what its texts take in an answer, in bytes.
    fn text_bytes(&self) -> usize {
        let Self::Files(pictures) = self else { return 0 };
        let description = |it: &AttachedPicture| it.description.as_ref().map_or(0, String::len);
        pictures.iter().map(|it| PICTURE_BYTES_MAX + description(it)).sum()
    }
}

impl PublishPost {
    /// A public post with nothing but this text.
    pub fn of(body: String) -> Self {
        let (reply_to, warning, mentions, visibility) = Default::default();
        let (quote, attachments) = Default::default();
        Self { body, reply_to, warning, mentions, visibility, quote, attachments }
    }

    /// Checks the texts of a post.
    pub fn check(&self) -> Result<(), PublishError> {
        match self.body.chars().count() {
            // Pictures speak for themselves.
            0 if self.attachments.iter().any(|it| matches!(it, Attachment::Files(_))) => {}
            1..=BODY_CHARS_MAX if is_blank(&self.body) => return Err(PublishError::BodyBlank),
            1..=BODY_CHARS_MAX => {}
            chars => return Err(PublishError::BodySize { chars: chars as u64 }),
        }
        let warning = self.warning.as_ref().map(|it| it.chars().count());
        if let Some(chars) = warning.filter(|it| !(1..=WARNING_CHARS_MAX).contains(it)) {
            return Err(PublishError::WarningSize { chars: chars as u64 });
        }
        if self.warning.as_ref().is_some_and(|it| is_blank(it)) {
            return Err(PublishError::WarningBlank);
        }
        match (self.mentions.len(), self.attachments.len()) {
            (0..=MENTIONS_MAX, 0..=ATTACHMENTS_MAX) => Ok(()),
            (0..=MENTIONS_MAX, count) => Err(PublishError::AttachmentCount { count: count as u64 }),
            (count, _) => Err(PublishError::MentionCount { count: count as u64 }),
        }
    }

    /// Its stored row.
    pub(super) fn row(self, custom: Option<Custom>) -> Post {
        let Self { body, reply_to, warning, mentions, visibility, quote, attachments } = self;
        let (edited_at, edits) = (None, 0);
        let details = Details {
            reply_to,
            edited_at,
            warning,
            mentions,
            edits,
            visibility,
            quote,
            attachments,
            custom,
        };
        let details = Some(details).filter(|it| *it != Details::default()).map(Box::new);
        Post { body, details }
    }
}

// Queries of the author entity.

/// A page of a table of posts, newest first.
fn newest<T: Table<Key = PostId, Row = Post>>(
    before: Option<PostId>,
    limit: PageLimit,
    view: &Context<'_, Author>,
) -> PostsPage {
    if is_suspended(view) {
        return PostsPage { posts: Vec::new(), next: None };
    }
    let rows = view.scan_back::<T>(&before.unwrap_or(PostId::MAX), limit.items() + 1);
    let items_max = limit.items().min(fitting(&rows));
    let (rows, next) = page(rows, items_max);
    PostsPage { posts: rows.into_iter().map(viewer(view)).collect(), next }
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

// Author entity: its followers, page by page.

/// Some of an author's followers.
#[data]
pub struct FollowerList {
    /// In the order of their ids, at most as many as wanted.
    pub followers: Vec<UserId>,
    /// Where to go on (`after`), when there are more.
    pub next: Option<UserId>,
}

// Posts and shares by their time, for feeds of followers: what there was before the author knew the follower is not
// pushed.

/// Asks which posts a follower's feed may lack. The feed gets a [`GapMeasured`]: all later posts are pushed.
#[data(json)]
pub struct MeasureGap {
    /// Whose feed.
    pub follower: UserId,
    /// When it asks.
    pub asked: Time,
}

/// Asks for the author's posts and shares without their texts, newest first.
#[data(json)]
pub struct PostIds {
    /// Begins with the first post older than this one.
    pub before: PostId,
    /// Most posts wanted.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of an author's posts and shares.
#[data]
pub struct PostIdsPage {
    /// Newest first, at most as many as wanted.
    pub posts: Vec<PostId>,
    /// Where to go on (`before`), when there are more.
    pub next: Option<PostId>,
}

/// The newest post or share, or [`PostId::MIN`].
fn newest_id(view: &Context<'_, Author>) -> PostId {
    before(&PostId::MAX, 1, view).first().map_or(PostId::MIN, |(post, ())| *post)
}

/// Posts and shares before a position, newest first.
fn before(position: &PostId, count: usize, view: &Context<'_, Author>) -> Vec<(PostId, ())> {
    let posts = view.scan_back::<Archive>(position, count).into_iter().map(|(post, _)| post);
    let shares = view.scan_back::<Shares>(position, count).into_iter().map(|(share, _)| share);
    let mut all: Vec<_> = posts.chain(shares).map(|it| (it, ())).collect();
    all.sort_unstable_by_key(|(it, ())| Reverse(*it));
    all.truncate(count);
    all
}

// Shares: posts of others that an author passes on to followers. Feeds hold the id of the share, and show the post.

/// A share as feeds get it: it says which post to show.
fn read_share(share: PostId, view: &Context<'_, Author>) -> Option<PostView> {
    let share_of = view.get::<Shares>(&share);
    share_of.map(|it| PostView { share_of: Some(it), ..PostView::new(share, String::new()) })
}

// Reports which files and polls a post shows, so that they are served to its readers only.

/// Reports the files and polls of a new post.
pub(super) fn published(post: PostId, row: &Post, cx: &mut Context<'_, Author>) {
    cx.send_many(row.polls(), &NoteAttached { to: PostRef { author: cx.key().0, post } });
    attach_files(cx.key().0, files(row), FileUse::Post(post.0), cx);
}

/// Reports the files of a deleted post.
pub(super) fn deleted(post: PostId, row: &Post, cx: &mut Context<'_, Author>) {
    detach_files(cx.key().0, files(row), FileUse::Post(post.0), cx);
}

/// The pictures and videos of a post.
pub(super) fn files(row: &Post) -> Vec<FileId> {
    let pictures = row.details.iter().flat_map(|it| &it.attachments).flat_map(|it| match it {
        Attachment::Poll(_) => &[],
        Attachment::Files(pictures) => &pictures[..],
    });
    pictures.map(|it| it.file).collect()
}

// Author entity: removal of the followers and posts of a deleted account.

/// Most followers or shares removed by one command: each is told to several entities.
const PAGE: usize = 50;

/// Most posts removed by one command: each may be told to 30 tags and 50 mentioned accounts.
const POSTS_PAGE: usize = 10;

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
