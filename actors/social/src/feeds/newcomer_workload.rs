//! Simulation workload, a part of that of feeds: users follow an author and read at once. A post that a page has shown
//! stays in later pages.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::Id;
use workload::{Call, CallOutcome, Rng, holds};

use crate::feeds::feed::{FeedId, MeasureGaps, Newest, NewestPosts};
use crate::feeds::home_feed::{FeedPageMerge, positions};
use crate::follows::api::{Follow, FollowerId};
use crate::posts::api::{AuthorId, PostId, PostIds, PostIdsPage};

/// Users who come, one after the other: each is one more delivery of every post.
const NEWCOMERS: u32 = 8;

/// Pages that each of them reads.
const PAGES: u32 = 12;

/// A client that makes pages as the home feed does, call by call, while others publish.
#[derive(Debug)]
pub(super) struct FeedPagingWorkload {
    author: UserId,
    first: u128,
    /// The number of pages that all newcomers have read so far.
    pages: u32,
    step: FeedPagingStep,
    /// The posts that the current reader has seen.
    shown: BTreeSet<PostId>,
}

/// The call that comes next, or is under way.
#[derive(Debug, Default)]
enum FeedPagingStep {
    Follow,
    Measure,
    #[default]
    Choose,
    AskFeed(PageLimit),
    AskAuthor(PageLimit, NewestPosts, PostId),
}

impl FeedPagingWorkload {
    pub(super) fn new(author: UserId, first: u128) -> Self {
        Self { author, first, pages: 0, step: FeedPagingStep::Follow, shown: BTreeSet::new() }
    }

    fn reader(&self) -> UserId {
        UserId(Id(self.first + u128::from(self.pages / PAGES)))
    }

    pub(super) fn next(&mut self, chance: &mut Rng) -> Option<Call> {
        let feed = FeedId(self.reader());
        match self.step {
            FeedPagingStep::Follow => (self.pages < NEWCOMERS * PAGES)
                .then(|| Call::command(&FollowerId(feed.0), &Follow { user: self.author })),
            FeedPagingStep::Measure => Some(Call::command(&feed, &MeasureGaps {})),
            FeedPagingStep::Choose => {
                // A long page reaches back into the gap, a short one soon does not.
                let limit = PageLimit::try_from(*chance.pick(&[1, 20])).expect("within its range");
                self.step = FeedPagingStep::AskFeed(limit);
                self.next(chance)
            }
            FeedPagingStep::AskFeed(limit) => {
                Some(Call::query(&feed, &Newest { before: PostId::MAX, item: None, limit }))
            }
            FeedPagingStep::AskAuthor(limit, _, before) => {
                Some(Call::query(&AuthorId(self.author), &PostIds { before, limit }))
            }
        }
    }

    /// `kept` has the posts that no client has tried to delete.
    pub(super) fn learn(
        &mut self,
        done: &CallOutcome,
        kept: &BTreeMap<UserId, BTreeSet<PostId>>,
    ) -> Result<(), String> {
        holds(!matches!(done, CallOutcome::Refusal(_)), || format!("{:?} is refused", self.step))?;
        let (limit, newest, pulled) = match mem::take(&mut self.step) {
            FeedPagingStep::Follow | FeedPagingStep::Measure | FeedPagingStep::Choose => {
                return Ok(());
            }
            FeedPagingStep::AskFeed(limit) => {
                let Some(newest) = done.reply::<NewestPosts>() else { return Ok(()) };
                let sources = positions(&newest.sources.authors, &newest);
                if let Some((_, before)) = sources.into_iter().find(|it| it.0 == self.author) {
                    self.step = FeedPagingStep::AskAuthor(limit, newest, before);
                    return Ok(());
                }
                (limit, newest, PostIdsPage { posts: Vec::new(), next: None })
            }
            FeedPagingStep::AskAuthor(limit, newest, _) => {
                let Some(pulled) = done.reply() else { return Ok(()) };
                (limit, newest, pulled)
            }
        };
        let mut merge = FeedPageMerge::new(&newest, limit.items());
        merge.add(self.author, pulled);
        let (page, next) = merge.page();
        let page: BTreeSet<PostId> = page.into_iter().map(|it| it.post).collect();
        let is_kept = |post| kept.get(&self.author).is_some_and(|it| it.contains(post));
        let mut due = self.shown.range(next.unwrap_or(PostId::MIN)..);
        if let Some(post) = due.find(|it| is_kept(*it) && !page.contains(*it)) {
            return Err(format!("{} has seen {post}, which the next page lacks", self.reader()));
        }
        self.turn(page, &newest);
        Ok(())
    }

    /// Notes a page, and says what follows it.
    fn turn(&mut self, mut page: BTreeSet<PostId>, newest: &NewestPosts) {
        self.pages += 1;
        if self.pages.is_multiple_of(PAGES) {
            self.shown.clear();
            self.step = FeedPagingStep::Follow;
        } else if newest.is_unmeasured {
            // This page ends at the time of the feed's clock, and the clocks of a simulation jump back.
            self.step = FeedPagingStep::Measure;
        } else if newest.ends.len() == newest.sources.authors.len() {
            // A pulled source has no entry in `ends`.
            self.shown.append(&mut page);
        }
    }
}
