//! Events, limits, replies and refusals of reactions.

use std::time::Duration;

use base::accounts::api::UserId;
use base::page::PAGE_ITEMS_MAX;
use entity::Key;
use entity::builtin::prelude::*;

use crate::posts::api::{PostId, PostRef};

event! {
    PostLiked "reactions.liked"
    PostUnliked "reactions.unliked"
    PostShared "reactions.shared"
    PostUnshared "reactions.unshared"
}

/// A post was liked.
#[data(json)]
pub struct PostLiked {
    /// Whose post it is.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Who likes it.
    pub actor: UserId,
}

/// A like was taken back.
#[data(json)]
pub struct PostUnliked {
    /// Whose post it is.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Who liked it.
    pub actor: UserId,
}

/// A post was shared.
#[data(json)]
pub struct PostShared {
    /// Whose post it is.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Who shares it.
    pub actor: UserId,
}

/// A share was taken back.
#[data(json)]
pub struct PostUnshared {
    /// Whose post it is.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Who shared it.
    pub actor: UserId,
}

/// Key of a user's reactions. Colocated with the user's account.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ReactorId(pub UserId);

entity::key! { ReactorId(UserId) }

/// A kind of reaction. A user has each of them once per post at most.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub enum Reaction {
    /// A like, which everyone sees.
    Like,
    /// A share (boost), which everyone sees.
    Share,
    /// A bookmark, which only its owner sees.
    Bookmark,
}

impl Reaction {
    /// Every kind, in the order of their keys.
    pub const ALL: [Self; 3] = [Self::Like, Self::Share, Self::Bookmark];
}

impl Key for Reaction {
    fn encode(&self, to: &mut Vec<u8>) {
        let number: u8 = match self {
            Self::Like => 1,
            Self::Share => 2,
            Self::Bookmark => 3,
        };
        number.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        match u8::decode(from)? {
            1 => Some(Self::Like),
            2 => Some(Self::Share),
            3 => Some(Self::Bookmark),
            _ => None,
        }
    }
}

/// Most reactions of one kind that a user has at a time: a hundred a day for 27 years.
pub const REACTIONS_MAX: u32 = 1_000_000;

/// Most posts in one `FindOwn`. As many as a page has items.
pub const FOUND_MAX: usize = PAGE_ITEMS_MAX as usize;

/// Reactions to a deleted post that are removed by one record. Each takes two rows and a message.
pub const CLEARED_MAX: usize = 250;

/// Shortest time between two counts on the channel of a post. It bounds the channel's traffic, however many users react.
pub const COUNTS_INTERVAL: Duration = Duration::from_secs(1);

/// Most changes of a post that are kept for clients that reconnect. Clients that missed more read the post.
pub const CHANGES_MAX: u64 = 128;

/// How a comment is shown below the post that it answers.
#[data(json)]
#[derive(Copy)]
pub enum CommentState {
    /// With its text.
    Shown,
    /// As a gap: it is deleted, and has comments of its own.
    Gap,
    /// Not at all: it is deleted, and has no comments of its own.
    Gone,
}

/// How many users have reacted to a post in public, and how many comments it has.
#[data(json)]
#[derive(Copy, Default)]
pub struct PostCounts {
    /// Users who like it.
    pub likes: u32,
    /// Users who have shared it.
    pub shares: u32,
    /// Public comments on it that are not deleted. Comments on comments count there.
    pub comments: u32,
}

/// Most comments in one answer to `ListRestricted`. Those of all items of a page are read in one step.
pub const RESTRICTED_MAX: usize = 10;

/// Comments that are not public, and not deleted.
#[data]
pub struct RestrictedComments {
    /// Newest first, at most [`RESTRICTED_MAX`].
    pub comments: Vec<PostRef>,
}

/// Which comments come first.
#[data(json)]
#[derive(Copy, Default)]
pub enum CommentOrder {
    /// The oldest, as people read a conversation.
    #[default]
    Oldest,
    /// The newest.
    Newest,
}

/// A comment, or the gap that it left.
#[data]
#[derive(Copy)]
pub struct CommentEntry {
    pub comment: PostRef,
    pub is_deleted: bool,
}

/// The parent of a post in its thread.
#[data]
pub struct ThreadParent {
    /// Nothing if the post is no comment.
    pub reply_to: Option<PostRef>,
}

/// Removes all reactions of the user to a post that is deleted. A repeat changes nothing.
#[data]
pub struct ForgetPost {
    pub post: PostId,
}

/// A user's reactions to some posts.
#[data]
pub struct OwnReactionList {
    /// In the order of posts; at most three for each requested post.
    pub reactions: Vec<OwnReaction>,
}

#[data]
#[derive(Copy)]
pub struct OwnReaction {
    pub post: PostId,
    pub reaction: Reaction,
}

/// Some of the posts to which a user has reacted.
#[data]
pub struct ReactedPostsPage {
    /// The latest reaction first, at most as many as wanted.
    pub posts: Vec<PostRef>,
    /// The cursor of the next page.
    pub next: Option<Id>,
}

refusals! {
    /// Why a user's reaction is not taken.
    pub ReactError {
        Full => 409 "reactions_full" "You have {REACTIONS_MAX} reactions of this kind; take some back first.",
        NotPublic => 409 "post_not_public" "Only some accounts may read this post; share a public one.",
    }

    /// Why a post takes no reaction.
    pub PostDeletedError {
        Deleted => 404 "post_unknown" "There is no such post; it may have been deleted.",
    }

    /// Why reactions of a user are not looked up.
    pub OwnError {
        Count { count: u64 } => 422 "reactions_post_count" "{count} posts are too many; ask for at most {FOUND_MAX} at once.",
    }

    /// Why a comment is not removed.
    pub RemoveCommentError {
        NotOwn => 403 "post_not_own" "Only the author of a post removes comments below it.",
        Unknown => 404 "comment_unknown" "There is no such comment below this post.",
    }

    /// Why it is not told who has reacted.
    pub ReactorsError {
        Private => 403 "reactions_private" "Bookmarks are private; ask for likes or shares.",
    }
}
