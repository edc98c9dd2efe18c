//! Owner entity: the identities that log in to an account.

use entity::{Answer, Context, Entity, Handle, Never};

use crate::identities::api::{
    AddIdentity, IDENTITIES_MAX, IdentityError, IdentityList, IdentityOwners, ListIdentities,
    ReleaseIdentity, UnlinkAllIdentities, UnlinkIdentity,
};

type Cx<'a> = Context<'a, IdentityList>;

impl Entity for IdentityList {
    type Kind = IdentityOwners;
    type Tables = ();
}

impl Handle<AddIdentity> for IdentityList {
    fn handle(&mut self, add: AddIdentity, _: &mut Cx<'_>) -> Result<(), IdentityError> {
        if self.identities.iter().any(|it| it.identity == add.0.identity) {
            return Ok(());
        }
        if self.identities.len() == IDENTITIES_MAX {
            return Err(IdentityError::Full);
        }
        self.identities.push(add.0);
        Ok(())
    }
}

impl Handle<UnlinkIdentity> for IdentityList {
    fn handle(&mut self, unlink: UnlinkIdentity, cx: &mut Cx<'_>) -> Result<(), Never> {
        for gone in self.identities.extract_if(.., |it| it.identity == unlink.identity) {
            cx.send(&gone.identity, &ReleaseIdentity(cx.key().0));
        }
        Ok(())
    }
}

impl Handle<UnlinkAllIdentities> for IdentityList {
    fn handle(&mut self, _: UnlinkAllIdentities, cx: &mut Cx<'_>) -> Result<(), Never> {
        for gone in self.identities.drain(..) {
            cx.send(&gone.identity, &ReleaseIdentity(cx.key().0));
        }
        Ok(())
    }
}

impl Answer<ListIdentities> for IdentityList {
    fn answer(&self, _: ListIdentities, _: &Cx<'_>) -> Result<Self, Never> {
        Ok(self.clone())
    }
}
