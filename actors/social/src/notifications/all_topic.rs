//! The topic `all`. Each account joins it when it is opened, and a migration adds older ones.
//!
//! A subscriber stores only that its user has left it.

use entity::{Context, Handle, Never, Table, data};

use crate::notifications::api::{Join, Leave, TopicName};
use crate::notifications::subscriber::{JoinedTopics, Subscriber};

/// Adds an account to the topic `all`, unless it has left it. A repeat changes nothing.
#[data(release = 5)]
pub struct JoinAllTopic {}

/// A subscriber tells itself that its user has left the topic `all`. Until the cluster is finalized that is not stored,
/// because not every leader would erase it.
#[data(release = 5)]
pub struct NoteLeftAllTopic {}

/// Has a row if the user has left the topic `all`.
pub enum LeftAllTopic {}

impl Table for LeftAllTopic {
    const NAME: &'static str = "left_all_topic";
    const TAG: u8 = 3;
    type Key = ();
    type Row = ();
}

impl TopicName {
    /// The topic that every account is in until it leaves it.
    pub fn all() -> Self {
        "all".parse().expect("it is a name")
    }
}

/// Whether the user is in the topic `all` without having asked for it.
pub(super) fn is_in_all_topic(cx: &Context<'_, Subscriber>) -> bool {
    cx.get::<LeftAllTopic>(&()).is_none()
}

impl Handle<JoinAllTopic> for Subscriber {
    fn handle(&mut self, _: JoinAllTopic, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if is_in_all_topic(cx) {
            cx.send(&TopicName::all().topic(), &Join { user: cx.key().0 });
        }
        Ok(())
    }
}

impl Handle<NoteLeftAllTopic> for Subscriber {
    fn handle(&mut self, _: NoteLeftAllTopic, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<LeftAllTopic>(&(), &());
        // A `JoinAllTopic` may have come first.
        if cx.get::<JoinedTopics>(&TopicName::all()).is_none() {
            cx.send(&TopicName::all().topic(), &Leave { user: cx.key().0 });
        }
        Ok(())
    }
}
