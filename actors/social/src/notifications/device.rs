//! Device entity: the account that has registered a device last.

use base::accounts::api::UserId;
use entity::{Context, Entity, Handle, Id, Never, data};

use crate::notifications::api::{Claim, Devices, DispatcherId, GiveUp, TargetMoved};

/// The account of a device. It has none until one registers it.
#[data]
#[derive(Default)]
pub struct Device {
    user: Option<UserId>,
    /// The latest registration, whose account has the device. Its id says when it was.
    registration: Id,
}

impl Entity for Device {
    type Kind = Devices;
    type Tables = ();
}

impl Handle<Claim> for Device {
    fn handle(&mut self, claim: Claim, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let latest = Self { user: Some(claim.user), registration: claim.registration };
        // Claims of two accounts may overtake each other.
        let (latest, other) = if claim.registration > self.registration {
            (latest, self.clone())
        } else {
            (self.clone(), latest)
        };
        if let Some(user) = other.user
            && latest.user != Some(user)
        {
            let (target, registration) = (cx.key(), other.registration);
            cx.send(&DispatcherId(user), &TargetMoved { target, registration });
        }
        *self = latest;
        Ok(())
    }
}

impl Handle<GiveUp> for Device {
    fn handle(&mut self, given: GiveUp, _: &mut Context<'_, Self>) -> Result<(), Never> {
        if self.registration == given.registration {
            self.user = None;
        }
        Ok(())
    }
}
