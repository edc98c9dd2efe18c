//! Contract of follows: commands, queries, and limits.

use base::accounts::api::{AllUsers, UserId};
use base::page::PageLimit;
use entity::{Id, Time, contract, data, event, refusals};

pub use crate::follows::follower::{MarkFollowed, SweepFollows};
pub use crate::follows::people::{ListedUser, PeoplePage, Person, people, with_profiles};

contract! {
    /// The family of followers, one per user.
    pub Followers(FollowerId) "follows.follower" = 10 {
        commands {
            1: Follow -> () | FollowError,
            #[frees_space]
            2: Unfollow -> (),
            #[frees_space]
            3: UnfollowAll -> (),
            4: RequestFollow -> () | FollowError,
            5: NoteRequest -> (),
            #[frees_space]
            6: ForgetRequest -> (),
            7: AcceptRequest -> () | UnknownRequestError,
            #[frees_space]
            8: RejectRequest -> (),
            #[frees_space]
            9: CloseRequest -> (),
            10: AcceptAll -> (),
            #[frees_space]
            11: NoteBlock -> (),
            #[frees_space]
            12: NoteUnblock -> (),
            13: CopyFollows -> (),
            14: SweepFollows -> (),
            15: MarkFollowed -> (),
        }
        queries {
            1: Following -> FollowingPage,
            2: Counts -> FollowerCounts,
            3: ListRequests -> RequestsPage,
            4: FindRelation -> Relation,
            5: AllFollowed -> AllUsers,
            6: FindRejecters -> AllUsers,
        }
    }
}

/// Names a user as a follower. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct FollowerId(pub UserId);

entity::key! { FollowerId(UserId) }

event! {
    UserFollowed "follows.followed"
    UserUnfollowed "follows.unfollowed"
}

/// A user began to follow another one.
#[data]
pub struct UserFollowed {
    /// Who follows.
    pub follower: UserId,
    /// The user who is followed.
    pub user: UserId,
}

/// A user ceased to follow another one.
#[data]
pub struct UserUnfollowed {
    /// Who followed.
    pub follower: UserId,
    /// The user who was followed.
    pub user: UserId,
}

/// Most users that one user follows. Bounds what a feed has to tell apart.
pub const FOLLOWING_MAX: u32 = 10_000;

/// Most requests of one user that wait for an answer. Bounds what is counted before the next one.
pub const REQUESTED_MAX: u32 = 500;

/// Most changes that are kept for clients that come back. Who has missed more reads the list.
pub const CHANGES_MAX: u64 = 256;

/// Begins to follow a user: their posts come into the feed. A repeat changes nothing.
#[data]
pub struct Follow {
    /// Whom.
    pub user: UserId,
}

/// Ceases to follow a user: their posts leave the feed. Takes back a request to follow them. A repeat changes nothing.
#[data]
pub struct Unfollow {
    /// Whom.
    pub user: UserId,
}

/// Ceases to follow all users, page by page, because the account was deleted.
#[data]
#[derive(Copy)]
pub struct UnfollowAll {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

/// Asks a user who decides who follows. The follow begins when they accept. A repeat changes nothing.
#[data]
pub struct RequestFollow {
    /// Whom.
    pub user: UserId,
}

/// Tells a user that another one asks to follow them.
#[data]
pub struct NoteRequest {
    /// Who asks.
    pub follower: UserId,
    /// Which request. Later ones have larger ids.
    pub request: Id,
}

/// Tells a user that a request to follow them was taken back. Changes nothing if there is another one since.
#[data]
pub struct ForgetRequest {
    /// Who had asked.
    pub follower: UserId,
    /// Which request.
    pub request: Id,
}

/// Accepts a request: the user who has asked follows from now on.
#[data]
pub struct AcceptRequest {
    /// Who has asked.
    pub user: UserId,
}

/// Rejects a request. The user who has asked is not told, and may ask again. A repeat changes nothing.
#[data]
pub struct RejectRequest {
    /// Who has asked.
    pub user: UserId,
}

/// Tells a user what became of a request. Changes nothing if it was taken back.
#[data]
pub struct CloseRequest {
    /// Who was asked.
    pub user: UserId,
    /// Which request.
    pub request: Id,
    /// Whether the user follows from now on.
    pub is_accepted: bool,
}

/// Accepts all requests, page by page, because the user lets everybody follow now.
#[data]
pub struct AcceptAll {}

/// Tells both sides of a block: neither follows the other any more, or can begin to.
#[data]
#[derive(Copy)]
pub struct NoteBlock {
    /// Who blocks.
    pub blocker: UserId,
    /// Whom.
    pub blocked: UserId,
}

/// Tells both sides that a block is taken back.
#[data]
#[derive(Copy)]
pub struct NoteUnblock {
    /// Who had blocked.
    pub blocker: UserId,
    /// Whom.
    pub blocked: UserId,
}

/// Tells the dispatcher of the user's notifications whom the user follows, page by page.
#[data]
#[derive(Copy)]
pub struct CopyFollows {
    /// Begins behind this user, with the first one when not given.
    pub after: Option<UserId>,
}

/// Asks who asks to follow the user, in the order of their ids.
#[data]
pub struct ListRequests {
    /// Begins behind this user, with the first one when not given.
    pub after: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the users who ask to follow a user.
#[data]
pub struct RequestsPage {
    /// In the order of their ids, at most as many as wanted.
    pub users: Vec<Followed>,
    /// Where to go on (`after`), when there are more.
    pub next: Option<UserId>,
}

/// Asks whether the user follows another one, or one of the two has asked to.
#[data]
pub struct FindRelation {
    /// The other one.
    pub user: UserId,
}

/// How a user stands to another one.
#[data]
#[derive(Copy)]
pub struct Relation {
    /// Whether the user follows the other one.
    pub is_following: bool,
    /// Whether the user has asked to follow the other one.
    pub is_requested: bool,
    /// Whether the other one has asked to follow the user.
    pub has_requested: bool,
}

/// Asks whom the user follows, in the order of their ids.
#[data]
pub struct Following {
    /// Begins behind this user, with the first one when not given.
    pub after: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the users that a user follows.
#[data]
pub struct FollowingPage {
    /// In the order of their ids, at most as many as wanted.
    pub users: Vec<Followed>,
    /// Where to go on (`after`), when there are more.
    pub next: Option<UserId>,
}

/// A user who is followed.
#[data]
pub struct Followed {
    /// Who.
    pub user: UserId,
    /// Since when.
    pub since: Time,
}

/// Asks how many users the user follows.
#[data]
pub struct Counts {}

/// How many users a user follows.
#[data]
pub struct FollowerCounts {
    /// At most [`FOLLOWING_MAX`].
    pub following: u32,
}

/// Asks for the ids of all whom the user follows: at most [`FOLLOWING_MAX`].
#[data]
pub struct AllFollowed {}

/// Asks which of some users have removed the user as a follower, or have rejected a request.
#[data]
pub struct FindRejecters {
    /// At most 1,000.
    pub users: Vec<UserId>,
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
