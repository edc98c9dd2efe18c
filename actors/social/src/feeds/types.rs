//! Shared types of feeds: ids, limits, replies and refusals.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use base::accounts::api::{AccountProfile, HandleName, UserId};
use base::custom::Custom;
use base::page::PageLimit;
use base::text::text;
use entity::Gather;
use entity::builtin::prelude::*;
use entity::operation::ASKED_MAX;

use crate::feeds::old_layouts::DeliverV1;
use crate::posts::api::{Attachment, Mention, PostId, PostRef, PostView, Visibility};
use crate::reactions::api::Engagement;

/// Names a user as the owner of a feed. Lives where the user's account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct FeedId(pub UserId);

impl FeedId {
    /// The public feed: no user has this id, and every post comes into it.
    pub const PUBLIC: Self = Self(UserId::MIN);
}

/// Names an author as the source of pushes. Lives where the author's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct FanOutId(pub UserId);

entity::key! { FeedId(UserId) FanOutId(UserId) }

/// Most items that a feed keeps: people do not read on for longer than that.
pub const ITEMS_MAX: u64 = 4_096;

/// Most items that one [`Page`] looks at. Items of authors who were unfollowed are passed over, and
/// a page must not become a walk through the whole feed because of them.
pub const EXAMINED_MAX: usize = 1_000;

/// Most authors in one answer to [`Newest`] or [`Sources`]: as many as can be asked at once.
pub const SOURCES_MAX: usize = ASKED_MAX;

/// Most pushes that one author's fan-out has before it. Even for ten million followers, a day's work.
pub const TASKS_MAX: u64 = 10_000;

/// Longest text that goes to feeds with its post, in bytes: what one command may send holds it once for every
/// follower whom an author delivers to itself.
pub const BODY_DELIVERED_MAX: usize = 1_000;

/// How long a fan-out waits before it asks again for followers that it was refused.
pub const LISTING_RETRY: Duration = Duration::from_secs(1);

/// Puts a post into the feed. Two deliveries are two items: links deliver exactly once.
#[data(json, version = 2, previous = DeliverV1)]
pub struct Deliver {
    /// Who published it.
    pub author: UserId,
    /// Which post.
    pub post: PostId,
    /// Its text, at most [`BODY_DELIVERED_MAX`] bytes: connected followers see the post without a query to the
    /// author. None if it is longer, or comes through the fan-out.
    pub body: Option<String>,
}

/// Asks the authors of whom nothing is known how far their gaps reach. Pages send it while there are such authors; a
/// repeat asks no author twice.
#[data(json)]
pub struct MeasureGaps {}

impl Gather for MeasureGaps {
    fn gather(&mut self, _: Self) {}
}

/// Asks for the newest posts of a page of the home feed, and for the authors who may have more of them.
#[data(json)]
pub struct Newest {
    /// The page begins with the first post older than this one.
    pub before: PostId,
    /// Ignored. Nodes of release 4 send this layout.
    pub item: Option<Offset>,
    /// Most posts wanted.
    #[serde(default)]
    pub limit: PageLimit,
}

/// What a feed knows of a page.
#[data(version = 2)]
pub struct NewestPosts {
    /// The page begins with the first post older than this one.
    pub before: PostId,
    /// It is complete down to this one: with `posts`, and with what `sources` have.
    pub since: PostId,
    /// Newest first, one more than wanted at most.
    pub posts: Vec<FeedPost>,
    /// Authors whose posts the feed may lack.
    pub sources: SourceList,
    /// The newest post to take from each source that pushes the later ones, at most [`SOURCES_MAX`].
    pub ends: Vec<FeedPost>,
    /// Whether [`MeasureGaps`] has something to ask.
    pub is_unmeasured: bool,
}

/// A post of a feed.
#[data]
#[derive(Copy)]
pub struct FeedPost {
    /// Who published it.
    pub author: UserId,
    /// Which post.
    pub post: PostId,
}

/// Authors to be asked for their posts.
#[data]
pub struct SourceList {
    /// At most [`SOURCES_MAX`].
    pub authors: Vec<UserId>,
    /// Behind whom the list goes on, when there are more.
    pub next: Option<UserId>,
}

/// Some of a feed's items.
#[data]
pub struct FeedPage {
    /// Newest first, at most as many as wanted.
    pub items: Vec<FeedEntry>,
    /// Where to go on (`before`), when there are more.
    pub next: Option<Offset>,
}

/// An item of a feed.
#[data]
#[derive(Copy)]
pub struct FeedEntry {
    /// Its place in the feed.
    pub offset: Offset,
    /// Who published it.
    pub author: UserId,
    /// Which post.
    pub post: PostId,
}

/// How many pushes wait.
#[data]
pub struct BacklogSize {
    /// At most [`TASKS_MAX`].
    pub tasks: u64,
}

refusals! {
    /// Why nothing is spread.
    pub SpreadError {
        Full => 429 "fan_out_full" "{TASKS_MAX} pushes are waiting; redrive this one once they are done.",
    }

    /// Why a page of followers is of no use.
    pub FollowersPageError {
        NotAsked => 409 "fan_out_page_not_asked" "The fan-out expects another page of followers, or none.",
    }

    /// Why there is no page.
    pub HomeFeedError {
        CursorInvalid => 422 "invalid_input" "The cursor is not the `next` of a page; begin without one.",
    }
}

// Pagination cursor of a feed.

/// The text before the post's id.
const PREFIX: &str = "18446744073709551615-";

/// A reader's position: the last post of a page. The text is opaque to clients, and has 47 bytes.
#[data(json)]
#[derive(Copy)]
#[serde(try_from = "String", into = "String")]
pub struct Cursor(pub PostId);

impl Cursor {
    /// The position that a request names, the newest when it names none.
    pub(crate) fn read(text: Option<&str>) -> Result<Self, HomeFeedError> {
        text.map_or(Ok(Self(PostId::MAX)), str::parse).or(Err(HomeFeedError::CursorInvalid))
    }
}

/// The text is no cursor.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoCursor;

impl fmt::Display for NoCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a cursor: the `next` of the page before")
    }
}

impl std::error::Error for NoCursor {}

impl FromStr for Cursor {
    type Err = NoCursor;

    fn from_str(text: &str) -> Result<Self, NoCursor> {
        let cursor = Self(text.strip_prefix(PREFIX).ok_or(NoCursor)?.parse().or(Err(NoCursor))?);
        // An id may have several texts; a cursor has one.
        (cursor.to_string() == text).then_some(cursor).ok_or(NoCursor)
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{}", self.0)
    }
}

text!(Cursor);

// Items of feeds: posts with what is needed to show them, and who has shared them.

/// A post with what is needed to show it.
#[json]
pub struct HomeItem {
    /// The post.
    pub post: PostId,
    /// Who published it.
    pub author: UserId,
    /// This repeats `author`, under the name that messages have for it.
    pub author_id: UserId,
    /// The author's handle.
    pub handle: HandleName,
    /// Name that is shown beside the handle, at most 50 characters, if the author has one.
    pub display_name: Option<String>,
    /// The file with the author's picture.
    pub avatar: Option<Id>,
    /// The application's own fields of the author's account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author_custom: Option<Custom>,
    /// The text, at most 4096 characters.
    pub body: String,
    /// When it was published.
    pub created_at: Time,
    /// The post that it answers.
    pub reply_to: Option<PostRef>,
    /// When its text was changed last.
    pub edited_at: Option<Time>,
    /// What readers are told before they see the text, at most 200 characters.
    pub warning: Option<String>,
    /// Accounts that the text names, at most 50.
    pub mentions: Vec<Mention>,
    /// Who may read it.
    pub visibility: Visibility,
    /// The post that it quotes.
    pub quote: Option<PostRef>,
    /// What is attached to it, at most 4.
    pub attachments: Vec<Attachment>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
    /// Who has brought it into the feed, if that was not its author.
    pub share: Option<Share>,
    /// Its counts, and what the reader has done with it. Ranked pages, lists and pages `with_engagement` have it.
    pub engagement: Option<Engagement>,
}

/// A share: a post of one user that another one passes on to their followers.
#[json]
pub struct Share {
    /// The share's own id. It is withdrawn under this one.
    pub post: PostId,
    /// Who shares.
    pub user: UserId,
    /// Their handle.
    pub handle: HandleName,
    /// Name that is shown beside the handle, at most 50 characters, if they have one.
    pub display_name: Option<String>,
}

impl HomeItem {
    /// A post with what is known of its author.
    pub(super) fn new(view: PostView, author: AccountProfile) -> Self {
        let AccountProfile {
            user: author,
            handle,
            display_name,
            avatar,
            custom: author_custom,
            ..
        } = author;
        let PostView { post, body, created_at, reply_to, edited_at, warning, mentions, .. } = view;
        let PostView { visibility, quote, attachments, custom, .. } = view;
        Self {
            post,
            author,
            author_id: author,
            handle,
            display_name,
            avatar,
            author_custom,
            body,
            created_at,
            reply_to,
            edited_at,
            warning,
            mentions,
            visibility,
            quote,
            attachments,
            custom,
            share: None,
            engagement: None,
        }
    }

    /// The id under which it came into the feed: that of the share, if it is one.
    pub(super) fn entry(&self) -> PostId {
        self.share.as_ref().map_or(self.post, |it| it.post)
    }
}

impl Share {
    /// A share with what is known of the user who shares.
    pub(super) fn new(post: PostId, user: &AccountProfile) -> Self {
        let AccountProfile { user, handle, display_name, .. } = user.clone();
        Self { post, user, handle, display_name }
    }
}
