//! Owner entity: the identities that log in to an account, and the passwords that were generated for it.

use base::accounts::api::{PasswordHash, ReplacePasswordHash};
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table};

use crate::identities::api::{
    AddIdentity, ExpireGeneratedPassword, GENERATED_PASSWORDS_MAX, GeneratedPasswords,
    IDENTITIES_MAX, IdentityError, IdentityList, IdentityOwners, ListIdentities,
    NoteGeneratedPassword, PasswordlessError, ReadGeneratedPasswords, ReleaseIdentity,
    SetTemporaryPassword, TEMPORARY_PASSWORD_TTL, UnlinkAllIdentities, UnlinkIdentity,
    UnlinkSpareIdentity,
};

type Cx<'a> = Context<'a, IdentityList>;

impl Entity for IdentityList {
    type Kind = IdentityOwners;
    type Tables = (Rows<Generated>,);
}

/// The generated passwords of an account that began with an identity; one row at most.
pub enum Generated {}

impl Table for Generated {
    const NAME: &'static str = "generated_passwords";
    const TAG: u8 = 1;
    type Key = ();
    type Row = GeneratedPasswords;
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

impl Handle<UnlinkSpareIdentity> for IdentityList {
    fn handle(
        &mut self,
        unlink: UnlinkSpareIdentity,
        cx: &mut Cx<'_>,
    ) -> Result<(), PasswordlessError> {
        if matches!(&self.identities[..], [only] if only.identity == unlink.0.identity) {
            return Err(PasswordlessError::Last);
        }
        let Ok(()) = self.handle(unlink.0, cx);
        Ok(())
    }
}

impl Handle<UnlinkAllIdentities> for IdentityList {
    fn handle(&mut self, _: UnlinkAllIdentities, cx: &mut Cx<'_>) -> Result<(), Never> {
        if cx.get::<Generated>(&()).is_some() {
            cx.remove::<Generated>(&());
        }
        for gone in self.identities.drain(..) {
            cx.send(&gone.identity, &ReleaseIdentity(cx.key().0));
        }
        Ok(())
    }
}

impl Handle<NoteGeneratedPassword> for IdentityList {
    fn handle(
        &mut self,
        note: NoteGeneratedPassword,
        cx: &mut Cx<'_>,
    ) -> Result<PasswordHash, Never> {
        let mut hashes = cx.get::<Generated>(&()).unwrap_or_default().password_hashes;
        if hashes.len() == GENERATED_PASSWORDS_MAX {
            hashes.remove(1);
        }
        if !hashes.is_empty() {
            let expires_at = cx.now() + TEMPORARY_PASSWORD_TTL;
            cx.wake_at(expires_at, &ExpireGeneratedPassword { password_hash: note.0.clone() });
        }
        hashes.push(note.0.clone());
        cx.put::<Generated>(&(), &GeneratedPasswords { password_hashes: hashes });
        Ok(note.0)
    }
}

impl Handle<SetTemporaryPassword> for IdentityList {
    fn handle(&mut self, set: SetTemporaryPassword, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.handle(NoteGeneratedPassword(set.0.to.clone()), cx)?;
        let user = cx.key().0;
        cx.send(&user, &set.0);
        Ok(())
    }
}

impl Handle<ExpireGeneratedPassword> for IdentityList {
    fn handle(&mut self, expire: ExpireGeneratedPassword, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(to) =
            cx.get::<Generated>(&()).and_then(|it| it.password_hashes.into_iter().next())
        {
            let user = cx.key().0;
            cx.send(&user, &ReplacePasswordHash { from: expire.password_hash, to });
        }
        Ok(())
    }
}

impl Answer<ReadGeneratedPasswords> for IdentityList {
    fn answer(&self, _: ReadGeneratedPasswords, cx: &Cx<'_>) -> Result<GeneratedPasswords, Never> {
        Ok(cx.get::<Generated>(&()).unwrap_or_default())
    }
}

impl Answer<ListIdentities> for IdentityList {
    fn answer(&self, _: ListIdentities, _: &Cx<'_>) -> Result<Self, Never> {
        Ok(self.clone())
    }
}
