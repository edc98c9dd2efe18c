//! Owner entity: the identities that log in to an account, and the passwords that were generated for it.

use base::accounts::api::{PasswordHash, ReplacePasswordHash};
use entity::builtin::prelude::*;

use crate::identities::types::{
    AddIdentity, GENERATED_PASSWORDS_MAX, GeneratedPasswords, IDENTITIES_MAX, IdentityError,
    IdentityList, IdentityOwnerId, NoteGeneratedPassword, PasswordlessError, ReleaseIdentity,
    SetTemporaryPassword, TEMPORARY_PASSWORD_TTL, UnlinkIdentity, UnlinkSpareIdentity,
};

type Cx<'a> = Context<'a, IdentityList>;

tables! {
    /// The generated passwords of an account that began with an identity; one row at most.
    1: pub Generated "generated_passwords": () => GeneratedPasswords;
}

#[actor("identities.owner", key = IdentityOwnerId, tables(Generated))]
impl IdentityList {
    #[command(1, frees_space)]
    fn add_identity(&mut self, add: AddIdentity) -> Result<(), IdentityError> {
        if self.identities.iter().any(|it| it.identity == add.0.identity) {
            return Ok(());
        }
        if self.identities.len() == IDENTITIES_MAX {
            return Err(IdentityError::Full);
        }
        self.identities.push(add.0);
        Ok(())
    }

    #[command(2, frees_space)]
    fn unlink_identity(&mut self, unlink: UnlinkIdentity, cx: &mut Context) {
        for gone in self.identities.extract_if(.., |it| it.identity == unlink.identity) {
            cx.send(&gone.identity, &ReleaseIdentity(cx.key().0));
        }
    }

    #[command(6, frees_space)]
    fn unlink_spare_identity(
        &mut self,
        unlink: UnlinkSpareIdentity,
        cx: &mut Context,
    ) -> Result<(), PasswordlessError> {
        if matches!(&self.identities[..], [only] if only.identity == unlink.0.identity) {
            return Err(PasswordlessError::Last);
        }
        let Ok(()) = self.handle(unlink.0, cx);
        Ok(())
    }

    /// Unlinks all identities of an account.
    #[command(3, frees_space)]
    fn unlink_all_identities(&mut self, cx: &mut Context) {
        if cx.get::<Generated>(&()).is_some() {
            cx.remove::<Generated>(&());
        }
        for gone in self.identities.drain(..) {
            cx.send(&gone.identity, &ReleaseIdentity(cx.key().0));
        }
    }

    #[command(4, frees_space)]
    fn note_generated_password(
        &mut self,
        note: NoteGeneratedPassword,
        cx: &mut Context,
    ) -> PasswordHash {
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
        note.0
    }

    #[command(7, frees_space)]
    fn set_temporary_password(
        &mut self,
        set: SetTemporaryPassword,
        cx: &mut Context,
    ) -> Result<(), Never> {
        self.handle(NoteGeneratedPassword(set.0.to.clone()), cx)?;
        let user = cx.key().0;
        cx.send(&user, &set.0);
        Ok(())
    }

    /// Ends a temporary password. The entity sends this to itself.
    #[command(5, frees_space)]
    fn expire_generated_password(&mut self, cx: &mut Context, password_hash: PasswordHash) {
        if let Some(to) =
            cx.get::<Generated>(&()).and_then(|it| it.password_hashes.into_iter().next())
        {
            let user = cx.key().0;
            cx.send(&user, &ReplacePasswordHash { from: password_hash, to });
        }
    }

    /// Asks for the generated passwords of an account.
    #[query(2)]
    fn read_generated_passwords(&self, cx: &Context) -> GeneratedPasswords {
        cx.get::<Generated>(&()).unwrap_or_default()
    }

    /// Asks for the identities that log in to the caller's account.
    #[query(1, json)]
    fn list_identities(&self) -> Self {
        self.clone()
    }
}
