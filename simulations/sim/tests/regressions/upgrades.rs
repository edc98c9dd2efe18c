//! Upgrades: a cluster below the floor is raised to it, and one of the previous release waits for an operator.
//! Migrations add the rows that its data lacks.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use actors::accounts::api::{Open, PutProfile, UserId};
use actors::chat::api::{Append, ConversationId, StartDirect};
use actors::media::api::{AddFile, DetachFiles, FileId, FileUse, LibraryId};
use actors::moderation::api::{AccountListId, RemoveAccount};
use actors::notifications::api::{Members, NotificationTopic};
use actors::posts::api::{Author, AuthorId, BucketId, Locked, NoteAuthor, PublishPost};
use actors::reactions::api::Unrestrict;
use bytes::Bytes;
use cluster::meta::NodeRecord;
use cluster::meta::api::{Finalize, Join};
use cluster::slots::SLOTS;
use cluster::storage::entity_of;
use cluster::transport::NodeId;
use entity::transaction::{EntityRowType, Range, ScanOrder};
use entity::{Caller, Command, Id, Key, Kind, Release, Table};
use futures::FutureExt;
use runtime::meta;
use runtime::readiness::NodeUnreadyReason;
use serde::de::DeserializeOwned;
use serde_json::{Value, from_value, json};
use tokio::time::sleep;

use super::rig::{SECOND, SHARD, ScriptedCluster, assert_passes_at, throughout, until};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

const BELOW_FLOOR: Release = Release(Release::OLDEST.0 - 1);

const ANN: UserId = UserId(Id(1));
const BEN: UserId = UserId(Id(2));

type Rows = BTreeSet<(Bytes, Bytes)>;

/// Records that a node has started with this program.
async fn announce(cluster: &ScriptedCluster, node: NodeId) {
    let router = cluster.router(node);
    until("it has its record", &|| router.metadata().nodes.contains_key(&node)).await;
    let node = NodeRecord { release: Release::NEWEST.0, ..router.metadata().nodes[&node].clone() };
    meta::once(router, "join", &Join { node }).boxed_local().await.unwrap();
}

async fn finalize(cluster: &ScriptedCluster) {
    let finalize = Finalize { release: Release::NEWEST.0 };
    meta::once(cluster.router(NODES[0]), "finalize", &finalize).boxed_local().await.unwrap();
    until("it is finalized", &|| serves_at(cluster, Release::NEWEST)).await;
}

fn migrate(cluster: &ScriptedCluster, nodes: &[NodeId]) {
    for node in nodes {
        migrations::start(&cluster.node(*node).client);
    }
}

/// Whether all nodes are ready and have stored `release`, and the shard writes it.
fn serves_at(cluster: &ScriptedCluster, release: Release) -> bool {
    let is_ready = |it| {
        cluster.node(it).node.readiness().is_ok()
            && cluster.router(it).metadata().cluster.release == release.0
    };
    let writes =
        |it| cluster.router(it).hosted(SHARD).is_some_and(|it| it.release == Some(release));
    NODES.into_iter().all(is_ready) && NODES.into_iter().any(writes)
}

#[test]
fn no_shard_runs_until_all_nodes_have_started_with_this_program() {
    assert_passes_at(BELOW_FLOOR, 3, async |mut cluster| {
        announce(&cluster, NODES[0]).await;
        announce(&cluster, NODES[1]).await;
        cluster.restart_all().await;
        let waits = |it| {
            cluster.node(it).node.readiness() == Err(NodeUnreadyReason::BelowFloor)
                && cluster.group(it, SHARD).is_none()
        };
        until("all wait", &|| NODES.into_iter().all(waits)).await;
        throughout(15 * SECOND, "all wait", &|| NODES.into_iter().all(waits)).await;

        announce(&cluster, NODES[2]).await;
        until("it serves", &|| serves_at(&cluster, Release::OLDEST)).await;
        assert_eq!(cluster.write(NODES[0]).await, 1);
    });
}

#[test]
fn the_release_is_raised_wherever_the_power_fails() {
    for micros in [0, 500, 1_000, 2_000, 4_000, 8_000, 300_000] {
        assert_passes_at(BELOW_FLOOR, 3, async |mut cluster| {
            for node in NODES {
                announce(&cluster, node).await;
            }
            sleep(Duration::from_micros(micros)).await;
            cluster.restart_all().await;
            until("it serves", &|| serves_at(&cluster, Release::OLDEST)).await;
            assert_eq!(cluster.write(NODES[0]).await, 1);
        });
    }
}

#[test]
fn the_previous_release_serves_until_an_operator_finalizes() {
    assert_passes_at(Release::OLDEST, 3, async |cluster| {
        until("it serves", &|| serves_at(&cluster, Release::OLDEST)).await;
        for (node, sum) in NODES.into_iter().zip(2..) {
            announce(&cluster, node).await;
            assert_eq!(cluster.write(node).await, sum);
        }
        // No step can complete without the leader, and no node waits for one.
        migrate(&cluster, &cluster.replicas[1..]);
        throughout(3 * SECOND, "it can go back", &|| serves_at(&cluster, Release::OLDEST)).await;

        finalize(&cluster).await;
        assert_eq!(cluster.write(NODES[0]).await, 5);
    });
}

#[test]
fn a_raised_cluster_is_ready_when_its_data_is_migrated() {
    assert_passes_at(BELOW_FLOOR, 3, async |cluster| {
        for node in NODES {
            announce(&cluster, node).await;
        }
        until("it is raised", &|| serves_at(&cluster, Release::OLDEST)).await;
        let nodes = cluster.assigned(SHARD);
        until("the preferred member leads", &|| cluster.leads(nodes[0], SHARD)).await;

        migrate(&cluster, &nodes[1..]);
        let waits = |it: &NodeId| {
            cluster.node(*it).node.readiness() == Err(NodeUnreadyReason::DataMigration)
        };
        until("the followers wait", &|| nodes[1..].iter().all(waits)).await;
        throughout(10 * SECOND, "the followers wait", &|| nodes[1..].iter().all(waits)).await;
        migrate(&cluster, &nodes[..1]);
        until("it serves", &|| serves_at(&cluster, Release::OLDEST)).await;
    });
}

#[test]
fn migrations_end_with_the_same_rows_wherever_the_power_fails() {
    let (entry_count, expected) = migrated(None);
    for entries in 1..entry_count {
        let (_, rows) = migrated(Some(entries));
        let differing: Vec<_> = rows.symmetric_difference(&expected).collect();
        assert!(differing.is_empty(), "after {entries} entries: {differing:?}");
    }
}

/// Runs all steps on old rows. The power fails when they have written this many log entries. Returns how many were
/// written in all, and the rows.
fn migrated(fails_after: Option<u64>) -> (u64, Rows) {
    let result = RefCell::default();
    assert_passes_at(Release::OLDEST, 3, async |mut cluster| {
        let lacking = store_old_rows(&cluster).boxed_local().await;
        let applied =
            |it: &ScriptedCluster| it.group(it.replicas[0], SHARD).unwrap().status().applied;
        let before = applied(&cluster);

        migrate(&cluster, &NODES);
        if let Some(entries) = fails_after {
            while applied(&cluster) < before + entries {
                sleep(Duration::from_millis(1)).await;
            }
            cluster.restart_all().await;
            migrate(&cluster, &NODES);
        }
        sleep(20 * SECOND).await;

        let rows = rows(&cluster, &[EntityRowType::Head, EntityRowType::Row]);
        assert_eq!(lacking.difference(&rows).next(), None);
        let count = |kind: u16, table: u8| {
            let keys = rows.iter().filter_map(|it| entity_of(&it.0));
            keys.filter(|it| it.1 == kind && it.3.starts_with(&[EntityRowType::Row as u8, table]))
                .count()
        };
        assert_eq!(
            [count(Author::TAG, Locked::TAG), count(NotificationTopic::TAG, Members::TAG)],
            [1, 2]
        );
        result.replace((applied(&cluster) - before, rows));
    });
    result.take()
}

/// Stores a locked account, and another one with a private post and a message that show files. It then finalizes,
/// takes back what older releases did not record of these, and returns those rows.
async fn store_old_rows(cluster: &ScriptedCluster) -> Rows {
    for (user, handle) in [(ANN, "ann"), (BEN, "ben")] {
        send::<Open>(cluster, &user, json!({ "handle": handle, "password_hash": "" })).await;
    }
    sleep(SECOND).await;
    send::<PutProfile>(cluster, &BEN, json!({ "links": [], "is_locked": true })).await;
    let (library, files) = (LibraryId(ANN), [3, 4].map(|it| FileId(Id(it))));
    for file in files {
        let add = json!({ "file": file, "name": "a", "content_type": "", "bytes": 1 });
        send::<AddFile>(cluster, &library, add).await;
    }
    let file =
        json!({ "file": files[0], "width": 1, "height": 1, "blurhash": "", "is_animated": false });
    let publish = json!({
        "body": "?", "mentions": [], "visibility": "followers", "attachments": [{ "files": [file] }],
    });
    let post = send::<PublishPost>(cluster, &AuthorId(ANN), publish).await.post;
    let chat = ConversationId::direct(ANN, BEN);
    send::<StartDirect>(cluster, &chat, json!({ "user": BEN })).await;
    let file = json!({ "file": files[1], "name": "a", "bytes": 1, "is_video": false });
    let append = json!({ "client_id": "a", "body": "", "mentions": [], "files": [file] });
    send::<Append>(cluster, &chat, append).await;
    // The notification of the unread message is stored with its time, which a restart would move.
    sleep(60 * SECOND).await;
    for node in NODES {
        announce(cluster, node).await;
    }
    finalize(cluster).await;

    let recorded = rows(cluster, &[EntityRowType::Row]);
    let uses = [FileUse::Post(post.0), FileUse::Message { conversation: chat.0, seq: 1 }];
    for (file, by) in files.into_iter().zip(uses) {
        send::<DetachFiles>(cluster, &library, json!({ "files": [file], "by": by })).await;
    }
    send::<RemoveAccount>(cluster, &AccountListId::ONLY, json!({ "user": ANN })).await;
    send::<NoteAuthor>(cluster, &BucketId::of(post), json!({ "post": post })).await;
    send::<Unrestrict>(cluster, &post, json!({})).await;
    sleep(SECOND).await;
    let lacking = &recorded - &rows(cluster, &[EntityRowType::Row]);
    assert_eq!(
        lacking.len(),
        6,
        "two uses, two of the list, the index and the thread: {lacking:?}"
    );
    lacking
}

/// Sends a command as [`ANN`].
async fn send<C: Command + DeserializeOwned>(
    cluster: &ScriptedCluster,
    to: &<C::Kind as Kind>::Key,
    json: Value,
) -> C::Reply {
    let cx = cluster.node(NODES[0]).client.context_as(Caller::Account(ANN.0));
    cx.call(to, &from_value::<C>(json).unwrap()).await.unwrap()
}

/// These parts of all entities.
fn rows(cluster: &ScriptedCluster, parts: &[EntityRowType]) -> Rows {
    let all = Range { from: vec![0], to: SLOTS.to_bytes(), order: ScanOrder::Up, limit: 1_000 };
    let rows = cluster.group(NODES[0], SHARD).unwrap().rows(SHARD).range(&all).unwrap();
    let is_wanted = |rest: &[u8]| parts.iter().any(|it| rest[0] == *it as u8);
    rows.into_iter().filter(|it| entity_of(&it.0).is_some_and(|it| is_wanted(it.3))).collect()
}
