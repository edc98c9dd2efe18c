//! Follower entity: the users that one user follows, and requests to follow.

use base::accounts::api::{AllUsers, UserId};
use base::closing::go_on;
use base::page::page;
use base::suspension::{
    Mark, Marked, MarkedCount, Suspension, Sweep, forget_suspension, marked_count, unmark,
};
use entity::channel::{Audience, View};
use entity::registry::{Items, Rows};
use entity::{
    Answer, Caller, Channel, Context, Entity, Handle, Id, Never, Operating, Stop, Stream, Table,
    Time, data,
};

use crate::follows::api::{
    AcceptAll, AcceptRequest, AllFollowed, CHANGES_MAX, CloseRequest, CopyFollows, Counts,
    FOLLOWING_MAX, FindRejecters, FindRelation, Follow, FollowError, Followed, FollowerCounts,
    FollowerId, Followers, Following, FollowingPage, ForgetRequest, ListRequests, NoteBlock,
    NoteRequest, NoteUnblock, REQUESTED_MAX, RejectRequest, Relation, RequestFollow, RequestsPage,
    Unfollow, UnfollowAll, UnknownRequestError, UserFollowed, UserUnfollowed,
};
use crate::notifications::api::{DispatcherId, InboxId, NoteFollows, Notice, Notify, mark_actor};
use crate::posts::api::{AuthorId, MarkFollower};

/// A user as a follower of others.
#[data]
#[derive(Default)]
pub struct Follower {
    following_count: u32,
}

impl Entity for Follower {
    const INSPECTION: entity::Inspection = entity::Inspection::Restricted;
    type Kind = Followers;
    type Tables = (
        Rows<Follows>,
        Items<Changes>,
        Rows<Requested>,
        Rows<Requests>,
        Rows<FollowBlocks>,
        Rows<Rejecters>,
        Rows<Suspension>,
        Rows<Marked>,
        Rows<MarkedCount>,
    );
}

/// Users whom this user follows.
pub enum Follows {}

impl Table for Follows {
    const NAME: &'static str = "follows";
    const TAG: u8 = 1;
    type Key = UserId;
    type Row = Since;
}

/// Stream of recent changes.
pub enum Changes {}

impl Stream for Changes {
    const NAME: &'static str = "changes";
    const TAG: u8 = 2;
    const ITEMS_MAX: u64 = CHANGES_MAX;
    type Item = FollowsEvent;
}

/// Since when a user is followed.
#[data]
pub struct Since {
    /// When it began.
    pub time: Time,
}

impl Handle<Follow> for Follower {
    fn handle(&mut self, follow: Follow, cx: &mut Context<'_, Self>) -> Result<(), FollowError> {
        let user = follow.user;
        if cx.get::<Follows>(&user).is_some() {
            return Ok(());
        }
        self.check(user, cx)?;

        take_back(user, cx);
        self.begin(user, cx);
        Ok(())
    }
}

impl Handle<Unfollow> for Follower {
    fn handle(&mut self, unfollow: Unfollow, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let (follower, user) = (cx.key().0, unfollow.user);
        let is_removed = *cx.caller() == Caller::Account(user.0)
            && (cx.get::<Follows>(&user).is_some() || cx.get::<Requested>(&user).is_some());
        if is_removed {
            note_rejection(user, cx);
        }
        take_back(user, cx);
        if cx.get::<Follows>(&user).is_none() {
            return Ok(());
        }

        self.following_count -= 1;
        cx.remove::<Follows>(&user);
        unmark(user, cx);
        cx.append::<Changes>(&FollowsEvent::Unfollowed { user });

        cx.publish(&UserUnfollowed { follower, user });
        Ok(())
    }
}

impl Answer<Following> for Follower {
    fn answer(
        &self,
        following: Following,
        view: &Context<'_, Self>,
    ) -> Result<FollowingPage, Never> {
        let from = following.after.map_or(UserId::MIN, UserId::next);
        let items_max = following.limit.items();
        let (rows, next) = page(view.scan::<Follows>(&from, items_max + 1), items_max);
        let users =
            rows.into_iter().map(|(user, Since { time })| Followed { user, since: time }).collect();
        Ok(FollowingPage { users, next })
    }
}

impl Answer<AllFollowed> for Follower {
    fn answer(&self, _: AllFollowed, view: &Context<'_, Self>) -> Result<AllUsers, Never> {
        Ok(AllUsers::in_table::<Follows, _>(FOLLOWING_MAX, view))
    }
}

impl Answer<FindRelation> for Follower {
    fn answer(&self, find: FindRelation, view: &Context<'_, Self>) -> Result<Relation, Never> {
        Ok(Relation {
            is_following: view.get::<Follows>(&find.user).is_some(),
            is_requested: view.get::<Requested>(&find.user).is_some(),
            has_requested: view.get::<Requests>(&find.user).is_some(),
        })
    }
}

impl Answer<Counts> for Follower {
    fn answer(&self, _: Counts, view: &Context<'_, Self>) -> Result<FollowerCounts, Never> {
        Ok(FollowerCounts { following: self.following_count - marked_count(view) })
    }
}

impl Follower {
    /// Whether the user may follow another one, or ask to.
    pub(super) fn check(&self, user: UserId, cx: &Context<'_, Self>) -> Result<(), FollowError> {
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
    pub(super) fn begin(&mut self, user: UserId, cx: &mut Context<'_, Self>) {
        self.following_count += 1;
        cx.put::<Follows>(&user, &Since { time: cx.now() });
        cx.append::<Changes>(&FollowsEvent::Followed { user });
        cx.publish(&UserFollowed { follower: cx.key().0, user });
    }
}

// Follower entity: blocks, which end follows and requests, and keep new ones away.

/// Blocks by the user and of the user: who blocks, and whom.
///
/// The follower knows them itself, so that a follow that comes at the same moment as a block does not outlive it.
pub enum FollowBlocks {}

impl Table for FollowBlocks {
    const NAME: &'static str = "blocks";
    const TAG: u8 = 5;
    type Key = (UserId, UserId);
    type Row = ();
}

impl Handle<NoteBlock> for Follower {
    fn handle(&mut self, note: NoteBlock, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let NoteBlock { blocker, blocked } = note;
        cx.put::<FollowBlocks>(&(blocker, blocked), &());
        let user = if blocker == cx.key().0 { blocked } else { blocker };
        self.handle(RejectRequest { user }, cx)?;
        self.handle(Unfollow { user }, cx)
    }
}

impl Handle<NoteUnblock> for Follower {
    fn handle(&mut self, note: NoteUnblock, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.remove::<FollowBlocks>(&(note.blocker, note.blocked));
        Ok(())
    }
}

/// Whether there is a block between the user and another one.
pub(super) fn is_blocked(user: UserId, cx: &Context<'_, Follower>) -> bool {
    let follower = cx.key().0;
    let pairs = [(follower, user), (user, follower)];
    pairs.iter().any(|it| cx.get::<FollowBlocks>(it).is_some())
}

// Live channel of a user's follows.

/// The channel `follows:USER`.
#[derive(Debug)]
pub enum FollowsChannel {}

/// A change of the users that a user follows.
#[data]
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
    type Kind = Followers;
    type Stream = Changes;
    type Shown = FollowsEvent;

    fn show(items: &[FollowsEvent], _: &mut Operating<'_>) -> Result<Vec<FollowsEvent>, Stop> {
        Ok(items.to_vec())
    }
}

// Follower entity: removal of all follows and requests of a deleted account.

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

// Notices of requests to follow, and the copy of the follows by which notifications tell strangers apart.

/// Most follows in one message.
const FOLLOWS_PER_MESSAGE: usize = 500;

impl Handle<CopyFollows> for Follower {
    fn handle(&mut self, copy: CopyFollows, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let from = copy.after.map_or(UserId::MIN, UserId::next);
        let (rows, after) =
            page(cx.scan::<Follows>(&from, FOLLOWS_PER_MESSAGE + 1), FOLLOWS_PER_MESSAGE);
        if !rows.is_empty() {
            let users = rows.into_iter().map(|(user, _)| user).collect();
            cx.send(&DispatcherId(cx.key().0), &NoteFollows { users, is_followed: true });
        }
        if after.is_some() {
            cx.wake_at(cx.now(), &CopyFollows { after });
        }
        Ok(())
    }
}

/// Somebody asks to follow the user. All who do are one line, and one who asks again and again is told of once.
fn requested(follower: UserId) -> Notice {
    let (group, actor) = ("follow_requests".to_owned(), Some(follower));
    let link = Some("/people/requests".to_owned());
    Notice { group, actor, link, ..Notice::new("follow_request", follower.to_string()) }
}

/// Another user has let this one follow, `since` a time.
pub(super) fn accepted(user: UserId, since: Time) -> Notice {
    let (group, key) = ("follows_accepted".to_owned(), format!("{user} {since}"));
    Notice { group, actor: Some(user), ..Notice::new("follow_accepted", key) }
}

// Follower entity: the users who have removed this follower, or rejected a request. No route shows them.

/// The users who have turned the user away, and have accepted no request since.
pub enum Rejecters {}

impl Table for Rejecters {
    const NAME: &'static str = "rejecters";
    const TAG: u8 = 6;
    type Key = UserId;
    type Row = ();
}

impl Answer<FindRejecters> for Follower {
    fn answer(&self, find: FindRejecters, view: &Context<'_, Self>) -> Result<AllUsers, Never> {
        let users = find.users.into_iter().filter(|it| view.get::<Rejecters>(it).is_some());
        Ok(AllUsers { users: users.collect() })
    }
}

/// Records that `user` has turned the follower away.
fn note_rejection(user: UserId, cx: &mut Context<'_, Follower>) {
    cx.put::<Rejecters>(&user, &());
}

// Requests to follow users who decide who follows them.
//
// Both sides know a request by its id. So an answer to a request that was taken back changes nothing, even if there is
// another one by then.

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
        cx.send(&InboxId(cx.key().0), &Notify { notice: requested(follower) });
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
            let notice = accepted(user, cx.now());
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
fn take_back(user: UserId, cx: &mut Context<'_, Follower>) {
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
    let withdraw = requested(follower).withdrawn();
    cx.send(&InboxId(cx.key().0), &withdraw);
}

// Follower entity: follows stay during a suspension, but are counted on neither side.

/// Tells the followed users of a suspension of this one, or of its end.
#[data]
pub struct SweepFollows {
    /// How far it has come.
    pub sweep: Sweep,
}

/// Leaves a followed user out of the count, or counts them again.
#[data]
pub struct MarkFollowed {
    /// Whom it concerns.
    pub mark: Mark,
}

impl Handle<SweepFollows> for Follower {
    fn handle(&mut self, all: SweepFollows, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let next = |sweep| SweepFollows { sweep };
        let rows = all.sweep.page::<Follows, _, _>(UserId, |it| it.0, next, cx);
        let mark = all.sweep.mark(cx.key().0);
        cx.send_many(rows.into_iter().map(|it| AuthorId(it.0)), &MarkFollower { mark });
        if all.sweep.before.is_none() {
            for (user, _) in cx.scan_all::<Requested>(REQUESTED_MAX as usize) {
                mark_actor(user, requested(mark.user), mark.is_suspended, cx);
            }
        }
        Ok(())
    }
}

impl Handle<MarkFollowed> for Follower {
    fn handle(&mut self, followed: MarkFollowed, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Mark { user, is_suspended } = followed.mark;
        if let Some(since) = cx.get::<Follows>(&user)
            && followed.mark.store(cx)
        {
            mark_actor(cx.key().0, accepted(user, since.time), is_suspended, cx);
        }
        Ok(())
    }
}
