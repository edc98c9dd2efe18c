//! Contract of reactions: commands, queries, events, and limits.

use std::time::Duration;

use base::accounts::api::UserId;
use base::page::{PAGE_ITEMS_MAX, PageLimit};
use entity::{Id, Key, contract, data, event, refusals};

use crate::posts::api::{PostId, PostRef};
pub(crate) use crate::reactions::operations::engagement_of;
pub use crate::reactions::operations::{Engagement, check_root, engagement};
pub use crate::reactions::reactor::{MarkReactor, SweepReactions};
pub use crate::reactions::thread::{
    Authorship, FindAuthor, FindReacted, NoteTakenDown, Reacted, ReadPlace, RemoveFromThread,
    RestoreNotice, Restrict, ThreadItem, ThreadPlace, Unrestrict,
};

contract! {
    /// The family of posts as what users react to, one per post.
    pub ReactedPosts(PostId) "reactions.post" {
        commands {
            1: AddReaction -> () | PostDeletedError,
            #[frees_space]
            2: RemoveReaction -> (),
            #[frees_space]
            3: CloseReactions -> (),
            #[frees_space]
            4: ClearReactions -> (),
            5: TellCounts -> (),
            6: OpenComment -> (),
            #[frees_space]
            7: PlaceComment -> (),
            8: Restrict -> (),
            #[frees_space]
            9: RemoveFromThread -> (),
            10: NoteTakenDown -> (),
            11: RestoreNotice -> (),
            #[frees_space]
            12: PlaceRestricted -> (),
            13: MarkReactor -> (),
            14: Unrestrict -> (),
        }
        queries {
            1: CountReactions -> PostCounts,
            2: ListReactors -> ReactorsPage,
            3: ListComments -> CommentsPage,
            4: FindParent -> Parent,
            5: ReadPlace -> ThreadPlace,
            6: FindAuthor -> Authorship,
            7: ListRestricted -> RestrictedComments,
        }
    }

    /// The family of users as those who react, one per user.
    pub Reactors(ReactorId) "reactions.user" {
        commands {
            1: React -> () | ReactError,
            #[frees_space]
            2: Unreact -> (),
            #[frees_space]
            3: ForgetPost -> (),
            #[frees_space]
            4: UnreactAll -> (),
            5: SweepReactions -> (),
        }
        queries {
            1: FindOwn -> OwnFound | OwnError,
            2: ListOwn -> OwnPage,
            3: FindReacted -> Reacted,
        }
    }
}

event! {
    PostLiked "reactions.liked"
    PostUnliked "reactions.unliked"
    PostShared "reactions.shared"
    PostUnshared "reactions.unshared"
}

/// A post was liked.
#[data]
pub struct PostLiked {
    /// Whose post it is.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Who likes it.
    pub actor: UserId,
}

/// A like was taken back.
#[data]
pub struct PostUnliked {
    /// Whose post it is.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Who liked it.
    pub actor: UserId,
}

/// A post was shared.
#[data]
pub struct PostShared {
    /// Whose post it is.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Who shares it.
    pub actor: UserId,
}

/// A share was taken back.
#[data]
pub struct PostUnshared {
    /// Whose post it is.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Who shared it.
    pub actor: UserId,
}

/// Names a user as one who reacts. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ReactorId(pub UserId);

entity::key! { ReactorId(UserId) }

/// A kind of reaction. A user has each of them once per post at most.
#[data]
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

/// Most posts in one [`FindOwn`]. As many as a page has items.
pub const FOUND_MAX: usize = PAGE_ITEMS_MAX as usize;

/// Reactions to a deleted post that are removed by one record. Each takes two rows and a message.
pub const CLEARED_MAX: usize = 250;

/// Shortest time between two counts on the channel of a post. A post that a million users like is told of as often as
/// one that ten do.
pub const COUNTS_INTERVAL: Duration = Duration::from_secs(1);

/// Most changes of a post that are kept for clients that come back. Clients that missed more read the post.
pub const CHANGES_MAX: u64 = 128;

/// Adds a reaction. A repeat changes nothing.
#[data]
pub struct AddReaction {
    /// Whose post it is.
    pub author: UserId,
    /// Who reacts.
    pub user: UserId,
    /// How.
    pub reaction: Reaction,
}

/// Removes a reaction. A repeat changes nothing.
#[data]
pub struct RemoveReaction {
    /// Whose post it is.
    pub author: UserId,
    /// Who had reacted.
    pub user: UserId,
    /// How.
    pub reaction: Reaction,
}

/// Tells that the post is deleted: it takes no more reactions, and those that it has are removed page by page.
#[data]
pub struct CloseReactions {}

/// Removes up to [`CLEARED_MAX`] reactions of a deleted post. The post sends this to itself until none is left.
#[data]
pub struct ClearReactions {}

/// Tells the counts on the post's channel. The post sends this to itself, at most once per [`COUNTS_INTERVAL`].
#[data]
pub struct TellCounts {}

/// Tells that the post is a comment: it is placed below the post that it answers. A repeat changes nothing.
#[data]
pub struct OpenComment {
    /// Who published it.
    pub author: UserId,
    /// The post that it answers.
    pub reply_to: PostRef,
}

/// Tells a post how one of its comments is shown. Comments send this, each in the order of its own changes.
#[data]
pub struct PlaceComment {
    /// Which comment.
    pub comment: PostRef,
    /// How.
    pub state: CommentState,
}

/// As [`PlaceComment`], for a comment that is not public: it is listed, and not counted.
#[data]
pub struct PlaceRestricted {
    /// Which comment.
    pub comment: PostRef,
    /// How it is shown to its readers.
    pub state: CommentState,
}

/// How a comment is shown below the post that it answers.
#[data]
#[derive(Copy)]
pub enum CommentState {
    /// With its text.
    Shown,
    /// As a gap: it is deleted, and has comments of its own.
    Gap,
    /// Not at all: it is deleted, and nothing hangs on it.
    Gone,
}

/// Takes back all reactions, page by page, because the account was deleted.
#[data]
#[derive(Copy)]
pub struct UnreactAll {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

/// Asks how many users have reacted.
#[data]
pub struct CountReactions {}

/// How many users have reacted to a post in public, and how many comments it has.
#[data]
#[derive(Copy, Default)]
pub struct PostCounts {
    /// Users who like it.
    pub likes: u32,
    /// Users who have shared it.
    pub shares: u32,
    /// Public comments on it that are not deleted. Comments on comments count there.
    pub comments: u32,
}

/// Asks who has reacted in one way, the latest first.
#[data]
pub struct ListReactors {
    /// In which way.
    pub reaction: Reaction,
    /// The `next` of the page before; begins with the latest when not given.
    pub before: Option<Id>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the users who have reacted to a post.
#[data]
pub struct ReactorsPage {
    /// The latest first, at most as many as wanted.
    pub users: Vec<UserId>,
    /// Where to go on (`before`), when there are more.
    pub next: Option<Id>,
}

/// Asks for the comments on the post.
#[data]
pub struct ListComments {
    /// Which come first.
    pub order: CommentOrder,
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<PostId>,
    /// Most comments wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Most comments in one answer to [`ListRestricted`]. Those of all items of a page are read in one step.
pub const RESTRICTED_MAX: usize = 10;

/// Asks for the newest comments on the post that are not public.
#[data]
pub struct ListRestricted {}

/// Comments that are not public, and not deleted.
#[data]
pub struct RestrictedComments {
    /// Newest first, at most [`RESTRICTED_MAX`].
    pub comments: Vec<PostRef>,
}

/// Which comments come first.
#[data]
#[derive(Copy, Default)]
pub enum CommentOrder {
    /// The oldest, as people read a conversation.
    #[default]
    Oldest,
    /// The newest.
    Newest,
}

/// Some of the comments on a post.
#[data]
pub struct CommentsPage {
    /// In the order wanted, at most as many as wanted.
    pub comments: Vec<CommentEntry>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<PostId>,
}

/// A comment, or the gap that it left.
#[data]
#[derive(Copy)]
pub struct CommentEntry {
    /// The comment.
    pub comment: PostRef,
    /// Whether it is deleted.
    pub is_deleted: bool,
}

/// Asks which post this one answers.
#[data]
pub struct FindParent {}

/// What a post answers.
#[data]
pub struct Parent {
    /// Nothing if the post is no comment.
    pub reply_to: Option<PostRef>,
}

/// Reacts to a post. A repeat changes nothing. Whether there is such a post is not asked here.
#[data]
pub struct React {
    /// Which post.
    pub of: PostRef,
    /// How.
    pub reaction: Reaction,
}

/// Takes a reaction back. A repeat changes nothing.
#[data]
pub struct Unreact {
    /// Whose post it is.
    pub user: UserId,
    /// Which post.
    pub post: PostId,
    /// Which reaction.
    pub reaction: Reaction,
}

/// Removes all reactions of the user to a post that is deleted. A repeat changes nothing.
#[data]
pub struct ForgetPost {
    /// Which post.
    pub post: PostId,
}

/// Asks how the user has reacted to some posts.
#[data]
pub struct FindOwn {
    /// Which posts, at most [`FOUND_MAX`].
    pub posts: Vec<PostId>,
}

/// How a user has reacted.
#[data]
pub struct OwnFound {
    /// In the order of posts; at most three for each that was asked for.
    pub reactions: Vec<OwnReaction>,
}

/// A reaction of a user.
#[data]
#[derive(Copy)]
pub struct OwnReaction {
    /// To which post.
    pub post: PostId,
    /// How.
    pub reaction: Reaction,
}

/// Asks for the posts to which the user has reacted in one way, the latest reaction first.
#[data]
pub struct ListOwn {
    /// In which way.
    pub reaction: Reaction,
    /// The `next` of the page before; begins with the latest when not given.
    pub before: Option<Id>,
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the posts to which a user has reacted.
#[data]
pub struct OwnPage {
    /// The latest reaction first, at most as many as wanted.
    pub posts: Vec<PostRef>,
    /// Where to go on (`before`), when there are more.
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
