//! Network partitions: a leader is cut off in both directions or in one, also repeatedly.

use std::time::Duration;

use crate::cluster::{NODES, NetworkMode};
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;
use crate::machine;
use crate::wires::BlackholeRoutes;

/// Duration of a cut: longer than a node needs to detect and report it.
const DURATION: Duration = Duration::from_secs(8);

/// Number of times that a cut comes and goes, and the duration of each.
const FLAPS: usize = 6;
const FLAP: Duration = Duration::from_secs(1);

/// Pairs of sender and receiver.
type DirectedLinks = Vec<(usize, usize)>;

pub(super) const CUT: ChaosFault = ChaosFault {
    name: "cut",
    about: "the node that leads most shards is cut off: both ways, unheard, deaf, from one other, again and \
            again; then nobody hears anybody",
    ground: NetworkMode::Wires,
    passing: &[],
    unnoticed: false,
    possible: machine::has_wires,
    happen,
};

fn happen(scene: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    let node = scene.busiest()?;
    scene.phase("alone, and only asked");
    // The isolated node gets only reads, so no uncommitted write delays its answers: only the missing quorum does.
    scene.write_to(&ClusterUnderTest::others(node));
    scene.load_goes_on()?;
    alone(scene, node)?;
    scene.write_to(&[1, 2, 3]);
    let node = scene.busiest()?;
    scene.phase("alone");
    alone(scene, node)?;
    for (name, ways) in
        [("unheard", from as fn(usize) -> DirectedLinks), ("deaf", to), ("apart", between)]
    {
        let node = scene.busiest()?;
        scene.phase(name);
        let lost = BlackholeRoutes::new(&ways(node))?;
        scene.rest(DURATION)?;
        drop(lost);
        scene.served()?;
    }
    let node = scene.busiest()?;
    scene.phase("comes and goes");
    for _ in 0..FLAPS {
        let lost = BlackholeRoutes::new(&around(node))?;
        scene.rest(FLAP)?;
        drop(lost);
        scene.rest(FLAP)?;
    }
    scene.served()?;
    scene.phase("everybody alone");
    let lost = BlackholeRoutes::new(&(1..=NODES).flat_map(from).collect::<Vec<_>>())?;
    scene.rest(DURATION)?;
    drop(lost);
    scene.served().map(drop)
}

/// Isolates a node, which must then report that it is not ready.
fn alone(scene: &mut ClusterUnderTest<'_>, node: usize) -> Result<(), ChaosError> {
    let lost = BlackholeRoutes::new(&around(node))?;
    scene.rest(DURATION)?;
    let url = scene.cluster.url(node);
    let (seen, is_ready) =
        (scene.ask(scene.operator.seen_by(url)), scene.ask(scene.operator.is_ready(url)));
    drop(lost);
    let is_alone = seen.as_ref().is_ok_and(|it| it.iter().eq([&node]));
    if is_ready || !is_alone {
        let what = format!("node {node} is alone, sees {seen:?}, and is ready: {is_ready}");
        return Err(ChaosError::broken(what));
    }
    scene.served().map(drop)
}

fn around(node: usize) -> DirectedLinks {
    [from(node), to(node)].concat()
}

fn from(node: usize) -> DirectedLinks {
    ClusterUnderTest::others(node).into_iter().map(|it| (node, it)).collect()
}

fn to(node: usize) -> DirectedLinks {
    ClusterUnderTest::others(node).into_iter().map(|it| (it, node)).collect()
}

/// Cuts the links between two nodes. The third still reaches both.
fn between(node: usize) -> DirectedLinks {
    let other = node % NODES + 1;
    vec![(node, other), (other, node)]
}
