//! One conversation: its state, how it begins, and its settings.

use base::accounts::api::UserId;
use entity::registry::{Items, Rows};
use entity::{Answer, Context, Entity, Handle, Time, data};

use crate::chat::access::{ConversationAccess, caller};
use crate::chat::api::{
    ChatChange, ChatRole, ConversationError, ConversationId, ConversationKind, Conversations,
    CreateConversation, EditConversation, INVITED_MAX, Invite, MuteConversation, NAME_CHARS_MAX,
    NoMemberError, Seq, StartDirect, Summarize, Summary,
};
use crate::chat::details::{fits, store_details};
use crate::chat::members::role_of;
use crate::chat::tables::{
    Activities, Admins, Bans, Changes, ClientIds, Deletions, Departures, Details, FormerMembers,
    HeldInvitations, Invitations, Inviters, Listing, Member, Members, Messages, Notified, Pins,
    Reactions, SuspendedCount, Suspensions, TakenDown, Threads, Uncounted,
};

/// A conversation. Until it is created it is a group that has no member, and so can get none.
#[data]
#[derive(Default)]
pub(super) struct Conversation {
    pub(super) kind: ConversationKind,
    /// A group or channel has one from its creation until its deletion.
    pub(super) name: Option<String>,
    /// The users of a direct conversation, whether or not it is in their lists.
    pub(super) pair: Vec<UserId>,
    pub(super) members: u32,
    /// It stays large when members leave: clients switch channels once at most.
    pub(super) is_large: bool,
    pub(super) is_read_only: bool,
    /// Rises with every change of a message or of a count.
    pub(super) version: u64,
    pub(super) last: Seq,
    pub(super) last_at: Time,
    /// No message behind this one is deleted.
    pub(super) last_deleted: Seq,
    /// Whether a `Remind` is to come.
    pub(super) is_reminding: bool,
}

pub(super) type Cx<'a> = Context<'a, Conversation>;

impl Entity for Conversation {
    /// The longest pinned messages together are a little beyond the usual limit.
    const HAS_LONG_ANSWERS: bool = true;
    type Kind = Conversations;
    type Tables = (
        Rows<Members>,
        Rows<Invitations>,
        Rows<Bans>,
        Rows<Messages>,
        Rows<ClientIds>,
        Rows<Threads>,
        Rows<Reactions>,
        Rows<Deletions>,
        Rows<Notified>,
        Rows<Admins>,
        Rows<TakenDown>,
        Rows<Inviters>,
        Rows<Pins>,
        Rows<Listing>,
        Rows<Details>,
        Rows<Suspensions>,
        Rows<Uncounted>,
        Rows<HeldInvitations>,
        Rows<SuspendedCount>,
        Rows<FormerMembers>,
        Items<Departures>,
        Items<Changes>,
        Items<Activities>,
    );
}

impl Handle<CreateConversation> for Conversation {
    fn handle(
        &mut self,
        create: CreateConversation,
        cx: &mut Cx<'_>,
    ) -> Result<(), ConversationError> {
        create.check()?;
        let owner = caller(cx)?;
        if self.version > 0 {
            return Ok(());
        }

        (self.kind, self.name) = (create.kind, Some(create.name));
        self.is_read_only = create.is_read_only;
        self.set_role(owner, Some(ChatRole::Owner), cx);
        self.publish_settings(owner, cx);
        create.invited.into_iter().try_for_each(|user| self.handle(Invite { user }, cx))
    }
}

impl Handle<StartDirect> for Conversation {
    fn handle(&mut self, start: StartDirect, cx: &mut Cx<'_>) -> Result<(), ConversationError> {
        let user = caller(cx)?;
        if user == start.user || cx.key() != ConversationId::direct(user, start.user) {
            return Err(ConversationError::Direct);
        }

        let is_new = !self.exists();
        (self.kind, self.pair) = (ConversationKind::Direct, vec![user, start.user]);
        if is_new {
            store_details(|_| (), cx);
            self.publish_settings(user, cx);
        }
        self.set_role(user, Some(ChatRole::Member), cx);
        Ok(())
    }
}

impl Handle<EditConversation> for Conversation {
    fn handle(&mut self, edit: EditConversation, cx: &mut Cx<'_>) -> Result<(), ConversationError> {
        self.require(ConversationAccess::Moderate, cx)?;
        if let Some(name) = edit.name {
            check_name(&name)?;
            self.name = Some(name);
            self.reword_invitations(UserId::MIN, cx);
        }
        self.is_read_only = edit.is_read_only.unwrap_or(self.is_read_only);

        self.notify_all(&ChatChange::Settings, None, cx);
        self.publish_settings(caller(cx)?, cx);
        Ok(())
    }
}

impl Handle<MuteConversation> for Conversation {
    fn handle(&mut self, mute: MuteConversation, cx: &mut Cx<'_>) -> Result<(), NoMemberError> {
        let (user, member) = self.calling_reader(cx)?;
        cx.put::<Members>(&user, &Member { is_muted: mute.is_muted, ..member });
        self.notify(user, ChatChange::Settings, cx);
        Ok(())
    }
}

impl Answer<Summarize> for Conversation {
    fn answer(&self, _: Summarize, cx: &Cx<'_>) -> Result<Summary, NoMemberError> {
        let user = caller(cx)?;
        if self.access(user, cx) < ConversationAccess::Preview {
            return Err(NoMemberError::Unknown);
        }
        Ok(self.summary(user, cx))
    }
}

impl Conversation {
    /// How it stands for a user who may see it.
    pub(super) fn summary(&self, user: UserId, cx: &Cx<'_>) -> Summary {
        let (role, member) = (role_of(user, cx), self.reader(user, cx));
        let unchecked = || Member::new(ChatRole::Member, self.last, self.last_at);
        let member = member.or_else(|| probe::mutant!(ChatPreviewUnchecked).then(unchecked));
        let active_at = match &member {
            Some(member) => member.since.max(self.last_at),
            None => cx.get::<Invitations>(&user).unwrap_or(self.last_at),
        };
        Summary {
            kind: self.kind,
            name: self.name.clone(),
            peer: self.peer_of(user),
            members: self.shown_member_count(cx),
            is_large: self.is_large,
            is_read_only: self.is_read_only,
            role,
            is_muted: member.as_ref().is_some_and(|it| it.is_muted),
            counts: member.map(|it| self.counts(&it, cx)),
            active_at,
        }
    }

    /// The other user of a direct conversation.
    pub(super) fn peer_of(&self, user: UserId) -> Option<UserId> {
        self.pair.iter().copied().find(|it| *it != user)
    }
}

impl CreateConversation {
    pub(super) fn check(&self) -> Result<(), ConversationError> {
        if self.kind == ConversationKind::Direct {
            return Err(ConversationError::Direct);
        }
        if self.invited.len() > INVITED_MAX {
            return Err(ConversationError::InvitedCount);
        }
        check_name(&self.name)
    }
}

fn check_name(name: &str) -> Result<(), ConversationError> {
    if fits(name, NAME_CHARS_MAX) { Ok(()) } else { Err(ConversationError::Name) }
}
