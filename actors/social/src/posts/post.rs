//! A post as its author stores it.

use base::accounts::api::UserId;
use base::custom::Custom;
use base::text::is_blank;
use entity::{Time, data};

use crate::polls::api::PollId;
use crate::posts::api::{
    ATTACHMENTS_MAX, AttachedPicture, Attachment, BODY_CHARS_MAX, EXCERPT_CHARS_MAX,
    MENTION_BYTES_MAX, MENTIONS_MAX, Mention, PICTURE_BYTES_MAX, PostId, PostPublished, PostRef,
    PostView, PublishError, PublishPost, Visibility, WARNING_CHARS_MAX,
};
use crate::posts::old_layouts::PostV2;

/// One post; its id says when it was published.
#[data(version = 3, previous = PostV2)]
pub struct Post {
    /// The text.
    pub body: String,
    /// What most posts do not have.
    pub details: Option<Box<Details>>,
}

/// What a post may have besides a text.
#[data]
#[derive(Default)]
pub struct Details {
    /// The post that it answers.
    pub reply_to: Option<PostRef>,
    /// When its text was changed last.
    pub edited_at: Option<Time>,
    /// What readers are told before they see the text.
    pub warning: Option<String>,
    /// Accounts that the text names.
    pub mentions: Vec<Mention>,
    /// How often its text was changed.
    pub edits: u32,
    /// Who may read it.
    pub visibility: Visibility,
    /// The post that it quotes.
    pub quote: Option<PostRef>,
    /// What is attached to it.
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
        let Details { reply_to, edited_at, warning, mentions, .. } = *details;
        let Details { visibility, quote, attachments, custom, .. } = *details;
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

    /// Who may read it.
    pub(super) fn visibility(&self) -> Visibility {
        self.details.as_ref().map_or(Visibility::Public, |it| it.visibility)
    }

    /// Whether everyone may read it.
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
        let Details { reply_to, warning, custom, .. } =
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

    /// The post that it answers.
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

    /// Its mentions.
    pub(super) fn mentions(&self) -> &[Mention] {
        self.details.as_ref().map_or(&[], |it| &it.mentions)
    }

    /// The accounts that it mentions.
    pub(super) fn mentioned(&self) -> Vec<UserId> {
        self.mentions().iter().map(|it| it.user).collect()
    }

    /// The beginning of its text. What a warning hides is not shown elsewhere.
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
        let details = Details {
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
        let details = Some(details).filter(|it| *it != Details::default()).map(Box::new);
        Post { body, details }
    }
}
