//! Changes of accounts that chat follows: new names, suspensions and deletions.
//!
//! A suspended user leaves the member counts, their groups get another owner, their channels leave the directory, and their
//! requests and invitations are held back. All of that is undone when the suspension ends. Commands that work page by page
//! read the present standing, so it may end at any point.

use std::time::Duration;

use base::accounts::api::{Standing, StandingChanged, UserId};
use base::closing::go_on;
use entity::builtin::prelude::*;

use crate::chat::conversation::{
    Bans, CANDIDATES_MAX, ClientIds, Conversation, ConversationAccess, ConversationMember, Cx,
    Details, DirectoryListing, FormerMembers, HeldInvitations, Inviters, Members, Reactions,
    SuspendedMemberState, Suspensions, is_suspended, role_of, stored,
};
use crate::chat::directory::{delist, list};
use crate::chat::inbox::{ChatInbox, Deliveries, KnownConversations, Suspended, WrittenMessages};
use crate::chat::members::{active_heir, count_if_suspended, made_by};
use crate::chat::messages::with_content;
use crate::chat::settings::store_details;
use crate::chat::types::{ChatChange, ChatInboxId, ChatRole, ConversationId, Seq};

/// Most conversations that one command notifies of a suspension.
const FOLLOWING_MAX: usize = 200;

/// As the `from` of a [`NoteChatSuspension`], it begins a suspension.
const BEGIN: ConversationId = ConversationId(Id::MIN);

/// As the `from` of a [`NoteChatSuspension`], it ends a suspension.
const END: ConversationId = ConversationId(Id::MAX);

/// A command ends after this many messages, mentions and notifications together. Each writes about a kilobyte at most.
const RECOUNTED_MAX: usize = 100;

/// Most conversations that one command notifies of a new name.
const ANNOUNCED_MAX: usize = 200;

/// Delay before a new name is announced: clients then reread the conversation, and the read cache lags up to a second.
const ANNOUNCE_AFTER: Duration = Duration::from_millis(1_500);

/// Most rows of each table that are removed at once for a deleted account.
const ERASED_MAX: usize = 200;

/// Pause between two removals: each is sent to all members.
const REMOVAL_PAUSE: Duration = Duration::from_millis(20);

/// A step of [`FollowStanding`]. The inbox sends the first two, and the conversation sends the others to itself.
#[data]
pub enum AccountStatusStep {
    /// Begins a suspension.
    Suspend,
    /// Ends it.
    Reinstate,
    /// Holds back or renews the user's invitations, from this invited user on.
    Invitations(UserId),
    /// Recounts the user's messages after this client id, which has at most `CLIENT_ID_CHARS_MAX` characters.
    Messages(String),
}

#[handlers(accounts)]
impl ChatInbox {
    /// Notifies all conversations of a user that a suspension begins or ends, page by page.
    #[command(8)]
    fn note_chat_suspension(
        &mut self,
        cx: &mut Context,
        /// The first conversation to notify. The lowest id begins a suspension, and the highest ends it.
        from: ConversationId,
    ) {
        let (user, mut from) = (cx.key().0, from);
        if from == BEGIN {
            cx.put::<Suspended>(&(), &());
        } else if from == END && cx.get::<Suspended>(&()).is_some() {
            cx.remove::<Suspended>(&());
            from = BEGIN;
        }

        let mut known =
            cx.scan::<KnownConversations>(&from, FOLLOWING_MAX + 1).into_iter().map(|it| it.0);
        let is_suspended = cx.get::<Suspended>(&()).is_some();
        for conversation in known.by_ref().take(FOLLOWING_MAX) {
            let step = if is_suspended {
                AccountStatusStep::Suspend
            } else {
                AccountStatusStep::Reinstate
            };
            cx.send(&conversation, &FollowStanding { user, step });
        }
        if let Some(from) = known.next() {
            cx.wake_at(cx.now(), &NoteChatSuspension { from });
        }
    }

    /// Notifies the direct conversations of a user of a new name, page by page.
    #[command(10)]
    #[data(release = 5)]
    fn announce_name(
        &mut self,
        cx: &mut Context,
        /// The first conversation to notify. `None` starts after a delay.
        from: Option<ConversationId>,
    ) {
        let Some(from) = from else {
            if let Some((first, ())) =
                cx.scan::<KnownConversations>(&ConversationId::FIRST_DIRECT, 1).pop()
            {
                cx.wake_at(cx.now() + ANNOUNCE_AFTER, &AnnounceName { from: Some(first) });
            }
            return;
        };
        let page =
            Page::of_rows(cx.scan::<KnownConversations>(&from, ANNOUNCED_MAX + 1), ANNOUNCED_MAX);
        cx.send_many(page.items.into_iter().map(|it| it.0), &NotePeerName { user: cx.key().0 });
        if let Some(last) = page.next {
            cx.wake_at(cx.now(), &AnnounceName { from: Some(last.next()) });
        }
    }

    /// Removes the user from all conversations, page by page, because the account was deleted.
    #[command(4, frees_space)]
    fn erase_inbox(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
        let (known, written) = (
            cx.scan_all::<KnownConversations>(ERASED_MAX),
            cx.scan_all::<WrittenMessages>(ERASED_MAX),
        );
        for (conversation, ()) in &known {
            cx.remove::<KnownConversations>(conversation);
            cx.send(conversation, &WithdrawOffers { user: cx.key().0 });
            cx.send(conversation, &EraseUser { user: cx.key().0 });
        }
        for (id, _) in &written {
            cx.remove::<WrittenMessages>(id);
        }
        if cx.get::<Suspended>(&()).is_some() {
            cx.remove::<Suspended>(&());
        }
        let removed = known.len() + written.len() + cx.forget::<Deliveries>(ERASED_MAX);
        go_on(removed > 0, is_last, |is_last| EraseInbox { is_last }, cx);
    }
}

#[handlers(accounts)]
impl Conversation {
    /// Applies a user's suspension or its end to the conversation. A repeat changes nothing.
    #[command(39, frees_space)]
    fn follow_standing(&mut self, cx: &mut Context, user: UserId, step: AccountStatusStep) {
        if !self.exists() {
            return;
        }
        if matches!(step, AccountStatusStep::Suspend | AccountStatusStep::Reinstate) {
            continue_with(user, AccountStatusStep::Invitations(UserId::MIN), cx);
            continue_with(user, AccountStatusStep::Messages(String::new()), cx);
        }
        match (step, cx.get::<Suspensions>(&user)) {
            (AccountStatusStep::Suspend, None) => self.suspend(user, cx),
            (AccountStatusStep::Reinstate, Some(suspension)) => {
                self.reinstate(user, &suspension, cx);
            }
            (AccountStatusStep::Suspend | AccountStatusStep::Reinstate, _) => {}
            (AccountStatusStep::Invitations(from), _) => self.review_invitations(user, from, cx),
            (AccountStatusStep::Messages(after), _) => self.recount_page(user, after, cx),
        }
    }

    /// Permanently removes the invitations and the request of a user, and delists a channel that they own.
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

    /// Notifies the peer in a direct conversation that the user has a new name.
    #[command(61)]
    #[data(release = 5)]
    fn note_peer_name(&mut self, cx: &mut Context, user: UserId) {
        if let Some(peer) = self.peer_of(user).filter(|it| self.reader(*it, cx).is_some()) {
            self.notify(peer, ChatChange::Settings, cx);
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
}

impl Conversation {
    fn suspend(&mut self, user: UserId, cx: &mut Cx<'_>) {
        let mut suspension = SuspendedMemberState::default();
        if let Some(receiver) = self.peer_of(user) {
            let waiting = cx.get::<Members>(&receiver).filter(|it| it.role == ChatRole::Invited);
            suspension.request = waiting.map(|it| it.read);
            self.end_pending(cx, receiver);
        }
        if self.access(user, cx) == ConversationAccess::Own
            && cx.get::<DirectoryListing>(&()).is_some()
        {
            suspension.was_listed = true;
            delist(cx);
        }
        cx.put::<Suspensions>(&user, &suspension);
        count_if_suspended(user, 1, cx);
        self.hand_over(user, suspension, cx);
    }

    fn reinstate(&mut self, user: UserId, suspension: &SuspendedMemberState, cx: &mut Cx<'_>) {
        count_if_suspended(user, -1, cx);
        cx.remove::<Suspensions>(&user);
        if let Some((receiver, read)) = self.peer_of(user).zip(suspension.request)
            && role_of(receiver, cx).is_none()
        {
            self.add_pending(receiver, user, cx);
            cx.put::<Members>(
                &receiver,
                &ConversationMember::new(ChatRole::Invited, read, self.last_at),
            );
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
            continue_with(inviter, AccountStatusStep::Invitations(from), cx);
        }
    }

    /// Makes the unread counts agree with the present standing of an author, for one page of messages.
    pub(super) fn recount_page(&mut self, author: UserId, mut after: String, cx: &mut Cx<'_>) {
        let mut rows = cx.scan::<ClientIds>(&(author, after.clone()), RECOUNTED_MAX + 1);
        rows.retain(|(key, _)| key.0 == author && key.1 != after);

        let mut work = 0;
        for ((_, client_id), seq) in rows {
            let mut message = stored(seq, cx).expect("messages keep their place");
            work += 1 + message.mentions.len() + self.mark_notified(&message, author, cx);
            self.recount(&mut message, cx);
            after = client_id;
            if work >= RECOUNTED_MAX {
                break;
            }
        }

        if work > 0 {
            self.version += 1;
            continue_with(author, AccountStatusStep::Messages(after), cx);
        } else if !after.is_empty() {
            self.notify_all(&ChatChange::Settings, None, cx);
        }
    }

    /// Finds an heir for a suspended owner who had none, because all members were suspended until a new one joined.
    pub(super) fn replace_suspended_owner(&mut self, cx: &mut Cx<'_>) {
        if self.members as usize <= CANDIDATES_MAX {
            for (user, suspension) in cx.scan_all::<Suspensions>(CANDIDATES_MAX) {
                self.hand_over(user, suspension, cx);
            }
        }
    }

    /// If a suspended user is the owner and has an heir, that one becomes the owner and the user an admin.
    fn hand_over(&mut self, user: UserId, mut suspension: SuspendedMemberState, cx: &mut Cx<'_>) {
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

fn continue_with(user: UserId, step: AccountStatusStep, cx: &mut Cx<'_>) {
    cx.wake_at(cx.now(), &FollowStanding { user, step });
}

/// Removes what was held back for or from a deleted account.
fn forget_suspension(user: UserId, cx: &mut Cx<'_>) {
    if cx.get::<HeldInvitations>(&user).is_some() {
        cx.remove::<HeldInvitations>(&user);
    }
    if is_suspended(user, cx) {
        cx.remove::<Suspensions>(&user);
        continue_with(user, AccountStatusStep::Invitations(UserId::MIN), cx);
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

pub(super) fn renamed(user: UserId) -> Vec<(ChatInboxId, AnnounceName)> {
    vec![(ChatInboxId(user), AnnounceName { from: None })]
}
