//! Invitations: codes with a number of uses and an expiry, and the operations that make, list and revoke them.

use std::time::Duration;

use base::dated::WithCreationTime;
use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::moderation::moderators::{
    Invitations, InvitationsByModerator, Moderation, ModerationCaller, authorize, codes_of,
    problems, remove_invitation,
};
use crate::moderation::types::{
    INVITATION_HOURS_DEFAULT, INVITATION_HOURS_MAX, INVITATION_USES_MAX, InvitationCode,
    LoggedChange, MODERATOR_INVITATIONS_MAX, ModerationId, NotAdmittedError, SiteInvitation,
    SiteInvitationError,
};

/// Some invitations.
#[data(json)]
pub struct SiteInvitationPage {
    /// At most as many as wanted.
    pub items: Vec<SiteInvitation>,
    /// The cursor of the next page, if there is one.
    pub next: Option<InvitationCode>,
}

#[handlers(invitations)]
impl Moderation {
    /// Makes an invitation of the caller.
    #[command(6)]
    fn add_invitation(
        &mut self,
        cx: &mut Context,
        /// The random part of its code.
        bits: u64,
        /// 1 to [`INVITATION_USES_MAX`].
        uses_max: u32,
        /// How long it is valid: 1 to [`INVITATION_HOURS_MAX`].
        hours: u32,
    ) -> Result<SiteInvitation, SiteInvitationError> {
        let actor = ModerationCaller::of(cx).ok_or(SiteInvitationError::NoModerator)?;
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

    /// Revokes an invitation. Accounts that were registered with it stay.
    #[command(7, frees_space, json)]
    fn revoke_site_invitation(
        &mut self,
        cx: &mut Context,
        /// Its code.
        code: InvitationCode,
    ) -> Result<(), SiteInvitationError> {
        let actor = ModerationCaller::of(cx).ok_or(SiteInvitationError::NoModerator)?;
        let invitation = cx.get::<Invitations>(&code).ok_or(SiteInvitationError::Unknown)?;

        remove_invitation(code, invitation.moderator, cx);
        actor.log(LoggedChange::InvitationRevoked(code), None, String::new(), cx);
        Ok(())
    }

    /// Takes one use of an invitation.
    #[command(8)]
    pub(super) fn redeem_invitation(
        &mut self,
        cx: &mut Context,
        code: InvitationCode,
    ) -> Result<(), NotAdmittedError> {
        let valid = cx
            .get::<Invitations>(&code)
            .filter(|it| it.uses < it.uses_max && cx.now() < it.expires_at)
            .ok_or(NotAdmittedError::InvitationInvalid)?;

        cx.put::<Invitations>(&code, &SiteInvitation { uses: valid.uses + 1, ..valid });
        Ok(())
    }

    /// Gives a use back, because the registration has failed.
    #[command(9)]
    fn refund_invitation(&mut self, cx: &mut Context, code: InvitationCode) {
        if let Some(invitation) = cx.get::<Invitations>(&code) {
            let uses = invitation.uses.saturating_sub(1);
            cx.put::<Invitations>(&code, &SiteInvitation { uses, ..invitation });
        }
    }

    /// Removes an invitation that has expired. It is a timer.
    #[command(10, frees_space)]
    fn expire_invitation(&mut self, cx: &mut Context, code: InvitationCode) {
        if let Some(invitation) = cx.get::<Invitations>(&code)
            && invitation.expires_at <= cx.now()
        {
            remove_invitation(code, invitation.moderator, cx);
        }
    }

    /// Lists the invitations that are neither expired nor revoked, newest first.
    #[query(4, json)]
    fn list_site_invitations(
        &self,
        cx: &Context,
        /// The `next` of the page before; the first page when not given.
        cursor: Option<InvitationCode>,
        /// Most invitations wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> SiteInvitationPage {
        let (before, limit) = (cursor.unwrap_or(InvitationCode(Id::MAX)), limit.items());
        let page = Page::of_rows(cx.scan_back::<Invitations>(&before, limit + 1), limit);
        SiteInvitationPage {
            items: page.items.into_iter().map(|it| it.1).collect(),
            next: page.next,
        }
    }
}

/// Makes an invitation code. For moderators.
#[operation(errors(problems(SiteInvitationError::PROBLEMS)))]
async fn create_site_invitation(
    cx: &RequestContext,
    /// Most accounts that can be registered with it: 1 to 10,000, 1 when not given.
    #[schemars(range(min = 1, max = INVITATION_USES_MAX))]
    uses_max: Option<u32>,
    /// How long it is valid: 1 to 8,784 hours, a week when not given.
    #[schemars(range(min = 1, max = INVITATION_HOURS_MAX))]
    hours: Option<u32>,
) -> Result<WithCreationTime<SiteInvitation>, Problem> {
    authorize(cx).await?;
    let bits = u64::from_be_bytes(*cx.secret().await?.first_chunk().expect("a secret is longer"));
    let (uses_max, hours) = (uses_max.unwrap_or(1), hours.unwrap_or(INVITATION_HOURS_DEFAULT));
    let thing = cx.call(&ModerationId::ONLY, &AddInvitation { bits, uses_max, hours }).await?;
    Ok(WithCreationTime { created_at: thing.code.0.time(), thing })
}

#[operation(errors(problems(&[])))]
async fn list_site_invitations(
    request: &ListSiteInvitations,
    cx: &RequestContext,
) -> Result<SiteInvitationPage, Problem> {
    authorize(cx).await?;
    cx.ask(&ModerationId::ONLY, request).await
}

#[operation(errors(problems(SiteInvitationError::PROBLEMS)))]
async fn revoke_site_invitation(
    request: &RevokeSiteInvitation,
    cx: &RequestContext,
) -> Result<(), Problem> {
    authorize(cx).await?;
    cx.call(&ModerationId::ONLY, request).await
}
