//! Actions of devices, the record of those that were acknowledged, and the channels that devices follow.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use actors::accounts::api::{SessionId, UserId};
use actors::feeds::api::{Feed, FeedId, Pushed};
use actors::follows::api::{Changes, Follower, FollowerId};
use actors::posts::api::{Author, AuthorId, Posted};
use cluster::stream::StreamId;
use entity::{EntityAddress, Key, Kind, Stream, Time};
use serde_json::{Value, json};

/// A device's request. Writes have an idempotency key, and are retried until they are answered.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ClientAction {
    /// Creates an account and a session.
    Register { handle: String },
    /// Creates another session of an account.
    LogIn { handle: String },
    /// Ends the session of the device.
    LogOut { session: SessionId },
    Publish {
        /// The text, which no other post has.
        body: String,
    },
    /// Deletes a post.
    Delete { post: String },
    /// Follows a user.
    Follow {
        /// The user's index.
        whom: usize,
        user: UserId,
    },
    /// Unfollows a user.
    Unfollow {
        /// The user's index.
        whom: usize,
        user: UserId,
    },
    /// A page of the feed.
    Page {
        /// The page's cursor; `None` starts at the newest.
        cursor: Option<String>,
    },
}

/// Outcome of an action.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ActionOutcome {
    /// Success, with the reply.
    Done(Value),
    /// A transient failure: the action is retried.
    Again,
    /// It was refused.
    Refused(String),
}

/// The password of all users.
const PASSWORD: &str = "correct horse";

/// Items of a page.
const PAGE_ITEMS: u32 = 20;

impl ClientAction {
    /// The name of the route, and its fields.
    pub fn rpc(&self, key: &str) -> (&'static str, Value) {
        let (name, mut data) = match self {
            Self::Register { handle } => {
                ("RegisterAccount", json!({ "handle": handle, "password": PASSWORD }))
            }
            Self::LogIn { handle } => ("LogIn", json!({ "handle": handle, "password": PASSWORD })),
            Self::LogOut { session } => ("EndSession", json!({ "session": session })),
            Self::Publish { body } => ("CreatePost", json!({ "body": body })),
            Self::Delete { post } => ("DeletePost", json!({ "post": post })),
            Self::Follow { user, .. } => ("FollowUser", json!({ "user": user })),
            Self::Unfollow { user, .. } => ("UnfollowUser", json!({ "user": user })),
            Self::Page { cursor } => {
                let mut data = json!({ "limit": PAGE_ITEMS });
                if let Some(cursor) = cursor {
                    data["cursor"] = json!(cursor);
                }
                return ("ReadHomeFeed", data);
            }
        };
        data["idempotency_key"] = json!(key);
        (name, data)
    }

    /// Method, path and body of the request.
    pub fn http(&self) -> (&'static str, String, Option<Value>) {
        match self {
            Self::Register { handle } => {
                let body = json!({ "handle": handle, "password": PASSWORD });
                ("POST", "/v2/accounts".to_owned(), Some(body))
            }
            Self::LogIn { handle } => {
                let body = json!({ "handle": handle, "password": PASSWORD });
                ("POST", "/v2/sessions".to_owned(), Some(body))
            }
            Self::LogOut { session } => ("DELETE", format!("/v2/me/sessions/{session}"), None),
            Self::Publish { body } => {
                ("POST", "/v2/posts".to_owned(), Some(json!({ "body": body })))
            }
            Self::Delete { post } => ("DELETE", format!("/v2/posts/{post}"), None),
            Self::Follow { user, .. } => {
                ("PUT", format!("/v2/me/following/{user}"), Some(json!({})))
            }
            Self::Unfollow { user, .. } => ("DELETE", format!("/v2/me/following/{user}"), None),
            Self::Page { cursor } => {
                let more = cursor.as_ref().map_or_default(|it| format!("&cursor={it}"));
                ("GET", format!("/v2/me/feed?limit={PAGE_ITEMS}{more}"), None)
            }
        }
    }
}

impl ActionOutcome {
    /// The outcome for an error of a route: transient errors are retried.
    pub fn error(status: u64, why: &impl fmt::Display) -> Self {
        match status {
            // The protocol's own, and HTTP's: timeout, rate limit, unavailable, full.
            100 | 408 | 429 | 503 | 504 | 507 => Self::Again,
            _ => Self::Refused(format!("{status} {why}")),
        }
    }
}

/// Record of the users' actions, as far as they were acknowledged.
#[derive(Debug, Default)]
pub struct ActionLog {
    /// The account of each user, once there is one.
    pub users: Vec<Option<UserId>>,
    /// Every post that a user has begun to publish, by its text.
    pub posts: BTreeMap<String, LoggedPost>,
    /// Follows that last for the whole run: follower, author.
    pub steady: BTreeSet<(usize, usize)>,
    /// Follows according to the latest acknowledgements.
    pub follows: BTreeSet<(usize, usize)>,
}

/// A post that a user has begun to publish.
#[derive(Clone, Debug)]
pub struct LoggedPost {
    pub author: usize,
    /// The device that published it, and its number among those of the device.
    pub order: (usize, u64),
    /// Its id, once acknowledged.
    pub id: Option<String>,
    /// When its deletion began.
    pub deleted_from: Option<Time>,
    /// When its deletion was acknowledged.
    pub deleted_by: Option<Time>,
}

impl LoggedPost {
    /// A post whose publication is in flight.
    pub fn new(author: usize, order: (usize, u64)) -> Self {
        Self { author, order, id: None, deleted_from: None, deleted_by: None }
    }
}

impl ActionLog {
    /// Records the start of an action.
    pub fn begin(&mut self, user: usize, order: (usize, u64), action: &ClientAction, now: Time) {
        match action {
            ClientAction::Publish { body } => {
                self.posts.insert(body.clone(), LoggedPost::new(user, order));
            }
            ClientAction::Delete { post } => {
                if let Some(post) = self.find(post) {
                    post.deleted_from = Some(now);
                }
            }
            ClientAction::Register { .. }
            | ClientAction::LogIn { .. }
            | ClientAction::LogOut { .. }
            | ClientAction::Follow { .. }
            | ClientAction::Unfollow { .. }
            | ClientAction::Page { .. } => {}
        }
    }

    /// Records the acknowledgement of an action.
    pub fn end(
        &mut self,
        user: usize,
        action: &ClientAction,
        reply: &Value,
        now: Time,
    ) -> Result<(), String> {
        match action {
            ClientAction::Register { .. } | ClientAction::LogIn { .. } => {
                let found = read(reply, "user")?.parse();
                let found = found.map_err(|error| format!("{error}: {reply}"))?;
                let known = self.users[user].get_or_insert(found);
                if *known != found {
                    return Err(format!("{found} is told, and it is {known}"));
                }
            }
            ClientAction::Publish { body } => {
                let id = read(reply, "post")?;
                let post = self.posts.get_mut(body).ok_or("nobody published it")?;
                post.id = Some(id.to_owned());
            }
            ClientAction::Delete { post } => {
                let post = self.find(post).ok_or("nobody published it")?;
                post.deleted_by = Some(now);
            }
            ClientAction::Follow { whom, .. } => {
                self.follows.insert((user, *whom));
            }
            ClientAction::Unfollow { whom, .. } => {
                self.follows.remove(&(user, *whom));
            }
            ClientAction::LogOut { .. } | ClientAction::Page { .. } => {}
        }
        Ok(())
    }

    /// A post by its id.
    fn find(&mut self, id: &str) -> Option<&mut LoggedPost> {
        self.posts.values_mut().find(|it| it.id.as_deref() == Some(id))
    }

    /// A post of a device that exists, and whose deletion has not begun.
    pub fn any_of(&self, device: usize) -> Option<&str> {
        let own = self.posts.values().filter(|it| it.order.0 == device);
        let whole = own.filter(|it| it.deleted_from.is_none());
        whole.filter_map(|it| it.id.as_deref()).next_back()
    }
}

/// A text in an answer.
fn read<'a>(reply: &'a Value, field: &str) -> Result<&'a str, String> {
    reply[field].as_str().ok_or_else(|| format!("no {field} in {reply}"))
}

/// A channel that every device follows.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum FollowedChannel {
    /// The user's feed.
    Feed,
    /// The user's follows and unfollows.
    Follows,
    /// The next user's publications and deletions.
    Posts,
}

impl FollowedChannel {
    pub const ALL: [Self; 3] = [Self::Feed, Self::Follows, Self::Posts];

    /// The user whose channel the devices of `user` follow, among `users` users.
    pub fn owner(self, user: usize, users: usize) -> usize {
        match self {
            Self::Feed | Self::Follows => user,
            Self::Posts => (user + 1) % users,
        }
    }

    /// Name of a user's channel.
    pub fn channel(self, owner: UserId) -> String {
        match self {
            Self::Feed => format!("feed:{owner}"),
            Self::Follows => format!("follows:{owner}"),
            Self::Posts => format!("posts:{owner}"),
        }
    }

    /// The stream behind it.
    pub fn stream(self, owner: UserId) -> StreamId {
        let (kind, key, stream) = match self {
            Self::Feed => (Feed::TAG, FeedId(owner).to_bytes(), Pushed::TAG),
            Self::Follows => (Follower::TAG, FollowerId(owner).to_bytes(), Changes::TAG),
            Self::Posts => (Author::TAG, AuthorId(owner).to_bytes(), Posted::TAG),
        };
        StreamId { entity: EntityAddress { kind, key }, stream }
    }
}
