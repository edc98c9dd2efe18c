//! Operations that make, list and revoke invitations.

use base::dated::Dated;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::moderation::access::{authorize, problems};
use crate::moderation::api::{
    AddInvitation, DeskId, INVITATION_HOURS_DEFAULT, INVITATION_HOURS_MAX, INVITATION_USES_MAX,
    ListSiteInvitations, RevokeSiteInvitation, SiteInvitation, SiteInvitationError,
    SiteInvitationPage,
};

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
