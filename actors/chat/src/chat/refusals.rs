//! Errors of chat: HTTP status, stable code, and message.

use entity::refusals;

use crate::chat::limits::{
    BODY_CHARS_MAX, CLIENT_ID_CHARS_MAX, FILES_MAX, INVITED_MAX, NAME_CHARS_MAX, NEW_REACTIONS_MAX,
    PINS_MAX, REACTIONS_MAX, TOPIC_CHARS_MAX,
};

refusals! {
    /// Why a user learns nothing of a conversation.
    pub NoMemberError {
        Unknown => 404 "conversation_unknown" "You are in no such conversation; `GET /v2/me/conversations` has yours.",
    }

    /// Why a conversation or its members stay as they are.
    pub ConversationError {
        Unknown => 404 "conversation_unknown" "You are in no such conversation; `GET /v2/me/conversations` has yours.",
        Name => 422 "conversation_name" "Use a name of 1 to {NAME_CHARS_MAX} characters, one of them visible.",
        InvitedCount => 422 "conversation_invited_count" "Invite at most {INVITED_MAX} users at once.",
        Direct => 409 "conversation_direct" "A direct conversation has two different users, and no name or roles; use a group.",
        Forbidden => 403 "conversation_forbidden" "Your role does not allow this; ask an admin or the owner.",
        Banned => 403 "conversation_banned" "The user is banned from this conversation; an admin can lift the ban.",
        Full { members: u32 } => 409 "conversation_full" "The conversation has {members} members, which is the limit.",
        Role => 409 "conversation_role" "Only another member can be given a role: `member`, `admin` or `owner`.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "This works once the upgrade of the cluster is finalized; operators do that with `roost finalize`.",
        Topic => 422 "conversation_topic" "Use a topic of 1 to {TOPIC_CHARS_MAX} characters, or `null` for none.",
        Category => 422 "conversation_category" "Use a category of 1 to {NAME_CHARS_MAX} characters, or `null` for none.",
        Picture => 422 "conversation_picture" "Use a picture of your own that is `ready`; `GET /v2/me/files` has them.",
        Outdated => 412 "version_outdated" "It has changed since you read it; read it again.",
    }

    /// Why a message is not written, changed or marked as read.
    pub MessageError {
        NoMember => 404 "conversation_unknown" "You are in no such conversation; `GET /v2/me/conversations` has yours.",
        Unknown { seq: u64 } => 404 "message_unknown" "There is no message {seq} in this conversation, or it was deleted.",
        ReadOnly => 403 "conversation_read_only" "Only admins write in this conversation.",
        NotOwn => 403 "message_not_own" "Only its author edits a message; admins may delete it.",
        BodySize { chars: u64 } => 422 "message_size" "The text has {chars} characters; use at most {BODY_CHARS_MAX}.",
        Blank => 422 "message_blank" "The message has no visible character and no file; write something.",
        ClientId => 422 "message_client_id" "Use a `client_id` of 1 to {CLIENT_ID_CHARS_MAX} characters, such as a UUID.",
        FileCount => 422 "message_file_count" "Attach at most {FILES_MAX} files.",
        FileNotReady => 409 "message_file_not_ready" "A file is not `ready`; `GET /v2/me/files` has its state.",
        Emoji => 422 "reaction_emoji" "Use one emoji as a reaction, such as 👍.",
        Reactions => 409 "message_reactions_full" "A message takes {REACTIONS_MAX} different reactions, {NEW_REACTIONS_MAX} from one member; give one that it has.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "This works once the upgrade of the cluster is finalized; operators do that with `roost finalize`.",
        Outdated => 412 "version_outdated" "It has changed since you read it; read it again.",
    }

    /// Why the pins of a conversation stay as they are.
    pub PinMessageError {
        NoMember => 404 "conversation_unknown" "You are in no such conversation; `GET /v2/me/conversations` has yours.",
        Unknown { seq: u64 } => 404 "message_unknown" "There is no message {seq} in this conversation, or it was deleted.",
        Forbidden => 403 "conversation_forbidden" "Your role does not allow this; ask an admin or the owner.",
        Full => 409 "conversation_pins_full" "The conversation has {PINS_MAX} pinned messages; unpin one first.",
    }

    /// Why a conversation is not put into the public list, or taken out.
    pub ListingError {
        NoMember => 404 "conversation_unknown" "You are in no such conversation; `GET /v2/me/conversations` has yours.",
        NoChannel => 409 "conversation_no_channel" "Only channels are in the public list.",
        Forbidden => 403 "conversation_forbidden" "Your role does not allow this; ask an admin or the owner.",
    }

    /// Why a conversation does not come into a user's list.
    pub InboxFullError {
        Full => 409 "conversations_full" "Your list of conversations is full; leave a large group or channel first.",
    }
}

impl From<NoMemberError> for ConversationError {
    fn from(NoMemberError::Unknown: NoMemberError) -> Self {
        Self::Unknown
    }
}

impl From<NoMemberError> for MessageError {
    fn from(NoMemberError::Unknown: NoMemberError) -> Self {
        Self::NoMember
    }
}
