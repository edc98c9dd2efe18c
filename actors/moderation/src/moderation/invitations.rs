//! Invitations of the desk: codes with a number of uses and an expiry.

use std::time::Duration;

use base::page::page;
use entity::{Answer, Handle, Id, Never, Table};

use crate::moderation::api::{
    AddInvitation, ExpireInvitation, INVITATION_HOURS_MAX, INVITATION_USES_MAX, InvitationCode,
    ListSiteInvitations, LoggedChange, NotAdmittedError, RedeemInvitation, RefundInvitation,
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

        let code = InvitationCode(Id::random(cx.now(), bits));
        let (moderator, expires_at) =
            (actor.moderator(), cx.now() + Duration::from_hours(hours.into()));
        let invitation = SiteInvitation { code, moderator, uses: 0, uses_max, expires_at };
        cx.put::<Invitations>(&code, &invitation);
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
        cx.get::<Invitations>(&code).ok_or(SiteInvitationError::Unknown)?;

        cx.remove::<Invitations>(&code);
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
        if cx.get::<Invitations>(&expire.code).is_some_and(|it| it.expires_at <= cx.now()) {
            cx.remove::<Invitations>(&expire.code);
        }
        Ok(())
    }
}

impl Answer<ListSiteInvitations> for Desk {
    fn answer(&self, asked: ListSiteInvitations, cx: &Cx<'_>) -> Result<SiteInvitationPage, Never> {
        let (before, limit) =
            (asked.cursor.unwrap_or(InvitationCode(Id::MAX)), asked.limit.items());
        let (rows, next) = page(cx.scan_back::<Invitations>(&before, limit + 1), limit);
        Ok(SiteInvitationPage { invitations: rows.into_iter().map(|it| it.1).collect(), next })
    }
}
