//! Erasure of deleted data from logs: finds the user of an event or a message, and the source of the text that it
//! copies.

use std::collections::BTreeMap;

use entity::export::serde::Deserialize;
use entity::export::serde::de::IgnoredAny;
use entity::{Id, data};

use crate::accounts::api::UserId;

/// The first of these fields in an event names its user. Where there are two users, that is the acting one.
pub const USER_FIELDS: [&str; 8] =
    ["account", "actor", "viewer", "follower", "reader", "author", "owner", "user"];

/// The fields in which events carry what users have written.
const TEXT_FIELDS: [&str; 7] =
    ["body", "category", "custom", "excerpt", "name", "topic", "warning"];

/// Something whose deletion also removes its copies.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub enum TextSource {
    /// An account.
    Account(UserId),
    /// A post or a comment.
    Post(Id),
    /// A conversation.
    Conversation(Id),
    /// A message, by its conversation and its position there.
    Message(Id, u64),
}

/// Selects the events of deleted accounts.
#[data]
pub struct EventErasure {
    pub users: Vec<UserId>,
    /// The names of the events that are erased.
    pub events: Vec<String>,
}

impl EventErasure {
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

/// The post, message and conversation whose text an event has, also within an envelope.
pub fn sources_of(json: &str) -> Vec<TextSource> {
    serde_json::from_str(json).ok().and_then(|it| outermost_sources(&it)).unwrap_or_default()
}

/// The post, message or conversation whose deletion an event announces.
pub fn deleted_by(event: &str, json: &str) -> Option<TextSource> {
    if !event.ends_with("deleted") {
        return None;
    }
    named_sources(&serde_json::from_str(json).ok()?).first().copied()
}

/// A part of an event's JSON.
#[derive(Deserialize)]
#[serde(untagged, crate = "entity::export::serde")]
enum EventJsonPart {
    Null(()),
    Id(Id),
    Number(u64),
    Text(String),
    Fields(EventJsonFields),
    Other(IgnoredAny),
}

type EventJsonFields = BTreeMap<String, EventJsonPart>;

fn id_in(fields: &EventJsonFields, name: &str) -> Option<Id> {
    if let Some(EventJsonPart::Id(id)) = fields.get(name) { Some(*id) } else { None }
}

fn outermost_user(part: &EventJsonPart) -> Option<UserId> {
    let EventJsonPart::Fields(fields) = part else { return None };
    let own = USER_FIELDS.iter().find_map(|it| id_in(fields, it)).map(UserId);
    own.or_else(|| fields.values().find_map(outermost_user))
}

fn outermost_sources(part: &EventJsonPart) -> Option<Vec<TextSource>> {
    let EventJsonPart::Fields(fields) = part else { return None };
    let named = named_sources(fields);
    if named.is_empty() {
        return fields.values().find_map(outermost_sources);
    }
    let is_text = |it: &EventJsonPart| match it {
        EventJsonPart::Null(()) => false,
        EventJsonPart::Text(text) => !text.is_empty(),
        EventJsonPart::Id(_)
        | EventJsonPart::Number(_)
        | EventJsonPart::Fields(_)
        | EventJsonPart::Other(_) => true,
    };
    let has_text = TEXT_FIELDS.iter().filter_map(|it| fields.get(*it)).any(is_text);
    Some(if has_text { named } else { Vec::new() })
}

/// The narrowest comes first. The event of a comment also names the answered post, whose text it lacks.
fn named_sources(fields: &EventJsonFields) -> Vec<TextSource> {
    if let Some(post) = id_in(fields, "comment").or_else(|| id_in(fields, "post")) {
        return vec![TextSource::Post(post)];
    }
    let Some(conversation) = id_in(fields, "conversation") else { return Vec::new() };
    let whole = TextSource::Conversation(conversation);
    if let Some(&EventJsonPart::Number(seq)) = fields.get("seq") {
        return vec![TextSource::Message(conversation, seq), whole];
    }
    vec![whole]
}
