//! Nodes in a simulation: one thread, virtual time, and seeded random numbers.

use std::collections::BTreeMap;
use std::io::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::{MessageClass, NodeId, Transport, TransportLane};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tasks::{ClockDrift, NodeContext, Shared};
use tokio::runtime::{Builder, RngSeed};
use tokio::time::{Instant, sleep};

use super::identities::identity;
use super::network::{Datagram, DatagramFaults, Network, Socket};
use super::trace::Trace;
use super::word::{ReceivedMessages, TestMessage};
use crate::endpoint::{MembershipCheck, Quic, QuicSetup};
use crate::identity::NodeIdentity;

#[cfg(not(tokio_unstable))]
compile_error!(
    "simulations need --cfg tokio_unstable; a variable RUSTFLAGS replaces the flags of .cargo/config.toml"
);

/// Poll interval while waiting for a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Longer than it takes to connect where nothing is lost.
pub(super) const ROUND: Duration = Duration::from_secs(1);

/// Interval between the messages of a talking node.
pub(super) const WORD_PERIOD: Duration = Duration::from_millis(10);

/// Lines of the trace that a failed simulation prints.
const LAST_LINES: usize = 60;

/// A network, and what its nodes have in common.
pub(super) struct World {
    pub(super) network: Network,
    pub(super) trace: Trace,
    context: NodeContext,
    chance: Shared<SmallRng>,
    places: Arc<Shared<BTreeMap<NodeId, SocketAddr>>>,
    lives: AtomicU64,
}

/// One run of a node.
pub(super) struct Node {
    pub(super) number: u32,
    pub(super) context: NodeContext,
    pub(super) quic: Quic,
    pub(super) socket: Arc<Socket>,
    pub(super) heard: Arc<ReceivedMessages>,
    life: u64,
    said: Shared<BTreeMap<(u32, MessageClass), u64>>,
}

/// Runs a scenario, and returns its trace. Prints the seed if it fails.
pub(super) fn simulate(seed: u64, scenario: impl AsyncFnOnce(&World)) -> Trace {
    // quinn draws connection ids from the system. They have 24 random bits, so a restarted node can draw an old one.
    seeded_entropy::seed(seed);
    let mut runtime = Builder::new_current_thread();
    runtime.enable_time().start_paused(true).rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()));
    runtime.build().expect("a runtime").block_on(async {
        let trace = Trace::new();
        let _log_on_failure = FailureReporter(seed, trace.clone());
        let _logged = trace.listen();
        let world = World::new(seed, trace.clone());
        scenario(&world).await;
        world.context.end();
        trace
    })
}

/// Prints the seed and the end of the trace if the simulation fails.
struct FailureReporter(u64, Trace);

impl Drop for FailureReporter {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let lines = self.1.lines();
            let last = &lines[lines.len().saturating_sub(LAST_LINES)..];
            writeln!(std::io::stderr(), "seed {}\n{}", self.0, last.join("\n")).ok();
        }
    }
}

/// A node's default address.
pub(super) fn place(number: u32) -> SocketAddr {
    let [.., low] = number.to_be_bytes();
    ([10, 0, 0, low], 4_100).into()
}

impl World {
    fn new(seed: u64, trace: Trace) -> Self {
        let context = NodeContext::new(seed, ClockDrift::default());
        Self {
            network: Network::new(context.seed(), &context, trace.clone()),
            trace,
            chance: Shared::new(SmallRng::seed_from_u64(context.seed())),
            context,
            places: Arc::default(),
            lives: AtomicU64::default(),
        }
    }

    /// Starts a node at its default address, replacing any earlier one of that number.
    pub(super) fn start(&self, number: u32) -> Node {
        self.start_as(number, identity(number), place(number))
    }

    /// A node that others take for `number`.
    pub(super) fn start_as(&self, number: u32, identity: NodeIdentity, at: SocketAddr) -> Node {
        self.start_on(number, identity, at, (0, Arc::new(|_, _| true)))
    }

    /// Like [`World::start_as`], with a disk and a check of its peers.
    pub(super) fn start_on(
        &self,
        number: u32,
        identity: NodeIdentity,
        at: SocketAddr,
        (disk, is_member): (u128, MembershipCheck),
    ) -> Node {
        let life = self.lives.fetch_add(1, Ordering::Relaxed);
        self.trace.note(format_args!("node {number} begins life {life} at {at}"));
        let context = NodeContext::new(self.context.seed(), ClockDrift::default());
        let (socket, heard) = (self.network.bind(at), Arc::<ReceivedMessages>::default());
        let (places, ears, trace) =
            (Arc::clone(&self.places), Arc::clone(&heard), self.trace.clone());
        let setup = QuicSetup {
            context: context.clone(),
            identity,
            disk,
            is_member,
            socket: Arc::<Socket>::clone(&socket),
            addresses: Arc::new(move |it| {
                places.with(|places| places.get(&it).map(ToString::to_string))
            }),
            deliver: Arc::new(move |from, message| {
                let word = ears.hear(from.0, message);
                trace.note(format_args!("node {number} hears {word:?}"));
            }),
            answer: Arc::new(|_, question| Box::pin(async { question })),
        };
        let quic = Quic::start(setup).expect("it starts");
        self.places.with(|places| places.insert(NodeId(number), at));
        Node { number, context, quic, socket, heard, life, said: Shared::default() }
    }

    /// Two nodes that have been connected to each other for a while, on a lossless network.
    pub(super) async fn start_two(&self) -> (Node, Node) {
        self.network.suffer(DatagramFaults {
            doubled: u32::try_from(self.draw(0..200)).expect("small"),
            delay_min: Duration::from_millis(self.draw(1..20)),
            delay_more: Duration::from_millis(self.draw(0..20)),
            ..DatagramFaults::FAIR
        });
        let (one, two) = (self.start(1), self.start(2));
        one.reaches(&two, 2 * ROUND).await;
        two.reaches(&one, 2 * ROUND).await;
        // Waits for path MTU discovery, whose probes fill the window.
        sleep(2 * ROUND).await;
        (one, two)
    }

    /// A number within a range.
    pub(super) fn draw(&self, range: std::ops::Range<u64>) -> u64 {
        self.chance.with(|chance| chance.random_range(range))
    }

    /// Random bytes.
    pub(super) fn noise(&self, bytes: usize) -> Vec<u8> {
        self.chance.with(|chance| (0..bytes).map(|_| chance.random()).collect())
    }

    /// Waits until a condition holds, with a timeout. Returns how long it took.
    pub(super) async fn until(
        &self,
        limit: Duration,
        what: &str,
        holds: impl Fn() -> bool,
    ) -> Duration {
        let began = Instant::now();
        while !holds() {
            assert!(began.elapsed() < limit, "not within {limit:?}: {what}");
            sleep(POLL_INTERVAL).await;
        }
        began.elapsed()
    }

    /// Sends a datagram as if it came from another address.
    pub(super) fn throw(&self, from: SocketAddr, to: SocketAddr, bytes: impl Into<Bytes>) {
        self.network.send(Datagram { from, to, bytes: bytes.into() });
    }
}

impl Node {
    /// Sends a short message.
    pub(super) fn say(&self, to: u32, class: MessageClass) -> TestMessage {
        self.say_long(to, class, 0)
    }

    /// Sends a message of this many bytes.
    pub(super) fn say_long(&self, to: u32, class: MessageClass, bytes: usize) -> TestMessage {
        let number = self.said.with(|said| {
            let number = said.entry((to, class)).or_default();
            *number += 1;
            *number
        });
        let word = TestMessage { from: self.number, life: self.life, class, number };
        self.quic.send(NodeId(to), TransportLane { class, number: 0 }, word.message(bytes));
        word
    }

    /// Sends messages until one arrives. Returns how long it took.
    pub(super) async fn reaches(&self, other: &Self, limit: Duration) -> Duration {
        let (began, first) = (Instant::now(), self.say(other.number, MessageClass::Control));
        while !other.heard.has_since(first) {
            assert!(began.elapsed() < limit, "not within {limit:?}: {} is reached", other.number);
            sleep(WORD_PERIOD).await;
            self.say(other.number, MessageClass::Control);
        }
        began.elapsed()
    }

    /// Sends messages until a condition holds, with a timeout. Returns how long it took.
    pub(super) async fn talk_until(
        &self,
        to: u32,
        limit: Duration,
        holds: impl Fn() -> bool,
    ) -> Duration {
        let began = Instant::now();
        while !holds() {
            assert!(began.elapsed() < limit, "not within {limit:?}");
            self.say(to, MessageClass::Usual);
            sleep(WORD_PERIOD).await;
        }
        began.elapsed()
    }

    /// Sends messages for this long, and returns them.
    pub(super) async fn talk(&self, to: u32, duration: Duration) -> Vec<TestMessage> {
        let (began, mut words) = (Instant::now(), Vec::new());
        while began.elapsed() < duration {
            words.push(self.say(to, MessageClass::Usual));
            sleep(WORD_PERIOD).await;
        }
        words
    }

    /// Stops without notifying peers.
    pub(super) fn kill(&self) {
        self.socket.close();
        self.context.end();
    }
}
