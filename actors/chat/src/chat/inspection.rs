//! Review of a group's or channel's name, topic, category and picture by the moderators of the site.
//!
//! These handlers check no membership: no route of chat leads here.

use base::accounts::api::UserId;
use base::custom::Custom;
use entity::limits::SCAN_ROWS_MAX;
use entity::{Answer, Handle, data};

use crate::chat::api::{ChatChange, ChatRole, ConversationPicture, NoMemberError};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::details::store_details;
use crate::chat::directory::delist;
use crate::chat::tables::{Details, Members};

/// The name after a reset. It reads the same in every language.
const RESET_NAME: &str = "…";

/// Most pages of members in which the owner is sought. Bounds the work of a query in a large channel.
const PAGES_MAX: usize = 10;

/// Asks for a group or channel as a moderator sees it. A direct conversation is unknown.
#[data]
pub struct InspectConversation {}

/// A group or channel as a moderator sees it.
#[data]
pub struct InspectedConversation {
    /// Its owner, or [`UserId::MIN`] if none was found.
    pub owner: UserId,
    /// Its name, and its topic and category if it has them.
    pub texts: Vec<String>,
    /// Its picture.
    pub picture: Option<ConversationPicture>,
    /// The application's own fields.
    pub custom: Option<Custom>,
    /// Whether it is as [`ResetConversation`] leaves it.
    pub is_reset: bool,
}

/// Replaces the name with a placeholder, removes topic, category, picture and custom fields, and delists a channel.
#[data]
pub struct ResetConversation {}

impl Answer<InspectConversation> for Conversation {
    fn answer(
        &self,
        _: InspectConversation,
        cx: &Cx<'_>,
    ) -> Result<InspectedConversation, NoMemberError> {
        let name = self.name.clone().ok_or(NoMemberError::Unknown)?;
        let details = cx.get::<Details>(&()).unwrap_or_default();
        let texts: Vec<_> =
            [name].into_iter().chain(details.topic).chain(details.category).collect();
        let (picture, custom) = (details.picture, details.custom);
        let is_reset = texts == [RESET_NAME] && picture.is_none() && custom.is_none();
        Ok(InspectedConversation { owner: owner(cx), texts, picture, custom, is_reset })
    }
}

impl Handle<ResetConversation> for Conversation {
    fn handle(&mut self, _: ResetConversation, cx: &mut Cx<'_>) -> Result<(), NoMemberError> {
        RESET_NAME.clone_into(self.name.as_mut().ok_or(NoMemberError::Unknown)?);
        store_details(
            |it| (it.topic, it.category, it.picture, it.custom) = (None, None, None, None),
            cx,
        );

        delist(cx);
        self.reword_invitations(UserId::MIN, cx);
        self.notify_all(&ChatChange::Settings, None, cx);
        self.publish_settings(owner(cx), cx);
        Ok(())
    }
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
