//! Author entity: the posts of a locked account. One row makes all public ones posts for followers at once. A sweep then
//! takes them out of tags and out of the counts of threads. Their rows stay as they are, so unlocking undoes it.

use std::cmp::Reverse;

use base::page::page;
use base::suspension::{PAGE_PAUSE, PAGE_ROWS, is_suspended};
use entity::{Context, Handle, Never, Table, data};

use crate::posts::api::{PostId, PostRef, PostView, Visibility};
use crate::posts::author::{Archive, Author, CommentArchive};
use crate::posts::edit::retag;
use crate::posts::post::Post;
use crate::posts::take_down::TakenDown;
use crate::reactions::api::{Restrict, Unrestrict};

type Cx<'a> = Context<'a, Author>;

/// Keeps the author's public posts to followers while the account is locked, or shows them again. A repeat changes nothing.
#[data(release = 5)]
pub struct SetLocked {
    /// Whether the account is locked.
    pub is_locked: bool,
}

/// Spreads a lock, or its end, over a page of posts. Authors send this to themselves.
#[data(release = 5)]
pub struct SweepLock {
    /// What it spreads. It ends when a sweep in the other direction has begun.
    pub is_locked: bool,
    /// The last post of the page before.
    pub before: PostId,
}

/// Has one row while the account is locked.
pub enum Locked {}

impl Table for Locked {
    const NAME: &'static str = "locked";
    const TAG: u8 = 45;
    type Key = ();
    type Row = ();
}

impl Handle<SetLocked> for Author {
    fn handle(&mut self, set: SetLocked, cx: &mut Cx<'_>) -> Result<(), Never> {
        match (is_locked(cx), set.is_locked) {
            (false, true) => cx.put::<Locked>(&(), &()),
            (true, false) => cx.remove::<Locked>(&()),
            (false, false) | (true, true) => return Ok(()),
        }
        self.handle(SweepLock { is_locked: set.is_locked, before: PostId::MAX }, cx)
    }
}

impl Handle<SweepLock> for Author {
    fn handle(&mut self, sweep: SweepLock, cx: &mut Cx<'_>) -> Result<(), Never> {
        if sweep.is_locked != is_locked(cx) {
            return Ok(());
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
        Ok(())
    }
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
