//! Items of feeds: posts with what is needed to show them, and who has shared them.

use base::accounts::api::{AccountProfile, HandleName, UserId};
use base::custom::Custom;
use entity::{Id, Time, data};

use crate::posts::api::{Attachment, Mention, PostId, PostRef, PostView, Visibility};
use crate::reactions::api::Engagement;

/// A post with what is needed to show it.
#[data]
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
#[data]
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
