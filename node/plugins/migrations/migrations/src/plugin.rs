//! The list of all steps, and the plugin that runs them.

use std::time::Duration;

use base::accounts::Names;
use base::accounts::api::Account;
use chat::chat::api::Conversation;
use entity::{Kind, Release, Table};
use futures::FutureExt;
use futures::future::{join, join_all};
use gateway::Plugin;
use gateway::part::Configured;
use key_migration::move_keys;
use moderation::moderation::api::MigrationId;
use runtime::client::Client;

use crate::step::{PERIOD, Step, Work};
use crate::{accounts, attachments, credentials, posts};

/// Interval between the rounds of a step that keeps the node from being ready.
const AWAITED_PERIOD: Duration = Duration::from_millis(200);

/// All steps. They run side by side, so none may rely on another. A number is stored, and is never reused.
static STEPS: [Step; 6] = [
    Step {
        id: MigrationId::ATTACHMENTS,
        name: "attachments",
        needs_finalization: false,
        work: Work::Scan(&[Account::TAG, Conversation::TAG], None, |it| {
            attachments::record_attachments(it).boxed()
        }),
    },
    Step {
        id: MigrationId(1),
        name: "index of posts",
        needs_finalization: false,
        work: Work::Scan(&[Account::TAG], None, |it| posts::index_posts(it).boxed()),
    },
    Step {
        id: MigrationId(2),
        name: "ACME account",
        needs_finalization: false,
        work: Work::Once(|it| credentials::move_acme_account(it).boxed()),
    },
    Step {
        id: MigrationId(3),
        name: "topic all",
        needs_finalization: true,
        work: Work::Scan(&[Account::TAG], None, |it| accounts::join_all_topic(it).boxed()),
    },
    Step {
        id: MigrationId(4),
        name: "locked accounts",
        needs_finalization: true,
        work: Work::Scan(&[Account::TAG], Some(Names::TAG), |it| {
            accounts::announce_locks(it).boxed()
        }),
    },
    Step {
        id: MigrationId(5),
        name: "keys",
        needs_finalization: true,
        work: Work::Once(|it| move_keys(it).boxed()),
    },
];

/// Adds the steps.
pub fn plugin() -> Plugin {
    let part = || {
        Configured::new(|node| {
            start(&node.gateway.client);
            Ok(())
        })
    };
    let services = moderation::services().chain(edge::services());
    Plugin::new("migrations")
        .with(key_migration::plugin())
        .services(services)
        .part_with(move |_| Ok(part()))
}

/// Runs the steps on a node, until each is complete on all shards.
///
/// A node whose cluster was raised to the floor or restored since its start is not ready before those that can run are.
pub fn start(client: &Client) {
    // The shards that an older program leads would never be done.
    let is_upgraded =
        client.router().roster().nodes.values().all(|it| it.release == Release::NEWEST.0);
    let (is_awaited, own) = (is_upgraded && client.node().begin_data_migration(), client.clone());
    client.supervisor().keep("migrations", move || run(own.clone(), is_awaited));
}

async fn run(client: Client, is_awaited: bool) {
    let release = client.router().roster().release();
    let (awaited, others): (Vec<&Step>, Vec<&Step>) =
        STEPS.iter().partition(|it| is_awaited && it.can_run_at(release));
    let awaited = join_all(awaited.into_iter().map(|it| it.run(&client, AWAITED_PERIOD)));
    let others = join_all(others.into_iter().map(|it| it.run(&client, PERIOD)));
    join(awaited.map(|_| client.node().end_data_migration()), others).await;
}
