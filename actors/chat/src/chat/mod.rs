//! Chat: conversations of two, groups, and channels.
//!
//! A conversation orders its messages and holds the read position of each member, so unread counts have one source.

mod accounts;
pub mod channel;
mod conversation;
mod directory;
mod inbox;
mod members;
mod messages;
mod old_layouts;
#[cfg(feature = "simulated")]
mod oracle;
pub mod read;
mod reminders;
mod searchable;
mod settings;
mod types;
pub mod unread;
#[cfg(feature = "simulated")]
pub mod workload;
mod write;

use base::accounts::api::{AccountClosed, AccountNameChanged, HandleChanged};
use base::version::versioned;
use entity::Method::{Delete, Get, Patch, Post, Put};
use entity::builtin::prelude::*;
use social::blocks::api::{UserBlocked, UserUnblocked};

use crate::chat::accounts::{EraseInbox, renamed, standing_changed};
use crate::chat::channel::{ActivityChannel, ConversationChannel, InboxChannel};
use crate::chat::conversation::{Conversation, MuteConversation};
use crate::chat::directory::{
    ChannelDirectory, PublicChannels, ReadChannelListing, SetChannelListing,
};
use crate::chat::inbox::{ChatInbox, NoteChatBlock};
use crate::chat::members::{LiftBan, RemoveFromConversation, SetChatRole};
use crate::chat::messages::{
    DeleteMessage, PinMessage, PinnedMessages, RemoveChatReaction, UnpinMessage,
};
use crate::chat::read::{
    ChatHistory, ConversationMembers, GetMessage, MyConversations, ReadConversation,
};
use crate::chat::reminders::{invited, missed};
use crate::chat::searchable::messages;
use crate::chat::settings::{DeleteConversation, UpdateConversation};
use crate::chat::types::{
    ChatInboxId, ConversationDeleted, ConversationWritten, LargeAboveMembers, MessageDeleted,
    MessageMissed, MessageWritten, UserInvited,
};
use crate::chat::unread::MarkConversationRead;
use crate::chat::write::{
    AddChatReaction, BanFromConversation, InviteToConversation, JoinConversation, NewConversation,
    OpenDirectConversation, SendMessage, SendTyping, UpdateMessage,
};

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::accounts::*;
    pub use super::channel::*;
    pub use super::conversation::*;
    pub use super::directory::*;
    pub use super::inbox::*;
    pub use super::members::*;
    pub use super::messages::*;
    pub use super::read::*;
    pub use super::reminders::*;
    pub use super::searchable::*;
    pub use super::settings::*;
    pub use super::types::*;
    pub use super::unread::*;
    pub use super::write::*;
}

const ONE: &str = "/v2/conversations/{conversation}";
const BAN: &str = "/v2/conversations/{conversation}/bans/{user}";
const INVITATION: &str = "/v2/conversations/{conversation}/invitations/{user}";
const LISTING: &str = "/v2/conversations/{conversation}/listing";
const MEMBERS: &str = "/v2/conversations/{conversation}/members";
const MEMBER: &str = "/v2/conversations/{conversation}/members/{user}";
const MESSAGES: &str = "/v2/conversations/{conversation}/messages";
const MESSAGE: &str = "/v2/conversations/{conversation}/messages/{seq}";
const REACTIONS: &str = "/v2/conversations/{conversation}/messages/{seq}/reactions";
const MUTE: &str = "/v2/conversations/{conversation}/mute";
const PINS: &str = "/v2/conversations/{conversation}/pins";
const PIN: &str = "/v2/conversations/{conversation}/pins/{seq}";
const READ: &str = "/v2/conversations/{conversation}/read";
const TYPING: &str = "/v2/conversations/{conversation}/typing";

pub fn service() -> Service {
    with_routes(Service::new("chat"))
        .needs("accounts")
        .entity::<Conversation>()
        .entity::<ChatInbox>()
        .entity::<ChannelDirectory>()
        .searchable(messages())
        .setting::<LargeAboveMembers>()
        .publishes::<MessageWritten>()
        .publishes::<MessageDeleted>()
        .publishes::<MessageMissed>()
        .publishes::<UserInvited>()
        .publishes::<ConversationWritten>()
        .publishes::<ConversationDeleted>()
        .on(missed)
        .on(invited)
        .on(standing_changed)
        .on(|it: &AccountNameChanged| renamed(it.user))
        .on(|it: &HandleChanged| renamed(it.user))
        .on(|it: &AccountClosed| vec![(ChatInboxId(it.user), EraseInbox { is_last: false })])
        .on(|it: &UserBlocked| {
            NoteChatBlock { blocker: it.actor, blocked: it.user, is_active: true }.for_both()
        })
        .on(|it: &UserUnblocked| {
            NoteChatBlock { blocker: it.actor, blocked: it.user, is_active: false }.for_both()
        })
        .channel::<InboxChannel>()
        .channel::<ConversationChannel>()
        .channel::<ActivityChannel>()
}

fn with_routes(service: Service) -> Service {
    let of = Of::Path("conversation");
    service
        .route(Route::operation::<MyConversations>(Get, "/v2/me/conversations"))
        .route(Route::operation::<OpenDirectConversation>(Put, "/v2/me/conversations/{user}"))
        .route(
            Route::operation::<NewConversation>(Post, "/v2/conversations")
                .named("CreateConversation")
                .creates(),
        )
        .route(Route::operation::<ReadConversation>(Get, ONE))
        .route(versioned(Route::operation::<UpdateConversation>(Patch, ONE)))
        .route(Route::operation::<DeleteConversation>(Delete, ONE))
        .route(Route::operation::<InviteToConversation>(Put, INVITATION))
        .route(Route::operation::<ConversationMembers>(Get, MEMBERS))
        .route(Route::operation::<JoinConversation>(Post, MEMBERS))
        .route(Route::command::<SetChatRole>(Put, MEMBER, of))
        .route(Route::command::<RemoveFromConversation>(Delete, MEMBER, of))
        .route(Route::operation::<BanFromConversation>(Put, BAN))
        .route(Route::command::<LiftBan>(Delete, BAN, of))
        .route(Route::operation::<ChatHistory>(Get, MESSAGES))
        .route(Route::operation::<SendMessage>(Post, MESSAGES).creates())
        .route(Route::operation::<GetMessage>(Get, MESSAGE))
        .route(versioned(Route::operation::<UpdateMessage>(Patch, MESSAGE)))
        .route(Route::command::<DeleteMessage>(Delete, MESSAGE, of))
        .route(Route::operation::<AddChatReaction>(Put, REACTIONS))
        .route(Route::command::<RemoveChatReaction>(Delete, REACTIONS, of))
        .route(Route::command::<MarkConversationRead>(Put, READ, of))
        .route(Route::command::<MuteConversation>(Put, MUTE, of))
        .route(Route::operation::<SendTyping>(Post, TYPING))
        .route(Route::operation::<PinnedMessages>(Get, PINS))
        .route(Route::operation::<PinMessage>(Put, PIN))
        .route(Route::command::<UnpinMessage>(Delete, PIN, of))
        .route(Route::operation::<PublicChannels>(Get, "/v2/channels"))
        .route(Route::query::<ReadChannelListing>(LISTING, of))
        .route(Route::command::<SetChannelListing>(Put, LISTING, of))
}
