//! Subscriber entity: the authors and topics to which one user subscribes.
//!
//! Each account joins the topic `all` when it is opened, and a migration adds older ones. A subscriber stores only that its user
//! has left it.

use std::collections::BTreeSet;

use base::accounts::api::{Profile, ProfileError, UserId};
use entity::builtin::prelude::*;

use crate::blocks::api::{BlockedError, undo_if_blocked, unless_blocked};
use crate::notifications::topic::{Join, Leave};
use crate::notifications::types::{SubscriberId, TopicId, TopicName};

/// Most authors to whom one user subscribes.
pub const AUTHORS_MAX: usize = 500;

/// Most topics of a user.
pub const TOPICS_MAX: usize = 100;

/// The subscriptions of one user; all of them are in tables.
#[data]
#[derive(Default)]
pub struct NotificationSubscriber {}

tables! {
    /// Authors of whose posts the user is notified.
    1: pub Authors "authors": UserId => ();
    /// Topics of the user.
    2: pub JoinedTopics "joined_topics": TopicName => ();
    /// Has a row if the user has left the topic `all`.
    3: pub LeftAllTopic "left_all_topic": () => ();
}

/// Authors whose posts a user hears of at once.
#[data(json)]
pub struct AuthorList {
    /// In the order of their ids, at most 500.
    pub items: Vec<UserId>,
}

/// Topics of a user.
#[data(json)]
pub struct TopicList {
    /// In the order of their names, at most 100.
    pub items: Vec<TopicName>,
}

refusals! {
    /// Why a user does not hear of an author's posts.
    pub AuthorError {
        Oneself => 422 "notification_author_self" "These are your own posts; choose another user.",
        Full => 409 "notification_authors_full" "You hear of {AUTHORS_MAX} authors; leave one first.",
    }

    /// Why a user does not join a topic.
    pub TopicError {
        Full => 409 "notification_topics_full" "You are in {TOPICS_MAX} topics; leave one first.",
    }
}

#[actor(
    "notifications.subscriber", key = SubscriberId, tables(Authors, JoinedTopics, LeftAllTopic),
    handlers(closing)
)]
impl NotificationSubscriber {
    /// Subscribes to the posts of an author. A repeat changes nothing.
    #[command(1)]
    fn hear_author(&mut self, cx: &mut Context, user: UserId) -> Result<(), AuthorError> {
        let subscriber = cx.key().0;
        if user == subscriber {
            return Err(AuthorError::Oneself);
        }
        if cx.get::<Authors>(&user).is_some() {
            return Ok(());
        }
        if cx.scan_all::<Authors>(AUTHORS_MAX).len() == AUTHORS_MAX {
            return Err(AuthorError::Full);
        }

        cx.put::<Authors>(&user, &());
        cx.send(&TopicId::of_author(user), &Join { user: subscriber });
        undo_if_blocked((subscriber, user), &IgnoreAuthor { user }, cx);
        Ok(())
    }

    /// Ends a [`HearAuthor`]. A repeat changes nothing.
    #[command(2, frees_space, json)]
    pub(super) fn ignore_author(
        &mut self,
        cx: &mut Context,
        /// Which author.
        user: UserId,
    ) {
        cx.remove::<Authors>(&user);
        cx.send(&TopicId::of_author(user), &Leave { user: cx.key().0 });
    }

    /// Joins a topic: the user hears of its broadcasts. A repeat changes nothing.
    #[command(3, json)]
    fn join_topic(
        &mut self,
        cx: &mut Context,
        /// Which one.
        topic: TopicName,
    ) -> Result<(), TopicError> {
        let is_new = cx.get::<JoinedTopics>(&topic).is_none();
        if is_new && cx.scan_all::<JoinedTopics>(TOPICS_MAX).len() == TOPICS_MAX {
            return Err(TopicError::Full);
        }
        cx.put::<JoinedTopics>(&topic, &());
        cx.send(&topic.topic(), &Join { user: cx.key().0 });
        Ok(())
    }

    /// Leaves a topic. A repeat changes nothing.
    #[command(4, frees_space, json)]
    fn leave_topic(
        &mut self,
        cx: &mut Context,
        /// Which one.
        topic: TopicName,
    ) {
        cx.remove::<JoinedTopics>(&topic);
        let user = cx.key().0;
        if topic == TopicName::all() {
            cx.send(&SubscriberId(user), &NoteLeftAllTopic {});
        }
        cx.send(&topic.topic(), &Leave { user });
    }

    /// Adds an account to the topic `all`, unless it has left it. A repeat changes nothing.
    #[command(6)]
    #[data(release = 5)]
    fn join_all_topic(&mut self, cx: &mut Context) {
        if is_in_all_topic(cx) {
            cx.send(&TopicName::all().topic(), &Join { user: cx.key().0 });
        }
    }

    /// Records that the user has left the topic `all`. Subscribers send this to themselves. Until the cluster is finalized that
    /// is not stored, because not every leader would erase it.
    #[command(7, frees_space)]
    #[data(release = 5)]
    fn note_left_all_topic(&mut self, cx: &mut Context) {
        cx.put::<LeftAllTopic>(&(), &());
        // A `JoinAllTopic` may have come first.
        if cx.get::<JoinedTopics>(&TopicName::all()).is_none() {
            cx.send(&TopicName::all().topic(), &Leave { user: cx.key().0 });
        }
    }

    /// Asks for the authors whose posts the user hears of at once.
    #[query(1, json)]
    fn list_authors(&self, cx: &Context) -> AuthorList {
        let rows = cx.scan_all::<Authors>(AUTHORS_MAX).into_iter();
        AuthorList { items: rows.map(|(author, ())| author).collect() }
    }

    /// Asks for the topics of the user.
    #[query(2, json)]
    fn list_topics(&self, cx: &Context) -> TopicList {
        let rows = cx.scan_all::<JoinedTopics>(TOPICS_MAX).into_iter();
        let all = is_in_all_topic(cx).then(TopicName::all);
        let topics: BTreeSet<_> = rows.map(|(topic, ())| topic).chain(all).collect();
        TopicList { items: topics.into_iter().collect() }
    }
}

/// Whether the user is in the topic `all` by default.
fn is_in_all_topic(cx: &Context<'_, NotificationSubscriber>) -> bool {
    cx.get::<LeftAllTopic>(&()).is_none()
}

/// Notifies the user of each post of an author. It does not matter whether they follow the author. A repeat changes
/// nothing.
#[operation(errors(ProfileError, BlockedError, AuthorError))]
async fn hear_of(
    cx: &RequestContext,
    /// Which author.
    user: UserId,
) -> Result<(), Problem> {
    let subscriber = SubscriberId(UserId(cx.account()?));
    let author = cx.ask(&user, &Profile {}).await?.user;
    let (hear, ignore) = (HearAuthor { user: author }, IgnoreAuthor { user: author });
    unless_blocked(author, cx, cx.call(&subscriber, &hear), cx.call(&subscriber, &ignore)).await
}
