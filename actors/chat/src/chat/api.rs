//! Contract of chat: commands and queries. The calling account is the user who acts.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Id, Offset, Time, contract, data};
use social::posts::api::Mention;

pub use crate::chat::access::{DepartedUsers, FindLastReadable, ListDepartures};
pub use crate::chat::conversation::{
    ConversationDetails, ConversationPicture, CreateWithCustom, DeleteConversation,
    InspectConversation, InspectedConversation, PurgeConversation, ReadDetails, ResetConversation,
    UpdateConversation, read_details,
};
pub use crate::chat::directory::{
    ListedChannels, NoteListing, PublicChannels, PublicChannelsPage, ReadChannelListing,
    SetChannelListing,
};
pub use crate::chat::events::{
    ConversationDeleted, ConversationWritten, MessageDeleted, MessageMissed, MessageWritten,
    UserInvited,
};
pub use crate::chat::inbox::{
    CheckRoom, ConversationIds, InboxPage, IsMember, ListPosition, ListedConversations,
    NoteChatBlock, NoteFollowedSender, NotePosition, NoteSender, PageInbox, PageListed,
    ReportPosition, UnreadTotals, listed_conversations,
};
pub use crate::chat::limits::*;
pub use crate::chat::members::{
    AdmitFollowers, CreateConversation, EndInvitationFrom, EndPending, FindInviters, Outreach,
    OutreachError, PossibleInviters, ReachFollowers, RevokeInvitations,
};
pub use crate::chat::messages::{
    AppendWithCustom, ChangeMessage, ChatPins, FindMessage, FoundMessage, InspectMessage,
    InspectedMessage, PageMessages, PinMessage, PinnedMessages, RestoreMessage, StoredMessages,
    TakeDownMessage, UnpinMessage,
};
pub use crate::chat::migration::{MessageFiles, MessageFilesPage, PageMessageFiles};
pub use crate::chat::names::{AnnounceName, NotePeerName};
use crate::chat::old_layouts::DeliverChangeV1;
pub use crate::chat::read::{find_messages, read_message};
pub use crate::chat::refusals::{
    ConversationError, InboxFullError, ListingError, MessageError, NoMemberError, PinMessageError,
};
pub use crate::chat::reminders::RewordInvitations;
pub use crate::chat::searchable::{ReadableConversations, visible_messages};
pub use crate::chat::suspension::{
    FollowStanding, NoteChatSuspension, StandingStep, WithdrawOffers,
};
pub use crate::chat::values::*;
pub use crate::chat::view::MessageView;

contract! {
    /// The family of conversations.
    pub Conversations(ConversationId) "chat.conversation" {
        commands {
            1: CreateConversation -> () | ConversationError,
            2: StartDirect -> () | ConversationError,
            3: EditConversation -> () | ConversationError,
            4: Invite -> () | ConversationError,
            5: Join -> () | ConversationError,
            #[frees_space]
            6: RemoveFromConversation -> () | ConversationError,
            7: Ban -> () | ConversationError,
            #[frees_space]
            8: LiftBan -> () | ConversationError,
            9: SetChatRole -> () | ConversationError,
            10: MuteConversation -> () | NoMemberError,
            11: Append -> SentMessage | MessageError,
            12: Rewrite -> () | MessageError,
            #[frees_space]
            13: DeleteMessage -> () | MessageError,
            14: AddReaction -> () | MessageError,
            #[frees_space]
            15: RemoveChatReaction -> () | MessageError,
            16: MarkConversationRead -> UnreadCounts | MessageError,
            17: NoteTyping -> () | NoMemberError,
            18: Remind -> (),
            19: RemindMentioned -> (),
            #[frees_space]
            20: Evict -> (),
            #[frees_space]
            21: EraseUser -> (),
            #[frees_space]
            22: TakeDownMessage -> () | MessageError,
            23: RestoreMessage -> () | MessageError,
            24: AdmitFollowers -> () | NoMemberError,
            #[frees_space]
            25: EndPending -> (),
            #[frees_space]
            26: RevokeInvitations -> (),
            27: PinMessage -> () | PinMessageError,
            #[frees_space]
            28: UnpinMessage -> () | PinMessageError,
            29: SetChannelListing -> () | ListingError,
            30: RewordInvitations -> (),
            #[frees_space]
            31: WithdrawOffers -> (),
            #[frees_space]
            32: EndInvitationFrom -> (),
            33: AppendWithCustom -> SentMessage | MessageError,
            34: ChangeMessage -> () | MessageError,
            35: CreateWithCustom -> () | ConversationError,
            36: UpdateConversation -> () | ConversationError,
            #[frees_space]
            37: DeleteConversation -> () | ConversationError,
            #[frees_space]
            38: PurgeConversation -> (),
            #[frees_space]
            39: FollowStanding -> (),
            50: ResetConversation -> () | NoMemberError,
            51: ReachFollowers -> Option<ChatMessage> | OutreachError,
            60: ReportPosition -> (),
            61: NotePeerName -> (),
        }
        queries {
            1: Summarize -> Summary | NoMemberError,
            2: PageMessages -> StoredMessages | NoMemberError,
            3: FindMessage -> ChatMessage | MessageError,
            4: PageRoster -> RosterPage | ConversationError,
            5: InspectMessage -> InspectedMessage | MessageError,
            6: ListDepartures -> DepartedUsers,
            7: PinnedMessages -> StoredMessages | NoMemberError,
            8: ReadChannelListing -> SetChannelListing | NoMemberError,
            19: InspectConversation -> InspectedConversation | NoMemberError,
            20: PageMessageFiles -> MessageFilesPage,
            9: FindInviters -> PossibleInviters | NoMemberError,
            10: ReadDetails -> ConversationDetails | NoMemberError,
            30: FindLastReadable -> Seq | NoMemberError,
        }
    }

    /// The family of chat inboxes, one per user.
    pub ChatInboxes(ChatInboxId) "chat.inbox" {
        commands {
            1: DeliverChange -> (),
            2: NoteRole -> () | InboxFullError,
            3: NoteWritten -> (),
            #[frees_space]
            4: EraseInbox -> (),
            5: NoteSender -> (),
            6: NoteFollowedSender -> (),
            7: NoteChatBlock -> (),
            8: NoteChatSuspension -> (),
            9: NotePosition -> (),
            10: AnnounceName -> (),
        }
        queries {
            1: ListedConversations -> ConversationIds,
            2: CheckRoom -> () | InboxFullError,
            3: IsMember -> bool,
            4: PageWritten -> WrittenPage,
            5: ReadDeliveries -> DeliveredChanges,
            6: ReadableConversations -> ConversationIds,
            7: PageInbox -> InboxPage,
            8: PageListed -> ConversationIds,
        }
    }

    /// The family of the one entity that lists public channels.
    pub ChannelDirectories(ChannelDirectoryId) "chat.directory" {
        commands {
            1: NoteListing -> (),
        }
        queries {
            1: PublicChannels -> ListedChannels,
        }
    }
}

/// Puts a direct conversation into the caller's list. It comes into that of the other user with the next message.
#[data]
pub struct StartDirect {
    /// The other user.
    pub user: UserId,
}

/// Changes a group or a channel. For admins. What is not given stays as it is.
#[data]
pub struct EditConversation {
    /// What it is called, at most 100 characters.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    pub name: Option<String>,
    /// Whether only admins write.
    pub is_read_only: Option<bool>,
}

/// Invites a user. A repeat changes nothing.
#[data]
pub struct Invite {
    /// Whom.
    pub user: UserId,
}

/// Accepts an invitation or a request, or joins a channel. A repeat changes nothing.
#[data]
pub struct Join {}

/// Removes a member, an invitation or a request: one's own, or as an admin that of a user with a lower role. An owner who leaves is
/// succeeded by an admin, or else by a member. A repeat changes nothing.
#[data]
pub struct RemoveFromConversation {
    /// Whom.
    pub user: UserId,
}

/// Removes a user with a lower role for good. A repeat changes nothing.
#[data]
pub struct Ban {
    /// Whom.
    pub user: UserId,
}

/// Lifts a ban. For admins. A repeat changes nothing.
#[data]
pub struct LiftBan {
    /// Whose.
    pub user: UserId,
}

/// Gives a member a role. For the owner, who becomes an admin by making another member the owner.
#[data]
pub struct SetChatRole {
    /// Whom.
    pub user: UserId,
    /// `member`, `admin` or `owner`.
    pub role: ChatRole,
}

/// Turns the caller's notifications of a conversation off or on. Mentions notify all the same.
#[data]
pub struct MuteConversation {
    /// Whether they are off.
    pub is_muted: bool,
}

/// Appends a message. Outside of threads it marks the conversation as read for its author. A repeat gets the first reply.
#[data]
#[derive(Default)]
pub struct Append {
    /// Names it among the messages of its author, at most [`CLIENT_ID_CHARS_MAX`] characters.
    pub client_id: String,
    /// The text, at most [`BODY_CHARS_MAX`] characters.
    pub body: String,
    /// Users whom the text names: at most 100, and all members for `@everyone`. Only members count.
    pub mentions: Vec<Mention>,
    /// At most [`FILES_MAX`].
    pub files: Vec<ChatFile>,
    /// The message that it quotes.
    pub reply_to: Option<Seq>,
    /// A message of the thread that it belongs to.
    pub thread: Option<Seq>,
}

/// A message that was sent.
#[data]
#[derive(Copy)]
pub struct SentMessage {
    /// Its place in the conversation.
    pub seq: Seq,
    /// When the conversation took it.
    pub sent_at: Time,
}

/// Replaces the text of an own message.
#[data]
pub struct Rewrite {
    /// Which message.
    pub seq: Seq,
    /// The text, at most [`BODY_CHARS_MAX`] characters.
    pub body: String,
    /// Users whom the text names: at most 100, and all members for `@everyone`.
    pub mentions: Vec<Mention>,
}

/// Deletes an own message, or as an admin any. It keeps its place, without author and content. A repeat changes nothing.
#[data]
pub struct DeleteMessage {
    /// Which message.
    pub seq: Seq,
}

/// Reacts to a message. A repeat changes nothing.
#[data]
pub struct AddReaction {
    /// Which message.
    pub seq: Seq,
    /// One emoji, at most [`EMOJI_CHARS_MAX`] characters.
    pub emoji: String,
}

/// Takes a reaction back. A repeat changes nothing.
#[data]
pub struct RemoveChatReaction {
    /// Which message.
    pub seq: Seq,
    /// Which reaction, at most 16 characters.
    pub emoji: String,
}

/// Moves the caller's read position forward, on all devices. It never moves back.
#[data]
pub struct MarkConversationRead {
    /// The latest message that was read.
    pub seq: Seq,
}

/// Tells the members that the caller is typing.
#[data]
pub struct NoteTyping {}

/// Notifies the members of a small conversation who have not read some messages.
#[data]
pub struct Remind {
    /// The first of them.
    pub from: Seq,
    /// The last of them.
    pub until: Seq,
}

/// Notifies the members whom a message mentions, unless they have read it.
#[data]
pub struct RemindMentioned {
    /// Which message.
    pub seq: Seq,
}

/// Removes a user whose list of conversations is full, which happens only in release 4.
#[data]
pub struct Evict {
    /// Whom.
    pub user: UserId,
}

/// Removes a user with all messages and reactions, one after the other, because the account was deleted.
#[data]
pub struct EraseUser {
    /// Whom.
    pub user: UserId,
}

/// Asks how a conversation stands for the caller: a member, an invited user, or any user if it is a channel.
#[data]
pub struct Summarize {}

/// A conversation as it stands for one user.
#[data]
pub struct Summary {
    /// Who can be in it.
    pub kind: ConversationKind,
    /// At most [`NAME_CHARS_MAX`] characters.
    pub name: Option<String>,
    /// The other user of a direct conversation.
    pub peer: Option<UserId>,
    /// How many members it has.
    pub members: u32,
    /// Whether its changes are published once instead of copied into inboxes.
    pub is_large: bool,
    /// Whether only admins write.
    pub is_read_only: bool,
    /// What the user is in it. `Invited` in a direct conversation: it is a request to the user.
    pub role: Option<ChatRole>,
    /// Whether the user has muted it.
    pub is_muted: bool,
    /// How far the user has read, if a member.
    pub counts: Option<UnreadCounts>,
    /// Time of its latest message, or when the user came if that is later.
    pub active_at: Time,
}

/// Asks for users of a conversation, in the order of their ids.
#[data]
pub struct PageRoster {
    /// Which users.
    pub roster: Roster,
    /// Begins behind this user.
    pub cursor: Option<UserId>,
    /// Most users wanted.
    pub limit: PageLimit,
}

/// Some users of a conversation.
#[data]
pub struct RosterPage {
    /// At most as many as wanted.
    pub users: Vec<RosterEntry>,
    /// Where to go on, when there are more.
    pub next: Option<UserId>,
}

/// A user of a conversation.
#[data]
#[derive(Copy)]
pub struct RosterEntry {
    /// Who.
    pub user: UserId,
    /// As what.
    pub role: ChatRole,
    /// How far a member of a small conversation has read.
    pub read: Option<Seq>,
}

/// Hands a change to the devices of a user. It is also the item of the streams that clients follow.
#[data(version = 2, previous = DeliverChangeV1)]
pub struct DeliverChange {
    /// Where.
    pub conversation: ConversationId,
    /// What.
    pub change: ChatChange,
    /// For whom; none for all members of a large conversation.
    pub reader: Option<UserId>,
    /// The counts of the reader after it.
    pub counts: Option<UnreadCounts>,
    /// A new short message, which saves nodes a question. Streams do not store it: a deleted text leaves no copy.
    pub message: Option<ChatMessage>,
}

/// Tells an inbox what its user is in a conversation.
#[data]
pub struct NoteRole {
    /// Where.
    pub conversation: ConversationId,
    /// None: the user has left.
    pub role: Option<ChatRole>,
}

/// Tells an inbox that its user has written a message, for exports.
#[data]
#[derive(Copy)]
pub struct NoteWritten {
    /// Where.
    pub conversation: ConversationId,
    /// Which message.
    pub seq: Seq,
}

/// Removes the user from all conversations, page by page, because the account was deleted.
#[data]
pub struct EraseInbox {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

/// Asks which messages a user has written, the latest first.
#[data]
pub struct PageWritten {
    /// The `next` of the page before.
    pub cursor: Option<Id>,
    /// Most messages wanted.
    pub limit: PageLimit,
}

/// Some messages of a user.
#[data]
pub struct WrittenPage {
    /// At most as many as wanted.
    pub messages: Vec<NoteWritten>,
    /// Where to go on, when there are more.
    pub next: Option<Id>,
}

/// Asks what the devices of a user were handed.
#[data]
pub struct ReadDeliveries {
    /// The first item wanted.
    pub from: Offset,
}

/// Changes in an inbox.
#[data(version = 2)]
pub struct DeliveredChanges {
    /// The oldest first, at most [`CHANGES_MAX`].
    pub changes: Vec<DeliverChange>,
}
