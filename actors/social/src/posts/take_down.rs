//! Moderation of an author's posts: a take-down hides a post, and can be undone.

use base::page::{PageLimit, page};
use base::suspension::is_suspended;
use entity::{Answer, Context, Handle, Never, Table, data};

use crate::posts::api::{
    PostId, PostRef, PostRestored, PostTakenDown, PostView, PostsPage, UnknownPostError,
};
use crate::posts::author::{Archive, Author, CommentArchive};
use crate::posts::edit::retag;
use crate::posts::lock::{is_locked, viewer};
use crate::posts::notices::restore_notices;
use crate::posts::pins::Pins;
use crate::posts::post::Post;
use crate::posts::suspension::spread;

/// Hides a post everywhere but in its author's export. It keeps its pin, reactions and comments. A repeat changes nothing.
#[data]
pub struct TakeDownPost {
    /// Which post.
    pub post: PostId,
}

/// Undoes [`TakeDownPost`]. A repeat changes nothing.
#[data]
pub struct RestorePost {
    /// Which post.
    pub post: PostId,
}

/// Asks for a post for a moderator, also if it is private or hidden.
#[data]
pub struct InspectPost {
    /// Which post.
    pub post: PostId,
}

/// Most posts of one [`InspectPosts`]. The longest ones fit into one answer.
const INSPECTED_MAX: usize = 15;

/// Asks for posts and comments for a moderator, newest first, also if the author is suspended.
#[data]
pub struct InspectPosts {
    /// The `next` of the page before.
    pub before: Option<PostId>,
    /// Most posts wanted.
    pub limit: PageLimit,
}

/// A post as a moderator sees it.
#[data(version = 2)]
pub struct InspectedPost {
    /// The post.
    pub post: PostView,
    /// Whether it is taken down.
    pub is_taken_down: bool,
}

/// The posts that are taken down. Only moderators and exports get them.
pub enum TakenDown {}

impl Table for TakenDown {
    const NAME: &'static str = "taken_down";
    const TAG: u8 = 40;
    type Key = PostId;
    type Row = Post;
}

impl Handle<TakeDownPost> for Author {
    fn handle(
        &mut self,
        take: TakeDownPost,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), UnknownPostError> {
        let (author, post) = (cx.key().0, take.post);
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
}

impl Handle<RestorePost> for Author {
    fn handle(
        &mut self,
        restore: RestorePost,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), UnknownPostError> {
        let (author, post) = (cx.key().0, restore.post);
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
}

impl Answer<InspectPost> for Author {
    fn answer(
        &self,
        inspect: InspectPost,
        view: &Context<'_, Self>,
    ) -> Result<InspectedPost, UnknownPostError> {
        let taken_down = view.get::<TakenDown>(&inspect.post);
        let is_taken_down = taken_down.is_some();
        let row = taken_down.or_else(|| stored(inspect.post, view));
        let post = viewer(view)((inspect.post, row.ok_or(UnknownPostError::Unknown)?));
        Ok(InspectedPost { post, is_taken_down })
    }
}

impl Answer<InspectPosts> for Author {
    fn answer(&self, asked: InspectPosts, view: &Context<'_, Self>) -> Result<PostsPage, Never> {
        let before = asked.before.unwrap_or(PostId::MAX);
        let limit = asked.limit.items().min(INSPECTED_MAX);
        let mut rows = view.scan_back::<Archive>(&before, limit + 1);
        rows.extend(view.scan_back::<CommentArchive>(&before, limit + 1));
        rows.sort_by_key(|it| std::cmp::Reverse(it.0));
        let (rows, next) = page(rows, limit);
        Ok(PostsPage { posts: rows.into_iter().map(viewer(view)).collect(), next })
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
