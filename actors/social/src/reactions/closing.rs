//! Reactor entity: removal of all reactions of a deleted account.

use base::closing::go_on;
use base::suspension::forget_suspension;
use entity::{Context, Handle, Never};

use crate::reactions::api::{Unreact, UnreactAll};
use crate::reactions::{GivenLatest, Reactor};

/// Most reactions taken back by one command: each is told to its post.
const PAGE: usize = 100;

impl Handle<UnreactAll> for Reactor {
    fn handle(&mut self, all: UnreactAll, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let given = cx.scan_all::<GivenLatest>(PAGE);
        for ((reaction, _), of) in &given {
            let unreact = Unreact { user: of.author, post: of.post, reaction: *reaction };
            self.handle(unreact, cx)?;
        }

        forget_suspension(cx);
        go_on(!given.is_empty(), all.is_last, |is_last| UnreactAll { is_last }, cx);
        Ok(())
    }
}
