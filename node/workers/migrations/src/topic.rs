//! Backfill of the topic `all`, which accounts of earlier releases have joined only if their app asked for it.

use base::accounts::api::Accounts;
use cluster::slots::ShardId;
use entity::Kind;
use futures::future::try_join_all;
use runtime::calls::{ask, call};
use runtime::client::Client;
use runtime::led::{Scan, ScanError};
use social::notifications::api::{
    HasShardJoined, JoinAllTopic, NoteShardJoined, SubscriberId, TopicName,
};

use crate::accounts::active;

/// Adds the accounts of a shard that this node leads to the topic. A repeat changes nothing.
pub(crate) async fn join_all_topic(client: &Client, shard: ShardId) -> Result<bool, ScanError> {
    let topic = TopicName::all().topic();
    let Ok(is_done) = ask(client, &topic, &HasShardJoined { shard: shard.0 }).await?;
    if is_done {
        return Ok(true);
    }

    let mut scan = Scan::open(client, shard, &[Accounts::TAG], None, 0).await?;
    while let Some(heads) = scan.read().await? {
        let subscribers: Vec<_> = active(&heads).map(SubscriberId).collect();
        try_join_all(subscribers.iter().map(|it| call(client, it, &JoinAllTopic {}))).await?;
    }
    let Ok(()) = call(client, &topic, &NoteShardJoined { shard: shard.0 }).await?;
    Ok(true)
}
