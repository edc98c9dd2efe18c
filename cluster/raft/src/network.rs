//! Network for openraft: append, vote and snapshot requests to the other members of a group.

use std::collections::VecDeque;
use std::future::{Future, ready};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use cluster::transport::{NodeId, TransportLane};
use engine::{Engine, EngineGroupId};
use entity::Release;
use futures::Stream;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, FuturesOrdered, StreamExt};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::impls::EmptyNode;
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{RPCOption, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use tasks::{BlockingPool, NodeContext, Shared};
use tokio::sync::Mutex;

use crate::acks::MemberAcks;
use crate::commits::{self, AwaitedCommits, ExposedCommit};
use crate::machine::AppliedState;
use crate::peers::{NoAnswer, PeerTopic, Peers, RequestWatchdog};
use crate::type_config::{
    ClusterRelease, LogId, OpenraftTypes, RaftMember, RaftSnapshot, RaftVote, SnapshotRows,
};
use crate::wire::{AppendOutcome, RaftRequest, RaftResponse, RejoinReport};

/// Most appends in flight to one member. They queue for the follower's disk; without a limit they get tiny, and cost
/// twice the CPU.
const APPENDS_IN_FLIGHT_MAX: usize = 3;

/// Timeout for an append, apart from the time that it queues. openraft suggests less than a
/// heartbeat, which an fsync may take.
const APPEND_TIMEOUT: Duration = Duration::from_millis(500);

/// Timeout for a member's report about another member: a round trip between regions, and as much again.
pub(crate) const REPORT_TIMEOUT: Duration = Duration::from_millis(400);

type RaftRpcFailure = Unreachable<OpenraftTypes>;

/// A member's clients for all other members.
#[derive(Clone)]
pub(crate) struct MemberClients {
    pub(crate) group: EngineGroupId,
    pub(crate) peers: Peers,
    pub(crate) release: ClusterRelease,
    pub(crate) acks: MemberAcks,
    pub(crate) awaited: AwaitedCommits,
    pub(crate) exposed: ExposedCommit,
}

/// A member's client for one other member. Clones share state.
#[derive(Clone)]
pub(crate) struct MemberClient {
    group: EngineGroupId,
    to: RaftMember,
    peers: Peers,
    release: ClusterRelease,
    acks: MemberAcks,
    awaited: AwaitedCommits,
    exposed: ExposedCommit,
    /// The lane of its appends.
    lane: TransportLane,
    watchdog: RequestWatchdog,
    /// The vote and the end of the last append with entries, until that is answered.
    unanswered: Arc<Shared<Option<(RaftVote, LogId)>>>,
}

/// Length of a request's prefix: the target group and member.
pub(crate) const ADDRESS_BYTES: usize = 12;

/// Splits the target group and member off a request.
pub fn address(body: &mut Bytes) -> Option<(EngineGroupId, RaftMember)> {
    if body.len() < ADDRESS_BYTES {
        return None;
    }
    let group = body.get_u32_le();
    Some((group, RaftMember::of(body.get_u64_le())))
}

/// The error response for a member that is not on this node, perhaps not yet. It spares the sender a timeout.
pub fn not_here() -> Bytes {
    RaftResponse::Failed("the node has no such Raft member".to_owned()).encode()
}

impl MemberClients {
    pub(crate) fn client(&self, to: RaftMember) -> MemberClient {
        let Self { group, peers, release, acks, awaited, exposed } = self.clone();
        let (lane, watchdog, unanswered) =
            (TransportLane::usual(group), RequestWatchdog::default(), Arc::default());
        MemberClient {
            group,
            to,
            peers,
            release,
            acks,
            awaited,
            exposed,
            lane,
            watchdog,
            unanswered,
        }
    }
}

impl MemberClient {
    pub(crate) async fn ask(
        &self,
        question: &RaftRequest,
        limit: Duration,
    ) -> Result<RaftResponse, RaftRpcFailure> {
        let answer = self.answer(question, limit).await?;
        if let RaftResponse::Failed(why) = answer {
            return Err(RaftRpcFailure::from_string(why));
        }
        Ok(answer)
    }

    /// Requests a member's report about a restarting member. A member of an earlier release returns an empty report;
    /// none means that the request failed.
    pub(crate) async fn ask_report(
        &self,
        member: u64,
        last: Option<LogId>,
    ) -> Option<RejoinReport> {
        let question = RaftRequest::Return { member, last };
        let answer = self.answer(&question, REPORT_TIMEOUT).await.ok()?;
        if let RaftResponse::Return(report) = answer {
            return Some(report);
        }
        answer.is_of_earlier_release().then(RejoinReport::default)
    }

    async fn answer(
        &self,
        question: &RaftRequest,
        limit: Duration,
    ) -> Result<RaftResponse, RaftRpcFailure> {
        let mut body = Vec::new();
        body.put_u32_le(self.group);
        body.put_u64_le(self.to.id());
        question.put(&mut body);
        let (node, lane) = (NodeId(self.to.node), self.lane(question));
        let asked = self.peers.begin(node, lane, PeerTopic::Raft, &body);
        drop(body);
        let answer = tokio::select! {
            biased;
            answer = asked.answer() => answer,
            () = self.watchdog.overdue(&self.peers, node, lane, limit) => Err(NoAnswer),
        };
        let answer = answer.map_err(|_none| RaftRpcFailure::from_string("no answer"))?;
        RaftResponse::decode(answer)
            .map_err(|malformed| RaftRpcFailure::from_string(malformed.to_string()))
    }

    /// Picks the lane, so that snapshot parts delay only each other, and small requests do not queue behind entries.
    fn lane(&self, question: &RaftRequest) -> TransportLane {
        match question {
            RaftRequest::Begin { .. } | RaftRequest::Rows { .. } | RaftRequest::End { .. } => {
                TransportLane::bulk(self.group)
            }
            RaftRequest::Append(_) => self.lane,
            RaftRequest::Vote(_)
            | RaftRequest::PreVote(_)
            | RaftRequest::Transfer(_)
            | RaftRequest::Return { .. } => TransportLane::CONTROL,
        }
    }

    pub(crate) fn context(&self) -> &NodeContext {
        self.peers.context()
    }

    /// The release of the cluster.
    pub(crate) fn release(&self) -> Release {
        (self.release)()
    }

    fn append_timeout(&self) -> Duration {
        // The next heartbeat is not sent before this one has ended.
        let is_heartbeat = self.lane == TransportLane::CONTROL;
        if is_heartbeat { APPEND_TIMEOUT } else { probe::knob!(AppendPatience, APPEND_TIMEOUT) }
    }

    /// Probes with an empty append whether the member has the unacknowledged entries. Until it responds, they may still
    /// be in flight or wait for its disk, and no others are sent.
    async fn resolve_unanswered(&self) -> Result<(), RaftRpcFailure> {
        let unanswered =
            self.unanswered.with(|it| *it).filter(|_| !probe::mutant!(AppendTimeoutFixed));
        let Some((vote, last)) = unanswered else { return Ok(()) };
        let prev_log_id = Some(last);
        let empty =
            AppendEntriesRequest { vote, prev_log_id, entries: Vec::new(), leader_commit: None };
        self.append(empty).await.map(drop)
    }

    /// Also fails if the member lacks entries that it had before the append was sent: its log went back. openraft must
    /// not see that; the member's own [check](crate::returning) decides how it continues.
    async fn append(
        &self,
        mut append: AppendEntriesRequest<OpenraftTypes>,
    ) -> Result<AppendResult<OpenraftTypes>, RaftRpcFailure> {
        let (vote, before) = (append.vote, append.prev_log_id);
        let last = append.entries.last().map(|it| it.log_id).or(before);
        let matched = self.acks.append(self.to.id(), vote);
        // After a timeout openraft begins again behind the last answer that it has seen itself.
        let known = append.entries.partition_point(|it| Some(it.log_id) <= matched);
        append.prev_log_id =
            append.entries.drain(..known).next_back().map(|it| it.log_id).or(before);
        let has_entries = !append.entries.is_empty();
        if has_entries {
            // openraft purges nothing that it is sending. After an error it purges, and sends a snapshot.
            if self.acks.delays_purge(append.prev_log_id) {
                return Err(RaftRpcFailure::from_string("the member is too far behind"));
            }
            self.unanswered.with(|it| *it = last.map(|last| (vote, last)));
        }
        if !probe::mutant!(AnnouncedCommitOverlooked) {
            self.exposed.note(append.leader_commit);
        }
        let (question, limit) = (RaftRequest::Append(append), self.append_timeout());
        if probe::buggify!(AppendTwice) {
            self.ask(&question, limit).await?;
        }
        let mut answer = self.ask(&question, limit).await;
        if probe::buggify!(AppendAnswerLost) {
            answer = Err(unexpected());
        }
        if has_entries && answer.is_err() && probe::mutant!(SilenceCounted) {
            return Ok(Ok(last));
        }
        let RaftResponse::Append(answer) = answer? else { return Err(unexpected()) };
        self.unanswered.with(|it| it.take_if(|it| (it.0, Some(it.1)) == (vote, last)));
        let result = match answer {
            AppendOutcome::Success => Ok(last),
            AppendOutcome::Conflict if before <= matched && !probe::mutant!(LossForgiven) => {
                return Err(RaftRpcFailure::from_string("the log of the member went back"));
            }
            AppendOutcome::Conflict => {
                Err(AppendError::Conflict { log_id: before.ok_or_else(unexpected)?, hint: None })
            }
            AppendOutcome::HigherVote(higher) => return Ok(Err(AppendError::HigherVote(higher))),
        };
        let now = self.peers.context().now();
        self.acks.accepted(self.to.id(), vote, last.filter(|_| result.is_ok()), now);
        Ok(result)
    }

    async fn ballot(
        &self,
        question: RaftRequest,
        limit: Duration,
    ) -> Result<VoteResponse<OpenraftTypes>, RPCError<OpenraftTypes>> {
        let answer = self.ask(&question, limit).await?;
        if probe::buggify!(VoteUnanswered) {
            return Err(unexpected().into());
        }
        let RaftResponse::Vote(answer) = answer else { return Err(unexpected().into()) };
        Ok(answer)
    }
}

pub(crate) fn unexpected() -> RaftRpcFailure {
    RaftRpcFailure::from_string("the response belongs to another request")
}

/// Matched entries stay matched: an append that contradicts this was reordered, and counts as lost.
fn in_order(
    matched: &mut Option<LogId>,
    answer: AppendResult<OpenraftTypes>,
) -> Result<AppendResult<OpenraftTypes>, RPCError<OpenraftTypes>> {
    match &answer {
        Err(AppendError::Conflict { log_id: at, .. })
            if matched.as_ref().is_some_and(|it| at <= it) =>
        {
            let what = "append entries arrived out of order";
            Err(RPCError::Network(NetworkError::from_string(what)))
        }
        Ok(last) => {
            matched.clone_from(last);
            Ok(answer)
        }
        Err(_) => Ok(answer),
    }
}

impl RaftNetworkFactory<OpenraftTypes> for MemberClients {
    type Network = MemberClient;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> MemberClient {
        self.client(RaftMember::of(to))
    }

    async fn new_heartbeat_client(&mut self, to: u64, _: &EmptyNode) -> MemberClient {
        MemberClient { lane: TransportLane::CONTROL, ..self.client(RaftMember::of(to)) }
    }
}

impl RaftNetworkV2<OpenraftTypes> for MemberClient {
    type SnapshotData = SnapshotRows;

    async fn append_entries(
        &mut self,
        append: AppendEntriesRequest<OpenraftTypes>,
        _: RPCOption,
    ) -> Result<AppendResult<OpenraftTypes>, RPCError<OpenraftTypes>> {
        Ok(self.append(append).await?)
    }

    fn stream_append<S>(
        &mut self,
        input: S,
        _: RPCOption,
    ) -> BoxFuture<'_, Result<AppendResults<'_>, RPCError<OpenraftTypes>>>
    where
        S: Stream<Item = AppendEntriesRequest<OpenraftTypes>> + Send + Unpin + 'static,
    {
        let (client, node) = (self.clone(), NodeId(self.to.node));
        // Meta commits are never delayed: requests wait for the metadata during a split or a migration.
        if self.group == cluster::slots::META.0 {
            self.awaited.note(node, u64::MAX);
        }
        let appends = commits::gathered(input, self.awaited.by(node), self.peers.context().clone());
        let in_flight = probe::knob!(AppendsInFlight, APPENDS_IN_FLIGHT_MAX);
        let results = appends.map(move |append| {
            let client = client.clone();
            async move { Ok(client.append(append).await?) }
        });
        // The stream ends after an error: openraft would otherwise wait for every append that is in flight.
        let results = results.buffered(in_flight).scan((None, true), |(matched, is_ok), answer| {
            let answer = answer.and_then(|it| in_order(matched, it));
            ready(std::mem::replace(is_ok, answer.is_ok()).then_some(answer))
        });
        Box::pin(async move {
            self.resolve_unanswered().await?;
            Ok(results.boxed())
        })
    }

    /// Every vote overrides the lease of a leader. A candidate has won a pre-vote, which respects it, or is meant to
    /// replace the leader. No read relies on a lease.
    async fn vote(
        &mut self,
        mut ballot: VoteRequest<OpenraftTypes>,
        option: RPCOption,
    ) -> Result<VoteResponse<OpenraftTypes>, RPCError<OpenraftTypes>> {
        ballot.leadership_transfer_from = Some(ballot.vote);
        self.ballot(RaftRequest::Vote(ballot), option.soft_ttl()).await
    }

    /// Not optional: openraft's default grants without contacting the member.
    async fn pre_vote(
        &mut self,
        ballot: VoteRequest<OpenraftTypes>,
        option: RPCOption,
    ) -> Result<VoteResponse<OpenraftTypes>, RPCError<OpenraftTypes>> {
        self.ballot(RaftRequest::PreVote(ballot), option.soft_ttl()).await
    }

    async fn full_snapshot(
        &mut self,
        vote: RaftVote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<OpenraftTypes>, StreamingError<OpenraftTypes>> {
        let last = snapshot.meta.last_log_id;
        self.acks.append(self.to.id(), vote);
        self.acks.snapshot(self.to.id(), last.map_or(0, |it| it.index()));
        let sent = tokio::select! {
            biased;
            closed = cancel => return Err(closed.into()),
            sent = send_snapshot(self, vote, snapshot, option.soft_ttl()) => sent?,
        };
        if sent.vote == vote {
            self.acks.accepted(self.to.id(), vote, last, self.peers.context().now());
        }
        Ok(sent)
    }

    async fn transfer_leader(
        &mut self,
        transfer: TransferLeaderRequest<OpenraftTypes>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<OpenraftTypes>, RPCError<OpenraftTypes>> {
        let answer = self.ask(&RaftRequest::Transfer(transfer), option.soft_ttl()).await?;
        let RaftResponse::Done = answer else { return Err(unexpected().into()) };
        Ok(Ok(()))
    }
}

type AppendResults<'s> =
    BoxStream<'s, Result<AppendResult<OpenraftTypes>, RPCError<OpenraftTypes>>>;

// Snapshot transfer between members: a beginning, rows in chunks, an end.

/// Rows of one part, in bytes.
const PART_BYTES: usize = 256 * 1024;

/// Timeout for a member to accept the start of a snapshot, which needs no disk I/O.
const BEGIN_TIMEOUT: Duration = Duration::from_millis(500);

/// Attempts to send a part before the transfer restarts.
const ATTEMPTS_MAX: u32 = 3;

/// Most parts in flight: 4 MiB, which is 28 MB/s at a round trip of 150 ms.
const WINDOW_PARTS_MAX: usize = 16;

/// How long a part may queue, beyond a round trip, before the window shrinks. Calls between nodes share that queue.
const QUEUEING_MAX: Duration = Duration::from_millis(50);

/// Sends a snapshot. Returns the vote that the member has after it.
async fn send_snapshot(
    client: &MemberClient,
    vote: RaftVote,
    snapshot: RaftSnapshot,
    limit: Duration,
) -> Result<SnapshotResponse<OpenraftTypes>, StreamingError<OpenraftTypes>> {
    let SnapshotRows::Here(mut rows) = snapshot.snapshot else {
        unreachable!("what is sent was taken from our engine")
    };
    let transfer = client.context().seed();
    let begin = RaftRequest::Begin { transfer, vote, detail: rows.mark().detail.clone() };
    // A member that is down or just starting is retried soon: openraft backs off between attempts.
    vote_of(&client.ask(&begin, limit.min(BEGIN_TIMEOUT)).await?)?;
    let parts = send_parts(client, transfer, &mut *rows, limit).await?;
    Ok(SnapshotResponse::new(ask(client, &RaftRequest::End { transfer, parts }, limit).await?))
}

/// Sends all rows, with a window of parts in flight. After a failure it goes back to the first part that is not
/// acknowledged. Returns the number of parts.
async fn send_parts(
    client: &MemberClient,
    transfer: u64,
    rows: &mut dyn engine::EngineSnapshot,
    limit: Duration,
) -> Result<u64, StreamingError<OpenraftTypes>> {
    let mut window = SnapshotWindow::new(client.release());
    let (mut unacknowledged, mut in_flight) = (VecDeque::new(), FuturesOrdered::new());
    let (mut parts, mut attempt, mut has_more) = (0, 1, true);
    loop {
        while has_more && unacknowledged.len() < window.parts {
            let chunk = rows.next_chunk(probe::knob!(PartBytes, PART_BYTES));
            if let Some(rows) = chunk.map_err(|error| storage(&error))? {
                unacknowledged.push_back(Arc::new(RaftRequest::Rows {
                    transfer,
                    number: parts,
                    rows,
                }));
                parts += 1;
            } else {
                has_more = false;
            }
        }
        for part in unacknowledged.iter().take(window.parts).skip(in_flight.len()) {
            in_flight.push_back(send_part(client, Arc::clone(part), limit));
        }
        match in_flight.next().await {
            None => return Ok(parts),
            Some(Ok(took)) => {
                unacknowledged.pop_front();
                attempt = 1;
                window.adapt(took);
            }
            Some(Err(_)) if attempt < probe::knob!(PartAttempts, ATTEMPTS_MAX) => {
                (in_flight, window.parts) = (FuturesOrdered::new(), 1);
                attempt += 1;
            }
            Some(Err(error)) => return Err(error),
        }
    }
}

/// Returns how long the answer took.
async fn send_part(
    client: &MemberClient,
    part: Arc<RaftRequest>,
    limit: Duration,
) -> Result<Duration, StreamingError<OpenraftTypes>> {
    let began = client.context().now();
    if probe::buggify!(PartTwice) {
        client.ask(&part, limit).await?;
    }
    vote_of(&client.ask(&part, limit).await?)?;
    Ok(client.context().now() - began)
}

/// How many parts may be in flight: enough to fill the link, and too few to build a long queue before it.
struct SnapshotWindow {
    parts: usize,
    parts_max: usize,
    fastest: Duration,
}

impl SnapshotWindow {
    fn new(release: Release) -> Self {
        // Members of the previous release take no part while they store the one before.
        let parts_max = if release.is_finalized() { WINDOW_PARTS_MAX } else { 1 };
        Self { parts: 1, parts_max, fastest: Duration::MAX }
    }

    fn adapt(&mut self, took: Duration) {
        self.fastest = self.fastest.min(took);
        let is_queueing = took > 2 * self.fastest + QUEUEING_MAX;
        let parts = if is_queueing { self.parts - 1 } else { self.parts + 1 };
        self.parts = parts.clamp(1, self.parts_max);
    }
}

fn storage(error: &engine::EngineError) -> StreamingError<OpenraftTypes> {
    // After a local read error openraft retries later, and the supervisor sees the failure.
    let text = format!("reading the snapshot: {error}");
    StreamingError::Unreachable(Unreachable::from_string(text))
}

async fn ask(
    client: &MemberClient,
    question: &RaftRequest,
    limit: Duration,
) -> Result<RaftVote, StreamingError<OpenraftTypes>> {
    let mut attempt = 1;
    loop {
        match client.ask(question, limit).await {
            Ok(answer) => return vote_of(&answer),
            Err(_) if attempt < probe::knob!(PartAttempts, ATTEMPTS_MAX) => attempt += 1,
            Err(error) => return Err(error.into()),
        }
    }
}

fn vote_of(answer: &RaftResponse) -> Result<RaftVote, StreamingError<OpenraftTypes>> {
    let RaftResponse::Snapshot(vote) = answer else { return Err(unexpected().into()) };
    Ok(*vote)
}

/// The snapshot that a member is receiving: at most one, the newest.
pub(crate) struct SnapshotReceiver {
    group: EngineGroupId,
    engine: Arc<dyn Engine>,
    offload: BlockingPool,
    /// The lock is fair, so parts are stored in the order in which they arrive.
    current: Mutex<Option<SnapshotTransfer>>,
}

struct SnapshotTransfer {
    id: u64,
    vote: RaftVote,
    detail: Bytes,
    parts: u64,
    install: Box<dyn engine::SnapshotInstall>,
}

impl SnapshotReceiver {
    pub(crate) fn new(
        group: EngineGroupId,
        engine: Arc<dyn Engine>,
        offload: BlockingPool,
    ) -> Self {
        Self { group, engine, offload, current: Mutex::default() }
    }

    /// Starts to receive a snapshot, and drops an unfinished earlier one.
    pub(crate) async fn begin(&self, id: u64, vote: RaftVote, detail: Bytes) -> io::Result<()> {
        let mut current = self.current.lock().await;
        if current.as_ref().is_none_or(|it| it.id != id) {
            let mut install = self.engine.install(self.group).map_err(io::Error::other)?;
            if probe::mutant!(FormerRowsStay)
                && let Ok(mut former) = self.engine.snapshot(self.group)
            {
                while let Some(rows) = former.next_chunk(PART_BYTES).map_err(io::Error::other)? {
                    install.put(rows).map_err(io::Error::other)?;
                }
            }
            let transfer = SnapshotTransfer { id, vote, detail, parts: 0, install };
            let before = current.replace(transfer);
            probe::sometimes!(SnapshotInterrupted, before.is_some());
        }
        Ok(())
    }

    /// Stores the next part. Duplicates are ignored.
    pub(crate) async fn rows(
        &self,
        id: u64,
        number: u64,
        rows: Vec<(Bytes, Bytes)>,
    ) -> io::Result<RaftVote> {
        let mut current = self.current.lock().await;
        let mut transfer = take(&mut current, id)?;
        if probe::buggify!(SnapshotDropped) {
            return Err(io::Error::other("dropped"));
        }
        let (vote, is_early) = (transfer.vote, number > transfer.parts);
        if number == transfer.parts {
            transfer = self
                .offload
                .run(move || -> io::Result<_> {
                    transfer.install.put(rows).map_err(io::Error::other)?;
                    transfer.parts += 1;
                    Ok(transfer)
                })
                .await??;
        }
        *current = Some(transfer);
        if is_early {
            Err(io::Error::other("a chunk of the snapshot is missing"))
        } else {
            Ok(vote)
        }
    }

    /// Completes the transfer, and returns the snapshot for openraft to install.
    pub(crate) async fn end(&self, id: u64, parts: u64) -> io::Result<(RaftVote, RaftSnapshot)> {
        let transfer = take(&mut *self.current.lock().await, id)?;
        if parts != transfer.parts {
            return Err(io::Error::other("the snapshot was cut short"));
        }
        let (install, detail) = (transfer.install, transfer.detail);
        let meta = AppliedState::decode(detail.clone())?.meta();
        Ok((
            transfer.vote,
            RaftSnapshot { meta, snapshot: SnapshotRows::Received { install, detail } },
        ))
    }
}

fn take(current: &mut Option<SnapshotTransfer>, id: u64) -> io::Result<SnapshotTransfer> {
    current.take_if(|it| it.id == id).ok_or_else(|| io::Error::other("unknown snapshot transfer"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_grows_until_parts_queue() {
        let mut window = SnapshotWindow::new(Release::NEWEST);
        let mut after = |count, millis| {
            (0..count).for_each(|_| window.adapt(Duration::from_millis(millis)));
            window.parts
        };
        let sizes = [after(3, 100), after(20, 250), after(2, 251), after(20, 1_000)];
        assert_eq!(sizes, [4, WINDOW_PARTS_MAX, WINDOW_PARTS_MAX - 2, 1]);
    }
}
