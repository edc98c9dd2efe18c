//! Relays for the traffic between nodes, which delay, reorder, drop, duplicate and corrupt packets.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use bytes::Bytes;
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use workload::chance::{Probability, Rng};

use crate::cluster::{NODES, NodeAddresses};
use crate::error::ChaosError;

/// Longest packet that UDP has, in bytes.
const PACKET_BYTES_MAX: usize = 65_536;

/// Most packets in flight in one direction between two nodes. Further ones are dropped.
const UNDER_WAY_MAX: usize = 4_096;

/// The faults that are applied to packets.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NetworkFaults {
    /// Probability that a packet is lost.
    pub lost: Probability,
    /// Probability that a packet arrives twice.
    pub doubled: Probability,
    /// Probability that a bit of a packet is flipped.
    pub damaged: Probability,
    /// Probability that later packets overtake a packet.
    pub overtaken: Probability,
    /// Least and greatest delay of a link, in microseconds.
    pub delay_micros: (u64, u64),
}

/// No faults.
pub const FAIR: NetworkFaults = NetworkFaults {
    lost: Probability::NEVER,
    doubled: Probability::NEVER,
    damaged: Probability::NEVER,
    overtaken: Probability::NEVER,
    delay_micros: (0, 0),
};

/// Least and greatest extra delay of a packet that is overtaken, in microseconds.
const OVERTAKEN_MICROS: (u64, u64) = (1_000, 20_000);

/// A relay in front of each node.
#[derive(Debug)]
pub struct Relays {
    weather: watch::Sender<NetworkFaults>,
    _work: JoinSet<()>,
}

/// One direction between two nodes.
struct RelayLink {
    weather: watch::Receiver<NetworkFaults>,
    chance: Rng,
    /// Determines the delay of this link.
    pace: Rng,
    /// Packets in flight, by arrival time and order of sending.
    under_way: BTreeMap<(Instant, u64), Bytes>,
    sent: u64,
}

/// The destination of a relayed link.
struct RelayDestination {
    socket: Arc<UdpSocket>,
    to: SocketAddr,
}

impl Relays {
    /// Starts the relays, without faults. Fails if their addresses are in use.
    pub async fn start(places: &NodeAddresses, chance: &mut Rng) -> Result<Self, ChaosError> {
        let (weather, current) = watch::channel(FAIR);
        let mut work = JoinSet::new();
        for node in 0..NODES {
            let front = UdpSocket::bind(places.peers[node]).await;
            let front = Arc::new(front.map_err(ChaosError::io("a relay"))?);
            let chance = Rng::of(chance.draw(), "relay");
            work.spawn(relay(front, places.bind[node], current.clone(), chance));
        }
        Ok(Self { weather, _work: work })
    }

    /// Replaces the faults.
    pub fn change(&self, weather: NetworkFaults) {
        self.weather.send_replace(weather);
    }
}

/// Forwards the packets to one node, and its responses.
async fn relay(
    front: Arc<UdpSocket>,
    node: SocketAddr,
    weather: watch::Receiver<NetworkFaults>,
    mut chance: Rng,
) {
    let (mut lines, mut work) = (BTreeMap::new(), JoinSet::new());
    let mut buffer = vec![0; PACKET_BYTES_MAX];
    loop {
        // An error reports an earlier packet to a node that is down.
        let Ok((length, from)) = front.recv_from(&mut buffer).await else { continue };
        if let Entry::Vacant(place) = lines.entry(from) {
            let Ok(back) = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await else { continue };
            let back = Arc::new(back);
            let mut line = |socket: &Arc<UdpSocket>, to| {
                let (sender, packets) = mpsc::channel(UNDER_WAY_MAX);
                let line = RelayLink::new(weather.clone(), &mut chance);
                work.spawn(
                    line.carry(packets, RelayDestination { socket: Arc::clone(socket), to }),
                );
                sender
            };
            let (there, home) = (line(&back, node), line(&front, from));
            work.spawn(answer(back, home));
            place.insert(there);
        }
        if let Some(line) = lines.get(&from) {
            // A full link drops the packet.
            line.try_send(Bytes::copy_from_slice(&buffer[..length])).ok();
        }
    }
}

/// Forwards a node's responses to another node.
async fn answer(socket: Arc<UdpSocket>, line: mpsc::Sender<Bytes>) {
    let mut buffer = vec![0; PACKET_BYTES_MAX];
    loop {
        if let Ok(length) = socket.recv(&mut buffer).await {
            // A full link drops the packet.
            line.try_send(Bytes::copy_from_slice(&buffer[..length])).ok();
        }
    }
}

impl RelayLink {
    fn new(weather: watch::Receiver<NetworkFaults>, chance: &mut Rng) -> Self {
        let pace = Rng::of(chance.draw(), "pace");
        let chance = Rng::of(chance.draw(), "line");
        Self { weather, chance, pace, under_way: BTreeMap::new(), sent: 0 }
    }

    /// Delivers the packets of a link, until its channel closes.
    async fn carry(mut self, mut packets: mpsc::Receiver<Bytes>, end: RelayDestination) {
        loop {
            let next = self.under_way.first_key_value().map(|((due, _), _)| *due);
            let arrives = async {
                match next {
                    Some(due) => sleep_until(due).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = arrives => {
                    if let Some((_, packet)) = self.under_way.pop_first() {
                        // Sending fails if the node is down.
                        end.socket.send_to(&packet, end.to).await.map(drop).ok();
                    }
                }
                packet = packets.recv() => match packet {
                    Some(packet) => self.take(&packet),
                    None => return,
                }
            }
        }
    }

    fn take(&mut self, packet: &Bytes) {
        let weather = *self.weather.borrow();
        let mut packet = packet.to_vec();
        if self.chance.hits(weather.damaged) && !packet.is_empty() {
            let place = self.chance.index(packet.len());
            packet[place] ^= 1 << self.chance.below(8);
        }
        let times = usize::from(!self.chance.hits(weather.lost));
        let times = times + usize::from(self.chance.hits(weather.doubled));
        let (least, most) = weather.delay_micros;
        // All packets get the same delay, so that they arrive in order.
        let usual = self.pace.clone().duration(least..=most);
        for _ in 0..times {
            let mut delay = usual;
            if self.chance.hits(weather.overtaken) {
                delay += self.chance.duration(OVERTAKEN_MICROS.0..=OVERTAKEN_MICROS.1);
            }
            if self.under_way.len() < UNDER_WAY_MAX {
                self.sent += 1;
                let key = (Instant::now() + delay, self.sent);
                self.under_way.insert(key, Bytes::copy_from_slice(&packet));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;
    use crate::cluster::NetworkMode;

    const ALWAYS: Probability = Probability(1_000_000);

    /// Returns the packets that a link makes of one, each with its delay.
    fn carried(weather: NetworkFaults) -> Vec<(Duration, Bytes)> {
        let mut line = RelayLink::new(watch::channel(weather).1, &mut Rng::of(7, "test"));
        let sent = Instant::now();
        line.take(&Bytes::from_static(b"there"));
        line.under_way.into_iter().map(|((due, _), packet)| (due - sent, packet)).collect()
    }

    #[test]
    fn a_line_applies_its_weather() {
        assert_eq!(carried(FAIR).len(), 1);
        assert_eq!(carried(NetworkFaults { lost: ALWAYS, ..FAIR }).len(), 0);
        let (_, damaged) = &carried(NetworkFaults { damaged: ALWAYS, ..FAIR })[0];
        let bits = damaged.iter().zip(b"there").map(|(is, was)| (is ^ was).count_ones());
        assert_eq!(bits.sum::<u32>(), 1);
        let late = carried(NetworkFaults { delay_micros: (100_000, 200_000), ..FAIR });
        assert!(late[0].0 >= Duration::from_millis(100));
    }

    #[tokio::test]
    async fn the_weather_holds_in_both_directions() {
        let places = NodeAddresses::find(NetworkMode::Relays).unwrap();
        let relays = Relays::start(&places, &mut Rng::of(7, "test")).await.unwrap();
        relays.change(NetworkFaults { doubled: ALWAYS, ..FAIR });
        let one = UdpSocket::bind(places.bind[0]).await.unwrap();
        let other = UdpSocket::bind(places.bind[1]).await.unwrap();
        let (mut to, mut buffer) = (places.peers[1], [0; 4]);
        for (sender, receiver, packet) in [(&one, &other, b"ping"), (&other, &one, b"pong")] {
            sender.send_to(packet, to).await.unwrap();
            for _ in 0..2 {
                let arrival = timeout(Duration::from_mins(1), receiver.recv_from(&mut buffer));
                (_, to) = arrival.await.unwrap().unwrap();
                assert_eq!(&buffer, packet);
            }
        }
    }
}
