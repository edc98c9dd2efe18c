//! Public feed: the newest posts of all authors, for visitors without an account.

use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::blocks::api::hidden;
use crate::feeds::channel::{FeedEvent, posts, show};
use crate::feeds::feed::{Feed, FeedItem, Page, Pushed};
use crate::feeds::home_feed::{FeedCandidate, Hydrated};
use crate::feeds::types::{FeedId, HomeItem};
use crate::posts::api::differing_readers;

/// Most rounds of a page. Each replaces what the reader does not see of the one before.
const ROUNDS_MAX: usize = 4;

/// Some of the public feed.
#[json]
pub struct PublicPage {
    /// Newest first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<HomeItem>,
    /// Where to go on (`cursor`), when there may be more.
    pub next: Option<Offset>,
}

/// Asks for the newest posts of all authors.
#[operation]
async fn public_posts(
    cx: &RequestContext,
    /// The `next` of the page before; begins with the newest when not given.
    cursor: Option<Offset>,
    /// Most items wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<PublicPage, Problem> {
    let (mut hydrated, mut next) = (Hydrated::default(), cursor);
    for _ in 0..ROUNDS_MAX {
        let Some(limit) = limit.left(hydrated.items.len()) else { break };
        let mut pages =
            cx.ask_many_recent([(FeedId::PUBLIC, Page { before: next, limit })]).await?;
        let page = pages.pop().expect("one answer for each question")?;
        let hidden = hidden(&page.items.iter().map(|it| it.author).collect(), cx).await?;
        let shown = page.items.iter().filter(|it| !hidden.contains(&it.author));
        let shown = shown.map(|it| FeedCandidate { author: it.author, post: it.post });
        hydrated.add(&shown.collect::<Vec<_>>(), cx).await?;
        next = page.next;
        if next.is_none() {
            break;
        }
    }
    Ok(PublicPage { items: hydrated.items, next })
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
    type Kind = Feed;
    type Stream = Pushed;
    type Shown = FeedEvent;

    async fn show(items: &[FeedItem], cx: &RequestContext) -> Result<Vec<FeedEvent>, Problem> {
        show(items, cx).await
    }

    async fn differing(
        items: &[FeedItem],
        readers: &[Id],
        cx: &RequestContext,
    ) -> Result<Vec<Id>, Problem> {
        if probe::mutant!(PublicChannelUnchecked) {
            return Ok(Vec::new());
        }
        differing_readers(&posts(items.iter()), readers, cx).await
    }
}
