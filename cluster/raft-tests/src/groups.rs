//! Tests of groups: elections, snapshots, membership changes, crashes.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::record::{Fence, Record, RowWrite};
use engine::MemoryDisk;
use entity::Time;
use probe::{Mutant, assert_kills};
use raft::group::{GroupError, ProposalOutcome, RaftGroup};
use raft::type_config::RaftMember;
use tasks::{ClockDrift, NodeContext};
use tokio::sync::oneshot;
use wal::WalOptions;
use wal::folder::Folder;
use wal::memory::MemoryFolder;

use crate::rig::{GROUP, TestNetwork, TestRaftNode, members, runtime, until};

struct TestGroupCluster {
    network: TestNetwork,
    disks: Vec<(MemoryFolder, MemoryDisk)>,
    nodes: Vec<TestRaftNode>,
}

impl TestGroupCluster {
    async fn of(nodes: u32) -> Self {
        let mut cluster =
            Self { network: TestNetwork::default(), disks: Vec::new(), nodes: Vec::new() };
        for member in members(1..=nodes) {
            cluster.add(member).await;
        }
        for node in &cluster.nodes {
            node.group.found(&members(1..=nodes)).await.unwrap();
        }
        cluster.leader().await;
        cluster
    }

    async fn add(&mut self, member: RaftMember) {
        let (folder, disk) = (MemoryFolder::default(), MemoryDisk::default());
        self.nodes.push(self.network.start(member, &folder, &disk).await);
        self.disks.push((folder, disk));
    }

    async fn leader(&self) -> RaftGroup {
        let leader = || self.nodes.iter().find(|it| it.group.is_presumed_leader());
        until("there is a leader", || async { leader().is_some() }).await;
        leader().unwrap().group.clone()
    }
}

fn record(activation: u64, sequence: u64, text: &str) -> Bytes {
    let write = RowWrite {
        key: Bytes::copy_from_slice(format!("{sequence:08}").as_bytes()),
        value: Some(Bytes::copy_from_slice(text.as_bytes())),
    };
    let fence = Fence { activation, sequence };
    let time = Time(activation * 1_000_000 + sequence);
    Record { fence, time, writes: vec![write] }.encode().into()
}

async fn propose(group: &RaftGroup, record: Bytes) -> ProposalOutcome {
    let (sender, receiver) = oneshot::channel();
    group.propose(record, move |outcome| sender.send(outcome).unwrap()).await;
    receiver.await.unwrap()
}

#[test]
fn a_member_far_behind_gets_a_snapshot() {
    runtime().block_on(async {
        let cluster = TestGroupCluster::of(3).await;
        let leader = cluster.leader().await;
        let behind = cluster.nodes.iter().find(|it| it.group.member() != leader.member()).unwrap();
        let (activation, _) = leader.claim(|| true).await.unwrap();
        let (first, key) = (record(activation, 1, "removed later"), b"00000001");
        propose(&leader, first).await;
        let has_row = |key: &[u8]| behind.group.engine().get(GROUP, key).unwrap().is_some();
        until("it has the first row", || async { has_row(key) }).await;
        cluster.network.cut(behind.group.member().node, true);
        let mut removal = Record::decode(&record(activation, 2, "")).unwrap();
        removal.writes = vec![RowWrite { key: Bytes::from_static(key), value: None }];
        propose(&leader, removal.encode().into()).await;
        for sequence in 3..=400 {
            let outcome = propose(&leader, record(activation, sequence, "value")).await;
            assert!(matches!(outcome, ProposalOutcome::Accepted { .. }), "{sequence}: {outcome:?}");
        }
        until("the log is purged", || async {
            let durable = leader.engine().flush().unwrap()[&leader.id()];
            if let Some(upto) = leader.can_trim() {
                leader.purge(upto.min(durable)).await;
            }
            leader.status().purged > 300
        })
        .await;
        assert!(behind.group.status().applied < 300);

        cluster.network.cut(behind.group.member().node, false);
        let marked = || behind.group.engine().snapshot(GROUP).unwrap().mark().applied;
        until("the snapshot is installed", || async { marked() > 300 }).await;
        assert!(has_row(b"00000250"), "the mark is ahead of the rows");
        let applied = leader.status().applied;
        until("it catches up", || async { behind.group.status().applied >= applied }).await;
        let rows = |group: &RaftGroup| {
            let mut view = group.engine().snapshot(group.id()).unwrap();
            let mut rows = Vec::new();
            while let Some(chunk) = view.next_chunk(1_000).unwrap() {
                rows.extend(chunk);
            }
            rows
        };
        assert_eq!(rows(&behind.group), rows(&leader));
        assert_eq!(behind.group.head().fence, leader.head().fence);
    });
}

/// The time that a snapshot of 32 parts takes at a round trip of 100 ms.
async fn snapshot_time(is_upgrading: bool) -> Duration {
    let mut cluster = TestGroupCluster::of(1).await;
    cluster.network.set_upgrading(is_upgrading);
    cluster.network.delay(Duration::from_millis(50));
    let leader = cluster.leader().await;
    let (activation, _) = leader.claim(|| true).await.unwrap();
    for sequence in 1..=32 {
        propose(&leader, record(activation, sequence, &"v".repeat(256 << 10))).await;
    }
    let last = leader.status().last;
    leader.compact().await;
    until("there is a snapshot", || async { leader.status().snapshot >= last }).await;
    leader.purge(last).await;
    let joining = RaftMember { node: 2, life: 1 };
    cluster.add(joining).await;
    let (joined, began) = (&cluster.nodes[1].group, tokio::time::Instant::now());
    leader.add_learner(joining).await.unwrap();
    until("it has the snapshot", || async { joined.status().applied >= last }).await;
    assert!(joined.engine().get(GROUP, b"00000032").unwrap().is_some());
    assert!(cluster.network.sent_to(2) < 33 << 18, "no part is sent twice");
    began.elapsed()
}

#[test]
fn a_snapshot_has_several_parts_in_flight_once_all_nodes_take_them() {
    let [before, after] = [true, false].map(|it| runtime().block_on(snapshot_time(it)));
    assert!(before > Duration::from_millis(3_200), "{before:?}");
    assert!(after < Duration::from_millis(1_200), "{after:?}");
}

#[test]
fn entries_are_not_sent_again_to_a_member_that_answers_late() {
    runtime().block_on(async {
        let cluster = TestGroupCluster::of(3).await;
        let leader = cluster.leader().await;
        let (activation, _) = leader.claim(|| true).await.unwrap();
        let slow = cluster.nodes.iter().find(|it| it.group.member() != leader.member()).unwrap();
        slow.context.pause();
        propose(&leader, record(activation, 1, &"v".repeat(100_000))).await;
        tokio::time::sleep(Duration::from_secs(2)).await;
        slow.context.resume();
        let whole = (slow.group.member(), leader.status().last);
        until("it has caught up", || async { leader.status().matched.contains(&whole) }).await;
        assert!(cluster.network.sent_to(whole.0.node) < 150_000);
    });
}

#[test]
fn leadership_is_handed_over_and_old_activations_are_refused() {
    runtime().block_on(async {
        let cluster = TestGroupCluster::of(3).await;
        let leader = cluster.leader().await;
        let (old, _) = leader.claim(|| true).await.unwrap();
        propose(&leader, record(old, 1, "a")).await;
        let heir = cluster.nodes.iter().find(|it| it.group.member() != leader.member()).unwrap();
        leader.transfer(heir.group.member()).await;
        until("the heir leads", || async { heir.group.is_presumed_leader() }).await;

        let (new, time) = heir.group.claim(|| true).await.unwrap();
        assert!(new > old && time == Time(old * 1_000_000 + 1));
        assert_eq!(propose(&heir.group, record(old, 2, "late")).await, ProposalOutcome::Refused);
        assert!(!heir.group.confirm(old, || true).await);
        assert!(heir.group.confirm(new, || true).await);
        until("the old leader knows", || async { !leader.is_presumed_leader() }).await;
        assert_eq!(propose(&leader, record(old, 2, "late")).await, ProposalOutcome::Elsewhere);
    });
}

#[test]
fn members_are_replaced_one_by_one() {
    runtime().block_on(async {
        let mut cluster = TestGroupCluster::of(3).await;
        let leader = cluster.leader().await;
        let leaving = members(1..=3).into_iter().find(|it| *it != leader.member()).unwrap();
        cluster.add(RaftMember { node: 4, life: 9 }).await;
        let joining = RaftMember { node: 4, life: 9 };
        leader.claim(|| true).await.unwrap();
        leader.add_learner(joining).await.unwrap();
        let mut voters = members(1..=3);
        voters.remove(&leaving);
        voters.insert(joining);
        leader.change_voters(&voters, &[].into()).await.unwrap();
        let status = leader.status();
        assert_eq!((status.voters, status.learners.len()), (voters, 0));
        let joined = &cluster.nodes[3].group;
        until("it has the log", || async { joined.status().applied >= status.applied }).await;
    });
}

#[test]
fn acknowledged_writes_survive_a_crash_of_all_nodes() {
    runtime().block_on(async {
        let mut cluster = TestGroupCluster::of(3).await;
        let leader = cluster.leader().await;
        let (activation, _) = leader.claim(|| true).await.unwrap();
        for sequence in 1..=120 {
            propose(&leader, record(activation, sequence, "value")).await;
        }
        let mut chance = 1_u64;
        let mut choose = move |max: u64| {
            chance = chance.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (chance >> 33) % max
        };
        for (node, member) in members(1..=3).into_iter().enumerate() {
            let (folder, disk) = &cluster.disks[node];
            let folder = folder.crash(&mut choose);
            drop(disk.crash(&mut choose));
            cluster.nodes[node].context.end();
            cluster.network.remove(member.node);
            cluster.disks[node].0 = folder;
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert!(cluster.nodes.iter().all(|it| it.context.tasks() == 0));
        cluster.nodes.clear();
        for (node, member) in members(1..=3).into_iter().enumerate() {
            let (folder, disk) = &cluster.disks[node];
            cluster.nodes.push(cluster.network.start(member, folder, disk).await);
        }
        let leader = cluster.leader().await;
        leader.claim(|| true).await.unwrap();
        let row = leader.engine().get(leader.id(), b"00000120").unwrap();
        assert_eq!(row, Some(Bytes::from_static(b"value")));
    });
}

/// A member that has just stopped may have left unsynced writes, which openraft would count as durable.
#[test]
fn a_member_starts_when_what_it_finds_is_durable() {
    runtime().block_on(async {
        let (folder, context) =
            (MemoryFolder::default(), NodeContext::new(1, ClockDrift::default()));
        let opened: Arc<dyn Folder> = Arc::new(folder.clone());
        let (appender, mut writer, _) = wal::open(&opened, &WalOptions::new(0), || {}).unwrap();
        let (network, disk) = (TestNetwork::default(), MemoryDisk::default());
        let start = || {
            let left = wal::WalWrite::Label(Bytes::from_static(b"left by the member before"));
            let submitted = appender.submit(vec![(GROUP, left)], Box::new(drop));
            let member = members([1]).pop_first().unwrap();
            (submitted, network.setup(GROUP, member, &context, appender.clone(), &disk))
        };

        let (submitted, setup) = start();
        submitted.unwrap();
        let starting = context.spawn(RaftGroup::start(setup));
        tokio::time::sleep(Duration::from_mins(1)).await;
        assert!(!starting.is_finished());
        assert!(writer.write().unwrap());
        writer.sync().unwrap();
        starting.await.unwrap().unwrap().stop().await;

        let (submitted, setup) = start();
        submitted.unwrap();
        folder.fail_syncs(1);
        assert!(writer.write().unwrap());
        writer.sync().unwrap_err();
        let started = context.scope(RaftGroup::start(setup)).await;
        assert!(matches!(started, Err(GroupError::Log(_))), "what it finds will never be durable");
    });
}

#[test]
fn nothing_commits_without_a_quorum() {
    runtime().block_on(async {
        let cluster = TestGroupCluster::of(3).await;
        let leader = cluster.leader().await;
        let (activation, _) = leader.claim(|| true).await.unwrap();
        cluster.network.cut(leader.member().node, true);
        let committed = leader.status().last;
        leader.propose(record(activation, 1, "value"), |_| {}).await;
        tokio::time::sleep(Duration::from_secs(10)).await;
        assert_eq!(leader.status().committed, committed);
    });
}

#[test]
fn acknowledged_writes_survive_the_loss_of_all_unsynced_data() {
    runtime().block_on(async {
        let mut cluster = TestGroupCluster::of(1).await;
        let leader = cluster.leader().await;
        let (activation, _) = leader.claim(|| true).await.unwrap();
        for sequence in 1..=10 {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let outcome = propose(&leader, record(activation, sequence, "value")).await;
            assert!(matches!(outcome, ProposalOutcome::Accepted { .. }), "{outcome:?}");
        }
        let (folder, disk) = &cluster.disks[0];
        let folder = folder.crash(&mut |_| 0);
        drop(disk.crash(&mut |_| 0));
        cluster.nodes[0].context.end();

        cluster.nodes[0] = cluster.network.start(leader.member(), &folder, disk).await;
        let leader = cluster.leader().await;
        leader.claim(|| true).await.unwrap();
        for key in [b"00000001", b"00000010"] {
            assert!(leader.engine().get(GROUP, key).unwrap().is_some(), "{key:?}");
        }
    });
}

/// A leader is suspended with responses in flight, and deposed. Its tasks then resume slowly, in many orders.
#[test]
fn answers_from_before_a_read_do_not_confirm_it() {
    let confirming = (0..24).filter(|it| runtime().block_on(deposed_leader_confirms(*it)));
    assert_eq!(confirming.collect::<Vec<_>>(), [0; 0]);
}

async fn deposed_leader_confirms(schedule: u64) -> bool {
    let pass = |millis| tokio::time::sleep(Duration::from_millis(millis));
    let cluster = TestGroupCluster::of(3).await;
    let leader = cluster.leader().await;
    let (activation, _) = leader.claim(|| true).await.unwrap();
    pass(10).await;
    leader.propose(record(activation, 1, "value"), |_| {}).await;
    pass(2 + schedule % 2).await;
    leader.context().pause();
    pass(10).await;
    cluster.network.cut(leader.member().node, true);
    let is_successor =
        |it: &TestRaftNode| it.group.member() != leader.member() && it.group.is_presumed_leader();
    until("another member leads", || async { cluster.nodes.iter().any(is_successor) }).await;

    let order = NodeContext::new(schedule, ClockDrift::default());
    let resume = async {
        for _ in 0..100 {
            for _ in 0..=schedule / 2 % 4 {
                leader
                    .context()
                    .step(|count| usize::try_from(order.seed() % count as u64).unwrap());
            }
            pass(1).await;
        }
        leader.context().resume();
    };
    tokio::join!(leader.context().scope(leader.is_confirmed()), resume).0
}

#[test]
fn mutants_are_killed() {
    assert_kills(
        Mutant::CommittedTakenForApplied,
        acknowledged_writes_survive_the_loss_of_all_unsynced_data,
    );
    assert_kills(Mutant::FenceUnchecked, leadership_is_handed_over_and_old_activations_are_refused);
    assert_kills(Mutant::FormerRowsStay, a_member_far_behind_gets_a_snapshot);
    assert_kills(Mutant::MarkBeforeRows, a_member_far_behind_gets_a_snapshot);
    assert_kills(Mutant::SilenceCounted, nothing_commits_without_a_quorum);
    assert_kills(Mutant::SyncUnwaited, acknowledged_writes_survive_the_loss_of_all_unsynced_data);
}
