//! Migration of accounts that were locked before locks had an event.

use entity::{Context, Handle, Never, data};

use crate::accounts::account::lock_changed;
use crate::accounts::{Account, Names};

/// Publishes the lock of the account, if it has one.
#[data(release = 5)]
pub struct AnnounceLock {}

impl Handle<AnnounceLock> for Account {
    fn handle(&mut self, _: AnnounceLock, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if cx.get::<Names>(&()).is_some_and(|it| it.is_locked) {
            lock_changed(true, cx);
        }
        Ok(())
    }
}
