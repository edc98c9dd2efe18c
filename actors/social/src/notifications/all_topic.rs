//! The topic `all`. Each account joins it when it is opened, and a migration adds older ones.
//!
//! A subscriber stores only that its user has left it.

use entity::builtin::prelude::*;

use crate::notifications::subscriber::{JoinedTopics, Subscriber};
use crate::notifications::topic::{Join, Leave};
use crate::notifications::types::TopicName;

tables! {
    /// Has a row if the user has left the topic `all`.
    3: pub LeftAllTopic "left_all_topic": () => ();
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

#[handlers(all_topic)]
impl Subscriber {
    /// Adds an account to the topic `all`, unless it has left it. A repeat changes nothing.
    #[command(6)]
    #[data(release = 5)]
    fn join_all_topic(&mut self, cx: &mut Context) {
        if is_in_all_topic(cx) {
            cx.send(&TopicName::all().topic(), &Join { user: cx.key().0 });
        }
    }

    /// A subscriber tells itself that its user has left the topic `all`. Until the cluster is finalized that is not stored,
    /// because not every leader would erase it.
    #[command(7, frees_space)]
    #[data(release = 5)]
    fn note_left_all_topic(&mut self, cx: &mut Context) {
        cx.put::<LeftAllTopic>(&(), &());
        // A `JoinAllTopic` may have come first.
        if cx.get::<JoinedTopics>(&TopicName::all()).is_none() {
            cx.send(&TopicName::all().topic(), &Leave { user: cx.key().0 });
        }
    }
}
