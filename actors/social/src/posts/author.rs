//! Author entity: the posts of one user, and their delivery to followers.

use base::accounts::api::UserId;
use base::custom::Custom;
use base::page::page;
use base::suspension::{Marked, MarkedCount, Suspension, unmark};
use entity::registry::{Items, Rows};
use entity::{Command, Context, Entity, Handle, Never, Stream, Table, data};

use crate::feeds::api::{
    AnnouncePulled, AuthorPulled, BODY_DELIVERED_MAX, Deliver, DeliverEdit, FanOutId, FanOuts,
    FeedId, Feeds, FollowersPage, Spread, SpreadEdit, SpreadWithdrawn, Withdraw,
};
use crate::posts::api::{
    AddFollower, Authors, Delete, FOLLOWERS_INLINE_MAX, FOLLOWERS_PAGE_MAX, ListFollowers,
    POSTED_MAX, PostCommented, PostDeleted, PostId, PostRef, PublicFeed, Publish, PublishError,
    PublishPost, PublishWithCustom, Published, PullAboveFollowers, RemoveFollower,
    UnknownPostError,
};
use crate::posts::edit::{Newcomers, Revisions, forget_revisions, notify_mentioned, retag};
use crate::posts::file_uses;
use crate::posts::index::note_author;
use crate::posts::lock::{Locked, is_locked};
use crate::posts::notices::withdraw_notices;
use crate::posts::pins::Pins;
use crate::posts::post::Post;
use crate::posts::shares::{SharedPosts, Shares};
use crate::posts::take_down::{TakenDown, stored};

/// A user as an author of posts.
#[data]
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

impl Entity for Author {
    const INSPECTION: entity::Inspection = entity::Inspection::Restricted;
    /// Custom fields can take a lookup of the longest posts a little beyond the usual limit.
    const HAS_LONG_ANSWERS: bool = true;
    type Kind = Authors;
    type Tables = (
        Rows<Archive>,
        Rows<Followers>,
        Rows<PulledPosts>,
        Items<Posted>,
        Rows<CommentArchive>,
        Rows<Revisions>,
        Rows<Pins>,
        Rows<Shares>,
        Rows<SharedPosts>,
        Rows<Newcomers>,
        Rows<TakenDown>,
        Rows<Suspension>,
        Rows<Marked>,
        Rows<MarkedCount>,
        Rows<Locked>,
    );
}

/// All posts that are not deleted, but for those that come into no feed.
pub enum Archive {}

impl Table for Archive {
    const NAME: &'static str = "archive";
    const TAG: u8 = 1;
    type Key = PostId;
    type Row = Post;
}

/// Followers of the author.
pub enum Followers {}

impl Table for Followers {
    const NAME: &'static str = "followers";
    const TAG: u8 = 2;
    type Key = UserId;
    type Row = ();
}

/// The posts that were not pushed.
pub enum PulledPosts {}

impl Table for PulledPosts {
    const NAME: &'static str = "pulled_posts";
    const TAG: u8 = 3;
    type Key = PostId;
    type Row = ();
}

/// Stream of the author's recent public activity.
pub enum Posted {}

impl Stream for Posted {
    const NAME: &'static str = "posted";
    const TAG: u8 = 4;
    const ITEMS_MAX: u64 = POSTED_MAX;
    type Item = PostChange;
}

/// A post came, changed, or went.
#[data]
#[derive(Copy)]
pub enum PostChange {
    /// It was published.
    Published {
        /// By whom.
        author: UserId,
        /// Which post.
        post: PostId,
    },
    /// It was deleted.
    Deleted {
        /// Which post.
        post: PostId,
    },
    /// Its text was changed.
    Edited {
        /// By whom.
        author: UserId,
        /// Which post.
        post: PostId,
    },
}

/// What comes into no feed, and is not deleted: comments on posts of others, and posts for mentioned accounts. It stays
/// out of the way of those who read the author's posts.
pub enum CommentArchive {}

impl Table for CommentArchive {
    const NAME: &'static str = "comment_archive";
    const TAG: u8 = 5;
    type Key = PostId;
    type Row = Post;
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

impl Handle<Publish> for Author {
    fn handle(
        &mut self,
        Publish { body }: Publish,
        cx: &mut Context<'_, Self>,
    ) -> Result<Published, PublishError> {
        self.publish(PublishPost::of(body), None, cx)
    }
}

impl Handle<PublishPost> for Author {
    fn handle(
        &mut self,
        publish: PublishPost,
        cx: &mut Context<'_, Self>,
    ) -> Result<Published, PublishError> {
        self.publish(publish, None, cx)
    }
}

impl Handle<PublishWithCustom> for Author {
    fn handle(
        &mut self,
        with: PublishWithCustom,
        cx: &mut Context<'_, Self>,
    ) -> Result<Published, PublishError> {
        self.publish(with.post, Some(with.custom), cx)
    }
}

impl Handle<Delete> for Author {
    fn handle(
        &mut self,
        delete: Delete,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), UnknownPostError> {
        let (author, post) = (cx.key().0, delete.post);
        let row = self.put_back(post, cx).or_else(|| stored(post, cx));
        let row = row.ok_or(UnknownPostError::Unknown)?;

        forget_revisions(post, &row, cx);
        file_uses::deleted(post, &row, cx);
        note_author(post, None, cx);
        self.remove(post, &row, cx);
        cx.publish(&PostDeleted { author, post });
        if row.is_in_feeds(author) {
            self.withdraw_for_good(post, cx);
        }
        Ok(())
    }
}

impl Handle<AddFollower> for Author {
    fn handle(&mut self, add: AddFollower, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if cx.get::<Followers>(&add.follower).is_some() {
            return Ok(());
        }

        self.follower_count += 1;
        cx.put::<Followers>(&add.follower, &());

        if self.pulled {
            cx.send(&FeedId(add.follower), &AuthorPulled { author: cx.key().0 });
        }
        Ok(())
    }
}

impl Handle<RemoveFollower> for Author {
    fn handle(&mut self, remove: RemoveFollower, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if cx.get::<Followers>(&remove.follower).is_none() {
            return Ok(());
        }

        self.follower_count -= 1;
        cx.remove::<Followers>(&remove.follower);
        unmark(remove.follower, cx);
        Ok(())
    }
}

impl Handle<ListFollowers> for Author {
    fn handle(&mut self, list: ListFollowers, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let ListFollowers { after } = list;
        let from = after.map_or(UserId::MIN, UserId::next);
        let rows = cx.scan::<Followers>(&from, FOLLOWERS_PAGE_MAX + 1);
        let (rows, next) = page(rows, FOLLOWERS_PAGE_MAX);
        let followers = rows.into_iter().map(|(follower, ())| follower).collect();
        cx.send(&FanOutId(cx.key().0), &FollowersPage { after, followers, next });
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
        file_uses::published(post, &row, cx);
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
        deliver: &impl Command<Kind = Feeds>,
        spread: &impl Command<Kind = FanOuts>,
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
        change: &impl Command<Kind = Feeds>,
        spread: &impl Command<Kind = FanOuts>,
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
fn notify<C: Command<Kind = Feeds>>(what: &C, cx: &mut Context<'_, Author>) {
    let followers = cx.scan_all::<Followers>(FOLLOWERS_INLINE_MAX as usize);
    cx.send_many(followers.into_iter().map(|(follower, ())| FeedId(follower)), what);
}
