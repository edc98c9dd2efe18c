//! Author entity: posts that are hidden by a take-down, a suspension or a locked account.

use std::cmp::Reverse;

use base::accounts::api::{CLOSED_SETTLES_AFTER, UserId};
use base::page::{PageLimit, page};
use base::suspension::{Mark, PAGE_PAUSE, PAGE_ROWS, Suspension, Sweep, is_suspended};
use entity::builtin::prelude::*;

use crate::follows::api::{FollowerId, MarkFollowed, SweepFollows};
use crate::notifications::api::{Notice, follow_notice, mark_actor};
use crate::polls::api::{PollsterId, SweepVotes};
use crate::posts::attachment::Visibility;
use crate::posts::author::{Archive, Author, CommentArchive, Followers, Post};
use crate::posts::edit::retag;
use crate::posts::notices::restore_notices;
use crate::posts::pins::Pins;
use crate::posts::types::{
    PostId, PostRef, PostRestored, PostTakenDown, PostView, PostsPage, UnknownPostError,
};
use crate::reactions::api::{NoteTakenDown, ReactorId, Restrict, SweepReactions, Unrestrict};

/// Most posts of one [`InspectPosts`]. The longest ones fit into one answer.
const INSPECTED_MAX: usize = 15;

/// A post as a moderator sees it.
#[data(version = 2)]
pub struct InspectedPost {
    /// The post.
    pub post: PostView,
    /// Whether it is taken down.
    pub is_taken_down: bool,
}

tables! {
    /// The posts that are taken down. Only moderators and exports get them.
    40: pub TakenDown "taken_down": PostId => Post;
    /// Has one row while the account is locked.
    45: pub Locked "locked": () => ();
}

#[handlers(visibility)]
impl Author {
    /// Hides a post everywhere but in its author's export. It keeps its pin, reactions and comments. A repeat changes nothing.
    #[command(40, json)]
    fn take_down_post(
        &mut self,
        cx: &mut Context,
        /// Which post.
        post: PostId,
    ) -> Result<(), UnknownPostError> {
        let author = cx.key().0;
        if cx.get::<TakenDown>(&post).is_some() || probe::mutant!(TakenDownPostShown) {
            return Ok(());
        }
        let row = stored(post, cx).ok_or(UnknownPostError::Unknown)?;

        cx.put::<TakenDown>(&post, &row);
        let keeps_pin = cx.get::<Pins>(&post).is_some();
        self.remove(post, &row, cx);
        if keeps_pin {
            cx.put::<Pins>(&post, &());
        }
        cx.publish(&PostTakenDown { author, post });
        if row.is_in_feeds(author) {
            self.withdraw(author, post, cx);
        }
        Ok(())
    }

    /// Undoes [`TakeDownPost`]. A repeat changes nothing.
    #[command(41, json)]
    fn restore_post(
        &mut self,
        cx: &mut Context,
        /// Which post.
        post: PostId,
    ) -> Result<(), UnknownPostError> {
        let author = cx.key().0;
        let Some(row) = self.put_back(post, cx) else {
            return stored(post, cx).map(drop).ok_or(UnknownPostError::Unknown);
        };

        let row = row.under_lock(is_locked(cx));
        retag(PostRef { author, post }, "", row.public_body(), cx);
        restore_notices(post, &row, cx);
        cx.publish(&PostRestored { author, post });
        if is_suspended(cx) {
            spread(&[(post, row)], cx);
        }
        Ok(())
    }

    /// Asks for a post for a moderator, also if it is private or hidden.
    #[query(40, json)]
    fn inspect_post(
        &self,
        cx: &Context,
        /// Which post.
        post: PostId,
    ) -> Result<InspectedPost, UnknownPostError> {
        let taken_down = cx.get::<TakenDown>(&post);
        let is_taken_down = taken_down.is_some();
        let row = taken_down.or_else(|| stored(post, cx));
        let post = viewer(cx)((post, row.ok_or(UnknownPostError::Unknown)?));
        Ok(InspectedPost { post, is_taken_down })
    }

    /// Asks for posts and comments for a moderator, newest first, also if the author is suspended.
    #[query(60, json)]
    fn inspect_posts(
        &self,
        cx: &Context,
        /// The `next` of the page before.
        before: Option<PostId>,
        /// Most posts wanted.
        limit: PageLimit,
    ) -> PostsPage {
        let before = before.unwrap_or(PostId::MAX);
        let limit = limit.items().min(INSPECTED_MAX);
        let mut rows = cx.scan_back::<Archive>(&before, limit + 1);
        rows.extend(cx.scan_back::<CommentArchive>(&before, limit + 1));
        rows.sort_by_key(|it| Reverse(it.0));
        let (rows, next) = page(rows, limit);
        PostsPage { posts: rows.into_iter().map(viewer(cx)).collect(), next }
    }

    #[command(42)]
    fn set_suspended(&mut self, set: SetSuspended, cx: &mut Context) {
        match (is_suspended(cx), set.is_suspended) {
            (false, true) => cx.put::<Suspension>(&(), &()),
            (true, false) => cx.remove::<Suspension>(&()),
            (false, false) | (true, true) => return,
        }
        begin_sweeps(cx);
        // A second pass finds what requests that were still under way have written.
        cx.wake_at(cx.now() + CLOSED_SETTLES_AFTER, &SweepAuthor::All);
    }

    #[command(43)]
    fn sweep_author(&mut self, part: SweepAuthor, cx: &mut Context) {
        let id = |it: &PostId| it.0;
        match part {
            SweepAuthor::All => begin_sweeps(cx),
            SweepAuthor::Posts(sweep) => {
                spread(&sweep.page::<Archive, _, _>(PostId, id, SweepAuthor::Posts, cx), cx);
            }
            SweepAuthor::Comments(sweep) => {
                let next = SweepAuthor::Comments;
                let rows = sweep.page::<CommentArchive, _, _>(PostId, id, next, cx);
                spread(&rows, cx);
                for (post, row) in rows {
                    let Some(answered) = row.reply_to() else { continue };
                    let notice = Notice::of_comment(PostRef { author: cx.key().0, post }, answered);
                    mark_actor(answered.author, notice, sweep.is_suspended, cx);
                }
            }
            SweepAuthor::Followers(sweep) => {
                let (mark, next) = (sweep.mark(cx.key().0), SweepAuthor::Followers);
                let rows = sweep.page::<Followers, _, _>(UserId, |it| it.0, next, cx);
                cx.send_many(rows.into_iter().map(|it| FollowerId(it.0)), &MarkFollowed { mark });
            }
        }
    }

    /// Leaves a follower out of the count, or counts them again.
    #[command(44, json)]
    fn mark_follower(
        &mut self,
        cx: &mut Context,
        /// Whom it concerns.
        mark: Mark,
    ) {
        if cx.get::<Followers>(&mark.user).is_some() {
            let Mark { user, is_suspended } = mark;
            if mark.store(cx) {
                mark_actor(cx.key().0, follow_notice(user), is_suspended, cx);
            }
        }
    }

    #[command(45)]
    fn set_locked(&mut self, set: SetLocked, cx: &mut Context) -> Result<(), Never> {
        match (is_locked(cx), set.is_locked) {
            (false, true) => cx.put::<Locked>(&(), &()),
            (true, false) => cx.remove::<Locked>(&()),
            (false, false) | (true, true) => return Ok(()),
        }
        self.handle(SweepLock { is_locked: set.is_locked, before: PostId::MAX }, cx)
    }

    #[command(46)]
    fn sweep_lock(&mut self, sweep: SweepLock, cx: &mut Context) {
        if sweep.is_locked != is_locked(cx) {
            return;
        }
        let mut rows = cx.scan_back::<Archive>(&sweep.before, PAGE_ROWS + 1);
        rows.extend(cx.scan_back::<CommentArchive>(&sweep.before, PAGE_ROWS + 1));
        rows.extend(cx.scan_back::<TakenDown>(&sweep.before, PAGE_ROWS + 1));
        rows.sort_unstable_by_key(|it| Reverse(it.0));
        let (mut rows, next) = page(rows, PAGE_ROWS);
        rows.retain(|it| it.1.is_public());

        let author = cx.key().0;
        for (post, row) in &rows {
            let of = PostRef { author, post: *post };
            if sweep.is_locked {
                retag(of, &row.body, "", cx);
                cx.send(post, &Restrict { author });
            } else {
                if !is_suspended(cx) && cx.get::<TakenDown>(post).is_none() {
                    retag(of, "", &row.body, cx);
                }
                cx.send(post, &Unrestrict {});
            }
        }
        if let Some(before) = next {
            cx.wake_at(cx.now() + PAGE_PAUSE, &SweepLock { before, ..sweep });
        }
    }
}

impl Author {
    /// Returns a post that is taken down to its table. Feeds still have its id, so their pages show it again.
    pub(super) fn put_back(&mut self, post: PostId, cx: &mut Context<'_, Self>) -> Option<Post> {
        let row = cx.get::<TakenDown>(&post)?;
        cx.remove::<TakenDown>(&post);
        self.store(post, &row, cx);
        Some(row)
    }
}

/// A post that is neither deleted nor taken down.
pub(super) fn stored(post: PostId, view: &Context<'_, Author>) -> Option<Post> {
    view.get::<Archive>(&post).or_else(|| view.get::<CommentArchive>(&post))
}

// Author entity: suspension. One row hides all posts at once. Sweeps then take them out of tags and threads, and the
// user out of all counts.

type Cx<'a> = Context<'a, Author>;

/// Hides all posts of the author while the account is suspended, or shows them again.
#[data(json)]
pub struct SetSuspended {
    /// Whether the account is suspended.
    pub is_suspended: bool,
}

/// Spreads a suspension, or its end. Authors send this to themselves.
#[data(json)]
pub enum SweepAuthor {
    /// Begins all sweeps of the user.
    All,
    /// Goes on with the posts.
    Posts(Sweep),
    /// Goes on with the comments.
    Comments(Sweep),
    /// Goes on with the followers.
    Followers(Sweep),
}

/// Begins the sweeps of all entities of the user.
pub(super) fn begin_sweeps(cx: &mut Cx<'_>) {
    let (user, sweep) = (cx.key().0, Sweep { is_suspended: is_suspended(cx), before: None });
    cx.send(&FollowerId(user), &SweepFollows { sweep });
    cx.send(&PollsterId(user), &SweepVotes { sweep });
    cx.send(&ReactorId(user), &SweepReactions { sweep });
    // A first page would store the standing, which may be outdated by then.
    let sweep = Sweep { before: Some(Id::MAX), ..sweep };
    for part in [SweepAuthor::Posts, SweepAuthor::Comments, SweepAuthor::Followers] {
        cx.send(&cx.key(), &part(sweep));
    }
}

/// Tells the tags and threads of some posts whether they are hidden now.
pub(super) fn spread(rows: &[(PostId, Post)], cx: &mut Cx<'_>) {
    let (author, is_hidden) = (cx.key().0, is_suspended(cx));
    let is_untagged = is_hidden || is_locked(cx);
    for (post, row) in rows {
        let body = row.public_body();
        let (before, now) = if is_untagged { (body, "") } else { ("", body) };
        retag(PostRef { author, post: *post }, before, now, cx);
    }
    let comments = rows.iter().filter(|it| it.1.reply_to().is_some()).map(|it| it.0);
    cx.send_many(comments, &NoteTakenDown { is_taken_down: is_hidden });
}

// Author entity: the posts of a locked account. One row makes all public ones posts for followers at once. A sweep then
// takes them out of tags and out of the counts of threads. Their rows stay as they are, so unlocking undoes it.

/// Keeps the author's public posts to followers while the account is locked, or shows them again. A repeat changes nothing.
#[data(json, release = 5)]
pub struct SetLocked {
    /// Whether the account is locked.
    pub is_locked: bool,
}

/// Spreads a lock, or its end, over a page of posts. Authors send this to themselves.
#[data(json, release = 5)]
pub struct SweepLock {
    /// What it spreads. It ends when a sweep in the other direction has begun.
    pub is_locked: bool,
    /// The last post of the page before.
    pub before: PostId,
}

/// Whether the author's account is locked.
pub(super) fn is_locked(view: &Cx<'_>) -> bool {
    view.get::<Locked>(&()).is_some()
}

impl Visibility {
    /// The widest audience of an account's posts.
    pub(super) fn widest(is_locked: bool) -> Self {
        if is_locked { Self::Followers } else { Self::Public }
    }

    /// The smaller one of two audiences.
    pub(super) fn at_most(self, widest: Self) -> Self {
        match (self, widest) {
            (Self::Public, it) | (it, Self::Public) => it,
            (Self::Followers, Self::Followers) => Self::Followers,
            (Self::Mentioned, _) | (_, Self::Mentioned) => Self::Mentioned,
        }
    }
}

impl Post {
    /// The post with the audience that it has now.
    pub(super) fn under_lock(mut self, is_locked: bool) -> Self {
        let visibility = self.visibility().at_most(Visibility::widest(is_locked));
        if visibility != self.visibility() {
            self.details.get_or_insert_default().visibility = visibility;
        }
        self
    }
}

/// Makes the views that readers get of stored posts.
pub(super) fn viewer(view: &Cx<'_>) -> impl Fn((PostId, Post)) -> PostView + use<> {
    let is_locked = is_locked(view) && !probe::mutant!(LockIgnored);
    move |(post, row)| row.under_lock(is_locked).view(post)
}
