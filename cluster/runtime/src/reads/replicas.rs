//! Chooses between the nearest replica of a shard and its leader, and serves the replicas of this node.

use std::time::Duration;

use bytes::Bytes;
use cluster::executor::{Monitor, ReplicaSnapshot};
use cluster::request::{Answer, Failure, Request};
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use entity::Time;
use raft::export::ShardReplica;
use raft::group::Group;
use tasks::{Moment, Stopwatch};

use super::consistency::{Consistency, Reads};
use super::freshness::Freshness;
use super::local::LaggingMembers;
use super::slow::{RUN_MAX, SlowQueries};
use crate::host::HostParts;
use crate::wire::{Message, Reply};

const SERVICE: &str = "replicas.read";

/// Timeout for the answer of a replica.
const REPLICA_TIMEOUT: Duration = Duration::from_millis(500);

/// Maximum staleness of a replica for session reads. Eventual reads use an older one only if they allow it and no
/// leader answers. So a block or a logout is missed no longer than by the read cache.
pub const FRESH_AGE_MAX: Duration = Duration::from_secs(1);

/// How long an eventual read waits for a leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);

/// Serves the reads of this node from replicas where it can.
#[derive(Default)]
pub(crate) struct ReplicaReader(Freshness, pub(super) LaggingMembers, pub(super) SlowQueries);

/// What a replica has answered.
pub(super) struct ReplicaReadResult {
    pub(super) answers: Vec<Answer>,
    /// Time of its last record.
    time: Time,
}

impl ReplicaReader {
    /// Asks entities of one shard, as consistently as `reads` demands.
    pub(crate) async fn ask(
        &self,
        parts: &HostParts,
        reads: &Reads,
        (shard, requests): (ShardId, Vec<Request>),
        deadline: Moment,
    ) -> Vec<Answer> {
        let (router, seen) = (&parts.router, reads.seen());
        if !seen.uses_replicas || shard == META || parts.fdb.is_some() {
            return router.ask(shard, requests, deadline).await;
        }
        let (context, began) = (router.peers().context(), router.peers().context().now());
        let (after, age_max) = match reads.consistency() {
            Consistency::Session(_) if probe::mutant!(SessionIgnored) => (None, FRESH_AGE_MAX),
            Consistency::Session(_) => (Some(seen.until), FRESH_AGE_MAX),
            Consistency::Eventual(bound) => (None, bound.unwrap_or(Duration::MAX)),
        };
        let complete = |time| self.0.of(router, shard, |it| it.complete_until(time));
        let is_fresh = |time| {
            let is_recent = |it: &Moment| began - *it <= age_max.min(FRESH_AGE_MAX);
            complete(time).filter(is_recent) > after
        };
        let take = |ReplicaReadResult { answers, time }, age| {
            probe::sometimes!(ReplicaAnswered);
            let committed = self.0.of(router, shard, |it| it.committed_by(time));
            let committed = committed.unwrap_or(context.now());
            reads.saw(if probe::mutant!(SessionNotAdvanced) { seen.until } else { committed }, age);
            answers
        };
        // The time of day is the last resort: it is later than the record by as much as its clock is wrong.
        let age = |time| complete(time).map_or(parts.clock.now().since(time), |it| began - it);

        let is_session = matches!(reads.consistency(), Consistency::Session(_));
        if (is_session || is_fresh(Time::MAX))
            && !self.2.has_any(&requests, began)
            && let Some(found) = ask_nearest(parts, shard, &requests).await
        {
            if is_fresh(found.time) {
                let age = age(found.time);
                return take(found, age);
            }
            // The session could not tell how new an answer of the leader is, and would need the leader again for the next.
            if is_session && self.0.is_last_record(router, shard, found.time).await {
                return take(found, Duration::ZERO);
            }
        }
        if age_max <= FRESH_AGE_MAX {
            return router.ask(shard, requests, deadline).await;
        }
        let mut answers = vec![Answer::Failure(Failure::Moved); requests.len()];
        if !self.0.of(router, shard, |it| it.is_leaderless) {
            answers =
                router.ask(shard, requests.clone(), deadline.min(began + LEADER_TIMEOUT)).await;
        }
        if answers.contains(&Answer::Failure(Failure::Moved))
            && let Some(found) = ask_nearest(parts, shard, &requests).await
            && let age = age(found.time)
            && age <= age_max
        {
            return take(found, age);
        }
        answers
    }
}

async fn ask_nearest(
    parts: &HostParts,
    shard: ShardId,
    requests: &[Request],
) -> Option<ReplicaReadResult> {
    let (router, me) = (&parts.router, parts.router.peers().me());
    let nodes = router.roster().members(shard).into_iter().map(|it| NodeId(it.node));
    let up = nodes.filter(|it| !parts.health.detector.is_down(*it));
    let node = up.min_by_key(|it| (*it != me, router.round_trip(*it)))?;
    if node == me {
        return read(parts, shard, requests).await;
    }
    let body = Message::Requests(shard, requests.to_vec(), None).encode();
    let reply = parts.rpc.call(node, SERVICE, body, REPLICA_TIMEOUT).await.ok()?;
    let Ok(Reply::Answers(answers, time)) = Reply::decode(&reply) else { return None };
    (answers.len() == requests.len()).then_some(ReplicaReadResult { answers, time })
}

/// Answers the queries of other nodes to the replicas of this one.
pub(crate) async fn serve(parts: &HostParts) {
    let answer = async |body: Bytes| {
        let found = match Message::decode(&body) {
            Ok(Message::Requests(shard, requests, _)) => read(parts, shard, &requests).await,
            Ok(_) | Err(_) => None,
        };
        found
            .map_or(Reply::NotHere(None), |it| Reply::Answers(it.answers, it.time))
            .encode()
            .to_vec()
    };
    parts.rpc.serve(SERVICE, answer).await;
}

/// Queries the replica on this node. None if one of the queries needs the leader.
async fn read(
    parts: &HostParts,
    shard: ShardId,
    requests: &[Request],
) -> Option<ReplicaReadResult> {
    read_group(parts, &parts.router.hosted(shard)?.group?, (shard, requests), None).await
}

/// Asks the rows that a member has of a shard, if the shard runs in its group. A strong read brings the time of the leader.
pub(super) async fn read_group(
    parts: &HostParts,
    group: &Group,
    (shard, requests): (ShardId, &[Request]),
    leader_time: Option<Time>,
) -> Option<ReplicaReadResult> {
    let (roster, monitor) = (parts.router.roster(), parts.monitor.as_deref());
    // The rows may not have the quarantine yet.
    let faults = monitor.map_or_default(Monitor::faults);
    if faults.iter().any(|fault| requests.iter().any(|it| it.to == fault.entity)) {
        return None;
    }
    let (directory, home) = (roster.directory()?, roster.home(shard));
    let stay = (home.group == group.id()).then(|| ShardReplica {
        group: group.clone(),
        shard,
        epoch: home.epoch,
    })?;
    let ask = || {
        let time = stay.position().ok().filter(|it| !stay.ends_before(*it))?.time;
        let (context, stopwatch) = (group.context(), Stopwatch::start());
        let began = context.now();
        let is_late = || {
            let took = context.now() - began;
            took > RUN_MAX && stopwatch.own_time(took) > RUN_MAX
        };
        let replica = ReplicaSnapshot {
            shard,
            rows: &group.rows(shard),
            directory: &directory,
            registry: &parts.registry,
            release: roster.releases(),
            now: time.max(leader_time.unwrap_or_else(|| parts.clock.now())),
            since: leader_time.and(Some(time)),
            is_late: &is_late,
            monitor,
        };
        let answers = requests.iter().map(|request| {
            let (began, outcome) = (context.now(), replica.ask(request));
            parts.replica_reader.2.note(request, began, stopwatch.own_time(context.now() - began));
            outcome.map(Answer::Outcome)
        });
        Some(ReplicaReadResult { answers: answers.collect::<Option<_>>()?, time })
    };
    group.read_applied(ask).await?
}
