//! What may be hurt, and when: what is there once only must not.

use std::collections::BTreeSet;

use cluster::meta::Member;
use cluster::sharing::GroupId;
use cluster::transport::NodeId;
use engine::State;

use super::cluster::NodeWorld;
use super::machine::SimulatedNode;
use crate::finding::{Finding, Oracle};

impl NodeWorld {
    /// Whether a disk may be hurt, or lost: nothing has been, or every group has mended since. So a group never
    /// lacks more than one of the members that it counts on.
    pub(super) fn may_rot(&self) -> bool {
        let plan = &self.parts.plan;
        plan.nodes >= 3 && plan.copies >= 3 && !self.moves.is_thin.get() && self.is_mended()
    }

    /// Whether a follower may lose what it has acknowledged. Of two members the other one has all of it.
    pub(super) fn may_lose_tail(&self) -> bool {
        let are_two = self.parts.plan.nodes == 2 && !self.moves.is_thin.get();
        self.may_rot() || are_two && self.is_mended()
    }

    /// Whether no disk has been hurt, or every group has mended since.
    pub(super) fn is_mended(&self) -> bool {
        self.hurt.borrow().is_empty() || self.group_ids().all(|it| self.is_whole(it))
    }

    /// The disk of a node is hurt, or lost.
    pub(super) fn hurt(&self, node: NodeId) {
        probe::sometimes!(HurtAgain, !self.hurt.borrow().is_empty());
        self.hurt.borrow_mut().insert(node);
    }

    /// Checks that a starting node finds no damage on a disk without injected faults. It would repair itself
    /// from other nodes, unnoticed.
    pub(super) fn look_for_damage(
        &self,
        node: NodeId,
        running: &SimulatedNode,
    ) -> Result<(), Finding> {
        if self.hurt.borrow().contains(&node) {
            return Ok(());
        }
        let log = |group| running.log.group(group).damage();
        let rows = |group| match running.rows.state(group) {
            Some(State::Damaged(what)) => Some(what),
            Some(State::Sound(_)) | None => None,
        };
        let mut groups = self.group_ids();
        let found = groups.find_map(|it| log(it).or_else(|| rows(it)).map(|what| (it, what)));
        Oracle::Durability.checks(found.is_none(), || {
            format!("nobody has hurt the disk of node {}: {found:?}", node.0)
        })
    }

    /// Whether the assigned members of a group are voters, and have all known commits in readable rows.
    fn is_whole(&self, id: GroupId) -> bool {
        let (groups, going) = (self.groups(id), self.going());
        let rosters = going.values().map(|it| it.router().roster());
        let newest = rosters.max_by_key(|it| it.assignments.get(&id).map_or(0, |it| it.version));
        let wanted: BTreeSet<Member> = newest.iter().flat_map(|it| it.group_members(id)).collect();
        let Some(leader) = groups.iter().find(|it| it.believes_to_lead()) else { return false };
        let (status, committed) =
            (leader.status(), groups.iter().map(|it| it.status().committed).max());
        let has_all = |member: &Member| {
            let group = groups.iter().find(|it| it.member() == *member);
            group.is_some_and(|it| {
                let is_sound = matches!(it.engine().state(it.id()), Some(State::Sound(_)));
                is_sound && Some(it.status().applied) >= committed
            })
        };
        status.voters == wanted && !status.is_changing && wanted.iter().all(has_all)
    }
}
