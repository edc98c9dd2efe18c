//! Account entity: the rejection of a pending account.

use entity::{Context, Handle, Never, data};

use crate::accounts::Account;
use crate::accounts::api::{Close, ReleaseHandle, Standing};
use crate::accounts::standing::standing;

/// Deletes a pending account, and frees its handle at once: it was never shown. Changes nothing for other accounts.
#[data]
pub struct RejectAccount {}

impl Handle<RejectAccount> for Account {
    fn handle(&mut self, _: RejectAccount, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if standing(cx) == Standing::Pending {
            self.close_and_free_handle(cx);
        }
        Ok(())
    }
}

impl Account {
    /// Deletes the account if it is active, without keeping its handle.
    pub(super) fn close_and_free_handle(&mut self, cx: &mut Context<'_, Self>) {
        if let Self::Active { handle, password_hash, .. } = self.clone() {
            // It comes before the message of `Close`, which would keep the handle for the account.
            cx.send(&handle, &ReleaseHandle { account: cx.key(), until: cx.now() });
            self.handle(Close { password_hash }, cx).expect("it is the account's own hash");
        }
    }
}
