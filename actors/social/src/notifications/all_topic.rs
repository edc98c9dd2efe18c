//! The topic `all`. Each account joins it when it is opened, and the backfill adds those of earlier releases.
//!
//! A subscriber stores only that its user has left it.

use entity::{Answer, Context, Handle, Never, Table, data};

use crate::notifications::api::{Join, TopicName};
use crate::notifications::subscriber::Subscriber;
use crate::notifications::topic::Topic;

/// Adds an account of an earlier release to the topic `all`, unless it has left it. A repeat changes nothing.
#[data]
pub struct JoinAllTopic {}

/// Notes that the accounts which earlier releases stored in a shard have joined.
#[data]
pub struct NoteShardJoined {
    /// Number of the shard.
    pub shard: u32,
}

/// Asks whether the accounts which earlier releases stored in a shard have joined.
#[data]
pub struct HasShardJoined {
    /// Number of the shard.
    pub shard: u32,
}

/// Has a row if the user has left the topic `all`.
pub enum LeftAllTopic {}

impl Table for LeftAllTopic {
    const NAME: &'static str = "left_all_topic";
    const TAG: u8 = 3;
    type Key = ();
    type Row = ();
}

/// The shards whose accounts of earlier releases have joined.
pub enum JoinedShards {}

impl Table for JoinedShards {
    const NAME: &'static str = "joined_shards";
    const TAG: u8 = 3;
    type Key = u32;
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
    cx.release().is_finalized() && cx.get::<LeftAllTopic>(&()).is_none()
}

impl Handle<JoinAllTopic> for Subscriber {
    fn handle(&mut self, _: JoinAllTopic, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if is_in_all_topic(cx) {
            cx.send(&TopicName::all().topic(), &Join { user: cx.key().0 });
        }
        Ok(())
    }
}

impl Handle<NoteShardJoined> for Topic {
    fn handle(&mut self, note: NoteShardJoined, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<JoinedShards>(&note.shard, &());
        Ok(())
    }
}

impl Answer<HasShardJoined> for Topic {
    fn answer(&self, asked: HasShardJoined, cx: &Context<'_, Self>) -> Result<bool, Never> {
        Ok(cx.get::<JoinedShards>(&asked.shard).is_some())
    }
}
