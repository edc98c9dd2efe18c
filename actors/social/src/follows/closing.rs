//! Follower entity: removal of all follows and requests of a deleted account.

use base::closing::go_on;
use base::suspension::forget_suspension;
use entity::{Context, Handle, Never};

use crate::follows::api::{RejectRequest, Unfollow, UnfollowAll};
use crate::follows::{Follower, Follows, Rejecters, Requested, Requests};

/// Most follows, and most requests of each kind, removed by one command: each is told to several entities.
const REMOVAL_PAGE: usize = 100;

impl Handle<UnfollowAll> for Follower {
    fn handle(&mut self, all: UnfollowAll, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let follows = cx.scan_all::<Follows>(REMOVAL_PAGE).into_iter().map(|(user, _)| user);
        let requested = cx.scan_all::<Requested>(REMOVAL_PAGE).into_iter().map(|(user, _)| user);
        let followed: Vec<_> = follows.chain(requested).collect();
        let requests = cx.scan_all::<Requests>(REMOVAL_PAGE);
        for user in &followed {
            self.handle(Unfollow { user: *user }, cx)?;
        }
        for (user, _) in &requests {
            self.handle(RejectRequest { user: *user }, cx)?;
        }
        let rejecters = cx.scan_all::<Rejecters>(REMOVAL_PAGE);
        for (user, ()) in &rejecters {
            cx.remove::<Rejecters>(user);
        }

        forget_suspension(cx);
        let had_some = !followed.is_empty() || !requests.is_empty() || !rejecters.is_empty();
        go_on(had_some, all.is_last, |is_last| UnfollowAll { is_last }, cx);
        Ok(())
    }
}
