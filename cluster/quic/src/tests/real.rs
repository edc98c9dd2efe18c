//! Nodes, and peers that are not nodes, on real sockets of this machine.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::{MESSAGE_BYTES_MAX, MessageClass, NodeId, Transport, TransportLane};
use quinn::{Connection, ConnectionError, Endpoint};
use tasks::{ClockDrift, NodeContext, Shared};
use testkit::{TIMEOUT, skip, until};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::timeout;

use crate::endpoint::{CloseReason, OneOffRequester, Quic, QuicSetup, system_socket};
use crate::identity::{NodeIdentity, UNASSIGNED};
use crate::limits::{DATAGRAM_BYTES_MAX, SOCKET_BYTES};
use crate::tls;

use super::identities::identity;
use super::stranger::Stranger;

fn socket(port: u16) -> UdpSocket {
    UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).unwrap()
}

/// Counts started nodes, so that each has its own seed.
static LIVES: AtomicU64 = AtomicU64::new(7);

/// Addresses of all nodes.
type TestAddresses = Arc<Shared<BTreeMap<NodeId, SocketAddr>>>;

struct Node {
    context: NodeContext,
    quic: Quic,
    arrived: UnboundedReceiver<(NodeId, Bytes)>,
}

impl Node {
    fn start(places: &TestAddresses, place: u32, identity: NodeIdentity) -> Self {
        Self::start_at(places, place, identity, socket(0))
    }

    fn start_at(
        places: &TestAddresses,
        place: u32,
        identity: NodeIdentity,
        socket: UdpSocket,
    ) -> Self {
        let context =
            NodeContext::new(LIVES.fetch_add(1, Ordering::Relaxed), ClockDrift::default());
        let (sender, arrived) = unbounded_channel();
        let known = Arc::clone(places);
        let setup = QuicSetup {
            context: context.clone(),
            identity,
            disk: 0,
            is_member: Arc::new(|_, _| true),
            socket: system_socket(socket).unwrap(),
            addresses: Arc::new(move |node| {
                known.with(|known| known.get(&node).map(ToString::to_string))
            }),
            deliver: Arc::new(move |node, message| sender.send((node, message)).unwrap_or(())),
            answer: Arc::new(move |OneOffRequester { node, double }, question| {
                let twice = if double.is_some() { ", who are two" } else { "" };
                let answer = [format!("to {}{twice}: ", node.0).as_bytes(), &question].concat();
                Box::pin(async move { answer.into() })
            }),
        };
        let quic = Quic::start(setup).unwrap();
        places.with(|places| places.insert(NodeId(place), quic.address().unwrap()));
        Self { context, quic, arrived }
    }

    fn address(&self) -> SocketAddr {
        self.quic.address().unwrap()
    }

    fn say(&self, to: u32, what: &str) {
        let message = Bytes::copy_from_slice(what.as_bytes());
        self.quic.send(NodeId(to), TransportLane::usual(0), message);
    }

    async fn hear(&mut self) -> (u32, String) {
        let heard = timeout(TIMEOUT, self.arrived.recv()).await;
        let (from, message) = heard.expect("nothing arrives").expect("it is there");
        (from.0, String::from_utf8_lossy(&message).into_owned())
    }

    /// Sends messages until one arrives: those sent before the peer is up are lost. Leaves none in flight.
    async fn reaches(&self, to: u32, other: &mut Self) {
        until(&format!("node {to} is reached"), async || {
            self.say(to, "are you there?");
            other.arrived.try_recv()
        })
        .await;
        self.say(to, "that is all");
        while other.hear().await.1 != "that is all" {}
    }

    /// Sends a marker, and checks that nothing has arrived before it.
    async fn is_heard_next(&self, to: u32, other: &mut Self) {
        self.say(to, "marker");
        assert_eq!(other.hear().await.1, "marker");
    }

    /// Stops without notifying peers.
    fn kill(self) {
        self.context.end();
    }
}

fn two() -> (TestAddresses, Node, Node) {
    let places = TestAddresses::default();
    let (one, two) = (Node::start(&places, 1, identity(1)), Node::start(&places, 2, identity(2)));
    (places, one, two)
}

#[tokio::test]
async fn messages_arrive_in_order_both_ways() {
    let (_places, mut one, mut two) = two();
    for n in 0..1_000 {
        one.say(2, &n.to_string());
        two.say(1, &n.to_string());
    }
    for n in 0..1_000 {
        assert_eq!(two.hear().await, (1, n.to_string()));
        assert_eq!(one.hear().await, (2, n.to_string()));
    }
    assert!(one.context.tasks() > 3);
    let context = one.context.clone();
    one.kill();
    until("no task of it is left", async || context.tasks() == 0).await;
}

#[tokio::test]
async fn long_messages_do_not_hold_up_short_ones() {
    let (_places, one, mut two) = two();
    one.reaches(2, &mut two).await;
    for _ in 0..8 {
        one.quic.send(NodeId(2), TransportLane::bulk(0), vec![0; MESSAGE_BYTES_MAX].into());
    }
    one.quic.send(NodeId(2), TransportLane::CONTROL, Bytes::from_static(b"alive"));
    let mut long = 0;
    loop {
        let (_, message) = timeout(TIMEOUT, two.arrived.recv()).await.unwrap().unwrap();
        if message == "alive" {
            break;
        }
        long += usize::from(message.len() == MESSAGE_BYTES_MAX);
    }
    assert!(long < 8, "it came last");
    one.quic.send(NodeId(2), TransportLane::usual(0), vec![0; MESSAGE_BYTES_MAX + 1].into());
    for _ in long..8 {
        assert!(timeout(TIMEOUT, two.arrived.recv()).await.is_ok());
    }
    one.is_heard_next(2, &mut two).await;
}

#[tokio::test]
async fn datagrams_to_a_busy_node_are_buffered() {
    const DATAGRAMS: usize = 48;
    let (receiver, sender) = (socket(0), socket(0));
    let (to, same) = (receiver.local_addr().unwrap(), receiver.try_clone().unwrap());
    let _held = system_socket(receiver).unwrap();
    let bytes = rustix::net::sockopt::socket_recv_buffer_size(&same).unwrap();
    if bytes < SOCKET_BYTES {
        return skip(&format!("net.core.rmem_max allows only {bytes} bytes"));
    }
    let mut datagram = vec![0; usize::from(DATAGRAM_BYTES_MAX)];
    for _ in 0..DATAGRAMS {
        sender.send_to(&datagram, to).unwrap();
    }
    same.set_nonblocking(true).unwrap();
    for arrived in 0..DATAGRAMS {
        assert!(same.recv(&mut datagram).is_ok(), "{arrived} of {DATAGRAMS} are there");
    }
}

#[tokio::test]
async fn bursts_of_the_longest_datagrams_arrive() {
    const MESSAGE_BYTES: u32 = 400_000;
    let (_places, mut one, _two) = two();
    let stranger = Stranger::real(Some(&identity(3)));
    let connection = stranger.meet(1, one.address(), (1, 1)).await;
    let mut stream = connection.open_uni().await.unwrap();
    let message = [&MESSAGE_BYTES.to_le_bytes()[..], &vec![0; MESSAGE_BYTES as usize]].concat();
    for _ in 0..100 {
        stream.write_all(&message).await.unwrap();
        one.hear().await;
    }
    let path = connection.stats().path;
    assert!(path.current_mtu > DATAGRAM_BYTES_MAX / 10 * 9, "it was found out: {path:?}");
    assert_eq!(path.lost_packets, 0, "nothing is lost on the way to oneself: {path:?}");
}

#[tokio::test]
async fn a_restarted_node_is_found_again() {
    let (places, one, mut two) = two();
    one.reaches(2, &mut two).await;
    let port = two.quic.address().unwrap().port();
    two.kill();
    one.say(2, "to nobody");
    let freed =
        until("the port is free", async || UdpSocket::bind((Ipv4Addr::LOCALHOST, port))).await;
    let mut again = Node::start_at(&places, 2, identity(2), freed);
    one.reaches(2, &mut again).await;
    let mut elsewhere = Node::start(&places, 2, identity(2));
    again.quic.close().await;
    one.reaches(2, &mut elsewhere).await;
}

#[tokio::test]
async fn a_closed_port_is_reported_once_for_each_connection() {
    let (places, mut one, _) = two();
    let is_closed = |one: &Node| (0..100).any(|_| one.quic.is_port_closed(NodeId(3)));
    for _ in 0..2 {
        let three = Node::start(&places, 3, identity(3));
        three.reaches(1, &mut one).await;
        assert!(!is_closed(&one));
        three.kill();
        until("the port is closed", async || is_closed(&one)).await;
        assert!(!is_closed(&one));
    }
}

#[tokio::test]
async fn a_connected_peer_is_answered_without_a_known_address() {
    let places = TestAddresses::default();
    let (nobody, mut one) = (TestAddresses::default(), Node::start(&places, 1, identity(1)));
    let mut two = Node::start(&nobody, 2, identity(2));
    two.say(1, "to nobody");
    Node::start(&places, 3, identity(3)).is_heard_next(1, &mut one).await;
    places.with(|it| it.insert(NodeId(2), two.address()));
    one.reaches(2, &mut two).await;
    two.reaches(1, &mut one).await;
}

#[tokio::test]
async fn newcomers_ask_and_say_nothing_else() {
    let (places, mut one, two) = two();
    let newcomer = Node::start(&places, 3, identity(UNASSIGNED.0));
    let address = one.quic.address().unwrap().to_string();
    for question in ["", "who are you?", &"x".repeat(60_000)] {
        let asked = Bytes::copy_from_slice(question.as_bytes());
        let (node, answer) = newcomer.quic.ask(&address, asked, TIMEOUT).await.unwrap();
        assert_eq!((node, answer), (NodeId(1), format!("to 0: {question}").into()));
    }
    let long = Bytes::from(vec![0; 70_000]);
    newcomer.quic.ask(&address, long, TIMEOUT).await.unwrap_err();
    let nobody = newcomer.quic.ask("127.0.0.1:1", Bytes::new(), Duration::from_secs(1)).await;
    assert!(nobody.is_err(), "{nobody:?}");
    newcomer.say(1, "a message");
    newcomer.quic.ask(&address, Bytes::new(), TIMEOUT).await.unwrap();
    two.is_heard_next(1, &mut one).await;
}

#[tokio::test]
async fn a_restarted_process_learns_whether_another_one_is_running() {
    let (places, mut one, two) = two();
    two.reaches(1, &mut one).await;
    let address = one.quic.address().unwrap().to_string();
    let asks = async |node: &Node| {
        let (_, answer) = node.quic.ask(&address, Bytes::new(), TIMEOUT).await.unwrap();
        String::from_utf8_lossy(&answer).into_owned()
    };
    assert_eq!(asks(&two).await, "to 2: ", "it is the one that has connected");
    let elsewhere = Node::start(&places, 2, identity(2));
    assert_eq!(asks(&elsewhere).await, "to 2, who are two: ");
    let port = two.quic.address().unwrap().port();
    two.kill();
    assert_eq!(asks(&elsewhere).await, "to 2: ", "nobody else is there any more");
    let again = Node::start_at(&places, 2, identity(2), socket(port));
    assert_eq!(asks(&again).await, "to 2: ", "it is where it was");
}

#[tokio::test]
async fn a_question_does_not_end_what_is_under_way() {
    let (_places, one, mut two) = two();
    one.reaches(2, &mut two).await;
    let address = two.quic.address().unwrap().to_string();
    one.quic.ask(&address, Bytes::new(), TIMEOUT).await.unwrap();
    one.say(2, "still there");
    assert_eq!(two.hear().await, (1, "still there".to_owned()));
}

/// Why a node has ended a connection.
async fn ended(connection: &Connection) -> Option<u64> {
    let why = timeout(TIMEOUT, connection.closed()).await.expect("it is not ended");
    let ConnectionError::ApplicationClosed(close) = why else { return None };
    Some(close.error_code.into_inner())
}

#[tokio::test]
async fn peers_without_a_certificate_are_refused() {
    let (_places, mut one, mut two) = two();
    let stranger = Stranger::real(None);
    if let Ok(connection) = stranger.dial(1, one.address()).await {
        // TLS 1.3 lets a client speak before it learns that it is refused.
        let spoken = async {
            let mut stream = connection.open_uni().await.ok()?;
            stream.write_all(&[1, 0, 0, 0, 7]).await.ok()
        };
        spoken.await;
        assert_eq!(ended(&connection).await, None, "refused by TLS, not by us");
    }
    two.is_heard_next(1, &mut one).await;
    one.reaches(2, &mut two).await;
}

#[tokio::test]
async fn other_releases_learn_why_they_are_refused() {
    let (_places, one, _two) = two();
    let connection = Stranger::real(Some(&identity(3))).meet(1, one.address(), (7, 9)).await;
    assert_eq!(ended(&connection).await, Some(CloseReason::Version as u64));
}

#[tokio::test]
async fn what_makes_no_sense_ends_its_connection_only() {
    let (_places, mut one, mut two) = two();
    one.reaches(2, &mut two).await;
    let stranger = Stranger::real(Some(&identity(3)));

    let connection = stranger.meet(1, one.address(), (1, 1)).await;
    let mut stream = connection.open_uni().await.unwrap();
    stream.write_all(&u32::MAX.to_le_bytes()).await.unwrap();
    assert_eq!(ended(&connection).await, Some(CloseReason::Malformed as u64), "a long message");

    let connection = stranger.dial(1, one.address()).await.unwrap();
    let (mut send, _) = connection.open_bi().await.unwrap();
    send.write_all(&[0xff; 19]).await.unwrap();
    assert_eq!(ended(&connection).await, Some(CloseReason::Malformed as u64), "no hello");

    two.is_heard_next(1, &mut one).await;
}

#[tokio::test]
async fn of_two_with_one_identity_the_later_is_believed() {
    let (_places, one, _two) = two();
    let stranger = Stranger::real(Some(&identity(3)));
    let earlier = stranger.meet(1, one.address(), (1, 1)).await;
    let later = stranger.meet(1, one.address(), (1, 1)).await;
    assert_eq!(ended(&earlier).await, Some(CloseReason::Replaced as u64));
    assert!(later.close_reason().is_none());
}

#[tokio::test]
async fn a_client_that_does_not_read_blocks_no_others() {
    let (places, one, mut two) = two();
    // Takes connections, and reads nothing.
    let (server, _) = tls::configs(&identity(3)).unwrap();
    let stuck = Endpoint::server(server, (Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    places.with(|places| places.insert(NodeId(3), stuck.local_addr().unwrap()));
    let message = Bytes::from(vec![0; 1 << 20]);
    for _ in 0..200 {
        one.quic.send(NodeId(3), TransportLane::usual(0), message.clone());
    }
    one.reaches(2, &mut two).await;
    assert_eq!(
        MessageClass::ALL.map(|class| class as usize),
        [0, 1, 2],
        "queues are found by number"
    );
}
