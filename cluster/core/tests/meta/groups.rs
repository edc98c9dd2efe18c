//! Assignment of shards to Raft groups.

use std::collections::BTreeSet;

use cluster::meta::api::{Found, Join, PinShard, SHARDS_MAX};
use cluster::meta::groups::{Migrate, MigrateError, MigrationStep};
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;

use crate::rig::{MetaFixture, found, node};

/// Migrates shards until none is due. Returns the number of shards in each group.
fn regroup(meta: &mut MetaFixture, setting: u64) -> Vec<usize> {
    for _ in 0..50 {
        let metadata = meta.metadata();
        let Some((shard, to)) = metadata.next_migration(setting, &BTreeSet::new()) else {
            let mut sizes: Vec<_> = metadata
                .assignments
                .range(..META.0)
                .map(|it| metadata.shards_of(*it.0).count())
                .collect();
            sizes.sort_unstable();
            return sizes;
        };
        let home = metadata.home(shard);
        let mut take = |later, step| meta.call(&Migrate { shard, epoch: home.epoch + later, step });
        take(0, MigrationStep::Begin(to, [1, 2, 3].map(NodeId).into())).unwrap();
        assert_eq!(take(0, MigrationStep::Arrive), Err(MigrateError::Changed), "not sealed");
        take(0, MigrationStep::Seal(to)).unwrap();
        assert_eq!(take(0, MigrationStep::Abort), Err(MigrateError::Changed), "sealed");
        take(0, MigrationStep::Arrive).unwrap();
        assert_eq!(take(0, MigrationStep::Seal(to)), Err(MigrateError::Changed), "too late");
        take(1, MigrationStep::Release).unwrap();
        assert_eq!(
            meta.metadata().is_dissolved(home.group),
            metadata.shards_of(home.group).count() == 1
        );
        assert!(!metadata.is_dissolved(to), "old metadata says nothing of a new group");
    }
    panic!("the migrations never end");
}

#[test]
fn groups_follow_the_setting_pins_and_nodes() {
    let mut meta = MetaFixture::dedicated();
    meta.call(&Found { shards: 7, ..found(&["a", "b", "c"]) }).unwrap();
    assert_eq!(regroup(&mut meta, 5), [1, 1, 1, 2, 2]);
    assert_eq!(regroup(&mut meta, 2), [3, 4]);
    assert_eq!(regroup(&mut meta, 100), [1; 7]);
    assert_eq!(regroup(&mut meta, 0), [7]);
    assert_eq!(meta.describe().assignments.len(), 8, "it lists shards, and not groups");

    let placed = meta.metadata().placement(&BTreeSet::new())[&ShardId(2)].clone();
    for (node, expected) in
        [(Some(placed[0]), vec![7]), (Some(placed[1]), vec![1, 6]), (None, vec![7])]
    {
        meta.call(&PinShard { shard: 2, node }).unwrap();
        assert_eq!(regroup(&mut meta, 0), expected);
    }
    meta.call(&Join { node: node("d") }).unwrap();
    assert_eq!(regroup(&mut meta, 0), [1, 2, 2, 2]);
}

#[test]
fn a_new_cluster_needs_no_migration() {
    for (count, shards, groups) in
        [(1, 1, 1), (1, 8, 1), (3, SHARDS_MAX, 1), (4, 9, 4), (5, 8, 8), (5, 64, 8)]
    {
        let nodes = ["a", "b", "c", "d", "e"][..count].iter().map(|it| node(it)).collect();
        let mut meta = MetaFixture::new();
        meta.call(&Found { shards, nodes, ..found(&[]) }).unwrap();
        assert_eq!(meta.metadata().assignments.len(), groups + 1);
        assert_eq!(meta.metadata().next_migration(0, &BTreeSet::new()), None);
        assert_eq!(meta.describe().assignments.len(), shards as usize + 1);
    }
}
