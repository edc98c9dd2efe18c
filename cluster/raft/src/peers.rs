//! Request and response between nodes, over a transport that only sends messages.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use cluster::transport::{MessageClass, NodeId, Transport, TransportLane};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tasks::{NodeContext, Shared};
use tokio::sync::{Mutex, oneshot};
use tokio::time::timeout;

/// Topic of a message: selects its handler at the receiver.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u8)]
pub enum PeerTopic {
    /// The replication of a group.
    Raft = 1,
    /// Messages between the runtimes of nodes.
    Node = 2,
    /// Calls between the parts of nodes.
    Rpc = 3,
    /// [Quorum reads](crate::quorum_reads).
    LogEnds = 4,
}

/// Request and response messaging with the other nodes. Clones share state.
#[derive(Clone)]
pub struct Peers(Arc<PeersInner>);

struct PeersInner {
    me: NodeId,
    context: NodeContext,
    transport: Arc<dyn Transport>,
    calls: Shared<PendingPeerCalls>,
    /// Whether this node receives nothing from any other.
    is_alone: AtomicBool,
}

#[derive(Default)]
struct PendingPeerCalls {
    last: u64,
    waiting: BTreeMap<u64, PendingPeerCall>,
    /// Sender and number of each request that this node is handling.
    in_progress: BTreeSet<(NodeId, u64)>,
}

struct PendingPeerCall {
    to: NodeId,
    topic: PeerTopic,
    answer: oneshot::Sender<Bytes>,
    /// Whether the other node has confirmed, since the last inquiry, that it is handling the request.
    is_in_progress: bool,
}

/// No response came in time. Whether the request arrived is unknown.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoAnswer;

/// An incoming message that is not an answer.
#[derive(Debug)]
pub struct IncomingPeerMessage {
    pub from: NodeId,
    pub topic: PeerTopic,
    pub body: Bytes,
    /// The destination of the response, if one is expected.
    pub question: Option<PeerRequest>,
}

/// A request that waits for its answer.
#[derive(Clone, Copy, Debug)]
pub struct PeerRequest {
    from: NodeId,
    lane: TransportLane,
    number: u64,
}

/// An encoded message that has not been [transmitted](Peers::transmit) yet.
#[derive(Debug)]
pub struct OutgoingPeerMessage {
    to: NodeId,
    lane: TransportLane,
    bytes: Bytes,
}

const NOTIFY: u8 = 0;
const ASK: u8 = 1;
const ANSWER: u8 = 2;
/// Probe from a node that hears no other one. It does not count as a heartbeat: see "call" in the glossary.
const CALL: u8 = 3;
/// Asks whether the request with this number is in progress.
const INQUIRY: u8 = 4;
/// Confirms an inquiry.
const IN_PROGRESS: u8 = 5;

/// Kind, topic, number, class, lane.
const HEAD_BYTES: usize = 15;

impl Peers {
    pub fn new(me: NodeId, context: NodeContext, transport: Arc<dyn Transport>) -> Self {
        // A random start, so that a late response to an earlier run of the node matches no request.
        let calls = Shared::new(PendingPeerCalls {
            last: context.seed() >> 16,
            ..PendingPeerCalls::default()
        });
        Self(Arc::new(PeersInner {
            me,
            context,
            transport,
            calls,
            is_alone: AtomicBool::new(false),
        }))
    }

    pub fn me(&self) -> NodeId {
        self.0.me
    }

    /// The node that tasks belong to.
    pub fn context(&self) -> &NodeContext {
        &self.0.context
    }

    /// Sends without expecting an answer.
    pub fn notify(&self, to: NodeId, lane: TransportLane, topic: PeerTopic, body: &[u8]) {
        self.send(
            to,
            lane,
            PeerMessageHeader { kind: NOTIFY, topic: topic as u8, number: 0 },
            body,
        );
    }

    /// Sends a request, and waits at most `limit` for the response, by this node's clock. Fails if either is lost or
    /// late, or the other node cannot answer.
    pub async fn ask(
        &self,
        to: NodeId,
        lane: TransportLane,
        limit: Duration,
        topic: PeerTopic,
        body: &[u8],
    ) -> Result<Bytes, NoAnswer> {
        self.begin(to, lane, topic, body).within(limit).await.ok_or(NoAnswer)?
    }

    /// Sends a request, whose response can be awaited in several steps.
    pub fn begin(
        &self,
        to: NodeId,
        lane: TransportLane,
        topic: PeerTopic,
        body: &[u8],
    ) -> PeerCallGuard<'_> {
        let (call, message) = self.prepare(to, lane, topic, body);
        self.transmit(message);
        call
    }

    /// Like [`Peers::begin`], but leaves it to the caller to transmit the request.
    pub fn prepare(
        &self,
        to: NodeId,
        lane: TransportLane,
        topic: PeerTopic,
        body: &[u8],
    ) -> (PeerCallGuard<'_>, OutgoingPeerMessage) {
        let (answer, receiver) = oneshot::channel();
        let number = self.0.calls.with(|calls| {
            calls.last += 1;
            calls
                .waiting
                .insert(calls.last, PendingPeerCall { to, topic, answer, is_in_progress: false });
            calls.last
        });
        let head = PeerMessageHeader { kind: ASK, topic: topic as u8, number };
        let call = PeerCallGuard { peers: self, to, lane, number, receiver };
        (call, OutgoingPeerMessage::new(to, lane, head, body))
    }

    /// Passes a message to the transport, unless this node has [fallen silent](Peers::fall_silent).
    pub fn transmit(&self, OutgoingPeerMessage { to, lane, bytes }: OutgoingPeerMessage) {
        if bytes.first() == Some(&CALL) || !self.0.is_alone.load(Ordering::Relaxed) {
            self.0.transport.send(to, lane, bytes);
        }
    }

    /// Sends a request that the other node answers at once: a quorum read of no groups.
    fn ping(&self, to: NodeId, lane: TransportLane) -> PeerCallGuard<'_> {
        self.begin(to, lane, PeerTopic::LogEnds, &[])
    }

    /// Registers a request as in progress, so that its sender can tell a slow response from a lost one.
    pub fn work_on(&self, question: PeerRequest) -> InboundRequestGuard {
        self.0.calls.with(|calls| calls.in_progress.insert((question.from, question.number)));
        InboundRequestGuard { peers: self.clone(), question }
    }

    /// Sends the response to a request.
    pub fn answer(&self, question: PeerRequest, body: &[u8]) {
        let PeerRequest { from, lane, number } = question;
        self.send(from, lane, PeerMessageHeader { kind: ANSWER, topic: 0, number }, body);
    }

    /// Fails all requests about `topic` that wait for an answer of a node. Returns whether there were any.
    pub fn give_up(&self, node: NodeId, topic: PeerTopic) -> bool {
        let is_in_vain = |call: &PendingPeerCall| call.to == node && call.topic == topic;
        self.0.calls.with(|calls| {
            let before = calls.waiting.len();
            calls.waiting.retain(|_, call| !is_in_vain(call));
            calls.waiting.len() < before
        })
    }

    /// See [`Transport::is_port_closed`].
    pub fn is_port_closed(&self, of: NodeId) -> bool {
        self.0.transport.is_port_closed(of)
    }

    /// Marks this node as isolated: until it hears another node, it sends only calls. Other messages would make peers
    /// wait for a node that cannot receive their responses.
    pub fn fall_silent(&self) {
        self.0.is_alone.store(true, Ordering::Relaxed);
    }

    /// Calls a node, which responds if it receives the call.
    pub fn call(&self, to: NodeId) {
        self.send(
            to,
            TransportLane::CONTROL,
            PeerMessageHeader { kind: CALL, topic: PeerTopic::Node as u8, number: 0 },
            &[],
        );
    }

    /// Records a message from another node. Returns whether it is only a call.
    pub fn hear(&self, message: &Bytes) -> bool {
        self.0.is_alone.store(false, Ordering::Relaxed);
        message.first() == Some(&CALL)
    }

    /// Handles a message from `from`. A malformed one is dropped.
    pub fn receive(&self, from: NodeId, mut message: Bytes) -> Option<IncomingPeerMessage> {
        if message.len() < HEAD_BYTES {
            return None;
        }
        let (kind, topic, number) = (message.get_u8(), message.get_u8(), message.get_u64_le());
        let (class, lane) = (message.get_u8(), message.get_u32_le());
        let lane =
            TransportLane { class: *MessageClass::ALL.get(usize::from(class))?, number: lane };
        match kind {
            NOTIFY | ASK => {
                let topic = [PeerTopic::Raft, PeerTopic::Node, PeerTopic::Rpc, PeerTopic::LogEnds]
                    .into_iter()
                    .find(|it| *it as u8 == topic)?;
                let question = (kind == ASK).then_some(PeerRequest { from, lane, number });
                return Some(IncomingPeerMessage { from, topic, body: message, question });
            }
            ANSWER => self.settle(from, number, message),
            INQUIRY if self.0.calls.with(|it| it.in_progress.contains(&(from, number))) => {
                self.send(
                    from,
                    lane,
                    PeerMessageHeader { kind: IN_PROGRESS, topic: 0, number },
                    &[],
                );
            }
            IN_PROGRESS => self.0.calls.with(|calls| {
                if let Some(call) = calls.waiting.get_mut(&number).filter(|it| it.to == from) {
                    call.is_in_progress = true;
                }
            }),
            _ => {}
        }
        None
    }

    fn settle(&self, from: NodeId, number: u64, body: Bytes) {
        let call = self.0.calls.with(|calls| {
            let is_asked = calls.waiting.get(&number).is_some_and(|it| it.to == from);
            if is_asked { calls.waiting.remove(&number) } else { None }
        });
        if let Some(call) = call {
            // The caller may have given up this moment.
            drop(call.answer.send(body));
        }
    }

    fn send(&self, to: NodeId, lane: TransportLane, head: PeerMessageHeader, body: &[u8]) {
        self.transmit(OutgoingPeerMessage::new(to, lane, head, body));
    }
}

impl OutgoingPeerMessage {
    fn new(to: NodeId, lane: TransportLane, head: PeerMessageHeader, body: &[u8]) -> Self {
        let PeerMessageHeader { kind, topic, number } = head;
        let mut message = Vec::with_capacity(HEAD_BYTES + body.len());
        message.put_u8(kind);
        message.put_u8(topic);
        message.put_u64_le(number);
        message.put_u8(lane.class as u8);
        message.put_u32_le(lane.number);
        message.put_slice(body);
        Self { to, lane, bytes: message.into() }
    }
}

/// Header of a message.
#[derive(Clone, Copy)]
struct PeerMessageHeader {
    kind: u8,
    topic: u8,
    /// Number of the request; 0 if there is none.
    number: u64,
}

/// A pending request to another node. Dropping it unregisters the request.
pub struct PeerCallGuard<'a> {
    peers: &'a Peers,
    to: NodeId,
    lane: TransportLane,
    number: u64,
    receiver: oneshot::Receiver<Bytes>,
}

impl PeerCallGuard<'_> {
    /// Waits for the answer at most for `limit`, by this node's clock. None: it may still come.
    pub async fn within(&mut self, limit: Duration) -> Option<Result<Bytes, NoAnswer>> {
        let answer = timeout(self.peers.0.context.true_time(limit), &mut self.receiver).await;
        Some(answer.ok()?.map_err(|_given_up| NoAnswer))
    }

    /// The channel of the answer. It is closed if the request is [given up](Peers::give_up).
    pub fn receiver(&mut self) -> &mut oneshot::Receiver<Bytes> {
        &mut self.receiver
    }

    /// Waits for the answer without a timeout.
    pub(crate) async fn answer(mut self) -> Result<Bytes, NoAnswer> {
        (&mut self.receiver).await.map_err(|_given_up| NoAnswer)
    }

    /// Asks the other node whether it is [working on](Peers::work_on) the request.
    pub fn inquire(&self) {
        self.peers.0.calls.with(|calls| {
            calls.waiting.entry(self.number).and_modify(|it| it.is_in_progress = false);
        });
        let head = PeerMessageHeader { kind: INQUIRY, topic: 0, number: self.number };
        self.peers.send(self.to, self.lane, head, &[]);
    }

    /// Whether the other node has confirmed the last inquiry.
    pub fn is_in_progress(&self) -> bool {
        self.peers
            .0
            .calls
            .with(|it| it.waiting.get(&self.number).is_some_and(|it| it.is_in_progress))
    }
}

impl Drop for PeerCallGuard<'_> {
    fn drop(&mut self) {
        // A request that was answered or given up is unregistered already.
        if !self.receiver.is_terminated() {
            self.peers.0.calls.with(|calls| calls.waiting.remove(&self.number));
        }
    }
}

/// A request that this node is handling. Inquiries about it are confirmed until this is dropped.
pub struct InboundRequestGuard {
    peers: Peers,
    question: PeerRequest,
}

impl InboundRequestGuard {
    /// Sends the response, unless this node has stopped.
    pub fn answer(self, body: &[u8]) {
        if !self.peers.context().is_over() {
            self.peers.answer(self.question, body);
        }
    }
}

impl Drop for InboundRequestGuard {
    fn drop(&mut self) {
        let PeerRequest { from, number, .. } = self.question;
        self.peers.0.calls.with(|calls| calls.in_progress.remove(&(from, number)));
    }
}

// Timeouts for requests that may queue on a slow link.
//
// The transport delivers a request even after its sender has given up. A fixed timeout would therefore queue copies of a
// request behind the original, and make every later answer late as well. Lanes are in order, so a ping that is sent behind
// a request tells when the request has left the queue, and only from then on does time count against it.

/// Watches the requests of one client. Clones share state.
#[derive(Clone, Default)]
pub(crate) struct RequestWatchdog {
    /// Only the oldest request is watched: the others queue behind it.
    turn: Arc<Mutex<()>>,
}

impl RequestWatchdog {
    /// Waits until a request that was just sent is overdue: it has arrived or is lost, and is not answered within half of
    /// `limit`; or the node answers nothing for `limit`.
    pub(crate) async fn overdue(
        &self,
        peers: &Peers,
        to: NodeId,
        lane: TransportLane,
        limit: Duration,
    ) {
        let context = peers.context();
        if lane == TransportLane::CONTROL || probe::mutant!(AppendTimeoutFixed) {
            return context.sleep(limit).await;
        }
        context.sleep(limit / 2).await;
        let _turn = self.turn.lock().await;
        // Boxed: few requests come here.
        if Box::pin(await_delivery(peers, to, lane, limit)).await {
            context.sleep(limit / 2).await;
        }
    }
}

/// Waits until all that was sent on a lane has arrived or is lost. Returns false if the node stops answering before.
async fn await_delivery(peers: &Peers, to: NodeId, lane: TransportLane, limit: Duration) -> bool {
    let (mut pings, mut round) = (FuturesUnordered::new(), 0_u64);
    loop {
        round += 1;
        // A ping may be lost as well. Repeats back off exponentially, since they all stay in the queue.
        if round.is_power_of_two() {
            pings.push(peers.ping(to, lane).answer());
        }
        let mut liveness = peers.ping(to, TransportLane::CONTROL);
        let period =
            async { tokio::join!(liveness.within(limit), peers.context().sleep(limit / 2)).0 };
        tokio::select! {
            biased;
            Some(_) = pings.next() => return true,
            answer = period => if answer.is_none() {
                return false;
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use tasks::ClockDrift;

    use super::*;

    /// Keeps the last message.
    #[derive(Default)]
    struct Last(Shared<Bytes>);

    impl Transport for Last {
        fn send(&self, _: NodeId, _: TransportLane, message: Bytes) {
            self.0.with(|it| *it = message);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn replication_resumes_at_once_when_a_node_is_back() {
        let peers = Peers::new(
            NodeId(1),
            NodeContext::new(1, ClockDrift::default()),
            Arc::new(Last::default()),
        );
        let (context, began) = (peers.context().clone(), peers.context().now());
        let lane = TransportLane::usual(7);
        let limit = Duration::from_secs(1);
        let ask = async |node, topic| {
            let answer = peers.ask(NodeId(node), lane, limit, topic, b"body").await;
            assert_eq!(answer, Err(NoAnswer));
            context.now() - began
        };
        let back = async {
            context.sleep(limit / 10).await;
            assert!(peers.give_up(NodeId(2), PeerTopic::Raft));
        };
        let (asked, other, request, ()) = tokio::join!(
            ask(2, PeerTopic::Raft),
            ask(3, PeerTopic::Raft),
            ask(2, PeerTopic::Node),
            back
        );
        assert!(asked < limit / 5 && other >= limit && request >= limit);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_question_in_progress_is_confirmed() {
        let last = Arc::new(Last::default());
        let [one, two] = [1, 2].map(|it| {
            let context = NodeContext::new(it.into(), ClockDrift::default());
            Peers::new(NodeId(it), context, Arc::clone(&last) as Arc<dyn Transport>)
        });
        let sent = || last.0.with(std::mem::take);
        let mut asked = one.begin(NodeId(2), TransportLane::usual(7), PeerTopic::Node, b"body");
        let question = two.receive(NodeId(1), sent()).unwrap().question.unwrap();
        let is_confirmed = |asked: &PeerCallGuard<'_>| {
            asked.inquire();
            assert!(two.receive(NodeId(1), sent()).is_none());
            assert!(one.receive(NodeId(2), sent()).is_none());
            asked.is_in_progress()
        };
        assert!(!is_confirmed(&asked));
        let in_progress = two.work_on(question);
        assert!(is_confirmed(&asked));
        assert_eq!(asked.within(Duration::from_secs(1)).await, None);
        in_progress.answer(b"answer");
        let delayed = sent();
        assert!(!is_confirmed(&asked), "an answer that has left may be lost");
        one.receive(NodeId(2), delayed);
        assert_eq!(asked.within(Duration::ZERO).await, Some(Ok("answer".into())));
    }

    #[test]
    fn arbitrary_input_is_taken_in_or_dropped() {
        let last = Arc::new(Last::default());
        let transport = Arc::clone(&last) as Arc<dyn Transport>;
        let peers = Peers::new(NodeId(1), NodeContext::new(1, ClockDrift::default()), transport);
        peers.notify(NodeId(2), TransportLane::bulk(7), PeerTopic::Raft, b"body");
        let seed = last.0.with(|it| it.clone());
        fuzz::target("peers").seeds([seed]).run(|bytes| {
            let message = Bytes::copy_from_slice(bytes);
            let Some(incoming) = peers.receive(NodeId(2), message) else { return };
            assert!(bytes.ends_with(&incoming.body));
            if let Some(question) = incoming.question {
                peers.answer(question, &incoming.body);
                let answer = last.0.with(|it| it.clone());
                // Its number and lane come back.
                assert_eq!(answer[2..], bytes[2..]);
                assert!(peers.receive(NodeId(2), answer).is_none());
            }
        });
    }
}
