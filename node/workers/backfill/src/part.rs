//! The part that runs the backfill on the shards that its node leads.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::slots::ShardId;
use config::{Config, SettingError};
use gateway::part::{Mount, OpenError, Part};
use moderation::moderation::api::{AccountListId, IsBackfilled, NoteBackfilled};
use runtime::calls::{ask, call};
use runtime::client::Client;
use tokio::time::sleep;

use crate::accounts::list_accounts;
use crate::attachments::record_attachments;
use crate::credentials::keep_sealed;
use crate::scan::{RELEASE, ScanError};

/// Poll interval for the shards that this node leads. It reads memory only.
pub(crate) const PERIOD: Duration = Duration::from_secs(5);

/// Lists the accounts of earlier releases for moderators, records their attachments, and seals credentials.
#[derive(Debug)]
pub struct Backfill;

impl Part for Backfill {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let client = node.gateway.client.clone();
        node.gateway.client.supervisor().keep("accounts.backfill", move || watch(client.clone()));
        let client = node.gateway.client.clone();
        node.gateway.client.supervisor().keep("resealing", move || keep_sealed(client.clone()));
        Ok(())
    }
}

async fn watch(client: Client) {
    let mut done = BTreeSet::new();
    loop {
        sleep(PERIOD).await;
        for (shard, hosted) in client.router().all_hosted() {
            // While it writes an earlier release, a shard may store accounts and attachments without a report.
            let is_whole = shard.0 < client.router().roster().cluster.shards;
            if hosted.release < Some(RELEASE) || !is_whole || done.contains(&shard) {
                continue;
            }
            match backfill(&client, shard).await {
                Ok(()) => done.extend([shard]),
                Err(error) => {
                    tracing::info!(shard = shard.0, %error, "backfill will be retried");
                }
            }
        }
    }
}

async fn backfill(client: &Client, shard: ShardId) -> Result<(), ScanError> {
    let Ok(is_done) = ask(client, &AccountListId::ONLY, &IsBackfilled { shard: shard.0 }).await?;
    if !is_done {
        list_accounts(client, shard).await?;
        let Ok(()) = call(client, &AccountListId::ONLY, &NoteBackfilled { shard: shard.0 }).await?;
    }
    record_attachments(client, shard).await
}
