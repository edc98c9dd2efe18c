//! Removal of a deleted account from a conversation, with its messages and reactions.

use std::time::Duration;

use entity::{Handle, Never};

use crate::chat::api::{EraseUser, Seq};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::details::store_details;
use crate::chat::suspension::forget_suspension;
use crate::chat::tables::{Bans, ClientIds, Details, FormerMembers, Reactions};
use crate::chat::take_down::with_content;

/// Pause between two removals: each is told to all members.
const REMOVAL_PAUSE: Duration = Duration::from_millis(20);

impl Handle<EraseUser> for Conversation {
    fn handle(&mut self, erase: EraseUser, cx: &mut Cx<'_>) -> Result<(), Never> {
        let user = erase.user;
        if self.pair.contains(&user) {
            store_details(|it| it.custom = None, cx);
        }
        if cx.get::<Details>(&()).and_then(|it| it.picture).is_some_and(|it| it.owner == user) {
            store_details(|it| it.picture = None, cx);
        }
        self.pair.retain(|it| *it != user);
        self.remove(user, cx);
        cx.remove::<Bans>(&user);
        if cx.get::<FormerMembers>(&user).is_some() {
            cx.remove::<FormerMembers>(&user);
        }
        forget_suspension(user, cx);

        let written = cx.scan::<ClientIds>(&(user, String::new()), 1).pop();
        let reacted = cx.scan::<Reactions>(&(user, Seq(0)), 1).pop();
        let message = |seq, cx: &Cx<'_>| with_content(seq, cx).expect("messages keep their place");
        if let Some((name, seq)) = written.filter(|(key, _)| key.0 == user) {
            cx.remove::<ClientIds>(&name);
            self.delete(&message(seq, cx), cx);
        } else if let Some(((_, seq), mut emojis)) = reacted.filter(|(key, _)| key.0 == user) {
            let emoji = emojis.0.pop().expect("a row goes with its last reaction");
            self.remove_reaction(user, message(seq, cx), emoji, cx);
        } else {
            return Ok(());
        }
        cx.wake_at(cx.now() + REMOVAL_PAUSE, &erase);
        Ok(())
    }
}
