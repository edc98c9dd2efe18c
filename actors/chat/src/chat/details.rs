//! Details of a conversation: its topic, category, picture and custom fields, and the time of its creation.
//!
//! They are a row with a query of its own, because every message rewrites the head, and every list reads all summaries.

use base::accounts::api::UserId;
use base::custom::Custom;
use base::outcome::{PARTLY_DONE, partly_done};
use base::text::is_blank;
use base::version::{field, is_outdated};
use entity::route::present;
use entity::{Answer, Handle, Operating, Operation, ProblemClass, Stop, Time, data};
use files::media::api::{FileId, FileUse, LibraryId, ReadFile, attach_files, detach_files};

use crate::chat::access::{ConversationAccess, caller};
use crate::chat::api::{
    ChatChange, ConversationError, ConversationId, ConversationKind, ConversationWritten,
    CreateConversation, EditConversation, NAME_CHARS_MAX, NoMemberError, Seq, Summary,
    TOPIC_CHARS_MAX,
};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::old_layouts::UpdateConversationV1;
use crate::chat::read::{ConversationView, ReadConversation};
use crate::chat::start::InviteToConversation;
use crate::chat::tables::{Details, Members, Messages};
use crate::chat::write::check_peer;

/// Creates a group or a channel with custom fields.
#[data]
pub struct CreateWithCustom {
    /// The conversation.
    pub create: CreateConversation,
    /// The application's own fields.
    pub custom: Custom,
}

/// Changes a conversation, and returns it. What is not given stays as it is. For admins; both users of a direct
/// conversation may change its `custom`.
#[data(version = 2, release = 5, previous = UpdateConversationV1)]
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

/// Asks for the details of a conversation. Users who see its name get them.
#[data]
pub struct ReadDetails {}

/// The details of a conversation.
#[data]
#[derive(Default)]
pub struct ConversationDetails {
    /// When it was created.
    pub created_at: Time,
    /// What it is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// The heading under which lists group it with others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    /// Its picture.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<ConversationPicture>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// The picture of a group or a channel. Users who see its name get it at `/media/OWNER/FILE/avatar`.
#[data]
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

impl Operation for UpdateConversation {
    type Reply = ConversationView;

    fn problems() -> Vec<ProblemClass> {
        [InviteToConversation::problems(), vec![PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ConversationView, Stop> {
        let conversation = self.conversation;
        check_peer(conversation, cx)?;
        if let Some(file) = self.picture.flatten() {
            let library = LibraryId(UserId(cx.account()?));
            if !cx
                .ask(&library, &ReadFile { file })?
                .is_ok_and(|it| it.is_shown() && it.picture.is_some())
            {
                return Err(ConversationError::Picture.into());
            }
        }
        cx.call(&conversation, self)??;
        ReadConversation { conversation }.run(cx).map_err(partly_done)
    }
}

impl Handle<CreateWithCustom> for Conversation {
    fn handle(&mut self, with: CreateWithCustom, cx: &mut Cx<'_>) -> Result<(), ConversationError> {
        if self.version == 0 {
            store_details(|it| it.custom = Some(with.custom), cx);
            self.handle(with.create, cx)?;
        }
        Ok(())
    }
}

impl Handle<UpdateConversation> for Conversation {
    fn handle(
        &mut self,
        update: UpdateConversation,
        cx: &mut Cx<'_>,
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
            self.handle(EditConversation { name, is_read_only }, cx)?;
        }
        Ok(())
    }
}

impl Answer<ReadDetails> for Conversation {
    fn answer(&self, _: ReadDetails, cx: &Cx<'_>) -> Result<ConversationDetails, NoMemberError> {
        if self.access(caller(cx)?, cx) < ConversationAccess::Preview {
            return Err(NoMemberError::Unknown);
        }
        Ok(details(cx))
    }
}

impl Conversation {
    /// Publishes [`ConversationWritten`].
    pub(super) fn publish_settings(&self, actor: UserId, cx: &mut Cx<'_>) {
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

/// The details of each conversation. A user may have left a moment ago.
///
/// # Errors
///
/// [`Stop`]
pub fn read_details(
    all: &[(ConversationId, Summary)],
    cx: &mut Operating<'_>,
) -> Result<Vec<ConversationDetails>, Stop> {
    let found = cx.ask_many(all.iter().map(|it| (it.0, ReadDetails {})))?;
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
