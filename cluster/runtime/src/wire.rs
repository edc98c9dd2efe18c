//! Wire format of messages between the runtimes of nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::RaftMember;
use cluster::request::{
    EntityRequest, FirstCommand, RequestId, RequestKind, ShardFailure, ShardResponse, Trace,
};
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::registry::EncodedOutcome;
use entity::transaction::TransactionLimit;
use entity::{Caller, Data, DataError, EntityAddress, Id, Release, Time, data};

use crate::follow::subscribers::{ShardUpdateFrame, SubscriberPoll, SubscriberPollResponse};
use crate::mailboxes::MailboxSendOutcome;
use crate::report::NodeReport;
pub use crate::router::{AnswerPart, LongAnswerHandle};

/// A message between nodes.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum NodeMessage {
    /// Requests to entities of one shard, and how long their caller waits. Answered with a [`NodeReply`].
    Requests(ShardId, Vec<EntityRequest>, Option<Duration>),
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
    /// Asks for the members of the group with this number. Answered with a [`NodeReply`].
    Members(ShardId),
    /// Liveness probe.
    Probe,
    /// Requests a status report. Answered with a [`NodeReply`].
    Report,
    /// A subscriber's poll. Answered with a [`NodeReply`].
    Watch(ShardId, SubscriberPoll),
    /// Changes of a shard, for a subscriber.
    Frame(ShardId, ShardUpdateFrame),
    /// Shutdown notice: the node leads nothing any more. Names the new leaders that it knows, by the numbers of their groups.
    Ending(BTreeMap<ShardId, NodeId>),
    /// A message for a mailbox, by its name. Answered with a [`NodeReply`].
    Mail(String, Bytes),
    /// Asks for a part of a [`NodeReply::Held`], and gets the bare bytes. As a notification it frees all of that reply.
    Part(AnswerPart),
}

/// Response to a [`NodeMessage`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum NodeReply {
    /// The answers in order, and the time of the shard.
    Answers(Vec<ShardResponse>, Time),
    /// This node does not lead the shard. Names the leader, if known.
    NotHere(Option<NodeId>),
    /// The members of the group, confirmed by a quorum.
    Members(GroupMembers),
    /// The node is up, and this is the time on its system clock.
    Here(NodeHeartbeat, Time),
    Report(NodeReport),
    /// Response to a poll; none if the leader does not know the session.
    Watched(Option<SubscriberPollResponse>),
    /// Outcome of a [`NodeMessage::Mail`].
    Delivery(MailboxSendOutcome),
    /// Answers without their bytes, which are too many for a message.
    Held(Vec<ShardResponse>, Time, LongAnswerHandle),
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
pub struct GroupMembers {
    pub voters: BTreeSet<RaftMember>,
    pub learners: BTreeSet<RaftMember>,
    /// Whether a change of them is under way.
    pub is_changing: bool,
}

impl GroupMembers {
    /// Whether exactly these are the voters, with no change under way.
    pub fn are(&self, voters: &BTreeSet<RaftMember>) -> bool {
        self.voters == *voters && !self.is_changing
    }

    /// Whether a member has left the group permanently.
    pub fn has_left(&self, member: RaftMember) -> bool {
        !self.is_changing && !self.voters.contains(&member) && !self.learners.contains(&member)
    }

    /// Whether no member of a node has a part in it any more.
    pub fn has_node_left(&self, node: NodeId) -> bool {
        let mut all = self.voters.union(&self.learners);
        !self.is_changing && !all.any(|it| it.node == node.0)
    }
}

#[data]
enum NodeMessageV1 {
    Requests { shard: u32, requests: Vec<EntityRequestV1> },
    Envelope { shard: u32, envelope: Vec<u8> },
    Acknowledged { to: u32, by: u32, incarnation: u64, number: u64 },
    Probe,
    Elsewhere { shard: u32, leader: Option<u32> },
    Members { shard: u32 },
    Watch { shard: u32, watch: SubscriberPoll },
    Frame { shard: u32, frame: ShardUpdateFrame },
    Report,
    Ending { heirs: Vec<SuccessorV1> },
    Mail { to: String, body: Vec<u8> },
    // Span and depth of each request's trace, if any is sampled.
    SampledRequests { shard: u32, requests: Vec<EntityRequestV1>, spans: Vec<(u64, u8)> },
    // It has no spans if none is sampled.
    TimedRequests { shard: u32, requests: Vec<EntityRequestV1>, spans: Vec<(u64, u8)>, millis: u32 },
    Part { part: AnswerPart },
}

#[data]
struct SuccessorV1 {
    shard: u32,
    node: u32,
}

#[data]
struct EntityRequestV1 {
    to: EntityAddress,
    caller: Caller,
    name: Option<RequestIdV1>,
    tag: u16,
    body: Vec<u8>,
    trace: u128,
}

#[data]
enum RequestIdV1 {
    // From release 5 on, a checkpoint may follow the 32 bytes of the fingerprint.
    Outside { account: Id, key: String, fingerprint: Vec<u8> },
    Inside { sender: u64, number: u64, birth: Time, acknowledged: u64 },
}

#[data]
enum NodeReplyV1 {
    Answers { answers: Vec<ShardResponseV1>, time: Time },
    NotHere { leader: Option<u32> },
    Here { sign: NodeHeartbeat, time: Time },
    Members { voters: Vec<RaftMember>, learners: Vec<RaftMember>, is_changing: bool },
    Watched { watched: Option<SubscriberPollResponse> },
    Report { report: NodeReport },
    Delivery { delivery: MailboxSendOutcome },
    Held { answers: Vec<ShardResponseV1>, time: Time, held: LongAnswerHandle },
}

#[data]
enum ShardResponseV1 {
    Reply(Vec<u8>),
    Refusal(Vec<u8>),
    Failure(ShardFailureV1),
}

/// A failure: its number in [`FAILURES`], or a limit, or a length.
#[data]
enum ShardFailureV1 {
    Plain(u8),
    Limit(u8),
    TooLong { what: String, bytes_max: u64 },
    // Release 5. One variant with a flag would be longer than `TooLong`, and so change the layout of all.
    RepeatedReply(Vec<u8>, Vec<u8>),
    RepeatedRefusal(Vec<u8>, Vec<u8>),
}

/// Failures without details. Never reordered: their indexes are sent.
const FAILURES: [ShardFailure; 12] = [
    ShardFailure::Moved,
    ShardFailure::NoSuchShard,
    ShardFailure::Overloaded,
    ShardFailure::Unknown,
    ShardFailure::Expired,
    ShardFailure::KeyReused,
    ShardFailure::TooManyKeys,
    ShardFailure::Malformed,
    ShardFailure::Unreadable,
    ShardFailure::Panicked,
    ShardFailure::Quarantined,
    ShardFailure::StorageFull,
];

/// Limits of handlers, in the same way.
const LIMITS: [TransactionLimit; 11] = [
    TransactionLimit::HeadBytes,
    TransactionLimit::RowBytes,
    TransactionLimit::RowKeyBytes,
    TransactionLimit::EntityKeyBytes,
    TransactionLimit::RowsWritten,
    TransactionLimit::Messages,
    TransactionLimit::WakeUps,
    TransactionLimit::EffectsBytes,
    TransactionLimit::BodyBytes,
    TransactionLimit::ReplyBytes,
    TransactionLimit::Ephemeral,
];

/// The parts of a request that can be too long.
const LENGTHS: [&str; 4] = ["Idempotency-Key", "body", "entity's name", "request"];

impl NodeMessage {
    pub fn encode(self) -> Bytes {
        let message = match self {
            Self::Requests(ShardId(shard), requests, time_left) => {
                let is_sampled = requests.iter().any(|it| it.trace.is_sampled());
                let traces = requests.iter().filter(|_| is_sampled).map(|it| it.trace);
                let spans = traces.map(|it| (it.span, it.depth)).collect();
                let requests = requests.into_iter().map(EntityRequestV1::from).collect();
                match time_left.map(|it| it.as_millis().try_into().unwrap_or(u32::MAX)) {
                    Some(millis) => NodeMessageV1::TimedRequests { shard, requests, spans, millis },
                    None if is_sampled => NodeMessageV1::SampledRequests { shard, requests, spans },
                    None => NodeMessageV1::Requests { shard, requests },
                }
            }
            Self::Envelope(shard, envelope) => {
                NodeMessageV1::Envelope { shard: shard.0, envelope: envelope.to_vec() }
            }
            Self::Acknowledged { to, by, incarnation, number } => {
                NodeMessageV1::Acknowledged { to: to.0, by: by.0, incarnation, number }
            }
            Self::Part(part) => NodeMessageV1::Part { part },
            Self::Probe => NodeMessageV1::Probe,
            Self::Report => NodeMessageV1::Report,
            Self::Ending(heirs) => {
                let heir =
                    |(shard, node): (ShardId, NodeId)| SuccessorV1 { shard: shard.0, node: node.0 };
                NodeMessageV1::Ending { heirs: heirs.into_iter().map(heir).collect() }
            }
            Self::Mail(to, body) => NodeMessageV1::Mail { to, body: body.to_vec() },
            Self::Members(shard) => NodeMessageV1::Members { shard: shard.0 },
            Self::Watch(shard, watch) => NodeMessageV1::Watch { shard: shard.0, watch },
            Self::Frame(shard, frame) => NodeMessageV1::Frame { shard: shard.0, frame },
            Self::Elsewhere(shard, leader) => {
                NodeMessageV1::Elsewhere { shard: shard.0, leader: leader.map(|it| it.0) }
            }
        };
        message.encoded(Release::NEWEST)
    }

    /// Fails if the bytes are corrupt, or of a later release.
    pub fn decode(bytes: &[u8]) -> Result<Self, DataError> {
        Ok(match NodeMessageV1::decode(bytes)? {
            NodeMessageV1::Requests { shard, requests } => {
                Self::Requests(ShardId(shard), with_spans(requests, &[])?, None)
            }
            NodeMessageV1::SampledRequests { shard, requests, spans } => {
                Self::Requests(ShardId(shard), with_spans(requests, &spans)?, None)
            }
            NodeMessageV1::TimedRequests { shard, requests, spans, millis } => {
                let time_left = Duration::from_millis(millis.into());
                Self::Requests(ShardId(shard), with_spans(requests, &spans)?, Some(time_left))
            }
            NodeMessageV1::Envelope { shard, envelope } => {
                Self::Envelope(ShardId(shard), envelope.into())
            }
            NodeMessageV1::Acknowledged { to, by, incarnation, number } => {
                Self::Acknowledged { to: ShardId(to), by: ShardId(by), incarnation, number }
            }
            NodeMessageV1::Part { part } => Self::Part(part),
            NodeMessageV1::Probe => Self::Probe,
            NodeMessageV1::Report => Self::Report,
            NodeMessageV1::Ending { heirs } => {
                let heir = |it: SuccessorV1| (ShardId(it.shard), NodeId(it.node));
                Self::Ending(heirs.into_iter().map(heir).collect())
            }
            NodeMessageV1::Mail { to, body } => Self::Mail(to, body.into()),
            NodeMessageV1::Members { shard } => Self::Members(ShardId(shard)),
            NodeMessageV1::Watch { shard, watch } => Self::Watch(ShardId(shard), watch),
            NodeMessageV1::Frame { shard, frame } => Self::Frame(ShardId(shard), frame),
            NodeMessageV1::Elsewhere { shard, leader } => {
                Self::Elsewhere(ShardId(shard), leader.map(NodeId))
            }
        })
    }
}

/// Decodes requests that have a span each, or none at all.
fn with_spans(
    requests: Vec<EntityRequestV1>,
    spans: &[(u64, u8)],
) -> Result<Vec<EntityRequest>, DataError> {
    if !spans.is_empty() && spans.len() != requests.len() {
        return Err(DataError::Invalid);
    }
    let mut requests =
        requests.into_iter().map(EntityRequest::try_from).collect::<Result<Vec<_>, _>>()?;
    // A span counts only in a sampled trace.
    for (request, &(span, depth)) in requests.iter_mut().zip(spans).filter(|it| it.1.1 > 0) {
        request.trace = Trace { span, depth, ..request.trace };
    }
    Ok(requests)
}

impl NodeReply {
    pub fn encode(self) -> Bytes {
        let reply = match self {
            Self::Answers(answers, time) => {
                let answers = answers.into_iter().map(ShardResponseV1::from).collect();
                NodeReplyV1::Answers { answers, time }
            }
            Self::Held(answers, time, held) => NodeReplyV1::Held {
                answers: answers.into_iter().map(ShardResponseV1::from).collect(),
                time,
                held,
            },
            Self::NotHere(leader) => NodeReplyV1::NotHere { leader: leader.map(|it| it.0) },
            Self::Here(sign, time) => NodeReplyV1::Here { sign, time },
            Self::Report(report) => NodeReplyV1::Report { report },
            Self::Watched(watched) => NodeReplyV1::Watched { watched },
            Self::Delivery(delivery) => NodeReplyV1::Delivery { delivery },
            Self::Members(GroupMembers { voters, learners, is_changing }) => NodeReplyV1::Members {
                voters: voters.into_iter().collect(),
                learners: learners.into_iter().collect(),
                is_changing,
            },
        };
        reply.encoded(Release::NEWEST)
    }

    /// Fails if the bytes are corrupt, or of a later release.
    pub fn decode(bytes: &[u8]) -> Result<Self, DataError> {
        Ok(match NodeReplyV1::decode(bytes)? {
            NodeReplyV1::Answers { answers, time } => {
                Self::Answers(answers.into_iter().map(ShardResponse::from).collect(), time)
            }
            NodeReplyV1::Held { answers, time, held } => {
                Self::Held(answers.into_iter().map(ShardResponse::from).collect(), time, held)
            }
            NodeReplyV1::NotHere { leader } => Self::NotHere(leader.map(NodeId)),
            NodeReplyV1::Here { sign, time } => Self::Here(sign, time),
            NodeReplyV1::Report { report } => Self::Report(report),
            NodeReplyV1::Watched { watched } => Self::Watched(watched),
            NodeReplyV1::Delivery { delivery } => Self::Delivery(delivery),
            NodeReplyV1::Members { voters, learners, is_changing } => Self::Members(GroupMembers {
                voters: voters.into_iter().collect(),
                learners: learners.into_iter().collect(),
                is_changing,
            }),
        })
    }
}

impl From<EntityRequest> for EntityRequestV1 {
    fn from(request: EntityRequest) -> Self {
        let EntityRequest { to, caller, verb, tag, body, trace } = request;
        let name = match verb {
            RequestKind::Query => None,
            RequestKind::Command(RequestId::Outside { account, key, fingerprint, checkpoint }) => {
                let mut fingerprint = fingerprint.to_vec();
                fingerprint.extend_from_slice(&checkpoint.unwrap_or_default());
                Some(RequestIdV1::Outside { account, key, fingerprint })
            }
            RequestKind::Command(RequestId::Inside { sender, number, birth, acknowledged }) => {
                Some(RequestIdV1::Inside { sender, number, birth, acknowledged })
            }
        };
        Self { to, caller, name, tag, body: body.to_vec(), trace: trace.id }
    }
}

impl TryFrom<EntityRequestV1> for EntityRequest {
    type Error = DataError;

    fn try_from(request: EntityRequestV1) -> Result<Self, DataError> {
        let EntityRequestV1 { to, caller, name, tag, body, trace } = request;
        let verb = match name {
            None => RequestKind::Query,
            Some(RequestIdV1::Outside { account, key, fingerprint }) => {
                let (first, rest) = fingerprint.split_first_chunk().ok_or(DataError::Invalid)?;
                let checkpoint = (!rest.is_empty()).then(|| Box::new(Bytes::copy_from_slice(rest)));
                RequestKind::Command(RequestId::Outside {
                    account,
                    key,
                    fingerprint: *first,
                    checkpoint,
                })
            }
            Some(RequestIdV1::Inside { sender, number, birth, acknowledged }) => {
                RequestKind::Command(RequestId::Inside { sender, number, birth, acknowledged })
            }
        };
        Ok(Self { to, caller, verb, tag, body: body.into(), trace: Trace::unsampled(trace) })
    }
}

impl From<ShardResponse> for ShardResponseV1 {
    fn from(answer: ShardResponse) -> Self {
        match answer {
            ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) => Self::Reply(bytes.to_vec()),
            ShardResponse::Outcome(EncodedOutcome::Refusal(bytes)) => Self::Refusal(bytes.to_vec()),
            ShardResponse::Failure(failure) => Self::Failure(failure.into()),
        }
    }
}

impl From<ShardResponseV1> for ShardResponse {
    fn from(answer: ShardResponseV1) -> Self {
        match answer {
            ShardResponseV1::Reply(bytes) => Self::Outcome(EncodedOutcome::Reply(bytes.into())),
            ShardResponseV1::Refusal(bytes) => Self::Outcome(EncodedOutcome::Refusal(bytes.into())),
            ShardResponseV1::Failure(failure) => Self::Failure(failure.into()),
        }
    }
}

fn place<T: PartialEq>(of: &T, among: &[T]) -> u8 {
    let place = among.iter().position(|it| it == of).expect("every one is among them");
    u8::try_from(place).expect("a few")
}

impl From<ShardFailure> for ShardFailureV1 {
    fn from(failure: ShardFailure) -> Self {
        match failure {
            ShardFailure::Limit(limit) => Self::Limit(place(&limit, &LIMITS)),
            ShardFailure::TooLong { what, bytes_max } => {
                Self::TooLong { what: what.to_owned(), bytes_max: bytes_max as u64 }
            }
            ShardFailure::Repeated(first) => match first.outcome {
                EncodedOutcome::Reply(it) => {
                    Self::RepeatedReply(first.checkpoint.into(), it.into())
                }
                EncodedOutcome::Refusal(it) => {
                    Self::RepeatedRefusal(first.checkpoint.into(), it.into())
                }
            },
            plain @ (ShardFailure::Moved
            | ShardFailure::NoSuchShard
            | ShardFailure::Overloaded
            | ShardFailure::Unknown
            | ShardFailure::Expired
            | ShardFailure::KeyReused
            | ShardFailure::TooManyKeys
            | ShardFailure::Malformed
            | ShardFailure::Unreadable
            | ShardFailure::Panicked
            | ShardFailure::Quarantined
            | ShardFailure::StorageFull) => Self::Plain(place(&plain, &FAILURES)),
        }
    }
}

impl From<ShardFailureV1> for ShardFailure {
    /// A code from a later release decodes as an unknown outcome.
    fn from(failure: ShardFailureV1) -> Self {
        let repeated = |checkpoint: Vec<u8>, outcome| {
            Self::Repeated(Box::new(FirstCommand { checkpoint: checkpoint.into(), outcome }))
        };
        match failure {
            ShardFailureV1::RepeatedReply(first, it) => {
                repeated(first, EncodedOutcome::Reply(it.into()))
            }
            ShardFailureV1::RepeatedRefusal(first, it) => {
                repeated(first, EncodedOutcome::Refusal(it.into()))
            }
            ShardFailureV1::Plain(place) => {
                FAILURES.get(usize::from(place)).cloned().unwrap_or(Self::Unknown)
            }
            ShardFailureV1::Limit(place) => {
                LIMITS.get(usize::from(place)).map_or(Self::Unknown, |limit| Self::Limit(*limit))
            }
            ShardFailureV1::TooLong { what, bytes_max } => {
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
    use crate::follow::subscribers::FollowedItem;

    fn requests() -> NodeMessage {
        let (key, checkpoint) = ("key".to_owned(), Some(Box::new(Bytes::from_static(b"asked"))));
        let outside = RequestId::Outside { account: Id(1), key, fingerprint: [9; 32], checkpoint };
        let inside = RequestId::Inside { sender: 1, number: 2, birth: Time(3), acknowledged: 1 };
        let request = |verb| EntityRequest {
            to: EntityAddress { kind: 7, key: b"ann".to_vec() },
            caller: Caller::Account(Id(1)),
            verb,
            tag: 2,
            body: Bytes::from_static(&[1, 0]),
            trace: Trace::unsampled(5),
        };
        let verbs =
            [RequestKind::Query, RequestKind::Command(outside), RequestKind::Command(inside)];
        NodeMessage::Requests(ShardId(3), verbs.map(request).to_vec(), None)
    }

    fn frame() -> NodeMessage {
        let of = cluster::stream::StreamId {
            entity: EntityAddress { kind: 7, key: b"ann".to_vec() },
            stream: 1,
        };
        let published = vec![FollowedItem { of, offset: Offset(4), item: vec![1, 0] }];
        NodeMessage::Frame(
            ShardId(3),
            ShardUpdateFrame { session: 1, number: 2, changed: vec![5], published },
        )
    }

    fn replies() -> [NodeReply; 3] {
        let answers = vec![
            ShardResponse::Outcome(EncodedOutcome::Reply(Bytes::from_static(&[1, 0]))),
            ShardResponse::Failure(ShardFailure::Limit(TransactionLimit::HeadBytes)),
            ShardResponse::Failure(ShardFailure::TooLong { what: "body", bytes_max: 5 }),
            ShardResponse::Failure(ShardFailure::Moved),
        ];
        let voters = BTreeSet::from([RaftMember { node: 1, life: 2 }]);
        let members = GroupMembers { voters, learners: BTreeSet::new(), is_changing: true };
        [
            NodeReply::Answers(answers, Time(5)),
            NodeReply::NotHere(Some(NodeId(2))),
            NodeReply::Members(members),
        ]
    }

    #[test]
    fn arbitrary_input_is_a_message_or_a_reply_or_refused() {
        let elsewhere = NodeMessage::Elsewhere(ShardId(3), Some(NodeId(2)));
        let ending = NodeMessage::Ending(BTreeMap::from([(ShardId(3), NodeId(2))]));
        let mail = NodeMessage::Mail("1.secret".to_owned(), Bytes::from_static(b"{}"));
        let seeds = [requests(), frame(), elsewhere, ending, mail].map(NodeMessage::encode);
        let seeds = seeds.into_iter().chain(replies().map(NodeReply::encode));
        fuzz::target("node-message").seeds(seeds).run(|bytes| {
            if let Ok(message) = NodeMessage::decode(bytes) {
                assert_eq!(NodeMessage::decode(&message.clone().encode()), Ok(message));
            }
            if let Ok(reply) = NodeReply::decode(bytes) {
                assert_eq!(NodeReply::decode(&reply.clone().encode()), Ok(reply));
            }
        });
    }

    #[test]
    fn a_repeat_gets_the_checkpoint_and_the_outcome() {
        for outcome in [EncodedOutcome::Reply, EncodedOutcome::Refusal]
            .map(|it| it(Bytes::from_static(b"yes")))
        {
            let first = FirstCommand { checkpoint: Bytes::from_static(b"asked"), outcome };
            let answer = ShardResponse::Failure(ShardFailure::Repeated(Box::new(first)));
            let reply = NodeReply::Answers(vec![answer], Time(5));
            assert_eq!(NodeReply::decode(&reply.clone().encode()), Ok(reply));
        }
        // As in release 4: the version, a tag, and the two fields of `TooLong`.
        assert_eq!(ShardFailureV1::Plain(0).encoded(Release::NEWEST).len(), 2 + 1 + 16);
    }

    #[test]
    fn sampled_requests_keep_their_context() {
        let NodeMessage::Requests(shard, mut requests, _) = requests() else { panic!("requests") };
        requests[1].trace = Trace { id: 5, span: 6, depth: 7 };
        for time_left in [None, Some(Duration::from_millis(1_234))] {
            let message = NodeMessage::Requests(shard, requests.clone(), time_left);
            assert_eq!(NodeMessage::decode(&message.clone().encode()), Ok(message));
        }
    }
}
