//! Runs the conformance suite of ledgers against a group.

use std::time::Duration;

use cluster::conformance::{self, LedgerFixture};
use cluster::ledger::Ledger;
use cluster::sharing::SHARED_ABOVE;
use cluster::slots::ShardId;
use engine::MemoryDisk;
use probe::{Mutant, assert_kills};
use raft::ledger::RaftLedger;
use raft::shared_log::SharedLog;
use tokio::runtime::Runtime;
use wal::memory::MemoryFolder;

use crate::rig::{GROUP, TestNetwork, TestRaftNode, members, runtime, until};

/// Two executors on the leader of a group.
struct LeaderFixture<'a> {
    runtime: &'a Runtime,
    ledgers: [Box<dyn Ledger>; 2],
    _nodes: Vec<TestRaftNode>,
}

impl<'a> LeaderFixture<'a> {
    fn of(runtime: &'a Runtime, nodes: u32, group: u32) -> Self {
        let (nodes, ledgers) = runtime.block_on(async {
            let (network, mut started) = (TestNetwork::default(), Vec::new());
            for member in members(1..=nodes) {
                let (folder, disk) = (MemoryFolder::default(), MemoryDisk::default());
                started.push(network.start_in(group, member, &folder, &disk).await);
            }
            started[0].group.found(&members(1..=nodes)).await.unwrap();
            let leads = || async { started.iter().any(|it| it.group.is_presumed_leader()) };
            until("there is a leader", leads).await;
            let leader = started.iter().find(|it| it.group.is_presumed_leader()).unwrap();
            let whole = || RaftLedger::new(leader.group.clone(), None);
            let ledgers: [Box<dyn Ledger>; 2] = if group == GROUP {
                [Box::new(whole()), Box::new(whole())]
            } else {
                let (log, writing) = SharedLog::open(whole());
                leader.group.context().spawn(writing);
                [Box::new(log.ledger(ShardId(3), 0)), Box::new(log.ledger(ShardId(3), 0))]
            };
            (started, ledgers)
        });
        Self { runtime, ledgers, _nodes: nodes }
    }
}

impl LedgerFixture for LeaderFixture<'_> {
    fn node(&mut self, node: u32) -> Box<dyn Ledger + '_> {
        Box::new(&mut *self.ledgers[node as usize])
    }

    fn settle(&mut self) {
        self.runtime.block_on(async { tokio::time::sleep(Duration::from_millis(200)).await });
    }
}

#[test]
fn groups_of_one_and_of_three_are_ledgers() {
    conforms(GROUP);
}

#[test]
fn a_shard_on_a_shared_log_has_a_ledger() {
    assert_kills(Mutant::ShardFenceUnchecked, || conforms(SHARED_ABOVE + 2));
}

fn conforms(group: u32) {
    for nodes in [1, 3] {
        for (_, case) in conformance::CASES {
            let runtime = runtime();
            let _entered = runtime.enter();
            case(&mut LeaderFixture::of(&runtime, nodes, group));
        }
    }
}
