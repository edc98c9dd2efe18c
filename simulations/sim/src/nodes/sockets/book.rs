//! Record of the users' actions, as far as they were acknowledged.

use std::collections::{BTreeMap, BTreeSet};

use actors::accounts::api::UserId;
use entity::Time;
use serde_json::Value;

use super::deed::ClientAction;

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
    /// Whose it is.
    pub author: usize,
    /// The device that published it, and its number among those of the device.
    pub order: (usize, u64),
    /// Its id, once acknowledged.
    pub id: Option<String>,
    /// When its deletion began.
    pub deleted_from: Option<Time>,
    /// When that was done for certain.
    pub deleted_by: Option<Time>,
}

impl LoggedPost {
    /// One that is on its way.
    pub fn new(author: usize, order: (usize, u64)) -> Self {
        Self { author, order, id: None, deleted_from: None, deleted_by: None }
    }
}

impl ActionLog {
    /// Records the start of an action.
    pub fn begin(&mut self, user: usize, order: (usize, u64), deed: &ClientAction, now: Time) {
        match deed {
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
    ///
    /// # Errors
    ///
    /// What is wrong with the answer.
    pub fn end(
        &mut self,
        user: usize,
        deed: &ClientAction,
        reply: &Value,
        now: Time,
    ) -> Result<(), String> {
        match deed {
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

    /// A post of a device that is there and is not to be deleted yet.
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
