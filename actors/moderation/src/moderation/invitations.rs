//! Invitations: codes with a number of uses and an expiry, and the operations that make, list and revoke them.

use std::time::Duration;

use base::accounts::api::UserId;
use base::dated::Dated;
use base::page::page;
use entity::{
    Answer, Handle, Id, Never, Operating, Operation, ProblemClass, Refusal, Stop, Table, data,
};

use crate::moderation::access::{authorize, problems};
use crate::moderation::api::{
    AddInvitation, DeskId, ExpireInvitation, INVITATION_HOURS_DEFAULT, INVITATION_HOURS_MAX,
    INVITATION_USES_MAX, InvitationCode, ListSiteInvitations, LoggedChange,
    MODERATOR_INVITATIONS_MAX, NotAdmittedError, RedeemInvitation, RefundInvitation,
    RevokeSiteInvitation, SiteInvitation, SiteInvitationError, SiteInvitationPage,
};
use crate::moderation::desk::{Actor, Cx, Desk};

/// The invitations, oldest first. Those that are used up stay until they expire.
pub(super) enum Invitations {}

impl Table for Invitations {
    const NAME: &'static str = "invitations";
    const TAG: u8 = 8;
    type Key = InvitationCode;
    type Row = SiteInvitation;
}

/// The invitations of each moderator.
pub(super) enum InvitationsByModerator {}

impl Table for InvitationsByModerator {
    const NAME: &'static str = "invitations_by_moderator";
    const TAG: u8 = 10;
    type Key = (UserId, InvitationCode);
    type Row = ();
}

impl Handle<AddInvitation> for Desk {
    fn handle(
        &mut self,
        add: AddInvitation,
        cx: &mut Cx<'_>,
    ) -> Result<SiteInvitation, SiteInvitationError> {
        let AddInvitation { bits, uses_max, hours } = add;
        let actor = Actor::of(cx).ok_or(SiteInvitationError::NoModerator)?;
        if !(1..=INVITATION_USES_MAX).contains(&uses_max) {
            return Err(SiteInvitationError::Uses);
        }
        if !(1..=INVITATION_HOURS_MAX).contains(&hours) {
            return Err(SiteInvitationError::Hours);
        }
        if actor.moderator().is_some_and(|it| codes_of(it, cx).len() >= MODERATOR_INVITATIONS_MAX) {
            return Err(SiteInvitationError::Limit);
        }

        let code = InvitationCode(Id::random(cx.now(), bits));
        let (moderator, expires_at) =
            (actor.moderator(), cx.now() + Duration::from_hours(hours.into()));
        let invitation = SiteInvitation { code, moderator, uses: 0, uses_max, expires_at };
        cx.put::<Invitations>(&code, &invitation);
        if let Some(moderator) = moderator {
            cx.put::<InvitationsByModerator>(&(moderator, code), &());
        }
        actor.log(LoggedChange::InvitationCreated(code), None, String::new(), cx);

        cx.wake_at(expires_at, &ExpireInvitation { code });
        Ok(invitation)
    }
}

impl Handle<RevokeSiteInvitation> for Desk {
    fn handle(
        &mut self,
        RevokeSiteInvitation { code }: RevokeSiteInvitation,
        cx: &mut Cx<'_>,
    ) -> Result<(), SiteInvitationError> {
        let actor = Actor::of(cx).ok_or(SiteInvitationError::NoModerator)?;
        let invitation = cx.get::<Invitations>(&code).ok_or(SiteInvitationError::Unknown)?;

        remove(code, invitation.moderator, cx);
        actor.log(LoggedChange::InvitationRevoked(code), None, String::new(), cx);
        Ok(())
    }
}

impl Handle<RedeemInvitation> for Desk {
    fn handle(
        &mut self,
        redeem: RedeemInvitation,
        cx: &mut Cx<'_>,
    ) -> Result<(), NotAdmittedError> {
        let valid = cx
            .get::<Invitations>(&redeem.code)
            .filter(|it| it.uses < it.uses_max && cx.now() < it.expires_at)
            .ok_or(NotAdmittedError::InvitationInvalid)?;

        cx.put::<Invitations>(&redeem.code, &SiteInvitation { uses: valid.uses + 1, ..valid });
        Ok(())
    }
}

impl Handle<RefundInvitation> for Desk {
    fn handle(&mut self, refund: RefundInvitation, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(invitation) = cx.get::<Invitations>(&refund.code) {
            let uses = invitation.uses.saturating_sub(1);
            cx.put::<Invitations>(&refund.code, &SiteInvitation { uses, ..invitation });
        }
        Ok(())
    }
}

impl Handle<ExpireInvitation> for Desk {
    fn handle(&mut self, expire: ExpireInvitation, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(invitation) = cx.get::<Invitations>(&expire.code)
            && invitation.expires_at <= cx.now()
        {
            remove(expire.code, invitation.moderator, cx);
        }
        Ok(())
    }
}

impl Answer<ListSiteInvitations> for Desk {
    fn answer(&self, asked: ListSiteInvitations, cx: &Cx<'_>) -> Result<SiteInvitationPage, Never> {
        let (before, limit) =
            (asked.cursor.unwrap_or(InvitationCode(Id::MAX)), asked.limit.items());
        let (rows, next) = page(cx.scan_back::<Invitations>(&before, limit + 1), limit);
        Ok(SiteInvitationPage { items: rows.into_iter().map(|it| it.1).collect(), next })
    }
}

/// Removes the invitations of an account that may no longer moderate.
pub(super) fn end_invitations(moderator: UserId, cx: &mut Cx<'_>) {
    for code in codes_of(moderator, cx) {
        remove(code, Some(moderator), cx);
    }
}

fn codes_of(moderator: UserId, cx: &Cx<'_>) -> Vec<InvitationCode> {
    let first = (moderator, InvitationCode(Id::MIN));
    let rows = cx.scan::<InvitationsByModerator>(&first, MODERATOR_INVITATIONS_MAX).into_iter();
    rows.filter_map(|((user, code), ())| (user == moderator).then_some(code)).collect()
}

fn remove(code: InvitationCode, moderator: Option<UserId>, cx: &mut Cx<'_>) {
    cx.remove::<Invitations>(&code);
    if let Some(moderator) = moderator {
        cx.remove::<InvitationsByModerator>(&(moderator, code));
    }
}

// Operations that make, list and revoke invitations.

/// Makes an invitation code. For moderators.
#[data]
pub struct CreateSiteInvitation {
    /// Most accounts that can be registered with it: 1 to 10,000, 1 when not given.
    #[schemars(range(min = 1, max = INVITATION_USES_MAX))]
    pub uses_max: Option<u32>,
    /// How long it is valid: 1 to 8,784 hours, a week when not given.
    #[schemars(range(min = 1, max = INVITATION_HOURS_MAX))]
    pub hours: Option<u32>,
}

impl Operation for CreateSiteInvitation {
    type Reply = Dated<SiteInvitation>;

    fn problems() -> Vec<ProblemClass> {
        problems(SiteInvitationError::PROBLEMS)
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Self::Reply, Stop> {
        authorize(cx)?;
        let bits = u64::from_be_bytes(*cx.secret()?.first_chunk().expect("a secret is longer"));
        let (uses_max, hours) =
            (self.uses_max.unwrap_or(1), self.hours.unwrap_or(INVITATION_HOURS_DEFAULT));
        let thing = cx.call(&DeskId::ONLY, &AddInvitation { bits, uses_max, hours })??;
        Ok(Dated { created_at: thing.code.0.time(), thing })
    }
}

impl Operation for ListSiteInvitations {
    type Reply = SiteInvitationPage;

    fn problems() -> Vec<ProblemClass> {
        problems(&[])
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<SiteInvitationPage, Stop> {
        authorize(cx)?;
        Ok(cx.ask(&DeskId::ONLY, self)??)
    }
}

impl Operation for RevokeSiteInvitation {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        problems(SiteInvitationError::PROBLEMS)
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        authorize(cx)?;
        Ok(cx.call(&DeskId::ONLY, self)??)
    }
}
