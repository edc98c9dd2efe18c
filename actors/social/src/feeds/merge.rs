//! Merge of pushed posts and authors' own lists into one page, newest first.

use std::collections::BTreeMap;

use base::accounts::api::UserId;

use crate::feeds::api::NewestPosts;
use crate::posts::api::{PostId, PostIdsPage};

/// A post that belongs on the page, if it still exists.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct FeedCandidate {
    /// Who published it.
    pub(crate) author: UserId,
    /// Which post.
    pub post: PostId,
}

/// Posts of one page from several sources. One that two of them have counts once.
#[derive(Debug)]
pub struct Merge {
    /// Most posts on the page.
    items_max: usize,
    /// The sources have no posts for the page that are older than this one.
    since: PostId,
    posts: BTreeMap<PostId, UserId>,
    /// Authors who have more posts, older than this one of theirs.
    cuts: BTreeMap<UserId, PostId>,
}

impl Merge {
    /// Begins with what the feed knows.
    pub fn new(newest: &NewestPosts, items_max: usize) -> Self {
        let posts = newest.posts.iter().map(|it| (it.post, it.author)).collect();
        Self { items_max, since: newest.since, posts, cuts: BTreeMap::new() }
    }

    /// Begins with nothing: all posts come from authors.
    pub(crate) fn empty(items_max: usize) -> Self {
        let (posts, cuts) = (BTreeMap::new(), BTreeMap::new());
        Self { items_max, since: PostId::MIN, posts, cuts }
    }

    /// Adds some of an author's posts, which go on where the ones before were cut.
    pub fn add(&mut self, author: UserId, page: PostIdsPage) {
        self.posts.extend(page.posts.into_iter().map(|post| (post, author)));
        match page.next {
            Some(cut) => self.cuts.insert(author, cut),
            None => self.cuts.remove(&author),
        };
    }

    /// Authors who may have further posts for the page, and where those begin.
    pub fn unfinished(&self) -> Vec<(UserId, PostId)> {
        let last = self.posts.range(self.since..).rev().nth(self.items_max - 1);
        let end = last.map_or(self.since, |(post, _)| *post);
        let cuts = self.cuts.iter().filter(|(_, cut)| end < **cut);
        cuts.map(|(author, cut)| (*author, *cut)).collect()
    }

    /// The page, and the position behind it; none behind the last post of all.
    pub fn page(self) -> (Vec<FeedCandidate>, Option<PostId>) {
        // What is older than the cut of an author may have posts of that author in between.
        let since = self.cuts.into_values().fold(self.since, PostId::max);
        let mut known = self.posts.range(since..).rev();
        let taken = known.by_ref().take(self.items_max);
        let taken: Vec<_> =
            taken.map(|(post, author)| FeedCandidate { author: *author, post: *post }).collect();
        let next = match (known.next(), taken.last()) {
            (Some(_), Some(last)) => Some(last.post),
            _ => Some(since).filter(|it| *it != PostId::MIN),
        };
        (taken, next)
    }
}
