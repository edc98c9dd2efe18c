//! Queries of the author entity.

use base::page::{PageLimit, page};
use base::suspension::{is_suspended, marked_count};
use entity::{Answer, Context, Never, Table, data};

use crate::posts::api::{
    AuthorCounts, Comments, Counts, Found, LOOKUP_MAX, Lookup, LookupError, PostId, PostView,
    Posts, PostsPage, Pulled, PulledPage, ReadPost, TEXTS_BYTES_MAX, UnknownPostError,
};
use crate::posts::author::{Archive, Author, CommentArchive, PulledPosts};
use crate::posts::lock::viewer;
use crate::posts::post::Post;
use crate::posts::shares::read_share;
use crate::posts::take_down::{TakenDown, stored};

/// Asks for posts for an export, newest first, including those that a suspension or a take-down hides.
#[data]
pub struct ExportPosts {
    /// The `next` of the page before.
    pub before: Option<PostId>,
    /// Most posts wanted. A page may have fewer although more follow.
    pub limit: PageLimit,
    /// True for the list of [`Posts`], and false for that of [`Comments`].
    pub is_in_feeds: bool,
}

impl Answer<ExportPosts> for Author {
    fn answer(&self, asked: ExportPosts, view: &Context<'_, Self>) -> Result<PostsPage, Never> {
        let (before, limit) = (asked.before.unwrap_or(PostId::MAX), asked.limit.items());
        let mut rows = if asked.is_in_feeds {
            view.scan_back::<Archive>(&before, limit + 1)
        } else {
            view.scan_back::<CommentArchive>(&before, limit + 1)
        };
        rows.extend(view.scan_back::<TakenDown>(&before, limit + 1));
        rows.sort_by_key(|it| std::cmp::Reverse(it.0));
        let items_max = limit.min(fitting(&rows));
        let (mut rows, next) = page(rows, items_max);
        // Filtering before the cut could move the cursor past take-downs that were not scanned.
        rows.retain(|(_, row)| row.is_in_feeds(view.key().0) == asked.is_in_feeds);
        Ok(PostsPage { posts: rows.into_iter().map(|(post, row)| row.view(post)).collect(), next })
    }
}

impl Answer<Lookup> for Author {
    fn answer(&self, lookup: Lookup, view: &Context<'_, Self>) -> Result<Found, LookupError> {
        let count = lookup.posts.len();
        if count > LOOKUP_MAX {
            return Err(LookupError::Count { count: count as u64 });
        }
        let is_shown = !is_suspended(view);
        let shown = viewer(view);
        let own = |post| stored(post, view).map(|row| shown((post, row)));
        let read = |post| own(post).or_else(|| read_share(post, view));
        let posts = lookup.posts.into_iter().map(|post| read(post).filter(|_| is_shown));
        Ok(Found { posts: posts.collect() })
    }
}

impl Answer<ReadPost> for Author {
    fn answer(
        &self,
        wanted: ReadPost,
        view: &Context<'_, Self>,
    ) -> Result<PostView, UnknownPostError> {
        let row = stored(wanted.post, view).filter(|_| !is_suspended(view));
        Ok(viewer(view)((wanted.post, row.ok_or(UnknownPostError::Unknown)?)))
    }
}

impl Answer<Posts> for Author {
    fn answer(&self, posts: Posts, view: &Context<'_, Self>) -> Result<PostsPage, Never> {
        Ok(newest::<Archive>(posts.before, posts.limit, view))
    }
}

impl Answer<Comments> for Author {
    fn answer(&self, comments: Comments, view: &Context<'_, Self>) -> Result<PostsPage, Never> {
        Ok(newest::<CommentArchive>(comments.before, comments.limit, view))
    }
}

impl Answer<Pulled> for Author {
    fn answer(&self, pulled: Pulled, view: &Context<'_, Self>) -> Result<PulledPage, Never> {
        let before = pulled.before.unwrap_or(PostId::MAX);
        let items_max = pulled.limit.items();
        let (rows, next) = page(view.scan_back::<PulledPosts>(&before, items_max + 1), items_max);
        Ok(PulledPage { posts: rows.into_iter().map(|(post, ())| post).collect(), next })
    }
}

impl Answer<Counts> for Author {
    fn answer(&self, _: Counts, view: &Context<'_, Self>) -> Result<AuthorCounts, Never> {
        let followers = self.follower_count - marked_count(view);
        Ok(AuthorCounts { followers, posts: self.post_count })
    }
}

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
