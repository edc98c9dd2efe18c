//! Messages between nodes: with delay, loss and cuts, overtaken, and queued on links with a rate.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::{MessageClass, NodeId, Transport, TransportLane};
use runtime::node::Node;
use tasks::Shared;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::plan::NodeFaultRates;
use crate::chance::{Probability, Rng};

/// How long a message takes from one region to another.
const BETWEEN_REGIONS: Duration = Duration::from_millis(100);

/// Longest wait of a message for a thin link. One that would wait longer is dropped, as by a full queue.
const QUEUED_MAX: Duration = Duration::from_secs(5);

/// The network between all nodes. Clones share state.
#[derive(Clone)]
pub struct SimulatedNetwork(Arc<NetworkShared>);

struct NetworkShared {
    state: Shared<NetworkState>,
    news: Notify,
}

struct NetworkState {
    chance: Rng,
    loss: Probability,
    overtaking: Probability,
    delay_micros: u64,
    /// Directed cuts between pairs of nodes.
    cuts: BTreeSet<(NodeId, NodeId)>,
    /// Packets in flight, by arrival time.
    packets: BTreeMap<(Instant, u64), NetworkPacket>,
    /// When the last message of a lane arrives: the next one is not earlier.
    lanes: BTreeMap<(NodeId, NodeId, TransportLane), Instant>,
    /// See [`NodeFaultRates::thin_link`].
    thin_link: Option<(NodeId, u64)>,
    /// When a thin link has sent all that it has of each class and of the classes before it.
    busy_until: BTreeMap<(NodeId, NodeId), [Instant; MessageClass::ALL.len()]>,
    sent: u64,
    /// Over how many regions the nodes are spread.
    regions: u32,
    /// Whether machines outlive the nodes that are killed, and report their closed ports.
    reports_ports: bool,
    closed: BTreeSet<NodeId>,
}

impl NetworkState {
    /// The time at which the last byte of a message has been sent. None if the queue is full.
    fn transmit(
        &mut self,
        from: NodeId,
        to: NodeId,
        class: MessageClass,
        bytes: usize,
    ) -> Option<Instant> {
        let now = Instant::now();
        let thin_link = self.thin_link.filter(|(node, _)| (from == *node) != (to == *node));
        let Some((_, rate)) = thin_link else { return Some(now) };
        let busy_until =
            self.busy_until.entry((from, to)).or_insert([now; MessageClass::ALL.len()]);
        let delayed = &mut busy_until[class as usize..];
        if delayed[0] > now + QUEUED_MAX {
            return None;
        }
        for until in &mut *delayed {
            *until = now.max(*until) + Duration::from_micros(bytes as u64 * 1_000_000 / rate);
        }
        Some(delayed[0])
    }
}

struct NetworkPacket {
    from: NodeId,
    to: NodeId,
    message: Bytes,
}

/// A node's transport in the simulated network.
pub struct SimulatedSocket {
    pub me: NodeId,
    pub net: SimulatedNetwork,
    /// Whether the machine is on.
    pub is_on: Arc<AtomicBool>,
}

impl Transport for SimulatedSocket {
    fn send(&self, to: NodeId, lane: TransportLane, message: Bytes) {
        if self.is_on.load(Ordering::Relaxed) {
            self.net.send(self.me, to, lane, message);
        }
    }

    fn is_port_closed(&self, of: NodeId) -> bool {
        self.net.0.state.with(|it| {
            let is_cut = it.cuts.contains(&(self.me, of)) || it.cuts.contains(&(of, self.me));
            it.reports_ports && it.closed.contains(&of) && !is_cut
        })
    }
}

impl SimulatedNetwork {
    /// A network without faults.
    pub fn new(seed: u64, regions: Option<u32>) -> Self {
        let state = NetworkState {
            chance: Rng::of(seed, "nodes: net"),
            loss: Probability::NEVER,
            overtaking: Probability::NEVER,
            delay_micros: 1_000,
            cuts: BTreeSet::new(),
            packets: BTreeMap::new(),
            lanes: BTreeMap::new(),
            thin_link: None,
            busy_until: BTreeMap::new(),
            sent: 0,
            regions: regions.unwrap_or(1),
            reports_ports: Rng::of(seed, "nodes: ports").flips(),
            closed: BTreeSet::new(),
        };
        Self(Arc::new(NetworkShared { state: Shared::new(state), news: Notify::new() }))
    }

    /// Loses and delays messages from now on as `faults` says.
    pub fn set_faults(&self, faults: &NodeFaultRates) {
        self.0.state.with(|it| {
            (it.loss, it.delay_micros) = (faults.loss, faults.delay_micros);
            (it.overtaking, it.thin_link) = (faults.overtaking, faults.thin_link);
        });
    }

    /// Gives the links to and from a node a rate.
    pub fn limit_rate(&self, node: NodeId, bytes_per_second: u64) {
        self.0.state.with(|it| it.thin_link = Some((node, bytes_per_second)));
    }

    /// Drops all messages from `from` to `to`; the other direction is a cut of its own.
    pub fn cut(&self, from: NodeId, to: NodeId) {
        self.0.state.with(|it| it.cuts.insert((from, to)));
    }

    /// Ends the cut from `from` to `to`.
    pub fn mend(&self, from: NodeId, to: NodeId) {
        self.0.state.with(|it| it.cuts.remove(&(from, to)));
    }

    /// Has machines report closed ports, whatever the seed says.
    pub fn report_closed_ports(&self) {
        self.0.state.with(|it| it.reports_ports = true);
    }

    /// The process of a node has ended.
    pub fn close_port(&self, node: NodeId) {
        self.0.state.with(|it| it.closed.insert(node));
    }

    /// The process of a node has restarted.
    pub fn open_port(&self, node: NodeId) {
        self.0.state.with(|it| it.closed.remove(&node));
    }

    /// Ends all cuts.
    pub fn heal(&self) {
        self.0.state.with(|it| it.cuts.clear());
    }

    fn send(&self, from: NodeId, to: NodeId, lane: TransportLane, message: Bytes) {
        self.0.state.with(|state| {
            let is_local = from == to;
            let is_lost = state.chance.hits(state.loss) || state.cuts.contains(&(from, to));
            let is_far = from.0 % state.regions != to.0 % state.regions;
            let distance = if is_far { BETWEEN_REGIONS } else { Duration::ZERO };
            let delay = distance + state.chance.duration(100..=100 + state.delay_micros);
            if is_lost && !is_local {
                return;
            }
            let Some(sent_at) = state.transmit(from, to, lane.class, message.len()) else { return };
            let last = state.lanes.entry((from, to, lane)).or_insert(sent_at);
            let arrives = if state.chance.hits(state.overtaking) {
                sent_at + delay
            } else {
                *last = (*last).max(sent_at + delay);
                *last
            };
            state.sent += 1;
            state.packets.insert((arrives, state.sent), NetworkPacket { from, to, message });
        });
        self.0.news.notify_one();
    }

    /// Delivers messages to the existing nodes, for ever. Calls `carried` for each.
    pub async fn carry(
        &self,
        nodes: &RefCell<BTreeMap<NodeId, Node>>,
        carried: impl Fn(NodeId, NodeId, &Bytes),
    ) {
        loop {
            while let Some(NetworkPacket { from, to, message }) = self.due() {
                carried(from, to, &message);
                let node = nodes.borrow().get(&to).cloned();
                if let Some(node) = node {
                    node.receive(from, message);
                }
            }
            let next = self.0.state.with(|it| it.packets.first_key_value().map(|((at, _), _)| *at));
            let next = next.unwrap_or_else(|| Instant::now() + Duration::from_secs(1));
            tokio::select! {
                biased;
                () = self.0.news.notified() => {}
                () = sleep_until(next) => {}
            }
        }
    }

    fn due(&self) -> Option<NetworkPacket> {
        self.0.state.with(|state| {
            let first = state.packets.first_entry()?;
            (first.key().0 <= Instant::now()).then(|| first.remove())
        })
    }
}
