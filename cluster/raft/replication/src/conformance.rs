//! A group keeps the promises of a ledger.

use std::time::Duration;

use cluster::conformance::{self, Bench};
use cluster::ledger::Ledger;
use engine::MemoryDisk;
use raft::ledger::RaftLedger;
use tokio::runtime::Runtime;
use wal::memory::MemoryFolder;

use crate::rig::{Network, Node, members, runtime, until};

/// Two executors on the leader of a group.
struct Leader<'a> {
    runtime: &'a Runtime,
    ledgers: Vec<RaftLedger>,
    _nodes: Vec<Node>,
}

impl<'a> Leader<'a> {
    fn of(runtime: &'a Runtime, nodes: u32) -> Self {
        let (nodes, ledgers) = runtime.block_on(async {
            let (network, mut started) = (Network::default(), Vec::new());
            for member in members(1..=nodes) {
                let (folder, disk) = (MemoryFolder::default(), MemoryDisk::default());
                started.push(network.start(member, &folder, &disk).await);
            }
            started[0].group.found(&members(1..=nodes)).await.unwrap();
            let leads = || async { started.iter().any(|it| it.group.believes_to_lead()) };
            until("there is a leader", leads).await;
            let leader = started.iter().find(|it| it.group.believes_to_lead()).unwrap();
            let ledgers = (0..2).map(|_| RaftLedger::new(leader.group.clone())).collect();
            (started, ledgers)
        });
        Self { runtime, ledgers, _nodes: nodes }
    }
}

impl Bench for Leader<'_> {
    fn node(&mut self, node: u32) -> Box<dyn Ledger + '_> {
        Box::new(&mut self.ledgers[node as usize])
    }

    fn settle(&mut self) {
        self.runtime.block_on(async { tokio::time::sleep(Duration::from_millis(200)).await });
    }
}

#[test]
fn groups_of_one_and_of_three_are_ledgers() {
    for nodes in [1, 3] {
        for (_, case) in conformance::CASES {
            let runtime = runtime();
            let _entered = runtime.enter();
            case(&mut Leader::of(&runtime, nodes));
        }
    }
}
