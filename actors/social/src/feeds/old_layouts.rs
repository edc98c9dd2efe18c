//! Stored layouts of feeds of earlier releases, with their conversions.

use base::accounts::api::UserId;
use entity::data;

use crate::feeds::feed::{Deliver, Feed, FeedItem};
use crate::posts::api::PostId;

base::old_layouts! {
    pub struct DeliverV1 for Deliver { author: UserId, post: PostId; body = None }
}

/// [`Feed`] without hidden authors.
#[data]
pub struct FeedV1 {}

impl From<FeedV1> for Feed {
    fn from(_: FeedV1) -> Self {
        Self::default()
    }
}

/// [`FeedItem`] without a text.
#[data]
pub enum FeedItemV1 {
    /// [`FeedItem::Post`]
    Post { author: UserId, post: PostId },
    /// [`FeedItem::Withdrawn`]
    Withdrawn { author: UserId, post: PostId },
}

impl From<FeedItemV1> for FeedItem {
    fn from(old: FeedItemV1) -> Self {
        match old {
            FeedItemV1::Post { author, post } => Self::Post { author, post, body: None },
            FeedItemV1::Withdrawn { author, post } => Self::Withdrawn { author, post },
        }
    }
}
