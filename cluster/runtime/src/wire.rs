//! Wire format of messages between the runtimes of nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::Member;
use cluster::request::{Answer, Failure, FirstCommand, Request, RequestId, Trace, Verb};
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::registry::Outcome;
use entity::transaction::Limit;
use entity::{Address, Caller, Data, DataError, Id, Release, Time, data};

use crate::follow::subscribers::{Frame, Watch, Watched};
use crate::mailboxes::Delivery;
use crate::report::NodeReport;
pub use crate::router::{AnswerPart, LongAnswerHandle};

/// A message between nodes.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Message {
    /// Requests to entities of one shard, and how long their caller waits. Answered with a [`Reply`].
    Requests(ShardId, Vec<Request>, Option<Duration>),
    /// An envelope for a shard.
    Envelope(ShardId, Bytes),
    /// Envelopes were handled.
    Acknowledged {
        /// Their sender.
        to: ShardId,
        /// Their receiver.
        by: ShardId,
        /// The cluster incarnation.
        incarnation: u64,
        /// Number of the last one.
        number: u64,
    },
    /// Input for a shard reached a node that does not lead it; names the leader, if known.
    Elsewhere(ShardId, Option<NodeId>),
    /// Asks for the members of the group with this number. Answered with a [`Reply`].
    Members(ShardId),
    /// Liveness probe.
    Probe,
    /// Requests a status report. Answered with a [`Reply`].
    Report,
    /// A subscriber's poll. Answered with a [`Reply`].
    Watch(ShardId, Watch),
    /// Changes of a shard, for a subscriber.
    Frame(ShardId, Frame),
    /// Shutdown notice: the node leads nothing any more. Names the new leaders that it knows, by the numbers of their groups.
    Ending(BTreeMap<ShardId, NodeId>),
    /// A message for a mailbox, by its name. Answered with a [`Reply`].
    Mail(String, Bytes),
    /// Asks for a part of a [`Reply::Held`], and gets the bare bytes. As a notification it frees all of that reply.
    Part(AnswerPart),
}

/// Response to a [`Message`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Reply {
    /// The answers in order, and the time of the shard.
    Answers(Vec<Answer>, Time),
    /// This node does not lead the shard. Names the leader, if known.
    NotHere(Option<NodeId>),
    /// The members of the group, confirmed by a quorum.
    Members(Members),
    /// The node is up, and this is the time on its system clock.
    Here(NodeHeartbeat, Time),
    Report(NodeReport),
    /// Response to a poll; none if the leader does not know the session.
    Watched(Option<Watched>),
    /// Outcome of a [`Message::Mail`].
    Delivery(Delivery),
    /// Answers without their bytes, which are too many for a message.
    Held(Vec<Answer>, Time, LongAnswerHandle),
}

/// A node's state, in response to a liveness probe.
#[data(json)]
pub enum NodeHeartbeat {
    /// It can lead.
    Fit,
    /// Another node should lead: this one's disk is nearly full, its clock is wrong, or it is drained.
    Unfit,
    /// It is shutting down, and must not lead.
    Leaving,
}

/// The members of a group.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Members {
    pub voters: BTreeSet<Member>,
    pub learners: BTreeSet<Member>,
    /// Whether a change of them is under way.
    pub is_changing: bool,
}

impl Members {
    /// Whether exactly these are the voters, with no change under way.
    pub fn are(&self, voters: &BTreeSet<Member>) -> bool {
        self.voters == *voters && !self.is_changing
    }

    /// Whether a member has left the group permanently.
    pub fn lack(&self, member: Member) -> bool {
        !self.is_changing && !self.voters.contains(&member) && !self.learners.contains(&member)
    }

    /// Whether no member of a node has a part in it any more.
    pub fn lack_all_of(&self, node: NodeId) -> bool {
        let mut all = self.voters.union(&self.learners);
        !self.is_changing && !all.any(|it| it.node == node.0)
    }
}

#[data]
enum MessageV1 {
    Requests { shard: u32, requests: Vec<RequestV1> },
    Envelope { shard: u32, envelope: Vec<u8> },
    Acknowledged { to: u32, by: u32, incarnation: u64, number: u64 },
    Probe,
    Elsewhere { shard: u32, leader: Option<u32> },
    Members { shard: u32 },
    Watch { shard: u32, watch: Watch },
    Frame { shard: u32, frame: Frame },
    Report,
    Ending { heirs: Vec<HeirV1> },
    Mail { to: String, body: Vec<u8> },
    // Span and depth of each request's trace, if any is sampled.
    SampledRequests { shard: u32, requests: Vec<RequestV1>, spans: Vec<(u64, u8)> },
    // It has no spans if none is sampled.
    TimedRequests { shard: u32, requests: Vec<RequestV1>, spans: Vec<(u64, u8)>, millis: u32 },
    Part { part: AnswerPart },
}

#[data]
struct HeirV1 {
    shard: u32,
    node: u32,
}

#[data]
struct RequestV1 {
    to: Address,
    caller: Caller,
    name: Option<NameV1>,
    tag: u16,
    body: Vec<u8>,
    trace: u128,
}

#[data]
enum NameV1 {
    // From release 5 on, a checkpoint may follow the 32 bytes of the fingerprint.
    Outside { account: Id, key: String, fingerprint: Vec<u8> },
    Inside { sender: u64, number: u64, birth: Time, acknowledged: u64 },
}

#[data]
enum ReplyV1 {
    Answers { answers: Vec<AnswerV1>, time: Time },
    NotHere { leader: Option<u32> },
    Here { sign: NodeHeartbeat, time: Time },
    Members { voters: Vec<Member>, learners: Vec<Member>, is_changing: bool },
    Watched { watched: Option<Watched> },
    Report { report: NodeReport },
    Delivery { delivery: Delivery },
    Held { answers: Vec<AnswerV1>, time: Time, held: LongAnswerHandle },
}

#[data]
enum AnswerV1 {
    Reply(Vec<u8>),
    Refusal(Vec<u8>),
    Failure(FailureV1),
}

/// A failure: its number in [`FAILURES`], or a limit, or a length.
#[data]
enum FailureV1 {
    Plain(u8),
    Limit(u8),
    TooLong { what: String, bytes_max: u64 },
    // Release 5. One variant with a flag would be longer than `TooLong`, and so change the layout of all.
    RepeatedReply(Vec<u8>, Vec<u8>),
    RepeatedRefusal(Vec<u8>, Vec<u8>),
}

/// Failures without details. Never reordered: their indexes are sent.
const FAILURES: [Failure; 12] = [
    Failure::Moved,
    Failure::NoSuchShard,
    Failure::Overloaded,
    Failure::Unknown,
    Failure::Expired,
    Failure::KeyReused,
    Failure::TooManyKeys,
    Failure::Malformed,
    Failure::Unreadable,
    Failure::Panicked,
    Failure::Quarantined,
    Failure::StorageFull,
];

/// Limits of handlers, in the same way.
const LIMITS: [Limit; 11] = [
    Limit::HeadBytes,
    Limit::RowBytes,
    Limit::RowKeyBytes,
    Limit::EntityKeyBytes,
    Limit::RowsWritten,
    Limit::Messages,
    Limit::WakeUps,
    Limit::EffectsBytes,
    Limit::BodyBytes,
    Limit::ReplyBytes,
    Limit::Ephemeral,
];

/// The parts of a request that can be too long.
const LENGTHS: [&str; 4] = ["Idempotency-Key", "body", "name of the entity", "request"];

impl Message {
    pub fn encode(self) -> Bytes {
        let message = match self {
            Self::Requests(ShardId(shard), requests, time_left) => {
                let is_sampled = requests.iter().any(|it| it.trace.is_sampled());
                let traces = requests.iter().filter(|_| is_sampled).map(|it| it.trace);
                let spans = traces.map(|it| (it.span, it.depth)).collect();
                let requests = requests.into_iter().map(RequestV1::from).collect();
                match time_left.map(|it| it.as_millis().try_into().unwrap_or(u32::MAX)) {
                    Some(millis) => MessageV1::TimedRequests { shard, requests, spans, millis },
                    None if is_sampled => MessageV1::SampledRequests { shard, requests, spans },
                    None => MessageV1::Requests { shard, requests },
                }
            }
            Self::Envelope(shard, envelope) => {
                MessageV1::Envelope { shard: shard.0, envelope: envelope.to_vec() }
            }
            Self::Acknowledged { to, by, incarnation, number } => {
                MessageV1::Acknowledged { to: to.0, by: by.0, incarnation, number }
            }
            Self::Part(part) => MessageV1::Part { part },
            Self::Probe => MessageV1::Probe,
            Self::Report => MessageV1::Report,
            Self::Ending(heirs) => {
                let heir =
                    |(shard, node): (ShardId, NodeId)| HeirV1 { shard: shard.0, node: node.0 };
                MessageV1::Ending { heirs: heirs.into_iter().map(heir).collect() }
            }
            Self::Mail(to, body) => MessageV1::Mail { to, body: body.to_vec() },
            Self::Members(shard) => MessageV1::Members { shard: shard.0 },
            Self::Watch(shard, watch) => MessageV1::Watch { shard: shard.0, watch },
            Self::Frame(shard, frame) => MessageV1::Frame { shard: shard.0, frame },
            Self::Elsewhere(shard, leader) => {
                MessageV1::Elsewhere { shard: shard.0, leader: leader.map(|it| it.0) }
            }
        };
        message.encoded(Release::NEWEST)
    }

    /// Fails if the bytes are corrupt, or of a later release.
    pub fn decode(bytes: &[u8]) -> Result<Self, DataError> {
        Ok(match MessageV1::decode(bytes)? {
            MessageV1::Requests { shard, requests } => {
                Self::Requests(ShardId(shard), with_spans(requests, &[])?, None)
            }
            MessageV1::SampledRequests { shard, requests, spans } => {
                Self::Requests(ShardId(shard), with_spans(requests, &spans)?, None)
            }
            MessageV1::TimedRequests { shard, requests, spans, millis } => {
                let time_left = Duration::from_millis(millis.into());
                Self::Requests(ShardId(shard), with_spans(requests, &spans)?, Some(time_left))
            }
            MessageV1::Envelope { shard, envelope } => {
                Self::Envelope(ShardId(shard), envelope.into())
            }
            MessageV1::Acknowledged { to, by, incarnation, number } => {
                Self::Acknowledged { to: ShardId(to), by: ShardId(by), incarnation, number }
            }
            MessageV1::Part { part } => Self::Part(part),
            MessageV1::Probe => Self::Probe,
            MessageV1::Report => Self::Report,
            MessageV1::Ending { heirs } => {
                let heir = |it: HeirV1| (ShardId(it.shard), NodeId(it.node));
                Self::Ending(heirs.into_iter().map(heir).collect())
            }
            MessageV1::Mail { to, body } => Self::Mail(to, body.into()),
            MessageV1::Members { shard } => Self::Members(ShardId(shard)),
            MessageV1::Watch { shard, watch } => Self::Watch(ShardId(shard), watch),
            MessageV1::Frame { shard, frame } => Self::Frame(ShardId(shard), frame),
            MessageV1::Elsewhere { shard, leader } => {
                Self::Elsewhere(ShardId(shard), leader.map(NodeId))
            }
        })
    }
}

/// Decodes requests that have a span each, or none at all.
fn with_spans(requests: Vec<RequestV1>, spans: &[(u64, u8)]) -> Result<Vec<Request>, DataError> {
    if !spans.is_empty() && spans.len() != requests.len() {
        return Err(DataError::Invalid);
    }
    let mut requests =
        requests.into_iter().map(Request::try_from).collect::<Result<Vec<_>, _>>()?;
    // A span counts only in a sampled trace.
    for (request, &(span, depth)) in requests.iter_mut().zip(spans).filter(|it| it.1.1 > 0) {
        request.trace = Trace { span, depth, ..request.trace };
    }
    Ok(requests)
}

impl Reply {
    pub fn encode(self) -> Bytes {
        let reply = match self {
            Self::Answers(answers, time) => {
                let answers = answers.into_iter().map(AnswerV1::from).collect();
                ReplyV1::Answers { answers, time }
            }
            Self::Held(answers, time, held) => ReplyV1::Held {
                answers: answers.into_iter().map(AnswerV1::from).collect(),
                time,
                held,
            },
            Self::NotHere(leader) => ReplyV1::NotHere { leader: leader.map(|it| it.0) },
            Self::Here(sign, time) => ReplyV1::Here { sign, time },
            Self::Report(report) => ReplyV1::Report { report },
            Self::Watched(watched) => ReplyV1::Watched { watched },
            Self::Delivery(delivery) => ReplyV1::Delivery { delivery },
            Self::Members(Members { voters, learners, is_changing }) => ReplyV1::Members {
                voters: voters.into_iter().collect(),
                learners: learners.into_iter().collect(),
                is_changing,
            },
        };
        reply.encoded(Release::NEWEST)
    }

    /// Fails if the bytes are corrupt, or of a later release.
    pub fn decode(bytes: &[u8]) -> Result<Self, DataError> {
        Ok(match ReplyV1::decode(bytes)? {
            ReplyV1::Answers { answers, time } => {
                Self::Answers(answers.into_iter().map(Answer::from).collect(), time)
            }
            ReplyV1::Held { answers, time, held } => {
                Self::Held(answers.into_iter().map(Answer::from).collect(), time, held)
            }
            ReplyV1::NotHere { leader } => Self::NotHere(leader.map(NodeId)),
            ReplyV1::Here { sign, time } => Self::Here(sign, time),
            ReplyV1::Report { report } => Self::Report(report),
            ReplyV1::Watched { watched } => Self::Watched(watched),
            ReplyV1::Delivery { delivery } => Self::Delivery(delivery),
            ReplyV1::Members { voters, learners, is_changing } => Self::Members(Members {
                voters: voters.into_iter().collect(),
                learners: learners.into_iter().collect(),
                is_changing,
            }),
        })
    }
}

impl From<Request> for RequestV1 {
    fn from(request: Request) -> Self {
        let Request { to, caller, verb, tag, body, trace } = request;
        let name = match verb {
            Verb::Query => None,
            Verb::Command(RequestId::Outside { account, key, fingerprint, checkpoint }) => {
                let mut fingerprint = fingerprint.to_vec();
                fingerprint.extend_from_slice(&checkpoint.unwrap_or_default());
                Some(NameV1::Outside { account, key, fingerprint })
            }
            Verb::Command(RequestId::Inside { sender, number, birth, acknowledged }) => {
                Some(NameV1::Inside { sender, number, birth, acknowledged })
            }
        };
        Self { to, caller, name, tag, body: body.to_vec(), trace: trace.id }
    }
}

impl TryFrom<RequestV1> for Request {
    type Error = DataError;

    fn try_from(request: RequestV1) -> Result<Self, DataError> {
        let RequestV1 { to, caller, name, tag, body, trace } = request;
        let verb = match name {
            None => Verb::Query,
            Some(NameV1::Outside { account, key, fingerprint }) => {
                let (first, rest) = fingerprint.split_first_chunk().ok_or(DataError::Invalid)?;
                let checkpoint = (!rest.is_empty()).then(|| Box::new(Bytes::copy_from_slice(rest)));
                Verb::Command(RequestId::Outside { account, key, fingerprint: *first, checkpoint })
            }
            Some(NameV1::Inside { sender, number, birth, acknowledged }) => {
                Verb::Command(RequestId::Inside { sender, number, birth, acknowledged })
            }
        };
        Ok(Self { to, caller, verb, tag, body: body.into(), trace: Trace::unsampled(trace) })
    }
}

impl From<Answer> for AnswerV1 {
    fn from(answer: Answer) -> Self {
        match answer {
            Answer::Outcome(Outcome::Reply(bytes)) => Self::Reply(bytes.to_vec()),
            Answer::Outcome(Outcome::Refusal(bytes)) => Self::Refusal(bytes.to_vec()),
            Answer::Failure(failure) => Self::Failure(failure.into()),
        }
    }
}

impl From<AnswerV1> for Answer {
    fn from(answer: AnswerV1) -> Self {
        match answer {
            AnswerV1::Reply(bytes) => Self::Outcome(Outcome::Reply(bytes.into())),
            AnswerV1::Refusal(bytes) => Self::Outcome(Outcome::Refusal(bytes.into())),
            AnswerV1::Failure(failure) => Self::Failure(failure.into()),
        }
    }
}

fn place<T: PartialEq>(of: &T, among: &[T]) -> u8 {
    let place = among.iter().position(|it| it == of).expect("every one is among them");
    u8::try_from(place).expect("a few")
}

impl From<Failure> for FailureV1 {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Limit(limit) => Self::Limit(place(&limit, &LIMITS)),
            Failure::TooLong { what, bytes_max } => {
                Self::TooLong { what: what.to_owned(), bytes_max: bytes_max as u64 }
            }
            Failure::Repeated(first) => match first.outcome {
                Outcome::Reply(it) => Self::RepeatedReply(first.checkpoint.into(), it.into()),
                Outcome::Refusal(it) => Self::RepeatedRefusal(first.checkpoint.into(), it.into()),
            },
            plain @ (Failure::Moved
            | Failure::NoSuchShard
            | Failure::Overloaded
            | Failure::Unknown
            | Failure::Expired
            | Failure::KeyReused
            | Failure::TooManyKeys
            | Failure::Malformed
            | Failure::Unreadable
            | Failure::Panicked
            | Failure::Quarantined
            | Failure::StorageFull) => Self::Plain(place(&plain, &FAILURES)),
        }
    }
}

impl From<FailureV1> for Failure {
    /// A code from a later release decodes as an unknown outcome.
    fn from(failure: FailureV1) -> Self {
        let repeated = |checkpoint: Vec<u8>, outcome| {
            Self::Repeated(Box::new(FirstCommand { checkpoint: checkpoint.into(), outcome }))
        };
        match failure {
            FailureV1::RepeatedReply(first, it) => repeated(first, Outcome::Reply(it.into())),
            FailureV1::RepeatedRefusal(first, it) => repeated(first, Outcome::Refusal(it.into())),
            FailureV1::Plain(place) => {
                FAILURES.get(usize::from(place)).cloned().unwrap_or(Self::Unknown)
            }
            FailureV1::Limit(place) => {
                LIMITS.get(usize::from(place)).map_or(Self::Unknown, |limit| Self::Limit(*limit))
            }
            FailureV1::TooLong { what, bytes_max } => {
                let known = LENGTHS.into_iter().find(|it| *it == what);
                let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
                Self::TooLong { what: known.unwrap_or("request"), bytes_max }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use entity::Offset;

    use super::*;
    use crate::follow::subscribers::Item;

    fn requests() -> Message {
        let (key, checkpoint) = ("key".to_owned(), Some(Box::new(Bytes::from_static(b"asked"))));
        let outside = RequestId::Outside { account: Id(1), key, fingerprint: [9; 32], checkpoint };
        let inside = RequestId::Inside { sender: 1, number: 2, birth: Time(3), acknowledged: 1 };
        let request = |verb| Request {
            to: Address { kind: 7, key: b"ann".to_vec() },
            caller: Caller::Account(Id(1)),
            verb,
            tag: 2,
            body: Bytes::from_static(&[1, 0]),
            trace: Trace::unsampled(5),
        };
        let verbs = [Verb::Query, Verb::Command(outside), Verb::Command(inside)];
        Message::Requests(ShardId(3), verbs.map(request).to_vec(), None)
    }

    fn frame() -> Message {
        let of = cluster::stream::StreamId {
            entity: Address { kind: 7, key: b"ann".to_vec() },
            stream: 1,
        };
        let published = vec![Item { of, offset: Offset(4), item: vec![1, 0] }];
        Message::Frame(ShardId(3), Frame { session: 1, number: 2, changed: vec![5], published })
    }

    fn replies() -> [Reply; 3] {
        let answers = vec![
            Answer::Outcome(Outcome::Reply(Bytes::from_static(&[1, 0]))),
            Answer::Failure(Failure::Limit(Limit::HeadBytes)),
            Answer::Failure(Failure::TooLong { what: "body", bytes_max: 5 }),
            Answer::Failure(Failure::Moved),
        ];
        let voters = BTreeSet::from([Member { node: 1, life: 2 }]);
        let members = Members { voters, learners: BTreeSet::new(), is_changing: true };
        [Reply::Answers(answers, Time(5)), Reply::NotHere(Some(NodeId(2))), Reply::Members(members)]
    }

    #[test]
    fn arbitrary_input_is_a_message_or_a_reply_or_refused() {
        let elsewhere = Message::Elsewhere(ShardId(3), Some(NodeId(2)));
        let ending = Message::Ending(BTreeMap::from([(ShardId(3), NodeId(2))]));
        let mail = Message::Mail("1.secret".to_owned(), Bytes::from_static(b"{}"));
        let seeds = [requests(), frame(), elsewhere, ending, mail].map(Message::encode);
        let seeds = seeds.into_iter().chain(replies().map(Reply::encode));
        fuzz::target("node-message").seeds(seeds).run(|bytes| {
            if let Ok(message) = Message::decode(bytes) {
                assert_eq!(Message::decode(&message.clone().encode()), Ok(message));
            }
            if let Ok(reply) = Reply::decode(bytes) {
                assert_eq!(Reply::decode(&reply.clone().encode()), Ok(reply));
            }
        });
    }

    #[test]
    fn a_repeat_gets_the_checkpoint_and_the_outcome() {
        for outcome in [Outcome::Reply, Outcome::Refusal].map(|it| it(Bytes::from_static(b"yes"))) {
            let first = FirstCommand { checkpoint: Bytes::from_static(b"asked"), outcome };
            let answer = Answer::Failure(Failure::Repeated(Box::new(first)));
            let reply = Reply::Answers(vec![answer], Time(5));
            assert_eq!(Reply::decode(&reply.clone().encode()), Ok(reply));
        }
        // As in release 4: the version, a tag, and the two fields of `TooLong`.
        assert_eq!(FailureV1::Plain(0).encoded(Release::NEWEST).len(), 2 + 1 + 16);
    }

    #[test]
    fn sampled_requests_keep_their_context() {
        let Message::Requests(shard, mut requests, _) = requests() else { panic!("requests") };
        requests[1].trace = Trace { id: 5, span: 6, depth: 7 };
        for time_left in [None, Some(Duration::from_millis(1_234))] {
            let message = Message::Requests(shard, requests.clone(), time_left);
            assert_eq!(Message::decode(&message.clone().encode()), Ok(message));
        }
    }
}
