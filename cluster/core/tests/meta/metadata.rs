//! Nodes, assignments and exclusive operations.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use cluster::meta::api::{
    Assign, AssignError, BackupError, BeginLife, FOUNDERS_MAX, Finalize, FinalizeError, Found,
    FoundError, INCARNATIONS_MAX, Join, JoinError, LifeError, MetaError, MoveError, NAME_BYTES_MAX,
    NODES_MAX, NodeDrain, PinShard, RemoveNode, Resume, ResumeError, Retire, RetireError,
    SHARDS_MAX, SetDrain, SetWeight, TakeIncarnations, WEIGHT_MAX,
};
use cluster::meta::backups::{BackupState, EndBackup, LeaseBackup, RestoreStage, SetRestore};
use cluster::meta::splits::{BeginSplit, EndSplit, SplitError};
use cluster::meta::{
    ClusterMetadata, MetaEntity, MetaKey, NodeRecord, NodeStartHistory, RaftMember,
};
use cluster::slots::{META, ShardId, SlotDirectory};
use cluster::transport::NodeId;
use entity::{Caller, EntityAddress, Id, Key, Kind, Release, Time};
use probe::{Mutant, assert_kills};

use crate::rig::{MetaFixture, found, node};

#[test]
fn a_cluster_is_founded_once() {
    let mut meta = MetaFixture::founded();
    assert_eq!(meta.call(&found(&["a", "b", "c"])), Ok(()), "a repeat");
    assert_eq!(meta.call(&found(&["a", "b", "d"])), Err(FoundError::Founded));
    let described = meta.describe();
    assert_eq!(described.nodes.len(), 3);
    assert_eq!(described.assignments.len(), 5, "four shards and the meta group");
    for (_, assignment) in described.assignments {
        let nodes: BTreeSet<u32> = assignment.members.iter().map(|it| it.node).collect();
        assert_eq!((assignment.version, nodes), (1, BTreeSet::from([1, 2, 3])));
    }
    let metadata = meta.metadata();
    assert_eq!(
        metadata.shard_for(&EntityAddress { kind: MetaEntity::TAG, key: MetaKey.to_bytes() }),
        Ok(META)
    );
    assert!(
        metadata.directory().is_some() && metadata.has(ShardId(3)) && !metadata.has(ShardId(4))
    );
}

#[test]
fn nodes_are_drained_one_at_a_time_and_never_the_last() {
    let drain =
        |node, is_complete| SetDrain { node: NodeId(node), drain: Some(NodeDrain { is_complete }) };
    let mut meta = MetaFixture::founded();
    assert_eq!(meta.call(&PinShard { shard: 1, node: Some(NodeId(1)) }), Ok(()));
    assert_eq!(meta.call(&drain(1, true)), Err(MoveError::NotEmpty));
    assert_eq!(meta.call(&drain(1, false)), Ok(()));
    assert!(!meta.metadata().placement(&BTreeSet::new())[&ShardId(1)].contains(&NodeId(1)));
    assert_eq!(meta.call(&drain(1, true)), Ok(()));
    assert_eq!(meta.call(&drain(2, false)), Err(MoveError::Draining));
    assert_eq!(meta.call(&RemoveNode { node: NodeId(1) }), Err(MoveError::NotEmpty));
    let pin = |node| PinShard { shard: 0, node: Some(NodeId(node)) };
    assert_eq!(meta.call(&pin(1)), Err(MoveError::Unavailable));
    assert_eq!(meta.call(&pin(3)), Ok(()));
    assert_eq!(meta.metadata().placement(&BTreeSet::new())[&ShardId(0)], [NodeId(3), NodeId(2)]);

    for (shard, nodes) in meta.metadata().placement(&BTreeSet::new()) {
        meta.call(&Assign { shard: shard.0, after: 1, nodes, voters: Vec::new() }).unwrap();
    }
    assert_eq!(meta.call(&SetWeight { node: NodeId(2), weight: 0 }), Err(MoveError::Copies));
    assert_eq!(meta.call(&drain(2, false)), Ok(()));
    for shard in meta.metadata().shards() {
        let nodes = vec![NodeId(3)];
        meta.call(&Assign { shard: shard.0, after: 2, nodes, voters: Vec::new() }).unwrap();
    }
    assert_eq!(meta.call(&drain(3, false)), Err(MoveError::Last));
    assert_eq!(meta.call(&RemoveNode { node: NodeId(1) }), Ok(()));
    let starts = NodeStartHistory { count: 1, heard: 0, marks: vec![7] };
    assert_eq!(meta.call(&Resume { node: NodeId(1), starts }), Err(ResumeError::Removed));
}

#[test]
fn mutants_of_drains_are_killed() {
    for mutant in [Mutant::DrainsOverlap, Mutant::PinOutlastsDrain, Mutant::RemovalUnchecked] {
        assert_kills(mutant, nodes_are_drained_one_at_a_time_and_never_the_last);
    }
}

#[test]
fn impossible_clusters_are_not_founded() {
    let usual = found(&["a", "b", "c"]);
    let long = "x".repeat(NAME_BYTES_MAX + 1);
    let many: Vec<_> = (0..=FOUNDERS_MAX).map(|it| node(&it.to_string())).collect();
    let sizes = [
        Found { shards: 0, ..usual.clone() },
        Found { shards: SHARDS_MAX + 1, ..usual.clone() },
        Found { copies: 2, ..usual.clone() },
        Found { name: String::new(), ..usual.clone() },
        Found { name: long.clone(), ..usual.clone() },
        Found { nodes: Vec::new(), ..usual.clone() },
        Found { nodes: many, ..usual.clone() },
    ];
    let nodes = [
        vec![node("a"), node("a")],
        vec![node("")],
        vec![node("no spaces")],
        vec![node(&long)],
        vec![NodeRecord { weight: WEIGHT_MAX + 1, ..node("a") }],
        vec![NodeRecord { address: "x".repeat(256), ..node("a") }],
    ];
    let mut meta = MetaFixture::new();
    meta.step();
    let before = meta.rows();
    for size in sizes {
        assert_eq!(meta.call(&size), Err(FoundError::Size), "{size:?}");
    }
    for nodes in nodes {
        let found = Found { nodes, ..usual.clone() };
        assert_eq!(meta.call(&found), Err(FoundError::Node), "{found:?}");
    }
    meta.caller = Caller::Anyone;
    assert_eq!(meta.call(&usual), Err(FoundError::Forbidden));
    meta.caller = Caller::Operator;
    assert_eq!(meta.describe().cluster.incarnation, 0);
    let is_reply = |key: &[u8]| key[2..4] == [0, 0];
    let after: Vec<_> = meta.rows().into_iter().filter(|(key, _)| !is_reply(key)).collect();
    assert_eq!(after, before, "nothing but the refusals is stored");
}

#[test]
fn nodes_join_under_their_name_and_disk() {
    let mut meta = MetaFixture::new();
    assert_eq!(meta.call(&Join { node: node("d") }), Err(JoinError::NotFounded));
    let mut meta = MetaFixture::founded();
    assert_eq!(meta.call(&Join { node: node("d") }), Ok(NodeId(4)));
    let heavier = NodeRecord { weight: 200, ..node("d") };
    assert_eq!(meta.call(&Join { node: heavier.clone() }), Ok(NodeId(4)), "the same disk");
    assert_eq!(meta.metadata().nodes[&NodeId(4)], heavier);
    let wiped = NodeRecord { disk: 1, ..node("d") };
    assert_eq!(meta.call(&Join { node: wiped }), Ok(NodeId(5)), "another disk is another node");
    assert_eq!(meta.metadata().nodes[&NodeId(4)].weight, 0, "and the old one holds nothing");
    assert_eq!(meta.call(&Join { node: node("") }), Err(JoinError::Node));
    for number in 6..=NODES_MAX {
        meta.call(&Join { node: node(&format!("n{number}")) }).unwrap();
    }
    assert_eq!(meta.call(&Join { node: node("more") }), Err(JoinError::Full));
}

#[test]
fn a_replica_that_lost_data_gets_a_new_member_id() {
    let mut meta = MetaFixture::founded();
    let begin = BeginLife { group: 1, node: NodeId(2) };
    let first = meta.call(&begin).unwrap();
    assert!(first.node == 2 && first.life > 1, "{first:?}");
    let life = meta.call(&begin).unwrap();
    assert!(life.life > first.life, "the one before may have begun: {life:?}");
    let members = meta.metadata().members(ShardId(1));
    assert!(members.iter().filter(|it| it.node == 2).eq([&life]), "{members:?}");
    let other = meta.call(&BeginLife { group: META.0, node: NodeId(2) }).unwrap();
    assert_ne!(other.life, life.life, "lives are counted across groups");
    assert_eq!(meta.metadata().follower(NodeId(2)), other);
    for unknown in [(1, 9), (77, 2), (META.0, 9)] {
        let begin = BeginLife { group: unknown.0, node: NodeId(unknown.1) };
        assert_eq!(meta.call(&begin), Err(LifeError::Unknown), "{unknown:?}");
    }
}

#[test]
fn stale_shard_assignments_are_refused() {
    let mut meta = MetaFixture::founded();
    meta.call(&Join { node: node("d") }).unwrap();
    let nodes = |nodes: &[u32]| nodes.iter().copied().map(NodeId).collect::<Vec<_>>();
    let assign = Assign { shard: 0, after: 1, nodes: nodes(&[4, 1, 2]), voters: vec![] };
    let before = meta.metadata().members(ShardId(0));
    assert_eq!(meta.call(&assign), Ok(()));
    assert_eq!(meta.call(&assign), Err(AssignError::Changed), "somebody was quicker");
    let members = meta.metadata().members(ShardId(0));
    assert_eq!(members.iter().map(|it| it.node).collect::<Vec<_>>(), [4, 1, 2]);
    assert!(members[1..].iter().all(|it| before.contains(it)), "who holds it stays who he is");
    assert!(members[0].life > 1, "who begins is somebody new");
    for wrong in [&[][..], &[1, 1], &[1, 9], &[1, 2, 3, 4, 1, 2]] {
        let assign = Assign { shard: 0, after: 2, nodes: nodes(wrong), voters: vec![] };
        assert_eq!(meta.call(&assign), Err(AssignError::Nodes), "{wrong:?}");
    }
    let unknown = Assign { shard: 4, after: 1, nodes: nodes(&[1]), voters: vec![] };
    assert_eq!(meta.call(&unknown), Err(AssignError::Unknown));
}

#[test]
fn a_voter_keeps_its_member_id() {
    let mut meta = MetaFixture::founded();
    for name in ["d", "e"] {
        meta.call(&Join { node: node(name) }).unwrap();
    }
    let nodes = |nodes: [u32; 3]| nodes.map(NodeId).to_vec();
    let shard = ShardId(0);
    let voters = meta.metadata().members(shard);
    let away = Assign { shard: 0, after: 1, nodes: nodes([1, 2, 4]), voters: vec![] };
    meta.call(&away).unwrap();
    let moving = meta.metadata().members(shard);
    let back = Assign { shard: 0, after: 2, nodes: nodes([3, 4, 5]), voters: voters.clone() };
    meta.call(&back).unwrap();
    let members = meta.metadata().members(shard);
    let of =
        |all: &[RaftMember], node: u32| all.iter().find(|it| it.node == node).copied().unwrap();
    assert_eq!(members[0], of(&voters, 3), "it has not left yet");
    assert_eq!(members[1], of(&moving, 4), "it is on its way");
    assert!(members[2].life > members[1].life, "it is new");
}

#[test]
fn a_node_is_forgotten_when_it_holds_nothing_and_another_has_its_place() {
    let mut meta = MetaFixture::founded();
    let retire = Retire { node: NodeId(2) };
    assert_eq!(meta.call(&retire), Err(RetireError::Needed), "nobody has its place");
    let name = meta.metadata().nodes[&NodeId(2)].name.clone();
    let wiped = NodeRecord { disk: 77, ..node(&name) };
    assert_eq!(meta.call(&Join { node: wiped }), Ok(NodeId(4)));
    assert_eq!(meta.call(&retire), Err(RetireError::Needed), "it holds copies");
    let metadata = meta.metadata();
    for (shard, assignment) in metadata.assignments.into_iter().map(|it| (ShardId(it.0), it.1)) {
        let nodes = [1, 3, 4].map(NodeId).to_vec();
        let (shard, after, voters) = (shard.0, assignment.version, vec![]);
        meta.call(&Assign { shard, after, nodes, voters }).unwrap();
    }
    assert_eq!(meta.call(&retire), Ok(()));
    assert_eq!(meta.call(&retire), Ok(()), "a repeat has no effect");
    assert!(!meta.metadata().nodes.contains_key(&NodeId(2)));
    assert_eq!(meta.call(&Join { node: node("e") }), Ok(NodeId(5)), "numbers are not used again");
    meta.caller = Caller::Anyone;
    assert_eq!(meta.call(&retire), Err(RetireError::Forbidden));
}

#[test]
fn the_version_of_a_cluster_rises_when_every_node_can_read_it() {
    let at = |name: &str, release| NodeRecord { release, ..node(name) };
    let mut meta = MetaFixture::new();
    assert_eq!(meta.call(&Finalize { release: 1 }), Err(FinalizeError::NotFounded));
    assert_eq!(meta.metadata().release(), Release::OLDEST, "nobody has said anything yet");
    let (old, new) = (Release::OLDEST.0, Release::NEWEST.0);
    let nodes = vec![at("a", new), at("b", old), at("c", old)];
    let found = Found { nodes, ..found(&[]) };
    assert_eq!(meta.call(&found), Ok(()));
    assert_eq!(meta.metadata().cluster.release, old, "what all of them can read");
    assert_eq!(meta.call(&Join { node: at("d", old - 1) }), Err(JoinError::TooOld));
    assert_eq!(meta.call(&Finalize { release: old - 1 }), Err(FinalizeError::Lower));
    assert_eq!(meta.call(&Finalize { release: new }), Err(FinalizeError::Behind));
    for (name, release) in [("b", new), ("b", old), ("b", new), ("c", new)] {
        meta.call(&Join { node: at(name, release) }).unwrap();
        assert_eq!(meta.metadata().release(), Release::OLDEST, "a restart raises nothing");
    }
    assert_eq!(meta.call(&Finalize { release: new }), Ok(()));
    assert_eq!(meta.call(&Finalize { release: new }), Ok(()), "a repeat has no effect");
    assert_eq!(meta.metadata().release(), Release::NEWEST);
    assert_eq!(meta.call(&Join { node: at("b", old) }), Err(JoinError::TooOld), "it is too late");
    assert_eq!(meta.call(&found), Ok(()), "a repeat of the founding changes nothing");
    assert_eq!(meta.metadata().release(), Release::NEWEST);
    meta.caller = Caller::Anyone;
    assert_eq!(meta.call(&Finalize { release: new }), Err(FinalizeError::Forbidden));
}

#[test]
fn an_old_cluster_is_below_the_floor_until_its_release_is_stored() {
    assert!(!MetaFixture::new().metadata().is_below_floor(), "there is no cluster yet");
    let (mut meta, raise) = (MetaFixture::founded(), Finalize { release: Release::OLDEST.0 });
    for name in ["a", "b", "c"] {
        assert_eq!(meta.call(&raise), Err(FinalizeError::Behind));
        meta.call(&Join { node: NodeRecord { release: Release::NEWEST.0, ..node(name) } }).unwrap();
        assert!(meta.metadata().is_below_floor());
    }
    assert_eq!(meta.call(&raise), Ok(()));
    assert!(!meta.metadata().is_below_floor());
    assert_eq!(meta.describe().cluster.release, Release::OLDEST.0);
    assert_eq!(meta.call(&Join { node: node("a") }), Err(JoinError::TooOld));
}

#[test]
fn incarnations_are_given_out_once() {
    let mut meta = MetaFixture::founded();
    let first = meta.call(&TakeIncarnations { count: 10 }).unwrap();
    assert_eq!(meta.call(&TakeIncarnations { count: 1 }), Ok(first + 10));
    for count in [0, INCARNATIONS_MAX + 1] {
        assert_eq!(meta.call(&TakeIncarnations { count }), Err(MetaError::Count));
    }
    meta.caller = Caller::Account(Id(1));
    assert_eq!(meta.call(&TakeIncarnations { count: 1 }), Err(MetaError::Forbidden));
}

#[test]
fn a_node_goes_on_with_the_folder_that_it_had() {
    let mut meta = MetaFixture::founded();
    let mut starts = NodeStartHistory::default();
    let resume = |starts: &NodeStartHistory| Resume { node: NodeId(2), starts: starts.clone() };
    assert_eq!(meta.call(&resume(&starts)), Err(ResumeError::Starts));
    starts.add(10);
    let old = starts.clone();
    for mark in [20, 30] {
        assert_eq!(meta.call(&resume(&starts)), Ok(()));
        assert_eq!(meta.call(&resume(&starts)), Ok(()), "a repeat has no effect");
        starts.add(mark);
    }
    let mut copy = old.clone();
    copy.add(21);
    for other in [&old, &copy] {
        assert_eq!(meta.call(&resume(other)), Err(ResumeError::Outlived));
    }
    assert_eq!(meta.call(&resume(&starts)), Ok(()));
    let ahead = NodeStartHistory { heard: starts.count + 1, ..starts.clone() };
    assert_eq!(meta.call(&resume(&ahead)), Err(ResumeError::Ahead), "the cluster was put back");
    assert_eq!(meta.metadata().starts, [(NodeId(2), starts.newest().unwrap())].into());
    let nobody = Resume { node: NodeId(9), starts: starts.clone() };
    assert_eq!(meta.call(&nobody), Err(ResumeError::Unknown));
    let foreign = Resume { starts: NodeStartHistory { heard: 1, ..starts.clone() }, ..nobody };
    assert_eq!(meta.call(&foreign), Err(ResumeError::Ahead), "it has served in another cluster");
    let long = NodeStartHistory { count: 100, heard: 0, marks: vec![30; 65] };
    assert_eq!(meta.call(&resume(&long)), Err(ResumeError::Starts));
    meta.caller = Caller::Account(Id(1));
    assert_eq!(meta.call(&resume(&starts)), Err(ResumeError::Forbidden));
}

#[test]
fn one_node_at_a_time_makes_a_backup() {
    let (mut meta, [a, b]) = (MetaFixture::new(), [1, 2].map(NodeId));
    let nodes = vec![NodeRecord { release: Release::NEWEST.0, ..node("a") }];
    meta.call(&Found { nodes, ..found(&["a"]) }).unwrap();
    let cluster = meta.call(&LeaseBackup { node: a }).unwrap();
    meta.call(&EndBackup { node: b, reached: None }).unwrap();
    assert_eq!(meta.call(&LeaseBackup { node: b }), Err(BackupError::Running));
    meta.call(&EndBackup { node: a, reached: Some(Time(7)) }).unwrap();
    assert_eq!(meta.call(&LeaseBackup { node: b }), Ok(cluster));
    meta.call(&EndBackup { node: b, reached: None }).unwrap();
    let state = BackupState { cluster, lease: None, newest: Some(Time(7)) };
    assert_eq!(ClusterMetadata::read(meta.rows()).backups, Some(state));
}

#[test]
fn one_shard_at_a_time_is_split_and_none_in_a_backup() {
    let split = |parent, child| BeginSplit { parent: ShardId(parent), child: ShardId(child) };
    let (mut meta, node_id) = (MetaFixture::new(), NodeId(1));
    let nodes = vec![NodeRecord { release: Release::NEWEST.0, ..node("a") }];
    meta.call(&Found { nodes, ..found(&["a"]) }).unwrap();
    meta.call(&LeaseBackup { node: node_id }).unwrap();
    assert_eq!(meta.call(&split(0, 4)), Err(SplitError::Backup));
    meta.call(&EndBackup { node: node_id, reached: None }).unwrap();
    let cases = [
        (split(4, 4), Err(SplitError::Shard)),
        (split(META.0, 4), Err(SplitError::Slots)),
        (split(0, 4), Ok(())),
        (split(0, 4), Ok(())),
        (split(1, 4), Err(SplitError::Running)),
        (split(1, 5), Err(SplitError::Running)),
        (split(4, 4), Err(SplitError::Running)),
    ];
    for (begin, expected) in cases {
        assert_eq!(meta.call(&begin), expected, "{begin:?}");
    }
    assert_eq!(meta.metadata().splitting(), Some((ShardId(0), ShardId(4))));

    for _ in 0..2 {
        meta.call(&EndSplit { child: ShardId(4) }).unwrap();
    }
    assert_eq!(
        meta.metadata().directory().as_deref(),
        SlotDirectory::after(4, &[ShardId(0)]).as_ref()
    );
    assert_eq!(meta.call(&split(4, 5)), Ok(()));
}

#[test]
fn a_restore_begins_before_the_founding_and_never_goes_back() {
    let set = |stage| SetRestore { incarnation: 9, stage };
    assert_eq!(MetaFixture::founded().call(&set(RestoreStage::Rows)), Ok(RestoreStage::Done));
    let mut meta = MetaFixture::new();
    assert_eq!(meta.call(&set(RestoreStage::Rows)), Ok(RestoreStage::Rows));
    meta.call(&found(&["a"])).unwrap();
    assert_eq!(meta.call(&set(RestoreStage::Blobs)), Ok(RestoreStage::Blobs));
    assert_eq!(meta.call(&set(RestoreStage::Rows)), Ok(RestoreStage::Blobs));
    let metadata = ClusterMetadata::read(meta.rows());
    assert_eq!((metadata.incarnation(), metadata.restore), (9, RestoreStage::Blobs));
}

/// Every row of a shard that has done a little of everything, as it is stored. `UPDATE_GOLDEN=1` writes
/// the file anew.
#[test]
fn it_is_stored_as_ever() {
    let mut meta = MetaFixture::founded();
    meta.call(&Join { node: node("d") }).unwrap();
    meta.call(&BeginLife { group: 1, node: NodeId(2) }).unwrap();
    meta.call(&BeginLife { group: META.0, node: NodeId(2) }).unwrap();
    let nodes = vec![NodeId(4), NodeId(1)];
    meta.call(&Assign { shard: 0, after: 1, nodes, voters: vec![] }).unwrap();
    meta.call(&TakeIncarnations { count: 10 }).unwrap();
    meta.call(&TakeIncarnations { count: 0 }).unwrap_err();
    meta.call(&Resume {
        node: NodeId(2),
        starts: NodeStartHistory { count: 3, heard: 0, marks: vec![7] },
    })
    .unwrap();
    let hex =
        |bytes: &[u8]| bytes.iter().map(|it| format!("{it:02x}")).collect::<Vec<_>>().concat();
    let rows = meta.rows().into_iter();
    let lines = rows.map(|(key, row)| format!("{} {}\n", hex(&key), hex(&row)));
    let stored = lines.collect::<Vec<_>>().concat();
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("golden/meta.hex");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, &stored).unwrap();
    }
    let golden = fs::read_to_string(&path).unwrap();
    assert_eq!(golden, stored, "stored bytes changed; write a new layout instead");
}
