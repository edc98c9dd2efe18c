//! Operations that start conversations, and bring users in or keep them out.

use base::accounts::api::{Profile, ProfileError, ReadStanding, UserId};
use base::custom::Custom;
use base::outcome::{PARTLY_DONE, partly_done};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};
use social::blocks::api::{BlockedError, BlockerId, FindHidden};

use crate::chat::api::{
    Ban, ChatInboxId, CheckRoom, ConversationError, ConversationId, ConversationKind,
    CreateWithCustom, EndPending, INVITED_MAX, InboxFullError, Invite, Join, NAME_CHARS_MAX,
    Outreach, StartDirect,
};
use crate::chat::inviters::invited_across_block;
use crate::chat::read::{ConversationView, ReadConversation};

/// Creates a group or a channel. The caller is its owner.
#[data]
pub struct NewConversation {
    /// `group` or `channel`; a group when not given.
    #[serde(default)]
    pub kind: ConversationKind,
    /// What it is called, at most 100 characters.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    pub name: String,
    /// Whether only admins write.
    #[serde(default)]
    pub is_read_only: bool,
    /// Users to invite, at most 100.
    #[serde(default)]
    #[schemars(length(max = INVITED_MAX))]
    pub invited: Vec<UserId>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// Creates a group or a channel without custom fields.
#[data]
pub struct CreateConversation {
    /// `group` or `channel`; a group when not given.
    #[serde(default)]
    pub kind: ConversationKind,
    /// What it is called, at most 100 characters.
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

/// Opens the one conversation of the caller and another user, who sees it with the first message: as a request,
/// unless they follow the caller. A repeat changes nothing.
#[data]
pub struct OpenDirectConversation {
    /// The other user.
    pub user: UserId,
}

/// Invites a user to a group or a channel. A repeat changes nothing.
#[data]
pub struct InviteToConversation {
    /// To which.
    pub conversation: ConversationId,
    /// Whom.
    pub user: UserId,
}

/// Accepts an invitation or a message request, or joins a channel. Earlier messages of a group or channel can be read, and
/// count as read. A repeat changes nothing.
#[data]
pub struct JoinConversation {
    /// Which one.
    pub conversation: ConversationId,
}

/// Removes a user with a lower role, who cannot come back until the ban is lifted. For admins. A repeat changes nothing.
#[data]
pub struct BanFromConversation {
    /// From which.
    pub conversation: ConversationId,
    /// Whom.
    pub user: UserId,
}

impl Operation for NewConversation {
    type Reply = ConversationView;

    fn problems() -> Vec<ProblemClass> {
        [&InviteToConversation::problems(), InboxFullError::PROBLEMS, &[PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ConversationView, Stop> {
        let Self { kind, name, is_read_only, invited, custom } = self.clone();
        let create = CreateConversation { kind, name, is_read_only, invited };
        create.check()?;
        let conversation = ConversationId(cx.request()?);
        check_reachable(&self.invited, cx)?;
        check_room(conversation, cx)?;
        let outreach = match custom {
            Some(custom) => Outreach::CreateWithCustom(CreateWithCustom { create, custom }),
            None => Outreach::Create(create),
        };
        outreach.send(conversation, &self.invited, cx)?;
        ReadConversation { conversation }.run(cx).map_err(partly_done)
    }
}

impl Operation for OpenDirectConversation {
    type Reply = ConversationView;

    fn problems() -> Vec<ProblemClass> {
        NewConversation::problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ConversationView, Stop> {
        let conversation = ConversationId::direct(UserId(cx.account()?), self.user);
        check_reachable(&[self.user], cx)?;
        check_room(conversation, cx)?;
        cx.call(&conversation, &StartDirect { user: self.user })??;
        ReadConversation { conversation }.run(cx).map_err(partly_done)
    }
}

impl Operation for InviteToConversation {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ConversationError::PROBLEMS, ProfileError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        check_reachable(&[self.user], cx)?;
        Outreach::Invite(Invite { user: self.user })
            .send(self.conversation, &[self.user], cx)
            .map(drop)
    }
}

impl Operation for JoinConversation {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ConversationError::PROBLEMS, InboxFullError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        check_room(self.conversation, cx)?;
        for conversation in invited_across_block(&[self.conversation], cx)? {
            let user = UserId(cx.account()?);
            cx.call(&conversation, &EndPending { user })??;
        }
        Ok(cx.call(&self.conversation, &Join {})??)
    }
}

impl Operation for BanFromConversation {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ConversationError::PROBLEMS, ProfileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        // A suspended account has no profile, and can be banned before it returns.
        cx.ask(&self.user, &ReadStanding {})??;
        Ok(cx.call(&self.conversation, &Ban { user: self.user })??)
    }
}

/// Checks that users exist, and that no block stands between them and the caller.
fn check_reachable(users: &[UserId], cx: &mut Operating<'_>) -> Result<(), Stop> {
    for profile in cx.ask_many(users.iter().map(|it| (*it, Profile {})))? {
        profile?;
    }
    let caller = BlockerId(UserId(cx.account()?));
    let hidden = cx.ask(&caller, &FindHidden { users: users.to_vec() })??.users;
    if hidden.iter().any(|it| it.is_blocked || it.is_blocking) {
        return Err(BlockedError::Blocked.into());
    }
    Ok(())
}

fn check_room(conversation: ConversationId, cx: &mut Operating<'_>) -> Result<(), Stop> {
    Ok(cx.ask(&ChatInboxId(UserId(cx.account()?)), &CheckRoom { conversation })??)
}
