//! Erasure of deleted accounts from logs: the rule that says whose an event or a message is.

use std::collections::BTreeMap;

use entity::data;
use entity::export::serde::Deserialize;
use entity::export::serde::de::IgnoredAny;

use crate::accounts::api::UserId;

/// The first of these fields that an event has names its user: the one who acts, where there are two.
pub const USER_FIELDS: [&str; 8] =
    ["account", "actor", "viewer", "follower", "reader", "author", "owner", "user"];

/// Selects the events of deleted accounts.
#[data]
pub struct Erasure {
    /// The accounts.
    pub users: Vec<UserId>,
    /// The names of the events that are erased.
    pub events: Vec<String>,
}

impl Erasure {
    /// Whether an event is erased, given its name and its JSON.
    pub fn covers(&self, event: &str, json: &str) -> bool {
        self.events.iter().any(|it| it == event)
            && user_of(json).is_some_and(|it| self.users.contains(&it))
    }
}

/// Finds the user of an event or a message, also within an envelope.
pub fn user_of(json: &str) -> Option<UserId> {
    outermost_user(&serde_json::from_str(json).ok()?)
}

/// A part of an event's JSON.
#[derive(Deserialize)]
#[serde(untagged, crate = "entity::export::serde")]
enum Part {
    User(UserId),
    Fields(BTreeMap<String, Part>),
    Other(IgnoredAny),
}

fn outermost_user(part: &Part) -> Option<UserId> {
    let Part::Fields(fields) = part else { return None };
    let own = USER_FIELDS.iter().find_map(|it| match fields.get(*it)? {
        Part::User(user) => Some(*user),
        Part::Fields(_) | Part::Other(_) => None,
    });
    own.or_else(|| fields.values().find_map(outermost_user))
}
