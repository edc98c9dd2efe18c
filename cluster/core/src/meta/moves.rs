//! Operator commands that move data: weights, drains, removals, pinned shards, and the blob store.

use entity::{Context, Handle, Table};

use super::api::{
    BlobStores, Drain, NODES_MAX, NodeRecord, PinShard, RemoveNode, SetBlobStores, SetDrain,
    SetWeight, WEIGHT_MAX,
};
use super::application::Programs;
use super::entity::{Assignments, Followers, LastStarts, Meta, Nodes, all, is_node};
use super::homes::home;
use super::refusals::MoveError;
use crate::slots::ShardId;
use crate::transport::NodeId;

type Cx<'a> = Context<'a, Meta>;

/// The nodes that are drained, by number.
pub enum Drains {}

impl Table for Drains {
    const NAME: &'static str = "drains";
    const TAG: u8 = 5;
    type Key = u32;
    type Row = Drain;
}

/// The node of each pinned shard.
pub enum Pins {}

impl Table for Pins {
    const NAME: &'static str = "pins";
    const TAG: u8 = 6;
    type Key = u32;
    type Row = NodeId;
}

/// The blob stores, in the row 0.
pub enum Stores {}

impl Table for Stores {
    const NAME: &'static str = "stores";
    const TAG: u8 = 7;
    type Key = u32;
    type Row = BlobStores;
}

pub(super) fn check_move(cx: &Cx<'_>) -> Result<(), MoveError> {
    if is_node(cx) { Ok(()) } else { Err(MoveError::Forbidden) }
}

impl Handle<SetWeight> for Meta {
    fn handle(&mut self, set: SetWeight, cx: &mut Cx<'_>) -> Result<(), MoveError> {
        check_move(cx)?;
        let SetWeight { node: NodeId(node), weight } = set;
        let record = cx.get::<Nodes>(&node).ok_or(MoveError::Node)?;
        if weight > WEIGHT_MAX {
            return Err(MoveError::Weight);
        }
        if weight == 0
            && takes_shards(node, &record, cx)
            && others(node, cx) < self.cluster.copies.into()
        {
            return Err(MoveError::Copies);
        }

        cx.put::<Nodes>(&node, &NodeRecord { weight, ..record });
        Ok(())
    }
}

impl Handle<SetDrain> for Meta {
    fn handle(&mut self, set: SetDrain, cx: &mut Cx<'_>) -> Result<(), MoveError> {
        check_move(cx)?;
        let NodeId(node) = set.node;
        cx.get::<Nodes>(&node).ok_or(MoveError::Node)?;
        let Some(drain) = set.drain else {
            cx.remove::<Drains>(&node);
            return Ok(());
        };
        if cx.get::<Drains>(&node).is_none() {
            if drain.is_complete {
                return Err(MoveError::NotEmpty);
            }
            let is_busy = cx.scan_all::<Drains>(NODES_MAX).iter().any(|it| holds_shards(it.0, cx));
            if is_busy && !probe::mutant!(DrainsOverlap) {
                return Err(MoveError::Draining);
            }
            if others(node, cx) == 0 {
                return Err(MoveError::Last);
            }
        }

        cx.put::<Drains>(&node, &drain);
        Ok(())
    }
}

impl Handle<RemoveNode> for Meta {
    fn handle(&mut self, remove: RemoveNode, cx: &mut Cx<'_>) -> Result<(), MoveError> {
        check_move(cx)?;
        let NodeId(node) = remove.node;
        if cx.get::<Nodes>(&node).is_none() {
            return Ok(());
        }
        let is_drained = cx.get::<Drains>(&node).is_some_and(|it| it.is_complete);
        if (!is_drained || holds_shards(node, cx)) && !probe::mutant!(RemovalUnchecked) {
            return Err(MoveError::NotEmpty);
        }

        forget(node, cx);
        Ok(())
    }
}

impl Handle<PinShard> for Meta {
    fn handle(&mut self, pin: PinShard, cx: &mut Cx<'_>) -> Result<(), MoveError> {
        check_move(cx)?;
        home(ShardId(pin.shard), cx).ok_or(MoveError::Shard)?;
        let Some(node) = pin.node else {
            cx.remove::<Pins>(&pin.shard);
            return Ok(());
        };
        let record = cx.get::<Nodes>(&node.0).ok_or(MoveError::Node)?;
        if !takes_shards(node.0, &record, cx) {
            return Err(MoveError::Unavailable);
        }

        cx.put::<Pins>(&pin.shard, &node);
        Ok(())
    }
}

impl Handle<SetBlobStores> for Meta {
    fn handle(&mut self, set: SetBlobStores, cx: &mut Cx<'_>) -> Result<(), MoveError> {
        check_move(cx)?;
        if cx.get::<Stores>(&0) != set.before {
            return Err(MoveError::Changed);
        }

        cx.put::<Stores>(&0, &set.after);
        Ok(())
    }
}

fn takes_shards(node: u32, record: &NodeRecord, cx: &Cx<'_>) -> bool {
    record.weight > 0 && cx.get::<Drains>(&node).is_none()
}

/// The number of other nodes that accept shards.
fn others(node: u32, cx: &Cx<'_>) -> usize {
    let nodes = cx.scan_all::<Nodes>(NODES_MAX);
    let is_other =
        |(other, it): &&(u32, NodeRecord)| *other != node && takes_shards(*other, it, cx);
    nodes.iter().filter(is_other).count()
}

pub(super) fn holds_shards(node: u32, cx: &Cx<'_>) -> bool {
    all::<Assignments>(cx).iter().flat_map(|it| &it.1.members).any(|it| it.node == node)
}

/// Removes all rows of a node. Pins to it no longer apply, because its number is never reused.
pub(super) fn forget(node: u32, cx: &mut Cx<'_>) {
    cx.remove::<Nodes>(&node);
    cx.remove::<Followers>(&node);
    cx.remove::<LastStarts>(&node);
    if cx.get::<Programs>(&node).is_some() {
        cx.remove::<Programs>(&node);
    }
    if cx.get::<Drains>(&node).is_some() {
        cx.remove::<Drains>(&node);
    }
}
