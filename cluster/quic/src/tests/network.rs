//! Simulated UDP: datagrams are delayed, lost, duplicated or reordered, by seed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::Bytes;
use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, UdpPoller};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tasks::{NodeContext, Shared};
use tokio::sync::Notify;
use tokio::time::{Instant, Sleep, sleep_until};

use super::trace::Trace;

/// Network faults that affect datagrams.
#[derive(Clone, Copy, Debug)]
pub(super) struct DatagramFaults {
    /// How many are lost, of a thousand.
    pub(super) lost: u32,
    /// How many arrive twice, of a thousand.
    pub(super) doubled: u32,
    /// Minimum delay.
    pub(super) delay_min: Duration,
    /// Most extra delay. If it is not zero, datagrams are reordered.
    pub(super) delay_more: Duration,
    /// Longer ones are lost.
    pub(super) bytes_max: usize,
}

/// A datagram in flight.
#[derive(Clone)]
pub(super) struct Datagram {
    pub(super) from: SocketAddr,
    pub(super) to: SocketAddr,
    pub(super) bytes: Bytes,
}

/// The network between all sockets. Clones share state.
#[derive(Clone)]
pub(super) struct Network(Arc<Inner>);

struct Inner {
    state: Shared<State>,
    notifier: Notify,
    trace: Trace,
}

struct State {
    chance: SmallRng,
    faults: DatagramFaults,
    /// One-way partitions: (sender, receiver).
    cuts: BTreeSet<(SocketAddr, SocketAddr)>,
    ports: BTreeMap<SocketAddr, Arc<Port>>,
    /// Datagrams in flight, by arrival time.
    parcels: BTreeMap<(Instant, u64), Datagram>,
    taken: u64,
    /// Copies of what was sent, if a test listens.
    copies: Option<Vec<Datagram>>,
}

impl DatagramFaults {
    /// Everything arrives, after a millisecond.
    pub(super) const FAIR: Self = Self {
        lost: 0,
        doubled: 0,
        delay_min: Duration::from_millis(1),
        delay_more: Duration::ZERO,
        bytes_max: 1_472,
    };
}

impl Network {
    /// A network without faults, driven by tasks of `context`.
    pub(super) fn new(seed: u64, context: &NodeContext, trace: Trace) -> Self {
        let state = State {
            chance: SmallRng::seed_from_u64(seed),
            faults: DatagramFaults::FAIR,
            cuts: BTreeSet::new(),
            ports: BTreeMap::new(),
            parcels: BTreeMap::new(),
            taken: 0,
            copies: None,
        };
        let inner = Inner { state: Shared::new(state), notifier: Notify::new(), trace };
        let network = Self(Arc::new(inner));
        context.spawn(network.clone().carry());
        network
    }

    /// Binds a socket to this address. A socket that was bound to it receives nothing more.
    pub(super) fn bind(&self, address: SocketAddr) -> Arc<Socket> {
        let port = Arc::new(Port::new(address));
        self.0.state.with(|state| state.ports.insert(address, Arc::clone(&port)));
        Arc::new(Socket::new(self.clone(), port))
    }

    /// Moves a node from one address to another.
    pub(super) fn moved(&self, from: SocketAddr, to: SocketAddr) {
        self.0.state.with(|state| {
            if let Some(port) = state.ports.remove(&from) {
                state.ports.insert(to, port);
            }
        });
    }

    pub(super) fn suffer(&self, faults: DatagramFaults) {
        self.0.state.with(|state| state.faults = faults);
    }

    /// Partitions one direction between two addresses.
    pub(super) fn cut(&self, from: SocketAddr, to: SocketAddr) {
        self.0.trace.note(format_args!("cut {from} > {to}"));
        self.0.state.with(|state| state.cuts.insert((from, to)));
    }

    /// Ends all cuts.
    pub(super) fn heal(&self) {
        self.0.trace.note("heal");
        self.0.state.with(|state| state.cuts.clear());
    }

    /// Keeps copies of what is sent from now on, for [`Network::copies`].
    pub(super) fn copy(&self) {
        self.0.state.with(|state| state.copies = Some(Vec::new()));
    }

    /// The datagrams sent since [`Network::copy`].
    pub(super) fn copies(&self) -> Vec<Datagram> {
        self.0.state.with(|state| state.copies.take()).unwrap_or_default()
    }

    /// Sends a datagram, with whatever sender it names.
    pub(super) fn send(&self, datagram: Datagram) {
        let Datagram { from, to, bytes } = &datagram;
        let line = format!("{from} > {to} {} bytes", bytes.len());
        // In a short header, this is the connection id.
        let id =
            bytes.get(1..).and_then(<[u8]>::first_chunk).map_or(0, |it| u64::from_be_bytes(*it));
        let fate = self.0.state.with(|state| state.take(datagram));
        self.0.trace.note(format_args!("{line} {fate} id={id:x}"));
        self.0.notifier.notify_one();
    }

    /// Carries datagrams to the sockets that there are, for ever.
    async fn carry(self) {
        loop {
            while let Some((datagram, port)) = self.0.state.with(State::due) {
                let Datagram { from, to, ref bytes } = datagram;
                let line = format!("{from} > {to} {} bytes", bytes.len());
                let fate = port.map_or("to nobody", |port| port.arrive(datagram));
                self.0.trace.note(format_args!("{line} {fate}"));
            }
            let next = self.0.state.with(|it| it.parcels.first_key_value().map(|(key, _)| key.0));
            let next = next.unwrap_or_else(|| Instant::now() + Duration::from_hours(1));
            tokio::select! {
                biased;
                () = self.0.notifier.notified() => {}
                () = sleep_until(next) => {}
            }
        }
    }
}

impl State {
    /// Accepts a sent datagram. Returns its fate, for the trace.
    fn take(&mut self, datagram: Datagram) -> &'static str {
        if let Some(copies) = &mut self.copies {
            copies.push(datagram.clone());
        }
        // Always drawn, so that later draws do not depend on the fate of this datagram.
        let is_lost = self.chance.random_ratio(self.faults.lost, 1_000);
        let is_doubled = self.chance.random_ratio(self.faults.doubled, 1_000);
        let (once, again) = (self.arrival(), self.arrival());
        if self.cuts.contains(&(datagram.from, datagram.to)) {
            return "cut off";
        }
        if is_lost || datagram.bytes.len() > self.faults.bytes_max {
            return "lost";
        }
        self.taken += 2;
        if is_doubled {
            self.parcels.insert((again, self.taken - 1), datagram.clone());
        }
        self.parcels.insert((once, self.taken), datagram);
        if is_doubled { "sent twice" } else { "sent" }
    }

    fn arrival(&mut self) -> Instant {
        let DatagramFaults { delay_min, delay_more, .. } = self.faults;
        Instant::now() + delay_min + self.chance.random_range(Duration::ZERO..=delay_more)
    }

    /// The next datagram that has arrived, and its destination port.
    fn due(&mut self) -> Option<(Datagram, Option<Arc<Port>>)> {
        let first = self.parcels.first_entry()?;
        if first.key().0 > Instant::now() {
            return None;
        }
        let datagram = first.remove();
        let port = self.ports.get(&datagram.to).cloned();
        Some((datagram, port))
    }
}

impl fmt::Debug for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Network")
    }
}

// Simulated socket for quinn.

/// Most bytes that wait in a socket. A usual size of systems: what comes on top is dropped.
const INBOX_BYTES_MAX: usize = 208 << 10;

/// Most datagrams that leave a socket in one [`TICK`]. Then it is full.
const BURST_MAX: u32 = 64;

/// The resolution of tokio's timers.
const TICK: Duration = Duration::from_millis(1);

/// A simulated UDP socket.
#[derive(Debug)]
pub(super) struct Socket {
    network: Network,
    port: Arc<Port>,
}

/// The receive queue of a socket.
#[derive(Debug)]
pub(super) struct Port(Shared<PortState>);

struct PortState {
    address: SocketAddr,
    is_open: bool,
    waiting: VecDeque<Datagram>,
    bytes: usize,
    reader: Option<Waker>,
    /// When it sent last, and how often in the same tick.
    burst: (Instant, u32),
}

impl Socket {
    pub(super) fn new(network: Network, port: Arc<Port>) -> Self {
        Self { network, port }
    }

    /// Stops sending and receiving, without an error.
    pub(super) fn close(&self) {
        self.port.0.with(|port| port.is_open = false);
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.port.0.with(|port| port.address)
    }

    /// Changes its address without its knowledge, as a restarted NAT would.
    pub(super) fn move_to(&self, address: SocketAddr) {
        let before = self.port.0.with(|port| std::mem::replace(&mut port.address, address));
        self.network.moved(before, address);
    }
}

impl Port {
    pub(super) fn new(address: SocketAddr) -> Self {
        Self(Shared::new(PortState {
            address,
            is_open: true,
            waiting: VecDeque::new(),
            bytes: 0,
            reader: None,
            burst: (Instant::now(), 0),
        }))
    }

    /// Delivers a datagram. Returns its fate, for the trace.
    pub(super) fn arrive(&self, datagram: Datagram) -> &'static str {
        self.0.with(|port| {
            if !port.is_open {
                return "to nobody";
            }
            if port.bytes + datagram.bytes.len() > INBOX_BYTES_MAX {
                return "finds no room";
            }
            port.bytes += datagram.bytes.len();
            port.waiting.push_back(datagram);
            if let Some(reader) = port.reader.take() {
                reader.wake();
            }
            "arrives"
        })
    }

    /// When it takes the next datagram, unless that is now.
    fn full_until(&self) -> Option<Instant> {
        let (last, sent) = self.0.with(|port| port.burst);
        (sent >= BURST_MAX).then_some(last + TICK).filter(|until| *until > Instant::now())
    }
}

impl PortState {
    fn count_sent(&mut self) {
        let now = Instant::now();
        let (last, sent) = self.burst;
        self.burst = if last + TICK > now { (last, sent + 1) } else { (now, 1) };
    }

    fn receive(&mut self, buffer: &mut [u8]) -> Option<RecvMeta> {
        let Datagram { from, bytes, .. } = self.waiting.pop_front()?;
        self.bytes -= bytes.len();
        let length = bytes.len().min(buffer.len());
        buffer[..length].copy_from_slice(&bytes[..length]);
        let mut meta = RecvMeta::default();
        (meta.addr, meta.len, meta.stride) = (from, length, length);
        Some(meta)
    }
}

impl AsyncUdpSocket for Socket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(WritablePoller { port: Arc::clone(&self.port), pause: None })
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        if self.port.full_until().is_some() {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let (from, is_open) = self.port.0.with(|port| {
            port.count_sent();
            (port.address, port.is_open)
        });
        if is_open {
            let (to, bytes) = (transmit.destination, Bytes::copy_from_slice(transmit.contents));
            self.network.send(Datagram { from, to, bytes });
        }
        Ok(())
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        metas: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        self.port.0.with(|port| {
            let mut count = 0;
            for (buffer, meta) in buffers.iter_mut().zip(metas) {
                let Some(received) = port.receive(buffer) else { break };
                *meta = received;
                count += 1;
            }
            if count == 0 {
                port.reader = Some(context.waker().clone());
                return Poll::Pending;
            }
            Poll::Ready(Ok(count))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address())
    }

    fn may_fragment(&self) -> bool {
        false
    }
}

/// Waits until a socket takes datagrams.
#[derive(Debug)]
struct WritablePoller {
    port: Arc<Port>,
    pause: Option<Pin<Box<Sleep>>>,
}

impl UdpPoller for WritablePoller {
    fn poll_writable(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while let Some(until) = self.port.full_until() {
            let pause = self.pause.get_or_insert_with(|| Box::pin(sleep_until(until)));
            ready!(pause.as_mut().poll(context));
            self.pause = None;
        }
        self.pause = None;
        Poll::Ready(Ok(()))
    }
}
