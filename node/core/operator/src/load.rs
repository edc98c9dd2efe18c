//! Load of the nodes, and how many there should be: metrics for an autoscaler.

use std::future::ready;
use std::num::NonZero;
use std::thread::available_parallelism;
use std::time::Duration;

use boot::world::TimeUsage;
use entity::{Data, Release, data};
use gateway::metrics::{add_gauge, as_float};
use prometheus::Registry;
use runtime::client::Client;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// The [service](runtime::rpc) that answers with the [`NodeUtilization`] of a node.
const SERVICE: &str = "load";

/// Interval between two measurements of the CPU time.
const PERIOD: Duration = Duration::from_secs(10);

/// Smoothing factor of the moving average: a measurement has a weight of one in this many, so the load follows within
/// about a minute.
const SMOOTHING: u64 = 6;

/// The load that a node should have at most, in thousandths: two of three nodes can still do the work of all.
const TARGET: NodeUtilization = NodeUtilization { cpu: 600, disk: 700 };

/// CPU and disk utilization of a node, in thousandths.
#[data]
#[derive(Copy)]
struct NodeUtilization {
    cpu: u64,
    disk: u64,
}

/// Measures the load of this node, and serves it to other nodes.
pub(crate) fn measure(client: &Client) {
    let node = client.node().clone();
    client.supervisor().keep(SERVICE, move || {
        let (node, cpu) = (node.clone(), watch::Sender::new(0));
        async move {
            let answer = |_| {
                let (used, free) = (node.disk().used_bytes(), node.disk().free_bytes());
                let load = NodeUtilization {
                    cpu: *cpu.borrow(),
                    disk: used.saturating_mul(1_000) / (used + free).max(1),
                };
                ready(load.encoded(Release::NEWEST).to_vec())
            };
            tokio::join!(node.rpc().serve(SERVICE, answer), follow_cpu(&cpu));
        }
    });
}

async fn follow_cpu(load: &watch::Sender<u64>) {
    loop {
        let (used, began) = (TimeUsage::by_process(), Instant::now());
        sleep(PERIOD).await;
        // It respects the CPU limit of a container.
        let cores = available_parallelism().map_or(1, NonZero::get) as u128;
        let share = TimeUsage::by_process().since(used).cpu.as_micros()
            / (began.elapsed().as_millis() * cores);
        let share = u64::try_from(share).unwrap_or(u64::MAX).min(1_000);
        load.send_modify(|it| *it = (*it * (SMOOTHING - 1) + share) / SMOOTHING);
    }
}

/// The autoscaling metrics. It queries all nodes, and takes a second at most.
pub(crate) async fn metrics(client: &Client) -> Registry {
    let (registry, loads) =
        (Registry::new(), client.node().rpc().gather::<NodeUtilization>(SERVICE).await);
    let set = |name: &str, help: &str, value: f64| add_gauge(&registry, name, help, value);
    if let Some(Some(load)) = loads.get(&client.router().peers().me()) {
        set(
            "roost_node_load",
            "Share of its processors that the node has used in the last minute, 0 to 1.",
            as_float(load.cpu) / 1_000.0,
        );
    }
    let loads: Vec<_> = loads.into_values().flatten().collect();
    let help = "Nodes that would keep CPU load below 60 % and disk usage below 70 %, with all copies of the data.";
    set(
        "roost_nodes_recommended",
        help,
        as_float(recommended(&loads, client.router().metadata().copies() as u64)),
    );
    registry
}

fn recommended(loads: &[NodeUtilization], copies: u64) -> u64 {
    let needed =
        |of: fn(&NodeUtilization) -> u64| loads.iter().map(of).sum::<u64>().div_ceil(of(&TARGET));
    needed(|it| it.cpu).max(needed(|it| it.disk)).max(copies).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scarcer_resource_says_how_many_nodes_are_needed() {
        for (nodes, cpu, disk, expected) in
            [(3, 0, 0, 3), (3, 600, 700, 3), (3, 900, 10, 5), (3, 10, 800, 4), (8, 290, 100, 4)]
        {
            assert_eq!(recommended(&vec![NodeUtilization { cpu, disk }; nodes], 3), expected);
        }
    }
}
