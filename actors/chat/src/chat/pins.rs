//! Pinned messages of a conversation.

use base::accounts::api::UserId;
use entity::{Answer, Handle, Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::chat::access::ConversationAccess;
use crate::chat::api::{
    ChatChange, ConversationId, ConversationKind, NoMemberError, PINS_MAX, PinMessageError, Seq,
    StoredMessages,
};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::history::found;
use crate::chat::messages::undeleted;
use crate::chat::read::show_messages;
use crate::chat::tables::Pins;
use crate::chat::view::MessageView;
use crate::chat::write::{SendTyping, check_peer};

/// Pins a message, at most 20 in a conversation. For admins, and both users of a direct one. A repeat changes nothing.
#[data]
pub struct PinMessage {
    /// Where.
    pub conversation: ConversationId,
    /// Which message.
    pub seq: Seq,
}

/// Takes the pin from a message. For those who may pin. A repeat changes nothing.
#[data]
pub struct UnpinMessage {
    /// Which message.
    pub seq: Seq,
}

/// Asks for the pinned messages of a conversation.
#[data]
pub struct PinnedMessages {
    /// Of which.
    pub conversation: ConversationId,
}

/// The pinned messages of a conversation.
#[data]
pub struct ChatPins {
    /// The latest first, at most 20.
    pub items: Vec<MessageView>,
}

impl Operation for PinMessage {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [&SendTyping::problems(), PinMessageError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        check_peer(self.conversation, cx)?;
        Ok(cx.call(&self.conversation, self)??)
    }
}

impl Operation for PinnedMessages {
    type Reply = ChatPins;

    fn problems() -> Vec<ProblemClass> {
        NoMemberError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ChatPins, Stop> {
        let pinned = cx.ask(&self.conversation, self)??;
        Ok(ChatPins { items: show_messages(pinned.messages, cx)? })
    }
}

impl Handle<PinMessage> for Conversation {
    fn handle(&mut self, pin: PinMessage, cx: &mut Cx<'_>) -> Result<(), PinMessageError> {
        let user = self.pinner(cx)?;
        undeleted(pin.seq, cx).or(Err(PinMessageError::Unknown { seq: pin.seq.0 }))?;
        if cx.get::<Pins>(&pin.seq).is_some() {
            return Ok(());
        }
        if cx.scan_all::<Pins>(PINS_MAX).len() == PINS_MAX {
            return Err(PinMessageError::Full);
        }

        self.accept(user, cx);
        cx.put::<Pins>(&pin.seq, &());
        self.notify_all(&ChatChange::Settings, None, cx);
        Ok(())
    }
}

impl Handle<UnpinMessage> for Conversation {
    fn handle(&mut self, unpin: UnpinMessage, cx: &mut Cx<'_>) -> Result<(), PinMessageError> {
        self.pinner(cx)?;
        self.unpin(unpin.seq, cx);
        Ok(())
    }
}

impl Answer<PinnedMessages> for Conversation {
    fn answer(&self, _: PinnedMessages, cx: &Cx<'_>) -> Result<StoredMessages, NoMemberError> {
        let (user, _) = self.calling_reader(cx)?;
        // A message that is taken down keeps its pin, for the case that it is restored.
        let pins = cx.scan_all::<Pins>(PINS_MAX).into_iter().rev();
        let pinned = pins.filter_map(|(seq, ())| undeleted(seq, cx).ok());
        Ok(StoredMessages { messages: pinned.map(|it| found(it, user, cx)).collect(), next: None })
    }
}

impl Conversation {
    pub(super) fn unpin(&self, seq: Seq, cx: &mut Cx<'_>) {
        if cx.get::<Pins>(&seq).is_some() {
            cx.remove::<Pins>(&seq);
            self.notify_all(&ChatChange::Settings, None, cx);
        }
    }

    fn pinner(&self, cx: &Cx<'_>) -> Result<UserId, PinMessageError> {
        let (user, _) = self.calling_reader(cx).or(Err(PinMessageError::NoMember))?;
        let is_direct = self.kind == ConversationKind::Direct;
        let needed =
            if is_direct { ConversationAccess::Write } else { ConversationAccess::Moderate };
        if self.access(user, cx) < needed { Err(PinMessageError::Forbidden) } else { Ok(user) }
    }
}
