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
    network_mode: NetworkMode::Wires,
    passing: &[],
    unnoticed: false,
    possible: machine::has_wires,
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    let node = target.busiest()?;
    target.phase("alone, and only asked");
    // The isolated node gets only reads, so no uncommitted write delays its answers: only the missing quorum does.
    target.write_to(&ClusterUnderTest::others(node));
    target.await_progress()?;
    alone(target, node)?;
    target.write_to(&[1, 2, 3]);
    let node = target.busiest()?;
    target.phase("alone");
    alone(target, node)?;
    for (name, ways) in
        [("unheard", from as fn(usize) -> DirectedLinks), ("deaf", to), ("apart", between)]
    {
        let node = target.busiest()?;
        target.phase(name);
        let lost = BlackholeRoutes::new(&ways(node))?;
        target.rest(DURATION)?;
        drop(lost);
        target.served()?;
    }
    let node = target.busiest()?;
    target.phase("comes and goes");
    for _ in 0..FLAPS {
        let lost = BlackholeRoutes::new(&around(node))?;
        target.rest(FLAP)?;
        drop(lost);
        target.rest(FLAP)?;
    }
    target.served()?;
    target.phase("everybody alone");
    let lost = BlackholeRoutes::new(&(1..=NODES).flat_map(from).collect::<Vec<_>>())?;
    target.rest(DURATION)?;
    drop(lost);
    target.served().map(drop)
}

/// Isolates a node, which must then report that it is not ready.
fn alone(target: &mut ClusterUnderTest<'_>, node: usize) -> Result<(), ChaosError> {
    let lost = BlackholeRoutes::new(&around(node))?;
    target.rest(DURATION)?;
    let url = target.cluster.url(node);
    let (seen, is_ready) =
        (target.ask(target.operator.seen_by(url)), target.ask(target.operator.is_ready(url)));
    drop(lost);
    let is_alone = seen.as_ref().is_ok_and(|it| it.iter().eq([&node]));
    if is_ready || !is_alone {
        let what = format!("node {node} is alone, sees {seen:?}, and is ready: {is_ready}");
        return Err(ChaosError::broken(what));
    }
    target.served().map(drop)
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
