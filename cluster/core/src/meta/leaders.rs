//! Preferred leaders of shards, beyond the ranking: a region, and the choices of the load balancer.

use entity::{Context, Handle, Table, data};

use super::api::NODES_MAX;
use super::entity::{Meta, Nodes};
use super::homes::home;
use super::moves::check_move;
use super::refusals::MoveError;
use crate::placement::region;
use crate::slots::ShardId;
use crate::transport::NodeId;

type Cx<'a> = Context<'a, Meta>;

/// The leader that the load balancer prefers for each group, by the number of the group.
pub enum Leaders {}

impl Table for Leaders {
    const NAME: &'static str = "leaders";
    const TAG: u8 = 11;
    type Key = u32;
    type Row = NodeId;
}

/// The preferred region, in the row 0.
pub enum Regions {}

impl Table for Regions {
    const NAME: &'static str = "regions";
    const TAG: u8 = 12;
    type Key = u32;
    type Row = PreferRegion;
}

/// Makes a node the preferred leader of a shard's group, for as long as placement gives it a replica.
#[data]
pub struct PreferLeader {
    pub shard: ShardId,
    pub node: NodeId,
}

/// Has shards led in one region, as far as they have a replica there.
#[data]
pub struct PreferRegion {
    /// What the zones of its nodes begin with, before the slash. None prefers no region.
    pub region: Option<String>,
}

impl Handle<PreferLeader> for Meta {
    fn handle(&mut self, prefer: PreferLeader, cx: &mut Cx<'_>) -> Result<(), MoveError> {
        check_move(cx)?;
        let group = home(prefer.shard, cx).ok_or(MoveError::Shard)?.group;
        cx.get::<Nodes>(&prefer.node.0).ok_or(MoveError::Node)?;

        cx.put::<Leaders>(&group, &prefer.node);
        Ok(())
    }
}

impl Handle<PreferRegion> for Meta {
    fn handle(&mut self, prefer: PreferRegion, cx: &mut Cx<'_>) -> Result<(), MoveError> {
        check_move(cx)?;
        let nodes = cx.scan_all::<Nodes>(NODES_MAX);
        let is_known = |name: &str| nodes.iter().any(|(_, it)| region(&it.zone) == Some(name));
        if !prefer.region.as_deref().is_none_or(is_known) {
            return Err(MoveError::Region);
        }

        cx.put::<Regions>(&0, &prefer);
        Ok(())
    }
}
