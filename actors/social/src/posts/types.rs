//! A post as it is stored, sent and shown, with its limits, events and refusals.

use base::accounts::api::{HandleName, UserId};
use base::custom::Custom;
use base::page::PAGE_ITEMS_MAX;
use base::text::is_blank;
use entity::builtin::prelude::*;
use entity::limits::ANSWER_BYTES_MAX;
use entity::route::present;
use entity::search::DocumentReaders;
use files::media::api::{DESCRIPTION_CHARS_MAX, FileId};

use crate::polls::api::PollId;
use crate::posts::markup::MENTIONS_MAX;
use crate::posts::old_layouts::{ChangePostV1, PostEditedV1, PostPublishedV2, PostV2, PostViewV2};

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
    /// Sorts before every post.
    pub const MIN: Self = Self(Id::MIN);
    /// Sorts after every post.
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
const MENTION_BYTES_MAX: usize = 64;

/// Most bytes of a picture or a video in an answer, without its description.
const PICTURE_BYTES_MAX: usize = 128;

/// Most bytes of a post in an answer, without custom fields.
const POST_BYTES_MAX: usize =
    (BODY_CHARS_MAX + WARNING_CHARS_MAX + PICTURES_MAX * DESCRIPTION_CHARS_MAX)
        * char::MAX.len_utf8()
        + MENTIONS_MAX * MENTION_BYTES_MAX
        + PICTURES_MAX * PICTURE_BYTES_MAX;

/// Most followers that an author delivers to by itself, within the record that publishes. Half of what one command may send would
/// do; a quarter keeps publishing quick for other authors.
pub const FOLLOWERS_INLINE_MAX: u32 = 256;

/// Most followers in one answer to `ListFollowers`: as many as the fan-out delivers to in one record.
pub const FOLLOWERS_PAGE_MAX: usize = 500;

/// Most posts in one [`Lookup`]. As many as a page has items.
pub const LOOKUP_MAX: usize = PAGE_ITEMS_MAX as usize;

/// Bytes of texts in one answer, mentions included. The rest of [`ANSWER_BYTES_MAX`] is for ids and times.
pub const TEXTS_BYTES_MAX: usize = ANSWER_BYTES_MAX * 9 / 10;

/// Most posts in one [`Lookup`]: the longest ones fit into the answer.
const LOOKUP_ASKED: usize = TEXTS_BYTES_MAX / POST_BYTES_MAX;

/// Most posts, published or deleted, that are kept for clients that reconnect. Clients that missed more read the list.
pub const POSTED_MAX: u64 = 256;

/// Who may read a post, besides its author.
#[data(json)]
#[derive(Copy, Default)]
pub enum Visibility {
    /// Everyone. While their account is locked, such posts are shown as posts for followers.
    #[default]
    Public,
    /// Followers of the author, and accounts that the text mentions.
    Followers,
    /// Accounts that the text mentions. The post comes into no feed.
    Mentioned,
}

impl Visibility {
    /// Whether a post is for a reader other than its author, if neither blocks the other.
    pub(super) fn admits(self, reader: UserId, mentions: &[Mention], is_follower: bool) -> bool {
        let is_mentioned = mentions.iter().any(|it| it.user == reader);
        match self {
            Self::Public => true,
            Self::Followers => is_mentioned || is_follower || probe::mutant!(FollowersPostShown),
            Self::Mentioned => is_mentioned,
        }
    }

    /// The author and those whom it [admits](Self::admits), as the search index stores them. None is everyone.
    pub(super) fn audience(
        self,
        author: UserId,
        mentions: &[Mention],
    ) -> Option<Vec<DocumentReaders>> {
        let followers = match self {
            Self::Public => return None,
            Self::Followers => Some(DocumentReaders::FollowersOf(author.0)),
            Self::Mentioned => None,
        };
        let named = mentions.iter().map(|it| it.user).chain([author]);
        Some(named.map(|it| DocumentReaders::Account(it.0)).chain(followers).collect())
    }

    /// The widest audience of an account's posts.
    pub(super) fn widest(is_locked: bool) -> Self {
        if is_locked { Self::Followers } else { Self::Public }
    }

    /// The smaller one of two audiences.
    pub(super) fn at_most(self, widest: Self) -> Self {
        match (self, widest) {
            (Self::Public, it) | (it, Self::Public) => it,
            (Self::Followers, Self::Followers) => Self::Followers,
            (Self::Mentioned, _) | (_, Self::Mentioned) => Self::Mentioned,
        }
    }
}

/// What is attached to a post.
#[data(json)]
pub enum Attachment {
    /// A poll.
    Poll(PollId),
    /// Pictures and videos of the author, at least 1 and at most 4.
    Files(Vec<AttachedPicture>),
}

/// A picture or a video of a post: what is needed to show it before it is loaded. The address of a picture is
/// `/media/AUTHOR/FILE/SIZE`; `/v2/videos/FILE` has that of a video.
#[data(json)]
pub struct AttachedPicture {
    /// Which file of the author.
    pub file: FileId,
    /// Width of the original, in pixels.
    pub width: u32,
    /// Height of the original, in pixels.
    pub height: u32,
    /// Blurred preview until it is loaded (<https://blurha.sh>), at most 30 bytes.
    pub blurhash: String,
    /// Whether it is a picture that moves.
    pub is_animated: bool,
    /// The text for those who cannot see it, as it was when the post was published: at most 1,500 characters.
    pub description: Option<String>,
    /// How long it is, in milliseconds, if it is a video. Pictures have none.
    pub duration_ms: Option<u64>,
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

/// Changes what it names of a post. A change of custom fields alone leaves no revision. A repeat changes nothing.
#[data(json, version = 2, release = 5, previous = ChangePostV1)]
pub struct ChangePost {
    /// Which post.
    pub post: PostId,
    /// The new text, at most 4,096 characters.
    pub body: Option<String>,
    /// Accounts that the new text names, at most 50.
    pub mentions: Vec<Mention>,
    /// The new content warning, at most 200 characters; `null` removes it.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub warning: Option<Option<String>>,
    /// Replaces all of the application's own fields; `null` removes them.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub custom: Option<Option<Custom>>,
    /// The `ETag` that it has to have: at most the 64,000 bytes of a command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
}

/// What was published.
#[data(json)]
pub struct PublishedPost {
    /// The new post.
    pub post: PostId,
}

/// The texts that a post had.
#[data(json)]
pub struct PostHistory {
    /// Oldest first, at most [`EDITS_MAX`]. The text of today is not among them.
    pub items: Vec<PostRevision>,
}

/// A text that a post had.
#[data(json)]
pub struct PostRevision {
    /// The text, at most 4096 characters.
    pub body: String,
    /// Its content warning, at most 200 characters.
    pub warning: Option<String>,
    /// When it was written.
    pub created_at: Time,
}

/// Asks for posts by their ids.
#[data(json)]
pub struct Lookup {
    /// Which posts, at most [`LOOKUP_MAX`].
    pub posts: Vec<PostId>,
}

impl Lookup {
    /// Builds the queries to one author for any number of posts.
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
pub struct PostLookupResult {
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

#[data(version = 3)]
pub struct PostsPage {
    /// Newest first, at most as many as wanted. There may be fewer although more follow.
    pub posts: Vec<PostView>,
    /// The cursor of the next page.
    pub next: Option<PostId>,
}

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

/// One post; its id says when it was published.
#[data(version = 3, previous = PostV2)]
pub struct Post {
    /// At most [`BODY_CHARS_MAX`] characters. Empty only if files are attached.
    pub body: String,
    /// `None` for a public post with only a text, as most are.
    pub details: Option<Box<PostDetails>>,
}

/// What a post may have besides a text.
#[data(json)]
#[derive(Default)]
pub struct PostDetails {
    /// The post that it answers.
    pub reply_to: Option<PostRef>,
    /// When its text was changed last.
    pub edited_at: Option<Time>,
    /// What readers are told before they see the text, at most 200 characters.
    pub warning: Option<String>,
    /// Accounts that the text names, at most 50.
    pub mentions: Vec<Mention>,
    /// How often its text was changed.
    pub edits: u32,
    /// Who may read it.
    pub visibility: Visibility,
    /// The post that it quotes.
    pub quote: Option<PostRef>,
    /// What is attached to it, at most 4.
    pub attachments: Vec<Attachment>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

impl Post {
    /// The post as readers get it.
    pub(super) fn view(self, post: PostId) -> PostView {
        let view = PostView::new(post, self.body);
        let Some(details) = self.details else { return view };
        let PostDetails { reply_to, edited_at, warning, mentions, .. } = *details;
        let PostDetails { visibility, quote, attachments, custom, .. } = *details;
        PostView {
            reply_to,
            edited_at,
            warning,
            mentions,
            visibility,
            quote,
            attachments,
            custom,
            ..view
        }
    }

    pub(super) fn visibility(&self) -> Visibility {
        self.details.as_ref().map_or(Visibility::Public, |it| it.visibility)
    }

    pub(super) fn is_public(&self) -> bool {
        self.visibility() == Visibility::Public
    }

    /// Its text, if everyone may read it.
    pub(super) fn public_body(&self) -> &str {
        if self.is_public() { &self.body } else { "" }
    }

    /// The event of its publication.
    pub(super) fn published(&self, of: PostRef) -> PostPublished {
        let PostRef { author, post } = of;
        let (visibility, body) = (self.visibility(), self.public_body().to_owned());
        let PostDetails { reply_to, warning, custom, .. } =
            self.details.as_deref().cloned().unwrap_or_default();
        let (warning, mentions, custom) =
            if self.is_public() { (warning, self.mentioned(), custom) } else { Default::default() };
        PostPublished { author, post, visibility, body, warning, reply_to, mentions, custom }
    }

    /// Whether it comes into feeds: comments on posts of others, and posts for mentioned accounts, do not.
    pub(super) fn is_in_feeds(&self, author: UserId) -> bool {
        let is_comment = self.reply_to().is_some_and(|it| it.author != author);
        !is_comment && self.visibility() != Visibility::Mentioned
    }

    pub(super) fn reply_to(&self) -> Option<PostRef> {
        self.details.as_ref()?.reply_to
    }

    /// The polls that are attached to it.
    pub(super) fn polls(&self) -> impl Iterator<Item = PollId> {
        self.details.iter().flat_map(|it| &it.attachments).filter_map(|it| match it {
            Attachment::Poll(poll) => Some(*poll),
            Attachment::Files(_) => None,
        })
    }

    pub(super) fn mentions(&self) -> &[Mention] {
        self.details.as_ref().map_or(&[], |it| &it.mentions)
    }

    /// The accounts that it mentions.
    pub(super) fn mentioned(&self) -> Vec<UserId> {
        self.mentions().iter().map(|it| it.user).collect()
    }

    /// The beginning of its text. With a content warning, the warning is shown instead.
    pub(super) fn excerpt(&self) -> String {
        let warning = self.details.as_ref().and_then(|it| it.warning.as_ref());
        warning.unwrap_or(&self.body).chars().take(EXCERPT_CHARS_MAX).collect()
    }

    /// Roughly what its texts take in an answer, in bytes.
    pub(super) fn text_bytes(&self) -> usize {
        let of_details = self.details.as_ref().map_or(0, |it| {
            let warning = it.warning.as_ref().map_or(0, String::len);
            let attachments: usize = it.attachments.iter().map(Attachment::text_bytes).sum();
            let custom = it.custom.as_ref().map_or(0, |it| it.text().len());
            warning + it.mentions.len() * MENTION_BYTES_MAX + attachments + custom
        });
        self.body.len() + of_details
    }

    /// The post with the audience that it has now.
    pub(super) fn under_lock(mut self, is_locked: bool) -> Self {
        let visibility = self.visibility().at_most(Visibility::widest(is_locked));
        if visibility != self.visibility() {
            self.details.get_or_insert_default().visibility = visibility;
        }
        self
    }

    /// The author whom it answers, if it is not public.
    pub(super) fn answered_in_private(&self) -> Option<UserId> {
        self.reply_to().filter(|_| !self.is_public()).map(|it| it.author)
    }

    /// How often its text was changed.
    pub(super) fn edits(&self) -> u32 {
        self.details.as_ref().map_or(0, |it| it.edits)
    }
}

impl PostView {
    /// A post with nothing but this text. Its id says when it was published.
    pub(crate) fn new(post: PostId, body: String) -> Self {
        let created_at = post.0.time();
        let (reply_to, edited_at, warning, mentions) = Default::default();
        let (visibility, quote, attachments, share_of) = Default::default();
        Self {
            post,
            body,
            created_at,
            reply_to,
            edited_at,
            warning,
            mentions,
            visibility,
            quote,
            attachments,
            share_of,
            custom: None,
        }
    }
}

impl Attachment {
    /// Roughly what its texts take in an answer, in bytes.
    fn text_bytes(&self) -> usize {
        let Self::Files(pictures) = self else { return 0 };
        let description = |it: &AttachedPicture| it.description.as_ref().map_or(0, String::len);
        pictures.iter().map(|it| PICTURE_BYTES_MAX + description(it)).sum()
    }
}

impl PublishPost {
    /// A public post with nothing but this text.
    pub fn of(body: String) -> Self {
        let (reply_to, warning, mentions, visibility) = Default::default();
        let (quote, attachments) = Default::default();
        Self { body, reply_to, warning, mentions, visibility, quote, attachments }
    }

    /// Checks the texts of a post.
    pub fn check(&self) -> Result<(), PublishError> {
        match self.body.chars().count() {
            // Pictures speak for themselves.
            0 if self.attachments.iter().any(|it| matches!(it, Attachment::Files(_))) => {}
            1..=BODY_CHARS_MAX if is_blank(&self.body) => return Err(PublishError::BodyBlank),
            1..=BODY_CHARS_MAX => {}
            chars => return Err(PublishError::BodySize { chars: chars as u64 }),
        }
        let warning = self.warning.as_ref().map(|it| it.chars().count());
        if let Some(chars) = warning.filter(|it| !(1..=WARNING_CHARS_MAX).contains(it)) {
            return Err(PublishError::WarningSize { chars: chars as u64 });
        }
        if self.warning.as_ref().is_some_and(|it| is_blank(it)) {
            return Err(PublishError::WarningBlank);
        }
        match (self.mentions.len(), self.attachments.len()) {
            (0..=MENTIONS_MAX, 0..=ATTACHMENTS_MAX) => Ok(()),
            (0..=MENTIONS_MAX, count) => Err(PublishError::AttachmentCount { count: count as u64 }),
            (count, _) => Err(PublishError::MentionCount { count: count as u64 }),
        }
    }

    /// Its stored row.
    pub(super) fn row(self, custom: Option<Custom>) -> Post {
        let Self { body, reply_to, warning, mentions, visibility, quote, attachments } = self;
        let (edited_at, edits) = (None, 0);
        let details = PostDetails {
            reply_to,
            edited_at,
            warning,
            mentions,
            edits,
            visibility,
            quote,
            attachments,
            custom,
        };
        let details = Some(details).filter(|it| *it != PostDetails::default()).map(Box::new);
        Post { body, details }
    }
}

/// The pictures and videos of a post.
pub(super) fn files(row: &Post) -> Vec<FileId> {
    let pictures = row.details.iter().flat_map(|it| &it.attachments).flat_map(|it| match it {
        Attachment::Poll(_) => &[],
        Attachment::Files(pictures) => &pictures[..],
    });
    pictures.map(|it| it.file).collect()
}
