//! Author entity: suspension. One row hides all posts at once. Sweeps then take them out of tags and threads, and the
//! user out of all counts.

use base::accounts::api::{CLOSED_SETTLES_AFTER, UserId};
use base::suspension::{Mark, Suspension, Sweep, is_suspended};
use entity::{Context, Handle, Id, Never, data};

use crate::follows::api::{FollowerId, MarkFollowed, SweepFollows};
use crate::notifications::api::{Notice, follow_notice, mark_actor};
use crate::polls::api::{PollsterId, SweepVotes};
use crate::posts::api::{PostId, PostRef};
use crate::posts::author::{Archive, Author, CommentArchive, Followers};
use crate::posts::edit::retag;
use crate::posts::lock::is_locked;
use crate::posts::post::Post;
use crate::reactions::api::{NoteTakenDown, ReactorId, SweepReactions};

type Cx<'a> = Context<'a, Author>;

/// Hides all posts of the author while the account is suspended, or shows them again.
#[data]
pub struct SetSuspended {
    /// Whether the account is suspended.
    pub is_suspended: bool,
}

/// Spreads a suspension, or its end. Authors send this to themselves.
#[data]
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

/// Leaves a follower out of the count, or counts them again.
#[data]
pub struct MarkFollower {
    /// Whom it concerns.
    pub mark: Mark,
}

impl Handle<SetSuspended> for Author {
    fn handle(&mut self, set: SetSuspended, cx: &mut Cx<'_>) -> Result<(), Never> {
        match (is_suspended(cx), set.is_suspended) {
            (false, true) => cx.put::<Suspension>(&(), &()),
            (true, false) => cx.remove::<Suspension>(&()),
            (false, false) | (true, true) => return Ok(()),
        }
        begin_sweeps(cx);
        // A second pass finds what requests that were still under way have written.
        cx.wake_at(cx.now() + CLOSED_SETTLES_AFTER, &SweepAuthor::All);
        Ok(())
    }
}

impl Handle<SweepAuthor> for Author {
    fn handle(&mut self, part: SweepAuthor, cx: &mut Cx<'_>) -> Result<(), Never> {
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
        Ok(())
    }
}

impl Handle<MarkFollower> for Author {
    fn handle(&mut self, follower: MarkFollower, cx: &mut Cx<'_>) -> Result<(), Never> {
        if cx.get::<Followers>(&follower.mark.user).is_some() {
            let Mark { user, is_suspended } = follower.mark;
            if follower.mark.store(cx) {
                mark_actor(cx.key().0, follow_notice(user), is_suspended, cx);
            }
        }
        Ok(())
    }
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
