//! Suspension of an account. It leaves the member counts, its groups get another owner, its channels leave the
//! directory, and its requests and invitations are held back. All of that is undone when it ends.
//!
//! Commands that work page by page read the present standing, so a suspension may end at any point.

use base::accounts::api::{Standing, StandingChanged, UserId};
use entity::builtin::prelude::*;

use crate::chat::access::ConversationAccess;
use crate::chat::conversation::{
    Admins, Conversation, Cx, HeldInvitations, Inviters, Listing, Member, Members, SuspendedCount,
    Suspensions,
};
use crate::chat::directory::{delist, list};
use crate::chat::inbox::{ChatInbox, Known, Suspended};
use crate::chat::members::{made_by, role_of};
use crate::chat::values::{ChatInboxId, ChatRole, ConversationId, ConversationKind, Seq};

/// Most conversations that one command tells of a suspension.
const TOLD_MAX: usize = 200;

/// Most admins, members or suspended users among whom an heir or an owner is sought.
const CANDIDATES_MAX: usize = 1_000;

/// As the `from` of a [`NoteChatSuspension`], it begins a suspension.
const BEGIN: ConversationId = ConversationId(Id::MIN);

/// As that `from`, it ends one.
const END: ConversationId = ConversationId(Id::MAX);

/// A step of [`FollowStanding`]. The inbox sends the first two, and the conversation goes on with the others.
#[data]
pub enum StandingStep {
    /// Begins a suspension.
    Suspend,
    /// Ends it.
    Reinstate,
    /// Holds back or renews the user's invitations, from this invited user on.
    Invitations(UserId),
    /// Recounts the user's messages behind this client id.
    Messages(String),
}

/// What a conversation gives back to a user at the end of a suspension.
#[data]
#[derive(Default)]
pub(super) struct Suspension {
    /// The member who owns it in the user's place.
    heir: Option<UserId>,
    was_heir_admin: bool,
    was_listed: bool,
    /// How far the receiver of the user's request had read.
    request: Option<Seq>,
}

#[handlers(suspension)]
impl ChatInbox {
    /// Tells all conversations of a user that a suspension begins or ends, page by page.
    #[command(8)]
    fn note_chat_suspension(
        &mut self,
        cx: &mut Context,
        /// The first conversation to tell. The lowest id begins a suspension, and the highest ends it.
        from: ConversationId,
    ) {
        let (user, mut from) = (cx.key().0, from);
        if from == BEGIN {
            cx.put::<Suspended>(&(), &());
        } else if from == END && cx.get::<Suspended>(&()).is_some() {
            cx.remove::<Suspended>(&());
            from = BEGIN;
        }

        let mut known = cx.scan::<Known>(&from, TOLD_MAX + 1).into_iter().map(|it| it.0);
        let is_suspended = cx.get::<Suspended>(&()).is_some();
        for conversation in known.by_ref().take(TOLD_MAX) {
            let step = if is_suspended { StandingStep::Suspend } else { StandingStep::Reinstate };
            cx.send(&conversation, &FollowStanding { user, step });
        }
        if let Some(from) = known.next() {
            cx.wake_at(cx.now(), &NoteChatSuspension { from });
        }
    }
}

#[handlers(suspension)]
impl Conversation {
    /// Makes a conversation follow the standing of a user. A repeat changes nothing.
    #[command(39, frees_space)]
    fn follow_standing(&mut self, cx: &mut Context, user: UserId, step: StandingStep) {
        if !self.exists() {
            return;
        }
        if matches!(step, StandingStep::Suspend | StandingStep::Reinstate) {
            continue_with(user, StandingStep::Invitations(UserId::MIN), cx);
            continue_with(user, StandingStep::Messages(String::new()), cx);
        }
        match (step, cx.get::<Suspensions>(&user)) {
            (StandingStep::Suspend, None) => self.suspend(user, cx),
            (StandingStep::Reinstate, Some(suspension)) => self.reinstate(user, &suspension, cx),
            (StandingStep::Suspend | StandingStep::Reinstate, _) => {}
            (StandingStep::Invitations(from), _) => self.review_invitations(user, from, cx),
            (StandingStep::Messages(after), _) => self.recount_page(user, after, cx),
        }
    }

    /// Ends the invitations and the request of a user for good, and delists a channel that they own.
    #[command(31, frees_space)]
    fn withdraw_offers(&mut self, cx: &mut Context, user: UserId) {
        if self.access(user, cx) == ConversationAccess::Own {
            delist(cx);
        }
        self.revoke_invitations(cx, user, UserId::MIN);
        if let Some(receiver) = self.peer_of(user) {
            self.end_pending(cx, receiver);
        }
    }
}

impl Conversation {
    /// The members without the suspended ones. A direct conversation counts all, since `check_peer` tells from the
    /// count whether the other user has left.
    pub(super) fn shown_member_count(&self, cx: &Cx<'_>) -> u32 {
        if self.kind == ConversationKind::Direct {
            return self.members;
        }
        self.members - cx.get::<SuspendedCount>(&()).unwrap_or(0)
    }

    fn suspend(&mut self, user: UserId, cx: &mut Cx<'_>) {
        let mut suspension = Suspension::default();
        if let Some(receiver) = self.peer_of(user) {
            let waiting = cx.get::<Members>(&receiver).filter(|it| it.role == ChatRole::Invited);
            suspension.request = waiting.map(|it| it.read);
            self.end_pending(cx, receiver);
        }
        if self.access(user, cx) == ConversationAccess::Own && cx.get::<Listing>(&()).is_some() {
            suspension.was_listed = true;
            delist(cx);
        }
        cx.put::<Suspensions>(&user, &suspension);
        count_if_suspended(user, 1, cx);
        self.hand_over(user, suspension, cx);
    }

    fn reinstate(&mut self, user: UserId, suspension: &Suspension, cx: &mut Cx<'_>) {
        count_if_suspended(user, -1, cx);
        cx.remove::<Suspensions>(&user);
        if let Some((receiver, read)) = self.peer_of(user).zip(suspension.request)
            && role_of(receiver, cx).is_none()
        {
            self.add_pending(receiver, user, cx);
            cx.put::<Members>(&receiver, &Member::new(ChatRole::Invited, read, self.last_at));
        }
        // The heir's decisions stand: the user may have been dismissed, or the conversation passed on.
        if let Some(heir) =
            suspension.heir.filter(|it| self.access(*it, cx) == ConversationAccess::Own)
            && self.access(user, cx) == ConversationAccess::Moderate
        {
            let role = if suspension.was_heir_admin { ChatRole::Admin } else { ChatRole::Member };
            self.set_role(heir, Some(role), cx);
            self.set_role(user, Some(ChatRole::Owner), cx);
        }
        self.replace_suspended_owner(cx);
        if suspension.was_listed && self.access(user, cx) >= ConversationAccess::Moderate {
            list(cx);
        }
    }

    fn review_invitations(&mut self, inviter: UserId, from: UserId, cx: &mut Cx<'_>) {
        let is_held = is_suspended(inviter, cx);
        let (users, next) = if is_held {
            made_by::<Inviters>(inviter, from, cx)
        } else {
            made_by::<HeldInvitations>(inviter, from, cx)
        };
        for user in users {
            if is_held {
                self.remove(user, cx);
                cx.put::<HeldInvitations>(&user, &inviter);
            } else {
                cx.remove::<HeldInvitations>(&user);
                if role_of(user, cx).is_none() && self.reader(inviter, cx).is_some() {
                    self.add_pending(user, inviter, cx);
                }
            }
        }
        if let Some(from) = next {
            continue_with(inviter, StandingStep::Invitations(from), cx);
        }
    }

    /// Finds an heir for a suspended owner who had none, because all members were suspended until one came.
    pub(super) fn replace_suspended_owner(&mut self, cx: &mut Cx<'_>) {
        if self.members as usize <= CANDIDATES_MAX {
            for (user, suspension) in cx.scan_all::<Suspensions>(CANDIDATES_MAX) {
                self.hand_over(user, suspension, cx);
            }
        }
    }

    /// If a suspended user is the owner and has an heir, that one becomes the owner and the user an admin.
    fn hand_over(&mut self, user: UserId, mut suspension: Suspension, cx: &mut Cx<'_>) {
        if self.access(user, cx) == ConversationAccess::Own
            && let Some(heir) = active_heir(cx)
        {
            suspension.heir = Some(heir);
            suspension.was_heir_admin = role_of(heir, cx) == Some(ChatRole::Admin);
            cx.put::<Suspensions>(&user, &suspension);
            self.set_role(user, Some(ChatRole::Admin), cx);
            self.set_role(heir, Some(ChatRole::Owner), cx);
        }
    }
}

/// The first admin who is not suspended, or else the first such member.
pub(super) fn active_heir(cx: &Cx<'_>) -> Option<UserId> {
    let is_active = |user: &UserId| !is_suspended(*user, cx);
    let mut admins = cx.scan_all::<Admins>(CANDIDATES_MAX).into_iter().map(|it| it.0);
    let members = || cx.scan_all::<Members>(CANDIDATES_MAX).into_iter().map(|it| it.0);
    admins.find(is_active).or_else(|| members().find(is_active))
}

pub(super) fn continue_with(user: UserId, step: StandingStep, cx: &mut Cx<'_>) {
    cx.wake_at(cx.now(), &FollowStanding { user, step });
}

pub(super) fn is_suspended(user: UserId, cx: &Cx<'_>) -> bool {
    cx.get::<Suspensions>(&user).is_some()
}

/// Changes [`SuspendedCount`] if a user is a suspended member. Call it after either begins, and before either ends.
pub(super) fn count_if_suspended(user: UserId, change: i32, cx: &mut Cx<'_>) {
    if !is_suspended(user, cx) || cx.get::<Members>(&user).is_none() {
        return;
    }
    let count = cx.get::<SuspendedCount>(&()).unwrap_or(0).saturating_add_signed(change);
    if count == 0 {
        cx.remove::<SuspendedCount>(&());
    } else {
        cx.put::<SuspendedCount>(&(), &count);
    }
}

/// Keeps a channel out of the directory when the present suspensions end.
pub(super) fn cancel_relisting(cx: &mut Cx<'_>) {
    for (user, suspension) in cx.scan_all::<Suspensions>(CANDIDATES_MAX) {
        if suspension.was_listed {
            cx.put::<Suspensions>(&user, &Suspension { was_listed: false, ..suspension });
        }
    }
}

/// Removes what was held back for or from a deleted account.
pub(super) fn forget_suspension(user: UserId, cx: &mut Cx<'_>) {
    if cx.get::<HeldInvitations>(&user).is_some() {
        cx.remove::<HeldInvitations>(&user);
    }
    if is_suspended(user, cx) {
        cx.remove::<Suspensions>(&user);
        continue_with(user, StandingStep::Invitations(UserId::MIN), cx);
    }
}

pub(super) fn standing_changed(it: &StandingChanged) -> Vec<(ChatInboxId, NoteChatSuspension)> {
    let from = match it.standing {
        Standing::Active => END,
        Standing::Pending => return Vec::new(),
        Standing::Suspended => BEGIN,
    };
    vec![(ChatInboxId(it.user), NoteChatSuspension { from })]
}
