//! Migration of accounts that were locked before locks had an event.

use entity::builtin::prelude::*;

use crate::accounts::account::{Account, lock_changed};
use crate::accounts::profile::Names;

#[handlers(migration)]
impl Account {
    /// Publishes the lock of the account, if it has one.
    #[command(50)]
    #[data(release = 5)]
    fn announce_lock(&mut self, cx: &mut Context) {
        if cx.get::<Names>(&()).is_some_and(|it| it.is_locked) {
            lock_changed(true, cx);
        }
    }
}
