//! Creation, settings, deletion and review of a conversation.

use std::time::Duration;

use base::accounts::api::UserId;
use base::custom::Custom;
use base::text::is_blank;
use base::version::{field, is_outdated};
use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;
use entity::route::present;
use files::media::api::{FileId, FileUse, attach_files, detach_files};

use crate::chat::conversation::{
    Activities, Bans, Changes, ClientIds, Conversation, ConversationAccess, ConversationDetails,
    Cx, Deletions, Departures, Details, FormerMembers, HeldInvitations, Invitations, Members,
    Messages, Notified, Pins, Reactions, Suspensions, TakenDown, Threads, Uncounted, caller,
};
use crate::chat::directory::delist;
use crate::chat::messages::detach_message_files;
use crate::chat::old_layouts::UpdateConversationV1;
use crate::chat::types::{
    ChatChange, ChatMessage, ChatRole, ConversationDeleted, ConversationError, ConversationId,
    ConversationKind, ConversationPicture, ConversationWritten, INVITED_MAX, MessageDeleted,
    NAME_CHARS_MAX, NoMemberError, Seq, TOPIC_CHARS_MAX,
};

/// Creates a group or a channel without custom fields.
#[data]
pub struct CreateConversation {
    #[serde(default)]
    pub kind: ConversationKind,
    /// At most 100 characters.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    pub name: String,
    /// Whether only admins write.
    #[serde(default)]
    pub is_read_only: bool,
    /// Users to invite, at most 100.
    #[serde(default)]
    #[schemars(length(max = INVITED_MAX))]
    pub invited: Vec<UserId>,
}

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
    /// The `ETag` that it has to have: at most the 64,000 bytes of a command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
}

#[handlers(settings)]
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

    /// Changes a group or a channel. For admins. Omitted fields are unchanged.
    #[command(3)]
    fn edit_conversation(
        &mut self,
        cx: &mut Context,
        /// At most 100 characters.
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

    /// Reads the details of a conversation. Users who see its name get them.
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

    /// Reads a group or channel as a moderator sees it. A direct conversation is unknown.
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
fn fits(text: &str, chars_max: usize) -> bool {
    !is_blank(text) && text.chars().count() <= chars_max
}

/// Changes the details, and fixes the time of creation.
pub(super) fn store_details(change: impl FnOnce(&mut ConversationDetails), cx: &mut Cx<'_>) {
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

fn details(cx: &Cx<'_>) -> ConversationDetails {
    let earliest = || {
        let joined = cx.scan_all::<Members>(2).into_iter().map(|(_, it)| it.since);
        joined.chain(cx.get::<Messages>(&Seq(1)).map(|it| it.created_at)).fold(cx.now(), Ord::min)
    };
    cx.get::<Details>(&()).unwrap_or_else(|| unstored(cx.key(), earliest))
}

/// The details of a conversation without a row. Only the id of a direct one holds no time.
pub(super) fn unstored(
    id: ConversationId,
    of_direct: impl FnOnce() -> Time,
) -> ConversationDetails {
    let created_at = if id.is_direct() { of_direct() } else { id.0.time() };
    ConversationDetails { created_at, ..ConversationDetails::default() }
}

// Deletion of a group or channel. All access ends at once; its rows are then removed page by page.

/// Most rows of a table that one command removes. Each user gets four messages.
const PURGED_ROWS_MAX: usize = 100;

/// Pause between two pages, which leaves the shard to other conversations.
const DELETION_PAUSE: Duration = Duration::from_millis(20);

/// Deletes a group or a channel with all its messages, for all members. For the owner.
#[data(json)]
pub struct DeleteConversation {
    /// Which one.
    pub conversation: ConversationId,
}

impl Conversation {
    fn remove_users(&mut self, cx: &mut Cx<'_>) -> usize {
        let members = cx.scan_all::<Members>(PURGED_ROWS_MAX).into_iter().map(|it| it.0);
        let invited = cx.scan_all::<Invitations>(PURGED_ROWS_MAX).into_iter().map(|it| it.0);
        let users: Vec<_> = members.chain(invited).take(PURGED_ROWS_MAX).collect();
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
        + cx.forget::<Activities>(PURGED_ROWS_MAX)
        + cx.forget::<Changes>(PURGED_ROWS_MAX)
        + cx.forget::<Departures>(PURGED_ROWS_MAX)
}

fn remove_messages<T: Table<Key = Seq, Row = ChatMessage>>(cx: &mut Cx<'_>) -> usize {
    let rows = take::<T>(cx);
    for (seq, message) in rows.iter().filter(|(_, it)| it.author.is_some()) {
        detach_message_files(message, cx);
        cx.publish(&MessageDeleted { conversation: cx.key(), seq: *seq });
    }
    rows.len()
}

/// Removes the first page of a table, and returns it.
fn take<T: Table>(cx: &mut Cx<'_>) -> Vec<(T::Key, T::Row)> {
    let rows = cx.scan_all::<T>(PURGED_ROWS_MAX);
    for (key, _) in &rows {
        cx.remove::<T>(key);
    }
    rows
}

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
    /// At most three: its name, and its topic and category if it has them.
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
