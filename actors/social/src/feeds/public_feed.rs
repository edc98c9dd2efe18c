//! Public feed: the newest posts of all authors, for visitors without an account.

use base::page::PageLimit;
use entity::channel::{Audience, View};
use entity::{Channel, Id, Offset, Operating, Operation, ProblemClass, Stop, data};

use crate::blocks::api::hidden;
use crate::feeds::api::{FeedId, Feeds, HomeItem, Page};
use crate::feeds::channel::{FeedEvent, posts, show};
use crate::feeds::feed::{FeedItem, Pushed};
use crate::feeds::home_feed::{FeedCandidate, Hydrated};
use crate::posts::api::differing_readers;

/// Most rounds of a page. Each replaces what the reader does not see of the one before.
const ROUNDS_MAX: usize = 4;

/// Asks for the newest posts of all authors.
#[data]
pub struct PublicPosts {
    /// The `next` of the page before; begins with the newest when not given.
    pub cursor: Option<Offset>,
    /// Most items wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the public feed.
#[data]
pub struct PublicPage {
    /// Newest first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<HomeItem>,
    /// Where to go on (`cursor`), when there may be more.
    pub next: Option<Offset>,
}

impl Operation for PublicPosts {
    type Reply = PublicPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PublicPage, Stop> {
        let (mut hydrated, mut next) = (Hydrated::default(), self.cursor);
        for _ in 0..ROUNDS_MAX {
            let Some(limit) = self.limit.left(hydrated.items.len()) else { break };
            let mut pages = cx.ask_many_recent([(FeedId::PUBLIC, Page { before: next, limit })])?;
            let page = pages.pop().expect("one answer for each question")?;
            let hidden = hidden(&page.items.iter().map(|it| it.author).collect(), cx)?;
            let shown = page.items.iter().filter(|it| !hidden.contains(&it.author));
            let shown = shown.map(|it| FeedCandidate { author: it.author, post: it.post });
            hydrated.add(&shown.collect::<Vec<_>>(), cx)?;
            next = page.next;
            if next.is_none() {
                break;
            }
        }
        Ok(PublicPage { items: hydrated.items, next })
    }
}

/// The channel `public:all`.
#[derive(Debug)]
pub enum PublicChannel {}

impl Channel for PublicChannel {
    const NAME: &'static str = "public";
    const KEY: &'static str = "all";
    const ABOUT: &'static str =
        "The newest posts of all authors. There is one channel, `public:all`.";
    const AUDIENCE: Audience = Audience::Everyone;
    const VIEW: View = View::PerReader;
    const ONLY: Option<(&'static str, &'static str)> = Some(("all", "00000000000000000000000000"));
    type Kind = Feeds;
    type Stream = Pushed;
    type Shown = FeedEvent;

    fn show(items: &[FeedItem], cx: &mut Operating<'_>) -> Result<Vec<FeedEvent>, Stop> {
        show(items, cx)
    }

    fn differing(
        items: &[FeedItem],
        readers: &[Id],
        cx: &mut Operating<'_>,
    ) -> Result<Vec<Id>, Stop> {
        if probe::mutant!(PublicChannelUnchecked) {
            return Ok(Vec::new());
        }
        differing_readers(&posts(items.iter()), readers, cx)
    }
}
