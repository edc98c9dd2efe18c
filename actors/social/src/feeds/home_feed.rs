//! Home feed operation: a page of posts of all authors that the user follows.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::operation::STEPS_MAX;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::feeds::api::{Cursor, FeedId, HomeFeedError, MeasureGaps, Newest, SOURCES_MAX, Sources};
use crate::feeds::home_item::HomeItem;
use crate::feeds::hydrate::{HYDRATION_STEPS_MAX, Hydrated};
use crate::feeds::merge::{FeedCandidate, Merge};
use crate::feeds::rank::rank;
use crate::feeds::sources::{ask, positions, posts_of_each};
use crate::follows::api::FOLLOWING_MAX;
use crate::posts::api::PostId;

/// Most steps that one round of a request takes: the feed names all whom a user may follow, list by list, and each
/// list of authors is asked; some authors are asked again; then texts and names are read.
const ROUND_STEPS_MAX: usize =
    2 * (FOLLOWING_MAX as usize).div_ceil(SOURCES_MAX - 1) + 1 + HYDRATION_STEPS_MAX;

/// Steps behind the last round: counts, the reader's own reactions to the posts, and to their authors.
const LAST_STEPS: usize = 3;

/// Asks for the newest posts of everybody whom the user follows, those that they share, and the user's own.
#[data]
#[derive(Default)]
pub struct HomeFeed {
    /// How the posts of the page are sorted. Each page has the same posts in either order.
    #[serde(default)]
    pub order: FeedOrder,
    /// The `next` of the page before, at most 47 bytes. Begins with the newest when not given.
    pub cursor: Option<String>,
    /// Most items wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
    /// Whether the latest posts have `engagement`, as ranked ones always do. It makes the page slower.
    #[serde(default)]
    pub with_engagement: bool,
}

/// How the posts of a page are sorted.
#[data]
#[derive(Copy, Default)]
pub enum FeedOrder {
    /// The newest first.
    #[default]
    Latest,
    /// First what the reader probably cares for: by time, reactions, and how often the reader reacts to the author.
    Ranked,
}

/// Some of a user's feed.
#[data]
pub struct HomePage {
    /// In the order wanted, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<HomeItem>,
    /// Where to go on (`cursor`), when there may be more.
    pub next: Option<Cursor>,
}

impl Operation for HomeFeed {
    type Reply = HomePage;

    fn problems() -> Vec<ProblemClass> {
        HomeFeedError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<HomePage, Stop> {
        let mut cursor = Some(Cursor::read(self.cursor.as_deref())?);
        let feed = FeedId(UserId(cx.account()?));
        let mut hydrated = Hydrated::default();
        let mut steps = 0;
        // A round replaces what turned out to be deleted in the one before.
        while let Some(Cursor(before)) = cursor
            && let Some(limit) = self.limit.left(hydrated.items.len())
            && steps + ROUND_STEPS_MAX + LAST_STEPS <= STEPS_MAX
        {
            let round = UncheckedPage::read(feed, before, limit, cx)?;
            hydrated.add(&round.candidates, cx)?;
            hydrated.leave_out_repeats();
            cursor = round.next.map(Cursor);
            steps += round.steps;
        }
        let items = match self.order {
            FeedOrder::Latest if self.with_engagement => hydrated.counted(cx)?,
            // Counts would make a page more than half as slow again.
            FeedOrder::Latest => hydrated.items,
            FeedOrder::Ranked => {
                let mut items = hydrated.counted(cx)?;
                rank(&mut items, cx)?;
                items
            }
        };
        Ok(HomePage { items, next: cursor })
    }
}

/// Posts of a page, before it is known which of them still exist.
struct UncheckedPage {
    /// Newest first.
    candidates: Vec<FeedCandidate>,
    /// Behind which post the next one begins.
    next: Option<PostId>,
    /// Steps that it took, with those that read texts and names.
    steps: usize,
}

impl UncheckedPage {
    fn read(
        feed: FeedId,
        before: PostId,
        limit: PageLimit,
        cx: &mut Operating<'_>,
    ) -> Result<Self, Stop> {
        let newest = cx.ask(&feed, &Newest { before, item: None, limit })??;
        if newest.is_unmeasured {
            cx.gather(&feed, MeasureGaps {});
        }
        let mut merge = Merge::new(&newest, limit.items());
        let mut steps = 1 + HYDRATION_STEPS_MAX;
        let mut sources = newest.sources.clone();
        let each = posts_of_each(sources.authors.len(), limit);
        loop {
            steps += ask(&mut merge, positions(&sources.authors, &newest), each, cx)?;
            let Some(after) = sources.next else { break };
            sources = cx.ask(&feed, &Sources { after })??;
            steps += 1;
        }
        let unfinished = merge.unfinished();
        steps += ask(&mut merge, unfinished, limit, cx)?;
        let (candidates, next) = merge.page();
        Ok(Self { candidates, next, steps })
    }
}
