//! Messages and users in the form that clients get.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{AccountProfile, HandleName, Profile, UserId};
use base::custom::Custom;
use entity::builtin::prelude::*;
use social::posts::api::Mention;

use crate::chat::values::{ChatFile, ChatMessage, EmojiCount, Seq};

/// A message.
#[data(json)]
pub struct MessageView {
    /// Its place in the conversation.
    pub seq: Seq,
    /// Of two copies of a message, the one with the higher version holds.
    pub version: u64,
    /// Whether its content is shown.
    pub state: MessageState,
    /// Who wrote it; none if it is deleted.
    pub author: Option<ChatUser>,
    /// The id of the author. This field and the next four are the same as in posts.
    pub author_id: Option<UserId>,
    /// The author's handle.
    pub handle: Option<HandleName>,
    /// Name that is shown beside the handle, if the author has one.
    pub display_name: Option<String>,
    /// The file with the author's picture.
    pub avatar: Option<Id>,
    /// The application's own fields of the author's account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author_custom: Option<Custom>,
    /// What the author's client calls it.
    pub client_id: String,
    /// The text.
    pub body: String,
    /// Members whom the text names.
    pub mentions: Vec<Mention>,
    /// Files of the author.
    pub files: Vec<ChatFile>,
    /// The message that it quotes.
    pub reply_to: Option<Seq>,
    /// The first message of its thread.
    pub thread: Option<Seq>,
    /// Messages in the thread that it begins, deleted ones included.
    pub replies: u64,
    /// In the order in which they were first given.
    pub reactions: Vec<EmojiCount>,
    /// The caller's reactions, where the message is read by itself or in pages of the history.
    pub own_reactions: Option<Vec<String>>,
    /// When the conversation took it.
    pub created_at: Time,
    /// When its text was last changed.
    pub edited_at: Option<Time>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// Whether the content of a message is shown.
#[data(json)]
#[derive(Copy)]
pub enum MessageState {
    /// It is.
    Visible,
    /// Not to this reader, because of a block or a mute.
    Hidden,
    /// It is deleted.
    Deleted,
}

/// A user with what is needed to show them.
#[data(json)]
pub struct ChatUser {
    /// Who.
    pub user: UserId,
    /// Their handle.
    pub handle: HandleName,
    /// Name that is shown beside the handle, if they have one.
    pub display_name: Option<String>,
    /// The file with their picture.
    pub avatar: Option<Id>,
    /// The application's own fields of the account. A message has them as `author_custom` instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// Users who have an account.
pub(super) struct Users(BTreeMap<UserId, ChatUser>);

impl Users {
    pub(super) async fn find(
        users: &BTreeSet<UserId>,
        cx: &RequestContext,
    ) -> Result<Self, Problem> {
        let profiles = cx.ask_many_recent(users.iter().map(|it| (*it, Profile {}))).await?;
        let users = profiles.into_iter().flatten().map(|profile| {
            let AccountProfile { user, handle, display_name, avatar, custom, .. } = profile;
            (user, ChatUser { user, handle, display_name, avatar, custom })
        });
        Ok(Self(users.collect()))
    }

    pub(super) fn has(&self, user: UserId) -> bool {
        self.0.contains_key(&user)
    }

    pub(super) fn get(&self, user: UserId) -> Option<ChatUser> {
        self.0.get(&user).cloned()
    }

    /// Shows a message. One of a deleted account is deleted, even before the conversation knows.
    pub(super) fn show(
        &self,
        mut message: ChatMessage,
        is_hidden: impl Fn(UserId) -> bool,
    ) -> MessageView {
        let mut author = message.author.and_then(|it| self.get(it));
        let state = match &author {
            None => MessageState::Deleted,
            Some(author) if is_hidden(author.user) => MessageState::Hidden,
            Some(_) => MessageState::Visible,
        };
        if state != MessageState::Visible {
            (message.client_id, message.body, message.mentions, message.files) = Default::default();
            message.custom = None;
        }
        MessageView {
            seq: message.seq,
            version: message.version,
            state,
            author_id: author.as_ref().map(|it| it.user),
            handle: author.as_ref().map(|it| it.handle.clone()),
            display_name: author.as_ref().and_then(|it| it.display_name.clone()),
            avatar: author.as_ref().and_then(|it| it.avatar),
            author_custom: author.as_mut().and_then(|it| it.custom.take()),
            author,
            client_id: message.client_id,
            body: message.body,
            mentions: message.mentions,
            files: message.files,
            reply_to: message.reply_to,
            thread: message.thread,
            replies: message.replies,
            reactions: message.reactions,
            own_reactions: None,
            created_at: message.created_at,
            edited_at: message.edited_at,
            custom: message.custom,
        }
    }
}
