//! Newest posts of a feed: those of its stream, and the authors who have to be asked for others.

use std::collections::BTreeSet;
use std::iter;

use base::accounts::api::UserId;
use base::page::page;
use entity::{Answer, Context, Id, Never};

use crate::feeds::api::{FeedPost, Newest, NewestPosts, SOURCES_MAX, SourceList, Sources};
use crate::feeds::feed::{Feed, FollowedAuthors};
use crate::feeds::gaps::{self, ENDLESS, GapEnds};
use crate::feeds::window::Window;
use crate::posts::api::PostId;

/// Gaps read at once: mostly the first one ends before the page.
const READ_GAPS: usize = 32;

impl Answer<Newest> for Feed {
    fn answer(&self, wanted: Newest, view: &Context<'_, Self>) -> Result<NewestPosts, Never> {
        let before = wanted.before;
        // One more tells whether the page is the last one.
        let count = wanted.limit.items() + 1;
        let Window { posts, since } = Window::read(before, count, view);
        let has_old_follows = gaps::has_old_follows(view);
        let mut reach = PageReach { before, count, since, newest: BTreeSet::new() };
        let reaching = if before <= since {
            // Of what is older than the window, the feed knows nothing.
            reach.since = PostId::MIN;
            None
        } else {
            posts.keys().rev().take(count).for_each(|post| reach.take(*post));
            (!has_old_follows).then(|| reach.gaps(view)).flatten()
        };
        let end = |&(end, author): &(PostId, UserId)| {
            Some(FeedPost { author, post: gaps::newest_taken(end, author, view)? })
        };
        let ends = reaching.iter().flatten().filter_map(end).collect();
        let authors = reaching.map(|it| it.into_iter().map(|(_, author)| author).collect());
        let sources = authors.map(|authors| SourceList { authors, next: None });
        let posts = posts.range(reach.since..).rev().take(count);
        Ok(NewestPosts {
            before,
            since: reach.since,
            posts: posts.map(|(post, author)| FeedPost { author: *author, post: *post }).collect(),
            sources: sources.unwrap_or_else(|| everyone(None, view)),
            ends,
            is_unmeasured: has_old_follows || gaps::has_unknown(view),
        })
    }
}

impl Answer<Sources> for Feed {
    fn answer(&self, wanted: Sources, view: &Context<'_, Self>) -> Result<SourceList, Never> {
        Ok(everyone(Some(wanted.after), view))
    }
}

/// How far back a page reaches.
struct PageReach {
    before: PostId,
    /// Posts that fill it.
    count: usize,
    /// Its end, as far as is known: it moves up with each post that is found.
    since: PostId,
    /// The newest posts known, as many as fill it at most.
    newest: BTreeSet<PostId>,
}

impl PageReach {
    fn take(&mut self, post: PostId) {
        self.newest.insert(post);
        if self.newest.len() > self.count {
            self.newest.pop_first();
        }
        if self.newest.len() == self.count {
            self.since = self.since.max(*self.newest.first().expect("a page has a post"));
        }
    }

    /// The ends and authors of the gaps that reach into the page; none when they are too many. Each gap ends with a post,
    /// which fills the page as well, so there are few of them even if nobody whom the user follows has published since.
    fn gaps(&mut self, view: &Context<'_, Feed>) -> Option<Vec<(PostId, UserId)>> {
        let mut gaps = Vec::new();
        for (end, author) in gap_ends(view) {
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
fn gap_ends(view: &Context<'_, Feed>) -> impl Iterator<Item = (PostId, UserId)> {
    let mut before = (PostId::MAX, UserId(Id::MAX));
    let steps = iter::from_fn(move || {
        let ends = view.scan_back::<GapEnds>(&before, READ_GAPS);
        before = ends.last()?.0;
        Some(ends)
    });
    steps.flatten().map(|(end, ())| end)
}

/// Everybody whom the user follows, and the user, page by page.
fn everyone(after: Option<UserId>, view: &Context<'_, Feed>) -> SourceList {
    let from = after.map_or(UserId::MIN, UserId::next);
    let (follows, next) = page(view.scan::<FollowedAuthors>(&from, SOURCES_MAX), SOURCES_MAX - 1);
    let own = after.is_none().then_some(view.key().0);
    let authors = own.into_iter().chain(follows.into_iter().map(|(author, ())| author)).collect();
    SourceList { authors, next }
}
