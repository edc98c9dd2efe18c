//! Merge of pushed posts and authors' own lists into one page, newest first.

use std::collections::BTreeMap;

use base::accounts::api::UserId;

use crate::feeds::api::NewestPosts;
use crate::posts::api::{PostId, PostIdsPage};

/// A post that belongs on the page, if it still exists.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Candidate {
    /// Who published it.
    pub(crate) author: UserId,
    /// Which post.
    pub(crate) post: PostId,
}

/// Posts of one page from several sources. One that two of them have counts once.
#[derive(Debug)]
pub(crate) struct Merge {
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
    pub(crate) fn new(newest: &NewestPosts, items_max: usize) -> Self {
        let posts = newest.posts.iter().map(|it| (it.post, it.author)).collect();
        Self { items_max, since: newest.since, posts, cuts: BTreeMap::new() }
    }

    /// Begins with nothing: all posts come from authors.
    pub(crate) fn empty(items_max: usize) -> Self {
        let (posts, cuts) = (BTreeMap::new(), BTreeMap::new());
        Self { items_max, since: PostId::MIN, posts, cuts }
    }

    /// Adds some of an author's posts, which go on where the ones before were cut.
    pub(crate) fn add(&mut self, author: UserId, page: PostIdsPage) {
        self.posts.extend(page.posts.into_iter().map(|post| (post, author)));
        match page.next {
            Some(cut) => self.cuts.insert(author, cut),
            None => self.cuts.remove(&author),
        };
    }

    /// Authors who may have further posts for the page, and where those begin.
    pub(crate) fn unfinished(&self) -> Vec<(UserId, PostId)> {
        let last = self.posts.range(self.since..).rev().nth(self.items_max - 1);
        let end = last.map_or(self.since, |(post, _)| *post);
        let cuts = self.cuts.iter().filter(|(_, cut)| end < **cut);
        cuts.map(|(author, cut)| (*author, *cut)).collect()
    }

    /// The page, and the position behind it; none behind the last post of all.
    pub(crate) fn page(self) -> (Vec<Candidate>, Option<PostId>) {
        // What is older than the cut of an author may have posts of that author in between.
        let since = self.cuts.into_values().fold(self.since, PostId::max);
        let mut known = self.posts.range(since..).rev();
        let taken = known.by_ref().take(self.items_max);
        let taken: Vec<_> =
            taken.map(|(post, author)| Candidate { author: *author, post: *post }).collect();
        let next = match (known.next(), taken.last()) {
            (Some(_), Some(last)) => Some(last.post),
            _ => Some(since).filter(|it| *it != PostId::MIN),
        };
        (taken, next)
    }
}

#[cfg(test)]
mod tests {
    use entity::Id;

    use super::*;
    use crate::feeds::api::{FeedPost, SourceList};

    fn post(number: u128) -> PostId {
        PostId(Id(number))
    }

    fn user(number: u128) -> UserId {
        UserId(Id(number))
    }

    /// Posts of author 1 that the feed knows, back to `since`.
    fn known(posts: &[u128], since: u128) -> NewestPosts {
        let posts = posts.iter().map(|it| FeedPost { author: user(1), post: post(*it) });
        NewestPosts {
            before: PostId::MAX,
            since: post(since),
            posts: posts.collect(),
            sources: SourceList { authors: Vec::new(), next: None },
            ends: Vec::new(),
            is_unmeasured: false,
        }
    }

    fn list(posts: &[u128], next: Option<u128>) -> PostIdsPage {
        PostIdsPage { posts: posts.iter().copied().map(post).collect(), next: next.map(post) }
    }

    /// Merges at most three posts: those on the page, where it goes on, and who would have to be asked again.
    #[track_caller]
    fn check(
        known: &NewestPosts,
        lists: &[(&[u128], Option<u128>)],
        expected: (&[u128], Option<u128>, &[u128]),
    ) {
        let mut merge = Merge::new(known, 3);
        for (author, (posts, next)) in (2..).zip(lists) {
            merge.add(user(author), list(posts, *next));
        }
        let unfinished: Vec<_> = merge.unfinished().iter().map(|(author, _)| author.0.0).collect();
        let (taken, next) = merge.page();
        let taken: Vec<_> = taken.iter().map(|it| it.post.0.0).collect();
        assert_eq!((&taken[..], next.map(|it| it.0.0), &unfinished[..]), expected);
    }

    #[test]
    fn the_newest_posts_of_all_sources_come_first() {
        check(&known(&[7, 4], 0), &[(&[5], None)], (&[7, 5, 4], None, &[]));
        check(&known(&[7, 4], 0), &[(&[6, 5], None)], (&[7, 6, 5], Some(5), &[]));
        check(&known(&[7, 5], 0), &[(&[6, 5], None)], (&[7, 6, 5], None, &[]));
        check(&known(&[], 0), &[], (&[], None, &[]));
    }

    #[test]
    fn a_page_ends_where_the_feed_knows_nothing_more() {
        check(&known(&[7, 5], 5), &[(&[6, 4], None)], (&[7, 6, 5], Some(5), &[]));
        check(&known(&[7], 5), &[(&[6, 4], None)], (&[7, 6], Some(5), &[]));
        check(&known(&[], 5), &[], (&[], Some(5), &[]));
    }

    #[test]
    fn a_page_ends_where_the_list_of_an_author_is_cut() {
        check(&known(&[4], 0), &[(&[9, 6], Some(6)), (&[5], None)], (&[9, 6], Some(6), &[2]));
        check(&known(&[8, 7], 0), &[(&[9, 6], Some(6))], (&[9, 8, 7], Some(7), &[]));
        check(&known(&[8], 0), &[(&[9, 6], Some(6))], (&[9, 8, 6], Some(6), &[]));
    }

    #[test]
    fn a_list_goes_on() {
        let mut merge = Merge::new(&known(&[4], 0), 3);
        merge.add(user(2), list(&[9], Some(9)));
        assert_eq!(merge.unfinished(), [(user(2), post(9))]);
        merge.add(user(2), list(&[6, 5], None));
        assert_eq!(merge.unfinished(), []);
        assert_eq!(merge.page().1, Some(post(5)));
    }
}
