//! Events of posts.

use base::accounts::api::UserId;
use base::custom::Custom;
use entity::{data, event};

use crate::posts::api::{
    BODY_CHARS_MAX, EXCERPT_CHARS_MAX, MENTIONS_MAX, PostId, PostRef, Visibility, WARNING_CHARS_MAX,
};
use crate::posts::old_layouts::{PostEditedV1, PostPublishedV2};

event! {
    PostPublished "posts.published"
    PostDeleted "posts.deleted"
    PostCommented "posts.commented"
    PostMentioned "posts.mentioned"
    PostEdited "posts.edited"
    PostNarrowed "posts.narrowed"
    PostTakenDown "posts.taken_down"
    PostRestored "posts.restored"
}

/// A post was published.
#[data(version = 3, previous = PostPublishedV2)]
pub struct PostPublished {
    /// Who published it.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Who may read it. What is not public is not in the event.
    pub visibility: Visibility,
    /// Its text: 1 to [`BODY_CHARS_MAX`] characters; empty if it is not public.
    pub body: String,
    /// What readers are told before they see the text: at most [`WARNING_CHARS_MAX`] characters.
    pub warning: Option<String>,
    /// The post that it answers, if it is a comment.
    pub reply_to: Option<PostRef>,
    /// Accounts that the text names, at most [`MENTIONS_MAX`].
    pub mentions: Vec<UserId>,
    /// The application's own fields, if it is public.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// A post was answered by another one.
#[data]
pub struct PostCommented {
    /// Whose post was answered.
    pub author: UserId,
    /// The post that was answered.
    pub post: PostId,
    /// Who answers.
    pub actor: UserId,
    /// The answer, a post of the actor.
    pub comment: PostId,
    /// The beginning of its text, at most [`EXCERPT_CHARS_MAX`] characters. Empty if the author of the post that was
    /// answered may not read it: then they are not told.
    pub excerpt: String,
}

/// A post was deleted.
#[data]
pub struct PostDeleted {
    /// Who had published it.
    pub author: UserId,
    /// The post.
    pub post: PostId,
}

/// An edit has given a post a smaller audience.
#[data(release = 5)]
pub struct PostNarrowed {
    /// Who has published it.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Who may read it from now on.
    pub visibility: Visibility,
}

/// A moderator has hidden a post. It may be restored, or deleted.
#[data]
pub struct PostTakenDown {
    /// Who had published it.
    pub author: UserId,
    /// The post.
    pub post: PostId,
}

/// A post that was taken down is shown again.
#[data]
pub struct PostRestored {
    /// Who has published it.
    pub author: UserId,
    /// The post.
    pub post: PostId,
}

/// A post mentions accounts that it has not mentioned before.
#[data]
pub struct PostMentioned {
    /// Who mentions them.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// The accounts, at most [`MENTIONS_MAX`].
    pub users: Vec<UserId>,
    /// The beginning of the text, at most [`EXCERPT_CHARS_MAX`] characters.
    pub excerpt: String,
}

/// The text, the content warning or the custom fields of a public post were changed.
#[data(version = 2, previous = PostEditedV1)]
pub struct PostEdited {
    /// Who changed it.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// The new text: 1 to [`BODY_CHARS_MAX`] characters.
    pub body: String,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}
