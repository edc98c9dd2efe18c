//! Requests to follow users who decide who follows them.
//!
//! Both sides know a request by its id. So an answer to a request that was taken back changes nothing, even if there is
//! another one by then.

use base::accounts::api::UserId;
use base::page::page;
use entity::{Answer, Context, Handle, Id, Never, Table};

use crate::follows::api::{
    AcceptAll, AcceptRequest, CloseRequest, FollowError, Followed, FollowerId, ForgetRequest,
    ListRequests, NoteRequest, REQUESTED_MAX, RejectRequest, RequestFollow, RequestsPage,
    UnknownRequestError,
};
use crate::follows::blocks::is_blocked;
use crate::follows::follower::{Follower, Follows};
use crate::follows::notices;
use crate::follows::rejections::{Rejecters, note_rejection};
use crate::notifications::api::{InboxId, Notify};

/// Most requests answered by one command. Each is told to its user and to the inbox.
pub(super) const PAGE: usize = 100;

/// Outgoing follow requests, by the requested user.
pub enum Requested {}

impl Table for Requested {
    const NAME: &'static str = "requested";
    const TAG: u8 = 3;
    type Key = UserId;
    type Row = Id;
}

/// Incoming follow requests, by the requesting user.
pub enum Requests {}

impl Table for Requests {
    const NAME: &'static str = "requests";
    const TAG: u8 = 4;
    type Key = UserId;
    type Row = Id;
}

impl Handle<RequestFollow> for Follower {
    fn handle(
        &mut self,
        ask: RequestFollow,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), FollowError> {
        let (follower, user) = (cx.key().0, ask.user);
        if cx.get::<Follows>(&user).is_some() || cx.get::<Requested>(&user).is_some() {
            return Ok(());
        }
        self.check(user, cx)?;
        if waiting(cx) == REQUESTED_MAX {
            return Err(FollowError::Requested);
        }

        let request = cx.id();
        cx.put::<Requested>(&user, &request);
        cx.send(&FollowerId(user), &NoteRequest { follower, request });
        Ok(())
    }
}

impl Handle<NoteRequest> for Follower {
    fn handle(&mut self, note: NoteRequest, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let NoteRequest { follower, request } = note;
        // It was sent before the other side knew of the block.
        if is_blocked(follower, cx) {
            close(follower, request, FollowDecision::Rejected, cx);
            return Ok(());
        }

        cx.put::<Requests>(&follower, &request);
        cx.send(&InboxId(cx.key().0), &Notify { notice: notices::requested(follower) });
        Ok(())
    }
}

impl Handle<ForgetRequest> for Follower {
    fn handle(&mut self, forget: ForgetRequest, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let ForgetRequest { follower, request } = forget;
        if cx.get::<Requests>(&follower) == Some(request) {
            remove(follower, cx);
        }
        Ok(())
    }
}

impl Handle<AcceptRequest> for Follower {
    fn handle(
        &mut self,
        accept: AcceptRequest,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), UnknownRequestError> {
        let request = cx.get::<Requests>(&accept.user).ok_or(UnknownRequestError::Unknown)?;
        close(accept.user, request, FollowDecision::Accepted, cx);
        Ok(())
    }
}

impl Handle<RejectRequest> for Follower {
    fn handle(&mut self, reject: RejectRequest, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if let Some(request) = cx.get::<Requests>(&reject.user) {
            close(reject.user, request, FollowDecision::Rejected, cx);
        }
        Ok(())
    }
}

impl Handle<AcceptAll> for Follower {
    fn handle(&mut self, all: AcceptAll, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let requests = cx.scan_all::<Requests>(PAGE);
        for (follower, request) in &requests {
            close(*follower, *request, FollowDecision::Accepted, cx);
        }
        if requests.len() == PAGE {
            cx.wake_at(cx.now(), &all);
        }
        Ok(())
    }
}

impl Handle<CloseRequest> for Follower {
    fn handle(&mut self, closed: CloseRequest, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let CloseRequest { user, request, is_accepted } = closed;
        if cx.get::<Requested>(&user) != Some(request) {
            return Ok(());
        }

        cx.remove::<Requested>(&user);
        if is_accepted {
            if cx.get::<Rejecters>(&user).is_some() {
                cx.remove::<Rejecters>(&user);
            }
            self.begin(user, cx);
            let notice = notices::accepted(user, cx.now());
            cx.send(&InboxId(cx.key().0), &Notify { notice });
        } else {
            note_rejection(user, cx);
        }
        Ok(())
    }
}

impl Answer<ListRequests> for Follower {
    fn answer(&self, list: ListRequests, view: &Context<'_, Self>) -> Result<RequestsPage, Never> {
        let from = list.after.map_or(UserId::MIN, UserId::next);
        let items_max = list.limit.items();
        let (rows, next) = page(view.scan::<Requests>(&from, items_max + 1), items_max);
        let users = rows.into_iter().map(|(user, it)| Followed { user, since: it.time() });
        Ok(RequestsPage { users: users.collect(), next })
    }
}

/// A user's answer to a follow request.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum FollowDecision {
    /// The other one follows.
    Accepted,
    /// The other one does not.
    Rejected,
}

/// Answers a request.
pub(super) fn close(
    follower: UserId,
    request: Id,
    verdict: FollowDecision,
    cx: &mut Context<'_, Follower>,
) {
    remove(follower, cx);
    let (user, is_accepted) = (cx.key().0, verdict == FollowDecision::Accepted);
    cx.send(&FollowerId(follower), &CloseRequest { user, request, is_accepted });
}

/// Takes back what the user has asked of another one, if there is anything.
pub(super) fn take_back(user: UserId, cx: &mut Context<'_, Follower>) {
    let Some(request) = cx.get::<Requested>(&user) else { return };
    cx.remove::<Requested>(&user);
    cx.send(&FollowerId(user), &ForgetRequest { follower: cx.key().0, request });
}

/// How many requests of the user wait for an answer.
pub(super) fn waiting(cx: &Context<'_, Follower>) -> u32 {
    let requested = cx.scan_all::<Requested>(REQUESTED_MAX as usize);
    u32::try_from(requested.len()).expect("not above the limit")
}

fn remove(follower: UserId, cx: &mut Context<'_, Follower>) {
    cx.remove::<Requests>(&follower);
    let withdraw = notices::requested(follower).withdrawn();
    cx.send(&InboxId(cx.key().0), &withdraw);
}
