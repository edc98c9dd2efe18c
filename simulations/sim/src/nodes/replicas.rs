//! Copies that have applied the same are the same.

use std::collections::BTreeMap;

use bytes::Bytes;
use cluster::sharing::GroupId;
use engine::{EngineError, Mark, Row};
use raft::group::Group;
use raft::proposal::Member;

use super::cluster::NodeWorld;
use crate::finding::Oracle;

/// Replicas are compared once in this many checks of the invariants, one shard at a time.
const LOOKS: usize = 5;

impl NodeWorld {
    /// Compares copies while everything happens.
    pub(super) fn compare_in_turn(&self, looks: u64) {
        let looks = usize::try_from(looks).unwrap_or(0);
        let shards = self.group_ids().count();
        if looks.is_multiple_of(LOOKS)
            && let Some(id) = self.group_ids().nth(looks / LOOKS % shards)
        {
            self.compare_newest(id);
        }
    }

    /// Compares the copies of a group that have applied all there is of it: after a crash others may have
    /// rows already whose entries they are to apply again.
    fn compare_newest(&self, id: GroupId) {
        let groups = self.groups(id);
        let last = groups.iter().map(|it| it.status().last).max().unwrap_or(0);
        let all = last.max(self.laws.with(|it| it.front(id)));
        // What has rotted is to be mended, and what fails ends.
        let sound = groups.iter().filter_map(|it| Some((it.member(), copy(it).ok()?)));
        let newest = sound.filter(|(_, copy)| copy.applied >= all);
        self.compare(id, newest);
    }

    /// Compares all copies of all groups, when everything has settled and can be read.
    pub(super) fn compare_all(&self) {
        for id in self.group_ids() {
            let mut copies = Vec::new();
            for group in self.groups(id) {
                match copy(&group) {
                    Ok(copy) => copies.push((group.member(), copy)),
                    Err(error) => {
                        let member = group.member();
                        let what = format!("the rows of {member:?} cannot be read: {error}");
                        return self.blame(Oracle::Replicas.finds(what));
                    }
                }
            }
            self.compare(id, copies);
        }
    }

    fn compare(&self, id: GroupId, copies: impl IntoIterator<Item = (Member, ReplicaContents)>) {
        let mut firsts: BTreeMap<u64, (Member, ReplicaContents)> = BTreeMap::new();
        for (member, copy) in copies {
            let Some((first, expected)) = firsts.get(&copy.applied) else {
                firsts.insert(copy.applied, (member, copy));
                continue;
            };
            probe::sometimes!(CopiesCompared);
            if *expected != copy {
                let at = copy.applied;
                let what = format!("{first:?} and {member:?} of group {id} differ at {at}");
                return self.blame(Oracle::Replicas.finds(what));
            }
        }
    }
}

/// What a copy has: up to which entry, what it says of that entry, and its rows.
#[derive(Eq, PartialEq)]
struct ReplicaContents {
    applied: u64,
    detail: Bytes,
    rows: Vec<Row>,
}

fn copy(group: &Group) -> Result<ReplicaContents, EngineError> {
    let mut view = group.engine().snapshot(group.id())?;
    let mut rows = Vec::new();
    while let Some(chunk) = view.next_chunk(1 << 20)? {
        rows.extend(chunk);
    }
    let Mark { applied, ref detail, .. } = *view.mark();
    Ok(ReplicaContents { applied, detail: detail.clone(), rows })
}
