//! Follower entity: the users that one user follows, requests to follow, and the live channel of the follows.
//!
//! Both sides know a request by its id. So an answer to a request that was taken back changes nothing, even if there is
//! another one by then. During a suspension follows stay, but are counted on neither side.

use base::accounts::api::{AllUsers, UserId};
use base::closing::go_on;
use base::page::PageLimit;
use base::suspension::{
    Marked, MarkedCount, Suspension, SuspensionMark, SuspensionSweep, forget_suspension,
    marked_count, unmark,
};
use entity::builtin::prelude::*;

use crate::notifications::api::{DispatcherId, InboxId, NoteFollows, Notice, Notify, mark_actor};
use crate::posts::api::{AuthorId, MarkFollower};

/// Names a user as a follower. Lives where the user's account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct FollowerId(pub UserId);

entity::key! { FollowerId(UserId) }

event! {
    UserFollowed "follows.followed"
    UserUnfollowed "follows.unfollowed"
}

/// A user began to follow another one.
#[data(json)]
pub struct UserFollowed {
    /// Who follows.
    pub follower: UserId,
    /// The user who is followed.
    pub user: UserId,
}

/// A user ceased to follow another one.
#[data(json)]
pub struct UserUnfollowed {
    /// Who followed.
    pub follower: UserId,
    /// The user who was followed.
    pub user: UserId,
}

/// Most users that one user follows. Bounds the authors that a feed tracks.
pub const FOLLOWING_MAX: u32 = 10_000;

/// Most requests of one user that wait for an answer. It bounds the count that each new request needs.
pub const REQUESTED_MAX: u32 = 500;

/// Most changes that are kept for clients that reconnect. Clients that missed more read the list.
pub const CHANGES_MAX: u64 = 256;

/// Most follows, and most requests of each kind, removed by one command: each removal sends several messages.
const REMOVAL_PAGE: usize = 100;

/// Most follows in one message.
const FOLLOWS_PER_MESSAGE: usize = 500;

/// Most requests answered by one command. Each answer sends a message to the requester and one to the inbox.
const ACCEPTED_MAX: usize = 100;

/// The follow and the follow requests between two users.
#[data]
#[derive(Copy)]
pub struct FollowRelation {
    /// Whether the user follows the other one.
    pub is_following: bool,
    /// Whether the user has requested to follow the other one.
    pub is_requested: bool,
    /// Whether the other one has requested to follow the user.
    pub has_requested: bool,
}

/// Some of the users that a user follows.
#[data]
pub struct FollowingPage {
    /// In the order of their ids, at most as many as wanted.
    pub users: Vec<FollowedUser>,
    /// The cursor of the next page.
    pub next: Option<UserId>,
}

/// A user who is followed.
#[data(json)]
pub struct FollowedUser {
    /// Who.
    pub user: UserId,
    /// Since when.
    pub since: Time,
}

#[data]
pub struct FollowerCounts {
    /// At most [`FOLLOWING_MAX`].
    pub following: u32,
}

refusals! {
    /// Why a user is not followed.
    pub FollowError {
        Oneself => 422 "follow_self" "You cannot follow yourself; follow another user.",
        Full => 409 "following_full" "You can follow at most {FOLLOWING_MAX} users; unfollow some first.",
        Blocked => 403 "user_blocked" "One of you blocks the other: neither can follow the other.",
        Requested => 409 "follow_requests_full" "{REQUESTED_MAX} of your requests are not answered yet; take some back first.",
    }

    /// Why a request to follow is not accepted.
    pub UnknownRequestError {
        Unknown => 404 "follow_request_unknown" "There is no such request; it may have been taken back.",
    }
}

/// A user as a follower of others.
#[data(json)]
#[derive(Default)]
pub struct Follower {
    following_count: u32,
}

tables! {
    /// Users whom this user follows.
    1: pub Follows "follows": UserId => FollowedSince;
    /// Blocks by the user and of the user: who blocks, and whom.
    ///
    /// The follower knows them itself, so that a follow that comes at the same moment as a block does not outlive it.
    5: pub FollowBlocks "blocks": (UserId, UserId) => ();
    /// The users who have turned the user away, and have accepted no request since.
    6: pub Rejecters "rejecters": UserId => ();
    /// Outgoing follow requests, by the requested user.
    3: pub Requested "requested": UserId => Id;
    /// Incoming follow requests, by the requesting user.
    4: pub Requests "requests": UserId => Id;
}

streams! {
    /// Stream of recent changes.
    2: pub Changes "changes": [FollowsEvent; CHANGES_MAX];
}

/// Since when a user is followed.
#[data(json)]
pub struct FollowedSince {
    /// When it began.
    pub time: Time,
}

#[actor(
    "follows.follower", key = FollowerId, id = 10, tables(Follows, Requested, Requests,
    FollowBlocks, Rejecters, Suspension, Marked, MarkedCount), streams(Changes),
    inspection = Restricted
)]
impl Follower {
    /// Begins to follow a user: their posts come into the feed. A repeat changes nothing.
    #[command(1, json)]
    fn follow(
        &mut self,
        cx: &mut Context,
        /// Whom.
        user: UserId,
    ) -> Result<(), FollowError> {
        if cx.get::<Follows>(&user).is_some() {
            return Ok(());
        }
        self.check(user, cx)?;

        take_back(user, cx);
        self.begin(user, cx);
        Ok(())
    }

    /// Ceases to follow a user: their posts leave the feed. Takes back a request to follow them. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn unfollow(
        &mut self,
        cx: &mut Context,
        /// Whom.
        user: UserId,
    ) {
        let follower = cx.key().0;
        let is_removed = *cx.caller() == Caller::Account(user.0)
            && (cx.get::<Follows>(&user).is_some() || cx.get::<Requested>(&user).is_some());
        if is_removed {
            cx.put::<Rejecters>(&user, &());
        }
        take_back(user, cx);
        if cx.get::<Follows>(&user).is_none() {
            return;
        }

        self.following_count -= 1;
        cx.remove::<Follows>(&user);
        unmark(user, cx);
        cx.append::<Changes>(&FollowsEvent::Unfollowed { user });

        cx.publish(&UserUnfollowed { follower, user });
    }

    /// Asks whom the user follows, in the order of their ids.
    #[query(1, json)]
    fn following(
        &self,
        cx: &Context,
        /// Begins behind this user, with the first one when not given.
        after: Option<UserId>,
        /// Most users wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> FollowingPage {
        let page = cx.page::<Follows>(after.as_ref(), limit.items());
        let Page { items, next } = page.map(|(user, it)| FollowedUser { user, since: it.time });
        FollowingPage { users: items, next }
    }

    /// Asks for the ids of all whom the user follows: at most [`FOLLOWING_MAX`].
    #[query(5, json)]
    fn all_followed(&self, cx: &Context) -> AllUsers {
        AllUsers::in_table::<Follows, _>(FOLLOWING_MAX, cx)
    }

    /// Asks whether the user follows another one, or one of the two has asked to.
    #[query(4, json)]
    fn find_relation(
        &self,
        cx: &Context,
        /// The other one.
        user: UserId,
    ) -> FollowRelation {
        FollowRelation {
            is_following: cx.get::<Follows>(&user).is_some(),
            is_requested: cx.get::<Requested>(&user).is_some(),
            has_requested: cx.get::<Requests>(&user).is_some(),
        }
    }

    /// Asks how many users the user follows.
    #[query(2, json)]
    fn counts(&self, cx: &Context) -> FollowerCounts {
        FollowerCounts { following: self.following_count - marked_count(cx) }
    }

    /// Tells both sides of a block: neither follows the other any more, or can begin to.
    #[command(11, frees_space, json)]
    #[derive(Copy)]
    #[expect(clippy::similar_names, reason = "they are stored field names")]
    fn note_block(
        &mut self,
        cx: &mut Context,
        /// Who blocks.
        blocker: UserId,
        /// Whom.
        blocked: UserId,
    ) {
        cx.put::<FollowBlocks>(&(blocker, blocked), &());
        let user = if blocker == cx.key().0 { blocked } else { blocker };
        self.reject_request(cx, user);
        self.unfollow(cx, user);
    }

    /// Tells both sides that a block is taken back.
    #[command(12, frees_space, json)]
    #[derive(Copy)]
    #[expect(clippy::similar_names, reason = "they are stored field names")]
    fn note_unblock(
        &mut self,
        cx: &mut Context,
        /// Who had blocked.
        blocker: UserId,
        /// Whom.
        blocked: UserId,
    ) {
        cx.remove::<FollowBlocks>(&(blocker, blocked));
    }

    /// Ceases to follow all users, page by page, because the account was deleted.
    #[command(3, frees_space, json)]
    fn unfollow_all(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were in flight during the first.
        is_last: bool,
    ) {
        let follows = cx.scan_all::<Follows>(REMOVAL_PAGE).into_iter().map(|(user, _)| user);
        let requested = cx.scan_all::<Requested>(REMOVAL_PAGE).into_iter().map(|(user, _)| user);
        let followed: Vec<_> = follows.chain(requested).collect();
        let requests = cx.scan_all::<Requests>(REMOVAL_PAGE);
        for user in &followed {
            self.unfollow(cx, *user);
        }
        for (user, _) in &requests {
            self.reject_request(cx, *user);
        }
        let rejecters = cx.scan_all::<Rejecters>(REMOVAL_PAGE);
        for (user, ()) in &rejecters {
            cx.remove::<Rejecters>(user);
        }

        forget_suspension(cx);
        let had_some = !followed.is_empty() || !requests.is_empty() || !rejecters.is_empty();
        go_on(had_some, is_last, |is_last| UnfollowAll { is_last }, cx);
    }

    /// Tells the dispatcher of the user's notifications whom the user follows, page by page.
    #[command(13, json)]
    #[derive(Copy)]
    fn copy_follows(
        &mut self,
        cx: &mut Context,
        /// Begins behind this user, with the first one when not given.
        after: Option<UserId>,
    ) {
        let Page { items: rows, next: after } =
            cx.page::<Follows>(after.as_ref(), FOLLOWS_PER_MESSAGE);
        if !rows.is_empty() {
            let users = rows.into_iter().map(|(user, _)| user).collect();
            cx.send(&DispatcherId(cx.key().0), &NoteFollows { users, is_followed: true });
        }
        if after.is_some() {
            cx.wake_at(cx.now(), &CopyFollows { after });
        }
    }

    /// Asks which of some users have removed the user as a follower, or have rejected a request.
    #[query(6, json)]
    fn find_rejecters(
        &self,
        cx: &Context,
        /// At most 1,000.
        users: Vec<UserId>,
    ) -> AllUsers {
        let users = users.into_iter().filter(|it| cx.get::<Rejecters>(it).is_some());
        AllUsers { users: users.collect() }
    }

    /// Asks a user who decides who follows. The follow begins when they accept. A repeat changes nothing.
    #[command(4, json)]
    fn request_follow(
        &mut self,
        cx: &mut Context,
        /// Whom.
        user: UserId,
    ) -> Result<(), FollowError> {
        let follower = cx.key().0;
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

    /// Tells a user that another one asks to follow them.
    #[command(5, json)]
    fn note_request(
        &mut self,
        cx: &mut Context,
        /// Who asks.
        follower: UserId,
        /// Which request. Later ones have larger ids.
        request: Id,
    ) {
        // The request was sent before the other side knew of the block.
        if is_blocked(follower, cx) {
            close(follower, request, FollowDecision::Rejected, cx);
            return;
        }

        cx.put::<Requests>(&follower, &request);
        cx.send(&InboxId(cx.key().0), &Notify { notice: requested(follower) });
    }

    /// Tells a user that a request to follow them was taken back. Changes nothing if there is another one since.
    #[command(6, frees_space, json)]
    fn forget_request(
        &mut self,
        cx: &mut Context,
        /// Who had asked.
        follower: UserId,
        /// Which request.
        request: Id,
    ) {
        if cx.get::<Requests>(&follower) == Some(request) {
            remove(follower, cx);
        }
    }

    /// Accepts a request: the user who has asked follows from now on.
    #[command(7, json)]
    fn accept_request(
        &mut self,
        cx: &mut Context,
        /// Who has asked.
        user: UserId,
    ) -> Result<(), UnknownRequestError> {
        let request = cx.get::<Requests>(&user).ok_or(UnknownRequestError::Unknown)?;
        close(user, request, FollowDecision::Accepted, cx);
        Ok(())
    }

    /// Rejects a request. The user who has asked is not told, and may ask again. A repeat changes nothing.
    #[command(8, frees_space, json)]
    fn reject_request(
        &mut self,
        cx: &mut Context,
        /// Who has asked.
        user: UserId,
    ) {
        if let Some(request) = cx.get::<Requests>(&user) {
            close(user, request, FollowDecision::Rejected, cx);
        }
    }

    /// Accepts all requests, page by page, because the user lets everybody follow now.
    #[command(10, json)]
    fn accept_all(&mut self, cx: &mut Context) {
        let requests = cx.scan_all::<Requests>(ACCEPTED_MAX);
        for (follower, request) in &requests {
            close(*follower, *request, FollowDecision::Accepted, cx);
        }
        if requests.len() == ACCEPTED_MAX {
            cx.wake_at(cx.now(), &AcceptAll {});
        }
    }

    /// Tells a user what became of a request. Changes nothing if it was taken back.
    #[command(9, frees_space, json)]
    fn close_request(
        &mut self,
        cx: &mut Context,
        /// Who was asked.
        user: UserId,
        /// Which request.
        request: Id,
        /// Whether the user follows from now on.
        is_accepted: bool,
    ) {
        if cx.get::<Requested>(&user) != Some(request) {
            return;
        }

        cx.remove::<Requested>(&user);
        if is_accepted {
            if cx.get::<Rejecters>(&user).is_some() {
                cx.remove::<Rejecters>(&user);
            }
            self.begin(user, cx);
            let notice = accepted(user, cx.now());
            cx.send(&InboxId(cx.key().0), &Notify { notice });
        } else {
            cx.put::<Rejecters>(&user, &());
        }
    }

    /// Asks who asks to follow the user, in the order of their ids.
    #[query(3, json)]
    fn list_requests(
        &self,
        cx: &Context,
        /// Begins behind this user, with the first one when not given.
        after: Option<UserId>,
        /// Most users wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> Page<FollowedUser, UserId> {
        let page = cx.page::<Requests>(after.as_ref(), limit.items());
        page.map(|(user, request)| FollowedUser { user, since: request.time() })
    }

    /// Tells the followed users of a suspension of this one, or of its end.
    #[command(14, json)]
    fn sweep_follows(
        &mut self,
        cx: &mut Context,
        /// The progress of the sweep.
        sweep: SuspensionSweep,
    ) {
        let next = |sweep| SweepFollows { sweep };
        let rows = sweep.page::<Follows, _, _>(UserId, |it| it.0, next, cx);
        let mark = sweep.mark(cx.key().0);
        cx.send_many(rows.into_iter().map(|it| AuthorId(it.0)), &MarkFollower { mark });
        if sweep.before.is_none() {
            for (user, _) in cx.scan_all::<Requested>(REQUESTED_MAX as usize) {
                mark_actor(user, requested(mark.user), mark.is_suspended, cx);
            }
        }
    }

    /// Leaves a followed user out of the count, or counts them again.
    #[command(15, json)]
    fn mark_followed(
        &mut self,
        cx: &mut Context,
        /// The followed user, and whether they are suspended.
        mark: SuspensionMark,
    ) {
        let SuspensionMark { user, is_suspended } = mark;
        if let Some(since) = cx.get::<Follows>(&user)
            && mark.store(cx)
        {
            mark_actor(cx.key().0, accepted(user, since.time), is_suspended, cx);
        }
    }
}

impl Follower {
    /// Whether the user may follow another one, or request to.
    fn check(&self, user: UserId, cx: &Context<'_, Self>) -> Result<(), FollowError> {
        if cx.key().0 == user {
            return Err(FollowError::Oneself);
        }
        if is_blocked(user, cx) && !probe::mutant!(BlockForgotten) {
            return Err(FollowError::Blocked);
        }
        // Requests that wait have a place already: so there is always room for one that is accepted.
        let is_nearly_full = self.following_count + REQUESTED_MAX >= FOLLOWING_MAX;
        if is_nearly_full && self.following_count + waiting(cx) >= FOLLOWING_MAX {
            return Err(FollowError::Full);
        }
        Ok(())
    }

    /// Begins to follow a user who is not followed yet.
    fn begin(&mut self, user: UserId, cx: &mut Context<'_, Self>) {
        self.following_count += 1;
        cx.put::<Follows>(&user, &FollowedSince { time: cx.now() });
        cx.append::<Changes>(&FollowsEvent::Followed { user });
        cx.publish(&UserFollowed { follower: cx.key().0, user });
    }
}

/// Whether there is a block between the user and another one.
fn is_blocked(user: UserId, cx: &Context<'_, Follower>) -> bool {
    let follower = cx.key().0;
    let pairs = [(follower, user), (user, follower)];
    pairs.iter().any(|it| cx.get::<FollowBlocks>(it).is_some())
}

/// The notice of a follow request. All requests share one line, and repeated requests of one user notify once.
fn requested(follower: UserId) -> Notice {
    let (group, actor) = ("follow_requests".to_owned(), Some(follower));
    let link = Some("/people/requests".to_owned());
    Notice { group, actor, link, ..Notice::new("follow_request", follower.to_string()) }
}

/// Another user has let this one follow, `since` a time.
fn accepted(user: UserId, since: Time) -> Notice {
    let (group, key) = ("follows_accepted".to_owned(), format!("{user} {since}"));
    Notice { group, actor: Some(user), ..Notice::new("follow_accepted", key) }
}

/// A user's answer to a follow request.
#[derive(Clone, Copy, Eq, PartialEq)]
enum FollowDecision {
    Accepted,
    Rejected,
}

/// Answers a request.
fn close(follower: UserId, request: Id, verdict: FollowDecision, cx: &mut Context<'_, Follower>) {
    remove(follower, cx);
    let (user, is_accepted) = (cx.key().0, verdict == FollowDecision::Accepted);
    cx.send(&FollowerId(follower), &CloseRequest { user, request, is_accepted });
}

/// Withdraws the user's follow request to another one, if there is any.
fn take_back(user: UserId, cx: &mut Context<'_, Follower>) {
    let Some(request) = cx.get::<Requested>(&user) else { return };
    cx.remove::<Requested>(&user);
    cx.send(&FollowerId(user), &ForgetRequest { follower: cx.key().0, request });
}

/// How many requests of the user wait for an answer.
fn waiting(cx: &Context<'_, Follower>) -> u32 {
    let requested = cx.scan_all::<Requested>(REQUESTED_MAX as usize);
    u32::try_from(requested.len()).expect("not above the limit")
}

fn remove(follower: UserId, cx: &mut Context<'_, Follower>) {
    cx.remove::<Requests>(&follower);
    let withdraw = requested(follower).withdrawn();
    cx.send(&InboxId(cx.key().0), &withdraw);
}

/// The channel `follows:USER`.
#[derive(Debug)]
pub enum FollowsChannel {}

/// A change of the users that a user follows.
#[data(json)]
#[derive(Copy)]
pub enum FollowsEvent {
    /// A user is followed from now on.
    Followed {
        /// Who.
        user: UserId,
    },
    /// A user is followed no more.
    Unfollowed {
        /// Who.
        user: UserId,
    },
}

impl Channel for FollowsChannel {
    const NAME: &'static str = "follows";
    const KEY: &'static str = "user";
    const ABOUT: &'static str =
        "Whom the user begins and ceases to follow, on whatever device it happens.";
    const AUDIENCE: Audience = Audience::Owner;
    const VIEW: View = View::Shared;
    type Kind = Follower;
    type Stream = Changes;
    type Shown = FollowsEvent;

    async fn show(
        items: &[FollowsEvent],
        _: &RequestContext,
    ) -> Result<Vec<FollowsEvent>, Problem> {
        Ok(items.to_vec())
    }
}
