//! Subscriber entity: the authors and topics that one user hears of.

use std::collections::BTreeSet;

use base::accounts::api::{Profile, ProfileError, UserId};
use entity::registry::Rows;
use entity::{
    Answer, Context, Entity, Handle, Never, Operating, Operation, ProblemClass, Refusal, Stop,
    Table, data,
};

use crate::blocks::api::{BlockedError, undo_if_blocked, unless_blocked};
use crate::notifications::all_topic::{LeftAllTopic, NoteLeftAllTopic, is_in_all_topic};
use crate::notifications::api::{
    AUTHORS_MAX, AuthorError, AuthorList, HearAuthor, IgnoreAuthor, Join, JoinTopic, Leave,
    LeaveTopic, ListAuthors, ListTopics, SubscriberId, Subscribers, TOPICS_MAX, TopicError,
    TopicId, TopicList, TopicName,
};

type Cx<'a> = Context<'a, Subscriber>;

/// A user who hears of others; all of it is in tables.
#[data]
#[derive(Default)]
pub struct Subscriber {}

impl Entity for Subscriber {
    type Kind = Subscribers;
    type Tables = (Rows<Authors>, Rows<JoinedTopics>, Rows<LeftAllTopic>);
}

/// Authors whose posts the user hears of at once.
pub enum Authors {}

impl Table for Authors {
    const NAME: &'static str = "authors";
    const TAG: u8 = 1;
    type Key = UserId;
    type Row = ();
}

/// Topics of the user.
pub enum JoinedTopics {}

impl Table for JoinedTopics {
    const NAME: &'static str = "joined_topics";
    const TAG: u8 = 2;
    type Key = TopicName;
    type Row = ();
}

impl Handle<HearAuthor> for Subscriber {
    fn handle(&mut self, hear: HearAuthor, cx: &mut Cx<'_>) -> Result<(), AuthorError> {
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
}

impl Handle<IgnoreAuthor> for Subscriber {
    fn handle(&mut self, ignore: IgnoreAuthor, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.remove::<Authors>(&ignore.user);
        let user = cx.key().0;
        cx.send(&TopicId::of_author(ignore.user), &Leave { user });
        Ok(())
    }
}

impl Handle<JoinTopic> for Subscriber {
    fn handle(&mut self, join: JoinTopic, cx: &mut Cx<'_>) -> Result<(), TopicError> {
        let is_new = cx.get::<JoinedTopics>(&join.topic).is_none();
        if is_new && cx.scan_all::<JoinedTopics>(TOPICS_MAX).len() == TOPICS_MAX {
            return Err(TopicError::Full);
        }
        cx.put::<JoinedTopics>(&join.topic, &());
        let user = cx.key().0;
        cx.send(&join.topic.topic(), &Join { user });
        Ok(())
    }
}

impl Handle<LeaveTopic> for Subscriber {
    fn handle(&mut self, leave: LeaveTopic, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.remove::<JoinedTopics>(&leave.topic);
        let user = cx.key().0;
        if leave.topic == TopicName::all() {
            cx.send(&SubscriberId(user), &NoteLeftAllTopic {});
        }
        cx.send(&leave.topic.topic(), &Leave { user });
        Ok(())
    }
}

impl Answer<ListAuthors> for Subscriber {
    fn answer(&self, _: ListAuthors, cx: &Cx<'_>) -> Result<AuthorList, Never> {
        let rows = cx.scan_all::<Authors>(AUTHORS_MAX).into_iter();
        Ok(AuthorList { items: rows.map(|(author, ())| author).collect() })
    }
}

impl Answer<ListTopics> for Subscriber {
    fn answer(&self, _: ListTopics, cx: &Cx<'_>) -> Result<TopicList, Never> {
        let rows = cx.scan_all::<JoinedTopics>(TOPICS_MAX).into_iter();
        let all = is_in_all_topic(cx).then(TopicName::all);
        let topics: BTreeSet<_> = rows.map(|(topic, ())| topic).chain(all).collect();
        Ok(TopicList { items: topics.into_iter().collect() })
    }
}

// Operation that lets a user hear of an author's posts at once.

/// Notifies the user of each post of an author. It does not matter whether they follow the author. A repeat changes
/// nothing.
#[data]
pub struct HearOf {
    /// Which author.
    pub user: UserId,
}

impl Operation for HearOf {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ProfileError::PROBLEMS, BlockedError::PROBLEMS, AuthorError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let subscriber = SubscriberId(UserId(cx.account()?));
        let author = cx.ask(&self.user, &Profile {})??.user;
        let (hear, ignore) = (HearAuthor { user: author }, IgnoreAuthor { user: author });
        unless_blocked(
            author,
            cx,
            |cx| Ok(cx.call(&subscriber, &hear)??),
            |cx| Ok(cx.call(&subscriber, &ignore)??),
        )
    }
}
