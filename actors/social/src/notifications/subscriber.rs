//! Subscriber entity: the authors and topics that one user hears of.

use std::collections::BTreeSet;

use base::accounts::api::{Profile, ProfileError, UserId};
use entity::builtin::prelude::*;

use crate::blocks::api::{BlockedError, undo_if_blocked, unless_blocked};
use crate::notifications::all_topic::{LeftAllTopic, NoteLeftAllTopic, is_in_all_topic};
use crate::notifications::topic::{Join, Leave};
use crate::notifications::types::{
    AUTHORS_MAX, AuthorError, AuthorList, HearAuthor, IgnoreAuthor, SubscriberId, TOPICS_MAX,
    TopicError, TopicId, TopicList, TopicName,
};

type Cx<'a> = Context<'a, Subscriber>;

/// A user who hears of others; all of it is in tables.
#[data]
#[derive(Default)]
pub struct Subscriber {}

tables! {
    /// Authors whose posts the user hears of at once.
    1: pub Authors "authors": UserId => ();
    /// Topics of the user.
    2: pub JoinedTopics "joined_topics": TopicName => ();
}

#[actor(
    "notifications.subscriber", key = SubscriberId, tables(Authors, JoinedTopics, LeftAllTopic),
    handlers(all_topic, closing)
)]
impl Subscriber {
    #[command(1)]
    fn hear_author(&mut self, hear: HearAuthor, cx: &mut Context) -> Result<(), AuthorError> {
        let user = cx.key().0;
        if hear.user == user {
            return Err(AuthorError::Oneself);
        }
        if cx.get::<Authors>(&hear.user).is_some() {
            return Ok(());
        }
        if cx.scan_all::<Authors>(AUTHORS_MAX).len() == AUTHORS_MAX {
            return Err(AuthorError::Full);
        }

        cx.put::<Authors>(&hear.user, &());
        cx.send(&TopicId::of_author(hear.user), &Join { user });
        undo_if_blocked((user, hear.user), &IgnoreAuthor { user: hear.user }, cx);
        Ok(())
    }

    #[command(2, frees_space)]
    fn ignore_author(&mut self, ignore: IgnoreAuthor, cx: &mut Context) {
        cx.remove::<Authors>(&ignore.user);
        let user = cx.key().0;
        cx.send(&TopicId::of_author(ignore.user), &Leave { user });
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
        let user = cx.key().0;
        cx.send(&topic.topic(), &Join { user });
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

// Operation that lets a user hear of an author's posts at once.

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
    unless_blocked(
        author,
        cx,
        async || cx.call(&subscriber, &hear).await,
        async || cx.call(&subscriber, &ignore).await,
    )
    .await
}
