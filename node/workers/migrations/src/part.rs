//! The part that runs the backfill on the shards that its node leads.

use cluster::slots::ShardId;
use config::{Config, SettingError};
use entity::Release;
use futures::future::join4;
use gateway::part::{Mount, OpenError, Part};
use moderation::moderation::api::{AccountListId, IsBackfilled, NoteBackfilled};
use operator::CredentialMigration;
use runtime::calls::{ask, call};
use runtime::client::Client;
use runtime::led::{ScanError, on_activation};

use crate::accounts::list_accounts;
use crate::attachments::record_attachments;
use crate::credentials::move_acme_account;
use crate::locks::announce_locks;
use crate::posts::index_posts;
use crate::topic::join_all_topic;

/// Lists the accounts of earlier releases for moderators and broadcasts, records their attachments, indexes their posts,
/// announces their locks, and moves their credentials.
#[derive(Debug)]
pub struct Backfill;

impl Part for Backfill {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let client = node.gateway.client.clone();
        node.gateway.client.supervisor().keep("accounts.backfill", move || watch(client.clone()));
        node.provide(CredentialMigration(move_acme_account));
        Ok(())
    }
}

async fn watch(client: Client) {
    let accounts =
        on_activation(&client, "backfill", Release::OLDEST, |shard| backfill(&client, shard));
    let posts =
        on_activation(&client, "post index", Release::OLDEST, |shard| index_posts(&client, shard));
    let topic = on_activation(&client, "topic all", Release::NEWEST, |shard| {
        join_all_topic(&client, shard)
    });
    let locks =
        on_activation(&client, "locks", Release::NEWEST, |shard| announce_locks(&client, shard));
    join4(accounts, posts, topic, locks).await;
}

async fn backfill(client: &Client, shard: ShardId) -> Result<bool, ScanError> {
    let Ok(is_done) = ask(client, &AccountListId::ONLY, &IsBackfilled { shard: shard.0 }).await?;
    if !is_done {
        list_accounts(client, shard).await?;
        let Ok(()) = call(client, &AccountListId::ONLY, &NoteBackfilled { shard: shard.0 }).await?;
    }
    record_attachments(client, shard).await.map(|()| true)
}
