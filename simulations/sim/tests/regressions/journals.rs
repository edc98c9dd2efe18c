//! Scripts for large commands, long answers, and volatile entities that change their leader.

use cluster::transport::NodeId;
use entity::Key;
use entity::builtin::prelude::*;
use futures::FutureExt;
use workload::Call;

use super::rig::{SHARD, ScriptedCluster, assert_passes, reply, request, until};

const DURABLE: u64 = 0;
const VOLATILE: u64 = 1;

/// Together they fit neither into a record nor into a message.
const PAGES: u64 = 150;
const PAGE_BYTES: usize = 60_000;

#[data]
#[derive(Default)]
pub(crate) struct Book {
    edition: u64,
}

tables! {
    1: pub(crate) Pages "pages": u64 => String;
}

/// Writes all pages, and replies the new edition.
#[data]
pub(crate) struct Rewrite;

#[actor("sim.book", key = u64, id = 60_090, tables(Pages), long_answers, volatile = is_volatile)]
impl Book {
    #[command(1)]
    fn rewrite(&mut self, Rewrite: Rewrite, cx: &mut Context) -> u64 {
        cx.allow_bulk();
        self.edition += 1;
        (0..PAGES).for_each(|it| cx.put::<Pages>(&it, &page(self.edition, it)));
        self.edition
    }

    #[query(1)]
    fn read_all(&self, ReadAll: ReadAll, cx: &Context) -> String {
        cx.scan_all::<Pages>(1_000).into_iter().map(|it| it.1).collect()
    }
}

fn is_volatile(key: &[u8]) -> bool {
    u64::from_bytes(key) == Some(VOLATILE)
}

#[data]
pub(crate) struct ReadAll;

fn page(edition: u64, number: u64) -> String {
    format!("{edition:5}{number:5}").repeat(PAGE_BYTES / 10)
}

impl ScriptedCluster {
    async fn rewrite(&self, node: NodeId, book: u64) -> u64 {
        let command = request(Call::command(&book, &Rewrite));
        reply(&self.node(node).client.command(Caller::Operator, None, command).boxed_local().await)
    }

    async fn has_edition(&self, node: NodeId, book: u64, edition: u64) -> bool {
        let query = vec![request(Call::query(&book, &ReadAll))];
        let answers = self.node(node).client.ask(Caller::Operator, query).boxed_local().await;
        reply::<String>(&answers[0]) == (0..PAGES).map(|it| page(edition, it)).collect::<String>()
    }
}

#[test]
fn the_next_leader_completes_a_large_command() {
    assert_passes(3, async |mut cluster| {
        let [leader, one, other] = cluster.replicas;
        assert_eq!(cluster.rewrite(one, DURABLE).await, 1);
        cluster.kill(leader);
        for node in [one, other] {
            assert!(cluster.has_edition(node, DURABLE, 1).await);
        }
    });
}

#[test]
fn a_volatile_entity_outlasts_planned_changes_of_the_leader() {
    assert_passes(4, async |cluster| {
        let ([leader, one, other], spare) = (cluster.replicas, cluster.spares[0]);
        assert_eq!(cluster.rewrite(other, VOLATILE).await, 1);
        // A transfer, and then the removal of the leader from its group.
        for nodes in [[one, leader, other], [leader, other, spare]] {
            cluster.assign(nodes).await;
            until("the first member leads", &|| cluster.leads(nodes[0], SHARD)).await;
            assert!(cluster.has_edition(other, VOLATILE, 1).await);
        }
        cluster.arrive(other, cluster.migrate(&cluster.replicas).await).await;
        assert!(cluster.has_edition(other, VOLATILE, 1).await);
    });
}
