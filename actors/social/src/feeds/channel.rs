//! Live channels of a user's feed and of the public feed.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::blocks::api::hidden;
use crate::feeds::feed::{Feed, FeedItem, Pushed};
use crate::feeds::home_feed::{FeedCandidate, HomeItem, HydratedItems};
use crate::posts::api::{PostId, PostRef, PostView, current_posts, differing_readers, has_private};

/// The channel `feed:USER`.
#[derive(Debug)]
pub enum FeedChannel {}

/// What has come into a feed, changed, or left it.
#[json]
pub enum FeedEvent {
    /// A post has come.
    Post(Box<HomeItem>),
    /// A post has left: it is deleted, perhaps before it came, or the reader may no longer read it.
    Withdrawn {
        /// Which post.
        post: PostId,
        /// Who had published it.
        author: UserId,
    },
    /// A post was edited. It may be older than all that the client shows.
    Edited(Box<HomeItem>),
}

impl Channel for FeedChannel {
    const NAME: &'static str = "feed";
    const KEY: &'static str = "user";
    const ABOUT: &'static str =
        "The user's own feed, as far as it is pushed. What is pulled comes with pages only.";
    const AUDIENCE: Audience = Audience::Owner;
    const VIEW: View = View::PerReader;
    type Kind = Feed;
    type Stream = Pushed;
    type Shown = FeedEvent;

    async fn show(items: &[FeedItem], cx: &RequestContext) -> Result<Vec<FeedEvent>, Problem> {
        show(items, cx).await
    }

    /// The feed has left out hidden authors as the items came, and an item that has its text is public.
    async fn differing(
        items: &[FeedItem],
        readers: &[Id],
        cx: &RequestContext,
    ) -> Result<Vec<Id>, Problem> {
        if has_edits(items) {
            return Ok(readers.to_vec());
        }
        let unknown = items.iter().filter(|it| matches!(it, FeedItem::Post { body: None, .. }));
        Ok(if has_private(&posts(unknown), cx).await? { readers.to_vec() } else { Vec::new() })
    }
}

/// Whether one of some items is an edit. The read cache may not know yet that it has narrowed the audience.
fn has_edits(items: &[FeedItem]) -> bool {
    items.iter().any(|it| matches!(it, FeedItem::Edited { .. }))
}

/// The posts and shares that have come or changed with some items.
fn posts<'a>(items: impl Iterator<Item = &'a FeedItem>) -> Vec<PostRef> {
    let posts = items.filter_map(|it| match *it {
        FeedItem::Post { author, post, .. } | FeedItem::Edited { author, post } => {
            Some(PostRef { author, post })
        }
        FeedItem::Withdrawn { .. } => None,
    });
    posts.collect()
}

async fn show(items: &[FeedItem], cx: &RequestContext) -> Result<Vec<FeedEvent>, Problem> {
    let (mut candidates, mut known) = (Vec::new(), Vec::new());
    let hidden = hidden(&posts(items.iter()).iter().map(|it| it.author).collect(), cx).await?;
    for item in items {
        let FeedItem::Post { author, post, body } = item else { continue };
        if hidden.contains(author) {
            continue;
        }
        candidates.push(FeedCandidate { author: *author, post: *post });
        known.extend(body.clone().map(|body| PostView::new(*post, body)));
    }
    // The read cache may still have the text from before an edit.
    let edited = posts(items.iter().filter(|it| matches!(it, FeedItem::Edited { .. })));
    let mut current = current_posts(&edited, cx).await?;
    candidates.retain(|it| edited.iter().all(|edit| edit.post != it.post));
    for PostRef { author, post } in edited.into_iter().filter(|it| !hidden.contains(&it.author)) {
        if let Some(view) = current.remove(&post) {
            candidates.push(FeedCandidate { author, post });
            known.push(view);
        }
    }
    let mut hydrated = HydratedItems::knowing(known.into_iter());
    hydrated.add(&candidates, cx).await?;
    let posts: BTreeMap<PostId, HomeItem> =
        hydrated.items.into_iter().map(|it| (it.entry(), it)).collect();
    let shown = items.iter().map(|it| match *it {
        FeedItem::Post { author, post, .. } => match posts.get(&post) {
            Some(item) => FeedEvent::Post(Box::new(item.clone())),
            None => FeedEvent::Withdrawn { post, author },
        },
        FeedItem::Edited { author, post } => match posts.get(&post) {
            Some(item) => FeedEvent::Edited(Box::new(item.clone())),
            None => FeedEvent::Withdrawn { post, author },
        },
        FeedItem::Withdrawn { author, post } => FeedEvent::Withdrawn { post, author },
    });
    Ok(shown.collect())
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
