//! Runs the conformance suite of ledgers against a group.

use std::time::Duration;

use bytes::Bytes;
use cluster::conformance::{self, LedgerFixture};
use cluster::ledger::{Ledger, LedgerCompletion};
use cluster::record::{Fence, Record};
use cluster::sharing::SHARED_ABOVE;
use cluster::slots::ShardId;
use engine::MemoryDisk;
use entity::Time;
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
    nodes: Vec<TestRaftNode>,
}

impl<'a> LeaderFixture<'a> {
    fn of(runtime: &'a Runtime, nodes: u32, group: u32, shards: [ShardId; 2]) -> Self {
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
                shards.map(|it| Box::new(log.ledger(it, 0)) as Box<dyn Ledger>)
            };
            (started, ledgers)
        });
        Self { runtime, ledgers, nodes }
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

#[test]
fn a_message_and_its_handling_share_an_entry() {
    assert_kills(Mutant::LostRecordChained, || {
        let (runtime, shards) = (runtime(), [ShardId(3), ShardId(4)]);
        let _entered = runtime.enter();
        let mut fixture = LeaderFixture::of(&runtime, 1, SHARED_ABOVE + 2, shards);
        fixture.ledgers.iter_mut().for_each(|it| it.claim());
        fixture.settle();
        let claims = fixture.ledgers.each_mut().map(|it| it.poll());
        assert!(matches!(claims[1], Some(LedgerCompletion::Claimed { activation: 1, .. })));
        let entries = fixture.nodes[0].group.head().fence.sequence;
        let (envelope, fence) =
            (Bytes::from("envelope"), |sequence| Fence { activation: 1, sequence });
        let record =
            |sequence| Record { fence: fence(sequence), time: Time(9), writes: Vec::new() };

        let [sender, receiver] = &mut fixture.ledgers;
        // The first one leaves a gap.
        for sequence in [2, 1] {
            sender.chain(shards[1], &envelope);
            sender.commit(record(sequence));
        }
        // No time passes.
        runtime.block_on(async {
            for _ in 0..100 {
                tokio::task::yield_now().await;
            }
        });
        assert_eq!(sender.poll(), Some(LedgerCompletion::Lost { fence: fence(2) }));
        assert_eq!(receiver.poll(), Some(LedgerCompletion::Chained { envelope: Some(envelope) }));
        assert_eq!((sender.poll(), receiver.poll()), (None, None));
        receiver.commit(record(1));

        fixture.settle();
        for ledger in &mut fixture.ledgers {
            assert_eq!(ledger.poll(), Some(LedgerCompletion::Committed { fence: fence(1) }));
        }
        assert_eq!(fixture.nodes[0].group.head().fence.sequence, entries + 1);
    });
}

fn conforms(group: u32) {
    for nodes in [1, 3] {
        for (_, case) in conformance::CASES {
            let runtime = runtime();
            let _entered = runtime.enter();
            case(&mut LeaderFixture::of(&runtime, nodes, group, [ShardId(3); 2]));
        }
    }
}
