//! Conversation entity: its state, tables, settings and details, the fan-out of its changes, and its deletion.

use std::time::Duration;

use base::accounts::api::UserId;
use base::custom::Custom;
use base::outcome::PARTLY_DONE;
use base::text::is_blank;
use base::version::{field, is_outdated};
use entity::Data;
use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;
use files::media::api::{FileId, FileUse, LibraryId, ReadFile, attach_files, detach_files};

use crate::chat::access::{ConversationAccess, caller};
use crate::chat::directory::delist;
use crate::chat::events::{ConversationDeleted, ConversationWritten, MessageDeleted};
use crate::chat::limits::{
    CHANGES_MAX, DEPARTURES_MAX, INVITED_MAX, NAME_CHARS_MAX, TOPIC_CHARS_MAX,
};
use crate::chat::members::{CreateConversation, InviteToConversation, role_of};
use crate::chat::messages::with_content;
use crate::chat::old_layouts::{MemberV1, UpdateConversationV1};
use crate::chat::read::{ConversationView, read_conversation};
use crate::chat::refusals::{ConversationError, NoMemberError};
use crate::chat::suspension::{Suspension, forget_suspension};
use crate::chat::types::{DeliverChange, Summary};
use crate::chat::values::{
    ChatActivity, ChatChange, ChatInboxId, ChatMessage, ChatRole, ConversationId, ConversationKind,
    Seq,
};
use crate::chat::write::check_peer;

/// A conversation. Until it is created it is a group that has no member, and so can get none.
#[data(json)]
#[derive(Default)]
pub struct Conversation {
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

// The longest pinned messages together are a little beyond the usual limit.
#[actor(
    "chat.conversation", key = ConversationId, tables(Members, Invitations, Bans, Messages,
    ClientIds, Threads, Reactions, Deletions, Notified, Admins, TakenDown, Inviters, Pins, Listing,
    Details, Suspensions, Uncounted, HeldInvitations, SuspendedCount, FormerMembers),
    streams(Departures, Changes, Activities), long_answers, handlers(access, directory, inbox,
    members, messages, migration, names, reminders, suspension, unread)
)]
impl Conversation {
    #[command(1)]
    pub(super) fn create_conversation(
        &mut self,
        create: CreateConversation,
        cx: &mut Context,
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
        create.invited.into_iter().try_for_each(|user| self.invite(cx, user))
    }

    /// Puts a direct conversation into the caller's list. It comes into that of the other user with the next message.
    #[command(2)]
    fn start_direct(&mut self, cx: &mut Context, user: UserId) -> Result<(), ConversationError> {
        let caller = caller(cx)?;
        if caller == user || cx.key() != ConversationId::direct(caller, user) {
            return Err(ConversationError::Direct);
        }

        let is_new = !self.exists();
        (self.kind, self.pair) = (ConversationKind::Direct, vec![caller, user]);
        if is_new {
            store_details(|_| (), cx);
            self.publish_settings(caller, cx);
        }
        self.set_role(caller, Some(ChatRole::Member), cx);
        Ok(())
    }

    /// Changes a group or a channel. For admins. What is not given stays as it is.
    #[command(3)]
    fn edit_conversation(
        &mut self,
        cx: &mut Context,
        /// What it is called, at most 100 characters.
        #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
        name: Option<String>,
        /// Whether only admins write.
        is_read_only: Option<bool>,
    ) -> Result<(), ConversationError> {
        self.require(ConversationAccess::Moderate, cx)?;
        if let Some(name) = name {
            check_name(&name)?;
            self.name = Some(name);
            self.reword_invitations(cx, UserId::MIN);
        }
        self.is_read_only = is_read_only.unwrap_or(self.is_read_only);

        self.notify_all(&ChatChange::Settings, None, cx);
        self.publish_settings(caller(cx)?, cx);
        Ok(())
    }

    /// Turns the caller's notifications of a conversation off or on. Mentions notify all the same.
    #[command(10, json)]
    fn mute_conversation(
        &mut self,
        cx: &mut Context,
        /// Whether they are off.
        is_muted: bool,
    ) -> Result<(), NoMemberError> {
        let (user, member) = self.calling_reader(cx)?;
        cx.put::<Members>(&user, &Member { is_muted, ..member });
        self.notify(user, ChatChange::Settings, cx);
        Ok(())
    }

    /// Asks how a conversation stands for the caller: a member, an invited user, or any user if it is a channel.
    #[query(1)]
    fn summarize(&self, cx: &Context) -> Result<Summary, NoMemberError> {
        let user = caller(cx)?;
        if self.access(user, cx) < ConversationAccess::Preview {
            return Err(NoMemberError::Unknown);
        }
        Ok(self.summary(user, cx))
    }

    /// Creates a group or a channel with custom fields.
    #[command(35)]
    pub(super) fn create_with_custom(
        &mut self,
        cx: &mut Context,
        create: CreateConversation,
        custom: Custom,
    ) -> Result<(), ConversationError> {
        if self.version == 0 {
            store_details(|it| it.custom = Some(custom), cx);
            self.create_conversation(create, cx)?;
        }
        Ok(())
    }

    #[command(36)]
    fn update_conversation(
        &mut self,
        update: UpdateConversation,
        cx: &mut Context,
    ) -> Result<(), ConversationError> {
        let (actor, _) = self.calling_reader(cx)?;
        let current = || {
            let ConversationDetails { topic, category, picture, custom, .. } = details(cx);
            vec![
                field("name", &self.name),
                field("is_read_only", &self.is_read_only),
                field("topic", &topic),
                field("category", &category),
                field("picture", &picture),
                field("custom", &custom),
            ]
        };
        if is_outdated(update.if_match.as_deref(), current) {
            return Err(ConversationError::Outdated);
        }
        let UpdateConversation { name, is_read_only, topic, category, picture, custom, .. } =
            update;
        let is_for_groups = topic.is_some() || category.is_some() || picture.is_some();
        if is_for_groups {
            self.require(ConversationAccess::Moderate, cx)?;
        }
        if topic.iter().flatten().any(|it| !fits(it, TOPIC_CHARS_MAX)) {
            return Err(ConversationError::Topic);
        }
        if category.iter().flatten().any(|it| !fits(it, NAME_CHARS_MAX)) {
            return Err(ConversationError::Category);
        }

        // The event of the edit needs the new fields. If the edit is refused, the transaction stores nothing.
        if is_for_groups || custom.is_some() {
            let own = |file| ConversationPicture { owner: actor, file };
            let change = |it: &mut ConversationDetails| {
                it.topic = topic.unwrap_or(it.topic.take());
                it.category = category.unwrap_or(it.category.take());
                it.picture = picture.map_or(it.picture, |file| file.map(own));
                it.custom = custom.unwrap_or(it.custom.take());
            };
            store_details(change, cx);
        }

        if self.kind == ConversationKind::Direct && name.is_none() && is_read_only.is_none() {
            self.notify_all(&ChatChange::Settings, None, cx);
            self.publish_settings(actor, cx);
        } else {
            self.edit_conversation(cx, name, is_read_only)?;
        }
        Ok(())
    }

    /// Asks for the details of a conversation. Users who see its name get them.
    #[query(10)]
    fn read_details(&self, cx: &Context) -> Result<ConversationDetails, NoMemberError> {
        if self.access(caller(cx)?, cx) < ConversationAccess::Preview {
            return Err(NoMemberError::Unknown);
        }
        Ok(details(cx))
    }

    #[command(37, frees_space)]
    fn delete_conversation(
        &mut self,
        _: DeleteConversation,
        cx: &mut Context,
    ) -> Result<(), ConversationError> {
        self.require(ConversationAccess::Own, cx)?;

        self.name = None;
        store_details(|it| it.picture = None, cx);
        cx.remove::<Details>(&());

        delist(cx);
        cx.publish(&ConversationDeleted { conversation: cx.key() });
        cx.wake_at(cx.now(), &PurgeConversation {});
        Ok(())
    }

    /// Removes the next rows of a deleted conversation.
    #[command(38, frees_space)]
    fn purge_conversation(&mut self, cx: &mut Context) {
        if self.exists() {
            return;
        }
        // Messages go last: other handlers expect those that the other tables name.
        if self.remove_users(cx) > 0
            || remove_references(cx) > 0
            || remove_messages::<TakenDown>(cx) > 0
            || remove_messages::<Messages>(cx) > 0
        {
            cx.wake_at(cx.now() + DELETION_PAUSE, &PurgeConversation {});
        }
    }

    /// Removes a user with all messages and reactions, one after the other, because the account was deleted.
    #[command(21, frees_space)]
    fn erase_user(&mut self, cx: &mut Context, user: UserId) {
        if self.pair.contains(&user) {
            store_details(|it| it.custom = None, cx);
        }
        if cx.get::<Details>(&()).and_then(|it| it.picture).is_some_and(|it| it.owner == user) {
            store_details(|it| it.picture = None, cx);
        }
        self.pair.retain(|it| *it != user);
        self.remove(user, cx);
        cx.remove::<Bans>(&user);
        if cx.get::<FormerMembers>(&user).is_some() {
            cx.remove::<FormerMembers>(&user);
        }
        forget_suspension(user, cx);

        let written = cx.scan::<ClientIds>(&(user, String::new()), 1).pop();
        let reacted = cx.scan::<Reactions>(&(user, Seq(0)), 1).pop();
        let message = |seq, cx: &Cx<'_>| with_content(seq, cx).expect("messages keep their place");
        if let Some((name, seq)) = written.filter(|(key, _)| key.0 == user) {
            cx.remove::<ClientIds>(&name);
            self.delete(&message(seq, cx), cx);
        } else if let Some(((_, seq), mut emojis)) = reacted.filter(|(key, _)| key.0 == user) {
            let emoji = emojis.0.pop().expect("a row goes with its last reaction");
            self.remove_reaction(user, message(seq, cx), emoji, cx);
        } else {
            return;
        }
        cx.wake_at(cx.now() + REMOVAL_PAUSE, &EraseUser { user });
    }

    /// Asks for a group or channel as a moderator sees it. A direct conversation is unknown.
    #[query(19)]
    fn inspect_conversation(&self, cx: &Context) -> Result<InspectedConversation, NoMemberError> {
        let name = self.name.clone().ok_or(NoMemberError::Unknown)?;
        let details = cx.get::<Details>(&()).unwrap_or_default();
        let texts: Vec<_> =
            [name].into_iter().chain(details.topic).chain(details.category).collect();
        let (picture, custom) = (details.picture, details.custom);
        let is_reset = texts == [RESET_NAME] && picture.is_none() && custom.is_none();
        Ok(InspectedConversation { owner: owner(cx), texts, picture, custom, is_reset })
    }

    /// Replaces the name with a placeholder, removes topic, category, picture and custom fields, and delists a channel.
    #[command(50)]
    fn reset_conversation(&mut self, cx: &mut Context) -> Result<(), NoMemberError> {
        RESET_NAME.clone_into(self.name.as_mut().ok_or(NoMemberError::Unknown)?);
        store_details(
            |it| (it.topic, it.category, it.picture, it.custom) = (None, None, None, None),
            cx,
        );

        delist(cx);
        self.reword_invitations(cx, UserId::MIN);
        self.notify_all(&ChatChange::Settings, None, cx);
        self.publish_settings(owner(cx), cx);
        Ok(())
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

// Tables and streams of a conversation.

/// A member of a conversation.
#[data(json, version = 2, release = 5, previous = MemberV1)]
pub(super) struct Member {
    pub(super) role: ChatRole,
    pub(super) since: Time,
    pub(super) read: Seq,
    /// Unread messages that mention the member, in their order.
    pub(super) mentions: Vec<Seq>,
    /// The latest message that the member was notified of.
    pub(super) notified: Seq,
    pub(super) typed_at: Time,
    pub(super) is_muted: bool,
    /// The member's own answers in threads behind `read`, in their order. They are not unread.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) answers: Vec<Seq>,
}

/// The reactions of one user to one message.
#[data]
#[derive(Default)]
pub(super) struct Emojis(pub(super) Vec<String>);

/// Users who were notified of a message.
#[data]
#[derive(Default)]
pub(super) struct NotifiedUsers(pub(super) Vec<UserId>);

tables! {
    /// Members, admins and the owner, and the receiver of a request.
    1: pub(super) Members "members": UserId => Member;
    /// Invited users, and since when.
    2: pub(super) Invitations "invitations": UserId => Time;
    /// Banned users, and since when.
    3: pub(super) Bans "bans": UserId => Time;
    /// All messages, deleted ones included.
    4: pub(super) Messages "messages": Seq => ChatMessage;
    /// Messages by author and the id that the author's client gave them.
    5: pub(super) ClientIds "client_ids": (UserId, String) => Seq;
    /// Messages by the first one of their thread.
    6: pub(super) Threads "threads": (Seq, Seq) => ();
    /// Reactions by user and message.
    7: pub(super) Reactions "reactions": (UserId, Seq) => Emojis;
    /// Nodes of a Fenwick tree that counts deleted messages; see `unread`.
    8: pub(super) Deletions "deletions": u64 => u64;
    /// Whose notifications to withdraw when a message is deleted.
    9: pub(super) Notified "notified": Seq => NotifiedUsers;
    /// Members who are admins: the first one succeeds an owner who leaves.
    10: pub(super) Admins "admins": UserId => ();
    /// The content of messages that are taken down.
    13: pub(super) TakenDown "taken_down": Seq => ChatMessage;
    /// The inviter of each invited user. Older invitations have no row.
    14: pub(super) Inviters "inviters": UserId => UserId;
    /// Pinned messages.
    15: pub(super) Pins "pins": Seq => ();
    /// One row if the conversation is in the directory of public channels.
    16: pub(super) Listing "listing": () => ();
    /// One row if the conversation has been given details, or is a direct one. Older direct ones lack it.
    18: pub(super) Details "details": () => ConversationDetails;
    /// Suspended users who have or had a role.
    19: pub(super) Suspensions "suspensions": UserId => Suspension;
    /// Messages that [`Deletions`] counts because their authors are suspended.
    20: pub(super) Uncounted "uncounted": Seq => ();
    /// Invited users and their inviters, while those are suspended.
    21: pub(super) HeldInvitations "held_invitations": UserId => UserId;
    /// How many users are in both [`Members`] and [`Suspensions`]. There is no row for zero.
    22: pub(super) SuspendedCount "suspended_count": () => u32;
    /// Users who have left a group or channel or were removed from it, with the last message that they could read.
    30: pub(super) FormerMembers "former_members": UserId => Seq;
}

streams! {
    /// Changes of a large conversation.
    11: pub Changes "changes": [DeliverChange; CHANGES_MAX];
    /// Typing notices and read receipts of a small conversation. Few are kept: they are outdated within seconds.
    12: pub Activities "activities": [ChatActivity; 16];
    /// The users who last left a large conversation, or were removed from it.
    17: pub(super) Departures "departures": [UserId; DEPARTURES_MAX as u64];
}

// Details of a conversation: its topic, category, picture and custom fields, and the time of its creation.
//
// They are a row with a query of its own, because every message rewrites the head, and every list reads all summaries.

/// Changes a conversation, and returns it. What is not given stays as it is. For admins; both users of a direct
/// conversation may change its `custom`.
#[data(json, version = 2, release = 5, previous = UpdateConversationV1)]
pub struct UpdateConversation {
    /// Which one.
    pub conversation: ConversationId,
    /// What it is called, at most 100 characters.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String", length(min = 1, max = NAME_CHARS_MAX))]
    pub name: Option<String>,
    /// Whether only admins write.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "bool")]
    pub is_read_only: Option<bool>,
    /// What it is about, at most 500 characters; `null` removes it.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = TOPIC_CHARS_MAX))]
    pub topic: Option<Option<String>>,
    /// The heading under which lists group it with others, at most 100 characters; `null` removes it.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    pub category: Option<Option<String>>,
    /// A picture of the caller that is ready; `null` removes it.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub picture: Option<Option<FileId>>,
    /// Replaces all of the application's own fields; `null` removes them.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub custom: Option<Option<Custom>>,
    /// The `ETag` that it has to have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
}

/// The details of a conversation.
#[data]
#[derive(Default)]
pub struct ConversationDetails {
    pub created_at: Time,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// The heading under which lists group it with others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<ConversationPicture>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// The picture of a group or a channel. Users who see its name get it at `/media/OWNER/FILE/avatar`.
#[data(json)]
#[derive(Copy)]
pub struct ConversationPicture {
    /// Who has uploaded it.
    pub owner: UserId,
    /// Which file of that user.
    pub file: FileId,
}

impl ConversationPicture {
    /// The number under which libraries record this use of a file. No message has it.
    pub const SEQ: u64 = 0;
}

#[operation(errors(InviteToConversation::problems(), PARTLY_DONE))]
async fn update_conversation(
    request: &UpdateConversation,
    cx: &RequestContext,
) -> Result<ConversationView, Problem> {
    let conversation = request.conversation;
    check_peer(conversation, cx).await?;
    if let Some(file) = request.picture.flatten() {
        let library = LibraryId(UserId(cx.account()?));
        let found = cx.try_ask(&library, &ReadFile { file }).await?;
        if !found.is_ok_and(|it| it.is_shown() && it.picture.is_some()) {
            return Err(ConversationError::Picture.into());
        }
    }
    cx.call(&conversation, request).await?;
    read_conversation(cx, conversation).await.map_err(partly_done)
}

impl Conversation {
    /// Publishes [`ConversationWritten`].
    fn publish_settings(&self, actor: UserId, cx: &mut Cx<'_>) {
        let Self { kind, is_read_only, .. } = *self;
        let (conversation, name) = (cx.key(), self.name.clone());
        let ConversationDetails { topic, category, picture, custom, .. } = details(cx);
        cx.publish(&ConversationWritten {
            conversation,
            actor,
            kind,
            name,
            is_read_only,
            topic,
            category,
            picture,
            custom,
        });
    }
}

/// Whether a text has a visible character, and is not too long.
pub(super) fn fits(text: &str, chars_max: usize) -> bool {
    !is_blank(text) && text.chars().count() <= chars_max
}

/// Changes the details, and fixes the time of creation.
fn store_details(change: impl FnOnce(&mut ConversationDetails), cx: &mut Cx<'_>) {
    let mut row = details(cx);
    let before = row.picture;
    change(&mut row);
    cx.put::<Details>(&(), &row);

    if before != row.picture {
        let by = FileUse::Message { conversation: cx.key().0, seq: ConversationPicture::SEQ };
        if let Some(old) = before {
            detach_files(old.owner, vec![old.file], by, cx);
        }
        if let Some(new) = row.picture {
            attach_files(new.owner, vec![new.file], by, cx);
        }
    }
}

/// The details of each conversation. A user may have left a moment ago.
pub async fn read_details(
    all: &[(ConversationId, Summary)],
    cx: &RequestContext,
) -> Result<Vec<ConversationDetails>, Problem> {
    let found = cx.ask_many(all.iter().map(|it| (it.0, ReadDetails {}))).await?;
    let details = all.iter().zip(found).map(|((id, summary), found)| {
        found.unwrap_or_else(|_| unstored(*id, || summary.active_at))
    });
    Ok(details.collect())
}

fn details(cx: &Cx<'_>) -> ConversationDetails {
    let earliest = || {
        let joined = cx.scan_all::<Members>(2).into_iter().map(|(_, it)| it.since);
        joined.chain(cx.get::<Messages>(&Seq(1)).map(|it| it.created_at)).fold(cx.now(), Ord::min)
    };
    cx.get::<Details>(&()).unwrap_or_else(|| unstored(cx.key(), earliest))
}

/// The details of a conversation without a row. Only the id of a direct one holds no time.
fn unstored(id: ConversationId, of_direct: impl FnOnce() -> Time) -> ConversationDetails {
    let created_at = if id.is_direct() { of_direct() } else { id.0.time() };
    ConversationDetails { created_at, ..ConversationDetails::default() }
}

// Deletion of a group or channel. All access ends at once; its rows are then removed page by page.

/// Most rows of a table that one command removes. Each user gets four messages.
const PAGE: usize = 100;

/// Pause between two pages, which leaves the shard to other conversations.
const DELETION_PAUSE: Duration = Duration::from_millis(20);

/// Deletes a group or a channel with all its messages, for all members. For the owner.
#[data(json)]
pub struct DeleteConversation {
    /// Which one.
    pub conversation: ConversationId,
}

#[operation(errors(ConversationError))]
async fn delete_conversation(
    request: &DeleteConversation,
    cx: &RequestContext,
) -> Result<(), Problem> {
    cx.call(&request.conversation, request).await
}

impl Conversation {
    fn remove_users(&mut self, cx: &mut Cx<'_>) -> usize {
        let members = cx.scan_all::<Members>(PAGE).into_iter().map(|it| it.0);
        let invited = cx.scan_all::<Invitations>(PAGE).into_iter().map(|it| it.0);
        let users: Vec<_> = members.chain(invited).take(PAGE).collect();
        for user in &users {
            self.set_role(*user, None, cx);
        }
        users.len()
    }
}

fn remove_references(cx: &mut Cx<'_>) -> usize {
    take::<Bans>(cx).len()
        + take::<ClientIds>(cx).len()
        + take::<Deletions>(cx).len()
        + take::<FormerMembers>(cx).len()
        + take::<HeldInvitations>(cx).len()
        + take::<Notified>(cx).len()
        + take::<Pins>(cx).len()
        + take::<Reactions>(cx).len()
        + take::<Suspensions>(cx).len()
        + take::<Threads>(cx).len()
        + take::<Uncounted>(cx).len()
        + cx.forget::<Activities>(PAGE)
        + cx.forget::<Changes>(PAGE)
        + cx.forget::<Departures>(PAGE)
}

fn remove_messages<T: Table<Key = Seq, Row = ChatMessage>>(cx: &mut Cx<'_>) -> usize {
    let rows = take::<T>(cx);
    for (seq, message) in rows.iter().filter(|(_, it)| it.author.is_some()) {
        file_uses::deleted(message, cx);
        cx.publish(&MessageDeleted { conversation: cx.key(), seq: *seq });
    }
    rows.len()
}

/// Removes the first page of a table, and returns it.
fn take<T: Table>(cx: &mut Cx<'_>) -> Vec<(T::Key, T::Row)> {
    let rows = cx.scan_all::<T>(PAGE);
    for (key, _) in &rows {
        cx.remove::<T>(key);
    }
    rows
}

// Fan-out of the changes of a conversation: into the inbox of each member, or once into its own stream if it is large.

/// Longest message that travels with its change, in bytes: one for each member fits into a record.
const CARRIED_BYTES_MAX: usize = 1_024;

impl Conversation {
    /// Notifies all members of a change.
    pub(super) fn notify_all(
        &self,
        change: &ChatChange,
        new: Option<&ChatMessage>,
        cx: &mut Cx<'_>,
    ) {
        let message = new.filter(|it| it.encoded(cx.release()).len() <= CARRIED_BYTES_MAX).cloned();
        let (conversation, change) = (cx.key(), change.clone());
        let mut delivery =
            DeliverChange { conversation, change, reader: None, counts: None, message };
        if self.is_large {
            cx.append_enriched::<Changes>(&delivery.stored(), &delivery);
        }
        for (user, member) in self.members_if_small(cx) {
            (delivery.reader, delivery.counts) = (Some(user), Some(self.counts(&member, cx)));
            cx.send(&ChatInboxId(user), &delivery);
        }
    }

    /// Notifies the devices of one user of a change.
    pub(super) fn notify(&self, user: UserId, change: ChatChange, cx: &mut Cx<'_>) {
        let counts = cx.get::<Members>(&user).map(|it| self.counts(&it, cx));
        let (conversation, reader) = (cx.key(), Some(user));
        let delivery = DeliverChange { conversation, change, reader, counts, message: None };
        cx.send(&ChatInboxId(user), &delivery);
    }

    /// Sends some members of a large conversation their counts. In a small one they come with each change.
    pub(super) fn report_counts(&self, users: impl IntoIterator<Item = UserId>, cx: &mut Cx<'_>) {
        for user in users {
            if self.is_large && cx.get::<Members>(&user).is_some() {
                self.notify(user, ChatChange::Counts, cx);
            }
        }
    }

    /// All members of a small conversation, none of a large one.
    pub(super) fn members_if_small(&self, cx: &Cx<'_>) -> Vec<(UserId, Member)> {
        if self.is_large || self.members == 0 {
            return Vec::new();
        }
        cx.scan_all::<Members>(self.members as usize)
    }
}

impl DeliverChange {
    /// The form in which a stream stores it.
    pub(super) fn stored(&self) -> Self {
        Self { message: None, change: self.change.clone(), ..*self }
    }
}

// Removal of a deleted account from a conversation, with its messages and reactions.

/// Pause between two removals: each is told to all members.
const REMOVAL_PAUSE: Duration = Duration::from_millis(20);

// Review of a group's or channel's name, topic, category and picture by the moderators of the site.
//
// These handlers check no membership: no route of chat leads here.

/// The name after a reset. It reads the same in every language.
const RESET_NAME: &str = "…";

/// Most pages of members in which the owner is sought. Bounds the work of a query in a large channel.
const PAGES_MAX: usize = 10;

/// A group or channel as a moderator sees it.
#[data]
pub struct InspectedConversation {
    /// Its owner, or [`UserId::MIN`] if none was found.
    pub owner: UserId,
    /// Its name, and its topic and category if it has them.
    pub texts: Vec<String>,
    pub picture: Option<ConversationPicture>,
    pub custom: Option<Custom>,
    /// Whether it is as [`ResetConversation`] leaves it.
    pub is_reset: bool,
}

fn owner(cx: &Cx<'_>) -> UserId {
    let mut from = UserId::MIN;
    for _ in 0..PAGES_MAX {
        let members = cx.scan::<Members>(&from, SCAN_ROWS_MAX);
        if let Some((user, _)) = members.iter().find(|(_, it)| it.role == ChatRole::Owner) {
            return *user;
        }
        let Some((last, _)) = members.last() else { break };
        from = last.next();
    }
    UserId::MIN
}
