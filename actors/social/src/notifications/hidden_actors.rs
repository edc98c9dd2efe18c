//! Inbox entity: users whom its owner is not to see, because of a block or a mute.

use base::accounts::api::UserId;
use entity::{Context, Handle, Never, Table, data};

use crate::notifications::api::{Amend, DispatcherId, ITEMS_MAX};
use crate::notifications::copies::amend_unlisted;
use crate::notifications::inbox::{Inbox, Items};

/// Tells that the user is not to see another one: what they have done leaves the inbox, and nothing new comes.
#[data]
pub struct HideActor {
    /// Whom.
    pub user: UserId,
}

/// Tells that the user is to see another one again. What has left the inbox does not come back.
#[data]
pub struct ShowActor {
    /// Whom.
    pub user: UserId,
}

/// Users whose notices are not taken.
pub enum HiddenActors {}

impl Table for HiddenActors {
    const NAME: &'static str = "hidden_actors";
    const TAG: u8 = 6;
    type Key = UserId;
    type Row = ();
}

impl Handle<HideActor> for Inbox {
    fn handle(&mut self, hide: HideActor, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<HiddenActors>(&hide.user, &());
        amend_unlisted(cx, |it| it.item.clone().without_actor(hide.user));
        let items = cx.scan_all::<Items>(ITEMS_MAX).into_iter();
        for (place, item) in items.filter(|(_, item)| item.names(hide.user)) {
            let left = item.clone().without_actor(hide.user);
            let line = self.leave(place, &item, left, cx);
            let amend = Amend { notification: item.notification, line };
            cx.send(&DispatcherId(cx.key().0), &amend);
        }
        Ok(())
    }
}

impl Handle<ShowActor> for Inbox {
    fn handle(&mut self, show: ShowActor, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.remove::<HiddenActors>(&show.user);
        Ok(())
    }
}

/// Whether the owner of the inbox is not to see a user.
pub(super) fn is_hidden(user: UserId, cx: &Context<'_, Inbox>) -> bool {
    cx.get::<HiddenActors>(&user).is_some()
}
