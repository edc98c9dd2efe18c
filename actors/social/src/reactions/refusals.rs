//! Errors of reactions: HTTP status, stable code, and message.

use entity::refusals;

use crate::reactions::api::{FOUND_MAX, REACTIONS_MAX};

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
