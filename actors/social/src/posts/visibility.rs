//! Author entity: posts that are hidden by a take-down, a suspension or a locked account.
//!
//! For a suspension one row hides all posts at once. Sweeps then take them out of tags and threads, and the user out of
//! all counts.
//!
//! For a lock one row makes all public posts posts for followers at once. A sweep then takes them out of tags and out of
//! the counts of threads. Their rows stay as they are, so unlocking undoes it.

use std::cmp::Reverse;

use base::accounts::api::{CLOSED_SETTLES_AFTER, UserId};
use base::page::PageLimit;
use base::suspension::{
    PAGE_PAUSE, PAGE_ROWS, Suspension, SuspensionMark, SuspensionSweep, is_suspended,
};
use entity::builtin::prelude::*;

use crate::follows::api::{FollowerId, MarkFollowed, SweepFollows};
use crate::notifications::api::{Notice, announce_post, follow_notice, mark_actor};
use crate::polls::api::{PollOwnerId, SweepVotes};
use crate::posts::author::{
    Archive, Author, CommentArchive, Followers, Locked, Pins, TakenDown, is_locked, is_reader,
    notify_mentioned, retag, stored, viewer,
};
use crate::posts::types::{
    Post, PostId, PostRef, PostRestored, PostTakenDown, PostView, PostsPage, UnknownPostError,
};
use crate::reactions::api::{
    NoteTakenDown, ReactorId, RestoreNotice, Restrict, SweepReactions, Unrestrict,
};

/// Most posts of one [`InspectPosts`]. The longest ones fit into one answer.
const INSPECTED_MAX: usize = 15;

/// A post as a moderator sees it.
#[data(version = 2)]
pub struct InspectedPost {
    pub post: PostView,
    pub is_taken_down: bool,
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
        let Page { items: rows, next } = Page::of_rows(rows, limit);
        PostsPage { posts: rows.into_iter().map(viewer(cx)).collect(), next }
    }

    /// Hides all posts of the author while the account is suspended, or shows them again.
    #[command(42, json)]
    fn set_suspended(
        &mut self,
        cx: &mut Context,
        /// Whether the account is suspended.
        is_suspended: bool,
    ) {
        match (self::is_suspended(cx), is_suspended) {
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
        /// The follower, and whether they are suspended.
        mark: SuspensionMark,
    ) {
        if cx.get::<Followers>(&mark.user).is_some() {
            let SuspensionMark { user, is_suspended } = mark;
            if mark.store(cx) {
                mark_actor(cx.key().0, follow_notice(user), is_suspended, cx);
            }
        }
    }

    /// Keeps the author's public posts to followers while the account is locked, or shows them again. A repeat changes nothing.
    #[command(45)]
    #[data(json, release = 5)]
    fn set_locked(
        &mut self,
        cx: &mut Context,
        /// Whether the account is locked.
        is_locked: bool,
    ) {
        match (self::is_locked(cx), is_locked) {
            (false, true) => cx.put::<Locked>(&(), &()),
            (true, false) => cx.remove::<Locked>(&()),
            (false, false) | (true, true) => return,
        }
        self.sweep_lock(cx, is_locked, PostId::MAX);
    }

    /// Spreads a lock, or its end, over a page of posts. Authors send this to themselves.
    #[command(46)]
    #[data(json, release = 5)]
    fn sweep_lock(
        &mut self,
        cx: &mut Context,
        /// The lock state to propagate. The sweep stops once one in the other direction has begun.
        is_locked: bool,
        /// The last post of the page before.
        before: PostId,
    ) {
        if is_locked != self::is_locked(cx) {
            return;
        }
        let mut rows = cx.scan_back::<Archive>(&before, PAGE_ROWS + 1);
        rows.extend(cx.scan_back::<CommentArchive>(&before, PAGE_ROWS + 1));
        rows.extend(cx.scan_back::<TakenDown>(&before, PAGE_ROWS + 1));
        rows.sort_unstable_by_key(|it| Reverse(it.0));
        let Page { items: mut rows, next } = Page::of_rows(rows, PAGE_ROWS);
        rows.retain(|it| it.1.is_public());

        let author = cx.key().0;
        for (post, row) in &rows {
            let of = PostRef { author, post: *post };
            if is_locked {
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
            cx.wake_at(cx.now() + PAGE_PAUSE, &SweepLock { is_locked, before });
        }
    }
}

/// Lists the notices of a restored post again. An inbox that still knows their keys does not send them again.
fn restore_notices(post: PostId, row: &Post, cx: &mut Context<'_, Author>) {
    let of = PostRef { author: cx.key().0, post };
    notify_mentioned(of, row.mentioned(), row, cx);
    for (topic, announce) in announce_post(&row.published(of)) {
        cx.send(&topic, &announce);
    }
    if row.reply_to().is_some_and(|it| is_reader(it.author, row, cx)) {
        cx.send(&post, &RestoreNotice { excerpt: row.excerpt() });
    }
}

/// Spreads a suspension, or its end. Authors send this to themselves.
#[data(json)]
pub enum SweepAuthor {
    /// Begins all sweeps of the user.
    All,
    /// Continues with the posts.
    Posts(SuspensionSweep),
    /// Continues with the comments.
    Comments(SuspensionSweep),
    /// Continues with the followers.
    Followers(SuspensionSweep),
}

/// Begins the sweeps of all entities of the user.
pub(super) fn begin_sweeps(cx: &mut Context<'_, Author>) {
    let (user, sweep) =
        (cx.key().0, SuspensionSweep { is_suspended: is_suspended(cx), before: None });
    cx.send(&FollowerId(user), &SweepFollows { sweep });
    cx.send(&PollOwnerId(user), &SweepVotes { sweep });
    cx.send(&ReactorId(user), &SweepReactions { sweep });
    // A first page would store the standing, which may be outdated by then.
    let sweep = SuspensionSweep { before: Some(Id::MAX), ..sweep };
    for part in [SweepAuthor::Posts, SweepAuthor::Comments, SweepAuthor::Followers] {
        cx.send(&cx.key(), &part(sweep));
    }
}

/// Updates the tags and threads of some posts after a suspension has begun or ended.
fn spread(rows: &[(PostId, Post)], cx: &mut Context<'_, Author>) {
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
