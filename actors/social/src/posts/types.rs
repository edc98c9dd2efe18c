//! Shared types of posts: ids, limits, replies and refusals.

use base::accounts::api::{HandleName, UserId};
use base::custom::Custom;
use base::page::PAGE_ITEMS_MAX;
use entity::builtin::prelude::*;
use entity::limits::ANSWER_BYTES_MAX;
use files::media::api::DESCRIPTION_CHARS_MAX;

use crate::posts::old_layouts::{PostEditedV1, PostPublishedV2, PostViewV2};

/// Names a user as an author. Lives where the user's account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct AuthorId(pub UserId);

entity::key! { AuthorId(UserId) }

/// Names a post. Later posts have larger ids; the id says when the post was published.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct PostId(pub Id);

entity::key! { PostId(Id) }

impl PostId {
    /// Before every post that there is.
    pub const MIN: Self = Self(Id::MIN);
    /// Behind every post that there is.
    pub const MAX: Self = Self(Id::MAX);

    /// The post that would come next in order of ids: where a page after this one begins.
    #[must_use]
    pub fn next(self) -> Self {
        Self(Id(self.0.0.saturating_add(1)))
    }
}

/// A post with its author, who has to be asked for it.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct PostRef {
    /// Who published it.
    pub author: UserId,
    /// Which post.
    pub post: PostId,
}

/// Longest post, in characters (Unicode code points), as JSON Schema counts them. Each has up to four bytes.
pub const BODY_CHARS_MAX: usize = 4_096;

/// Longest content warning, in characters: a line or two above the text that it hides.
pub const WARNING_CHARS_MAX: usize = 200;

/// Longest beginning of a text in an event, in characters: what a notification shows.
pub const EXCERPT_CHARS_MAX: usize = 200;

/// Most attachments of one post.
pub const ATTACHMENTS_MAX: usize = 4;

/// Most pictures and videos of one post.
pub const PICTURES_MAX: usize = 4;

/// Most edits of one post. Their texts fit into one answer.
pub const EDITS_MAX: u32 = 50;

/// Most posts that one author pins.
pub const PINS_MAX: usize = 5;

/// Most bytes of a mention in an answer: an account, and a handle of up to 30.
pub(crate) const MENTION_BYTES_MAX: usize = 64;

/// Most bytes of a picture or a video in an answer, without its description.
pub(crate) const PICTURE_BYTES_MAX: usize = 128;

/// Most bytes of a post in an answer, without custom fields.
const POST_BYTES_MAX: usize =
    (BODY_CHARS_MAX + WARNING_CHARS_MAX + PICTURES_MAX * DESCRIPTION_CHARS_MAX)
        * char::MAX.len_utf8()
        + MENTIONS_MAX * MENTION_BYTES_MAX
        + PICTURES_MAX * PICTURE_BYTES_MAX;

/// Most followers that an author delivers to by itself, within the record that publishes. Half of
/// what one command may send would do; a quarter keeps publishing quick for everybody else.
pub const FOLLOWERS_INLINE_MAX: u32 = 256;

/// Most followers in one answer to [`ListFollowers`]: as many as the fan-out tells in one record.
pub const FOLLOWERS_PAGE_MAX: usize = 500;

/// Most posts in one [`Lookup`]. As many as a page has items.
pub const LOOKUP_MAX: usize = PAGE_ITEMS_MAX as usize;

/// Bytes of texts in one answer, mentions included. What is left of [`ANSWER_BYTES_MAX`] is for ids and times.
pub const TEXTS_BYTES_MAX: usize = ANSWER_BYTES_MAX * 9 / 10;

/// Most posts that are asked for in one [`Lookup`]: the longest ones fit into the answer.
const LOOKUP_ASKED: usize = TEXTS_BYTES_MAX / POST_BYTES_MAX;

/// Most posts, published or deleted, that are kept for clients that come back. Who has missed more reads
/// the list.
pub const POSTED_MAX: u64 = 256;

/// Publishes a post: it comes into the author's own feed and into those of all followers.
#[data(json)]
pub struct Publish {
    /// The text, at most 4096 characters, one of them visible at least.
    #[schemars(length(min = 1, max = BODY_CHARS_MAX))]
    pub body: String,
}

/// Publishes a post with all that one can have. An answer to another user's post is a comment. Comments, and posts for
/// mentioned accounts, come into no feed.
#[data(json)]
pub struct PublishPost {
    /// The text, at most 4096 characters, one of them visible at least.
    pub body: String,
    /// The post that it answers. Whether there is one is not asked here.
    pub reply_to: Option<PostRef>,
    /// What readers are told before they see the text, at most [`WARNING_CHARS_MAX`] characters.
    pub warning: Option<String>,
    /// Accounts that the text names, at most [`MENTIONS_MAX`].
    pub mentions: Vec<Mention>,
    /// Who may read it.
    pub visibility: Visibility,
    /// The post that it quotes. Whether there is one is not asked here.
    pub quote: Option<PostRef>,
    /// What is attached to it, at most [`ATTACHMENTS_MAX`].
    pub attachments: Vec<Attachment>,
}

/// An account that a text names.
#[data(json)]
pub struct Mention {
    /// The account.
    pub user: UserId,
    /// Its handle, as in the text but for capital letters.
    pub handle: HandleName,
}

/// What was published.
#[data(json)]
pub struct Published {
    /// The new post.
    pub post: PostId,
}

/// The texts that a post had.
#[data(json)]
pub struct PostHistory {
    /// Oldest first, at most [`EDITS_MAX`]. The text of today is not among them.
    pub items: Vec<Revision>,
}

/// A text that a post had.
#[data(json)]
#[schemars(rename = "PostRevision")]
pub struct Revision {
    /// The text, at most 4096 characters.
    pub body: String,
    /// Its content warning, at most 200 characters.
    pub warning: Option<String>,
    /// When it was written.
    pub created_at: Time,
}

/// Removes all followers and posts, page by page, because the account was deleted.
#[data(json)]
#[derive(Copy)]
pub struct RemoveAll {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

/// Asks for posts by their ids.
#[data(json)]
pub struct Lookup {
    /// Which posts, at most [`LOOKUP_MAX`].
    pub posts: Vec<PostId>,
}

impl Lookup {
    /// Asks one author for any number of posts.
    pub(crate) fn all(
        author: UserId,
        posts: impl IntoIterator<Item = PostId>,
    ) -> Vec<(AuthorId, Self)> {
        let posts = Vec::from_iter(posts);
        let parts = posts.chunks(LOOKUP_ASKED);
        parts.map(|it| (AuthorId(author), Self { posts: it.to_vec() })).collect()
    }
}

/// What was found.
#[data(json, version = 3)]
pub struct Found {
    /// The posts in the order asked, at most [`LOOKUP_MAX`]; nothing where the author has no such one.
    pub posts: Vec<Option<PostView>>,
}

/// A post.
#[data(json, version = 3, previous = PostViewV2)]
pub struct PostView {
    /// Its id.
    pub post: PostId,
    /// Its text, at most 4096 characters.
    pub body: String,
    /// When it was published.
    pub created_at: Time,
    /// The post that it answers.
    pub reply_to: Option<PostRef>,
    /// When its text was changed last.
    pub edited_at: Option<Time>,
    /// What readers are told before they see the text, at most 200 characters.
    pub warning: Option<String>,
    /// Accounts that the text names, at most 50. An answer that is not public also has the author whom it answers.
    pub mentions: Vec<Mention>,
    /// Who may read it.
    pub visibility: Visibility,
    /// The post that it quotes.
    pub quote: Option<PostRef>,
    /// What is attached to it, at most 4.
    pub attachments: Vec<Attachment>,
    /// The post that this one only passes on to followers: it has no text of its own.
    pub share_of: Option<PostRef>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// Some of an author's posts.
#[data(version = 3)]
pub struct PostsPage {
    /// Newest first, at most as many as wanted. There may be fewer although more follow.
    pub posts: Vec<PostView>,
    /// Where to go on (`before`), when there are more.
    pub next: Option<PostId>,
}

/// Some of the posts that were not pushed.
#[data]
pub struct PulledPage {
    /// Newest first, at most as many as wanted.
    pub posts: Vec<PostId>,
    /// Where to go on (`before`), when there are more.
    pub next: Option<PostId>,
}

/// How many followers and posts an author has.
#[data]
pub struct AuthorCounts {
    /// Users who follow the author.
    pub followers: u32,
    /// Posts that are not deleted, without comments on posts of others.
    pub posts: u32,
}

refusals! {
    /// Why a post is not published, or not edited.
    pub PublishError {
        // Released as a number of bytes: its name in JSON stays.
        BodySize { #[serde(rename = "bytes")] chars: u64 } => 422 "post_body_size" "The body has {chars} characters; use 1 to {BODY_CHARS_MAX}.",
        BodyBlank => 422 "post_body_blank" "The body has no visible character; write something.",
        WarningSize { chars: u64 } => 422 "post_warning_size" "The content warning has {chars} characters; use 1 to {WARNING_CHARS_MAX}, or none.",
        WarningBlank => 422 "post_warning_blank" "The content warning has no visible character; write something, or give none.",
        MentionCount { count: u64 } => 422 "post_mention_count" "The post mentions {count} accounts; mention at most {MENTIONS_MAX}.",
        Unknown => 404 "post_unknown" "There is no such post; it may have been deleted.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
        EditsFull => 409 "post_edits_full" "The post was edited {EDITS_MAX} times; publish a new one.",
        AttachmentCount { count: u64 } => 422 "post_attachment_count" "The post has {count} attachments; attach at most {ATTACHMENTS_MAX}.",
        NotPublic => 409 "post_not_public" "The post is not public: it cannot be quoted.",
        PictureCount { count: u64 } => 422 "post_picture_count" "{count} pictures and videos are attached; attach 1 to {PICTURES_MAX}, all in one list.",
        NoPicture => 409 "post_no_picture" "A file is no picture or video that can be shown, or it is still being processed; look at its state.",
        AudienceWidened => 409 "post_audience_widened" "An edit can only narrow who reads a post; publish a new one for more readers.",
        Outdated => 412 "version_outdated" "It has changed since you read it; read it again.",
    }

    /// Why a post is not pinned.
    pub PinError {
        Unknown => 404 "post_unknown" "You have no such post; it may have been deleted. Comments cannot be pinned.",
        Full => 409 "pins_full" "You have pinned {PINS_MAX} posts; unpin one first.",
    }

    /// Why there is nothing to do with a post.
    pub UnknownPostError {
        Unknown => 404 "post_unknown" "There is no such post; it may have been deleted.",
    }

    /// Why the index has no author for a post.
    pub FindAuthorError {
        Unknown => 404 "post_unknown" "There is no such post; it may have been deleted.",
    }

    /// Why nothing is looked up.
    pub LookupError {
        Count { count: u64 } => 422 "post_lookup_count" "{count} posts are too many; ask for at most {LOOKUP_MAX} at once.",
    }
}

// Events of posts.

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
#[data(json, version = 3, previous = PostPublishedV2)]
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
#[data(json)]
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
#[data(json)]
pub struct PostDeleted {
    /// Who had published it.
    pub author: UserId,
    /// The post.
    pub post: PostId,
}

/// An edit has given a post a smaller audience.
#[data(json, release = 5)]
pub struct PostNarrowed {
    /// Who has published it.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Who may read it from now on.
    pub visibility: Visibility,
}

/// A moderator has hidden a post. It may be restored, or deleted.
#[data(json)]
pub struct PostTakenDown {
    /// Who had published it.
    pub author: UserId,
    /// The post.
    pub post: PostId,
}

/// A post that was taken down is shown again.
#[data(json)]
pub struct PostRestored {
    /// Who has published it.
    pub author: UserId,
    /// The post.
    pub post: PostId,
}

/// A post mentions accounts that it has not mentioned before.
#[data(json)]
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
#[data(json, version = 2, previous = PostEditedV1)]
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
