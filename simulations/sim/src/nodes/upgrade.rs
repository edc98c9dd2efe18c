//! A rolling upgrade under load: the nodes announce this release one by one, and an operator finalizes it.
//!
//! All nodes run today's code throughout. The simulation covers its behaviour before the cluster is finalized, and the
//! moments in which only some nodes and shards know that it is. Clients wait with new commands until their node does.

use std::rc::Rc;

use cluster::meta::api::{Finalize, Join};
use cluster::meta::{MetaKey, NodeRecord};
use cluster::transport::NodeId;
use entity::Release;
use tokio::time::sleep;
use workload::Call;

use super::cluster::NodeWorld;
use super::plan::NodeSeedPlan;
use crate::chance::Rng;

/// The release that a node announces when the world begins.
pub(super) fn first_release(plan: &NodeSeedPlan, node: NodeId) -> Release {
    if plan.scenario.upgrade && node.0 % 2 == 1 { Release::OLDEST } else { Release::NEWEST }
}

/// Returns once the cluster is finalized, which is at about the middle of the faults if they let it.
pub(super) async fn run(world: Rc<NodeWorld>) {
    let (plan, release) = (&world.parts.plan, Release::NEWEST.0);
    let mut chance = Rng::of(plan.seed, "upgrade");
    let steps = plan.nodes.div_ceil(2) + 1;
    let pause_micros_max = u64::try_from((plan.duration / steps).as_micros()).expect("seconds");
    while !world.metadata().release().is_finalized() {
        sleep(chance.duration(1_000..=1_000 + pause_micros_max)).await;
        let call = match world.metadata().nodes.into_values().find(|it| it.release < release) {
            Some(old) => Call::command(&MetaKey, &Join { node: NodeRecord { release, ..old } }),
            None => Call::command(&MetaKey, &Finalize { release }),
        };
        let done = world.call(&call, None, &mut chance).await;
        world.note("upgrade", &[call.tag.into()], done.to_string().as_bytes());
    }
}
