//! Client for entities: sends commands and queries to the leader of their shard, on whatever node it is.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::limits::{COMMAND_AGE_MAX, SKEW_MAX};
use cluster::request::{EntityRequest, RequestId, RequestKind, ShardFailure, ShardResponse, Trace};
use cluster::sender::{CommandIdAllocator, PendingCommandId};
use cluster::slots::ShardId;
use cluster::stream::ChangeMark;
use cluster::trace::SpanKind;
use entity::execution::INTERNAL;
use entity::operation::{self, OperationStep, StepPort, StepResponse};
use entity::registry::EncodedOutcome;
use entity::sparse::{SparseQuery, UnusualIds};
use entity::{Caller, EntityAddress, Id, Key, Kind, Problem, ProblemClass, RequestContext, Time};
use futures::future::BoxFuture;
use tasks::{Moment, Shared};
use tokio::sync::OnceCell;
use tokio::time::timeout;

use crate::clock::WallClock;
use crate::follow::follower::{CachedQueryLookup, ShardFollower};
use crate::meta;
use crate::node::Node;
use crate::reads::{CaughtUpReplica, ReadSession};
use crate::router::Router;
use crate::supervisor::Supervisor;
use crate::tracer::Tracer;

/// How long a caller's request is retried.
pub const REQUEST_DEADLINE: Duration = Duration::from_secs(10);

/// Most senders for commands that may take long. Fewer long commands than that cannot hold up the others of their shard.
const PATIENT_SENDERS_MAX: usize = 32;

/// Sends requests to entities. Clones share state.
#[derive(Clone)]
pub struct Client {
    inner: Arc<EntityClientInner>,
    trace: Trace,
    wanted_until: Option<Moment>,
    retried_until: Option<Moment>,
}

struct EntityClientInner {
    node: Node,
    router: Router,
    clock: Arc<dyn WallClock>,
    /// Empty until the meta group has given it an incarnation.
    sender: OnceCell<Shared<CommandIdAllocator>>,
    /// For commands that may take long: one that is unanswered holds up the window of its sender, and the next
    /// sender takes over when that is full.
    patient_senders: [OnceCell<Shared<CommandIdAllocator>>; PATIENT_SENDERS_MAX],
}

/// Releases the id of a command when its caller has the answer or is cancelled; the command is not retried after that.
/// An id that was never released would fill the sender's window for ever.
struct NamedCommandGuard<'a> {
    sender: &'a Shared<CommandIdAllocator>,
    sent: PendingCommandId,
}

impl Drop for NamedCommandGuard<'_> {
    fn drop(&mut self) {
        self.sender.with(|sender| sender.answered(self.sent));
    }
}

impl Client {
    /// Creates a client for this run of the node. It obtains an incarnation when it first needs a command id.
    pub fn new(node: &Node, clock: Arc<dyn WallClock>) -> Self {
        let (node, router) = (node.clone(), node.router().clone());
        let (sender, patient_senders) = Default::default();
        let inner = Arc::new(EntityClientInner { node, router, clock, sender, patient_senders });
        Self { inner, trace: Trace::default(), wanted_until: None, retried_until: None }
    }

    /// The typed API of workers and of the node's own tasks, which send requests as the operator.
    pub fn context(&self) -> RequestContext {
        self.context_as(Caller::Operator)
    }

    /// The typed API for a caller. Its steps are queries, commands and pauses. A step that gets no answer fails with
    /// the [problem](ShardFailure::problem) of its failure.
    pub fn context_as(&self, caller: Caller) -> RequestContext {
        RequestContext::new(caller, Box::new(self.clone()))
    }

    /// Returns a client whose requests belong to `trace`.
    #[must_use]
    pub fn traced(&self, trace: Trace) -> Self {
        Self { trace, ..self.clone() }
    }

    /// Sets the caller's deadline, after which shards do not begin its requests.
    #[must_use]
    pub fn wanted_for(self, time_left: Duration) -> Self {
        Self { wanted_until: Some(self.router().peers().context().now() + time_left), ..self }
    }

    /// Replaces [`REQUEST_DEADLINE`]. An attempt that a leader works on lasts beyond it, as long as it is
    /// [wanted](Self::wanted_for).
    #[must_use]
    pub fn retried_for(self, time: Duration) -> Self {
        Self { retried_until: Some(self.router().peers().context().now() + time), ..self }
    }

    /// The trace that its requests belong to.
    pub fn trace(&self) -> Trace {
        self.trace
    }

    pub fn tracer(&self) -> &Tracer {
        self.inner.router.tracer()
    }

    pub fn supervisor(&self) -> &Supervisor {
        self.inner.node.supervisor()
    }

    pub fn follower(&self) -> &ShardFollower {
        self.inner.node.follower()
    }

    pub fn node(&self) -> &Node {
        &self.inner.node
    }

    /// The time of day on its node.
    pub fn now(&self) -> Time {
        self.inner.clock.now()
    }

    /// Waits until other nodes have confirmed that time after a start, for at most two seconds.
    pub async fn time_confirmed(&self) {
        crate::skew::confirmation(self.inner.node.parts(), None).await;
    }

    pub fn router(&self) -> &Router {
        &self.inner.router
    }

    /// Sends a command. `key` is the caller's idempotency key; without one the client assigns a command id.
    pub async fn command(
        &self,
        caller: Caller,
        key: Option<RequestId>,
        request: operation::StepRequest,
    ) -> ShardResponse {
        let (router, deadline) = (&self.inner.router, self.deadline());
        let shard = match self.shard_for(&request, deadline).await {
            Ok(shard) => shard,
            Err(failure) => return ShardResponse::Failure(failure),
        };
        // A new kind gets no data while a node that lacks it may still lead.
        let kind = request.to.kind;
        let is_new_kind = entity::kind::APPLICATION_TAGS.contains(&kind)
            && router.metadata().catalog.as_ref().is_some_and(|it| !it.kinds.contains_key(&kind));
        if is_new_kind || self.is_unsupported(&request, false) {
            return ShardResponse::Failure(ShardFailure::Malformed);
        }
        if let Some(key) = key {
            let request = self.with(caller, RequestKind::Command(key), request);
            return self.send(shard, request, deadline).await;
        }
        for cell in self.senders() {
            let named = match cell.get() {
                Some(sender) => Ok(sender),
                None => Box::pin(self.named(cell, deadline)).await,
            };
            let sender = match named {
                Ok(sender) => sender,
                Err(why) => {
                    tracing::warn!(why, "allocating a command id failed");
                    return ShardResponse::Failure(ShardFailure::Moved);
                }
            };
            let mut birth = self.inner.clock.now().max(router.time(shard));
            while let Some((sent, id)) = sender.with(|sender| sender.name(shard, birth)) {
                let asked = NamedCommandGuard { sender, sent };
                let named = self.with(caller.clone(), RequestKind::Command(id), request.clone());
                let answer = self.send(shard, named, deadline).await;
                drop(asked);
                let shard_time = router.time(shard);
                let is_in_time =
                    (shard_time - COMMAND_AGE_MAX..=shard_time + SKEW_MAX).contains(&birth);
                if answer != ShardResponse::Failure(ShardFailure::Expired) || is_in_time {
                    return answer;
                }
                // The shard has another time than this node, and has refused the command for it. An attempt in
                // doubt would have made the failure `Unknown`, so a retry with the shard's time is safe.
                birth = shard_time;
            }
        }
        ShardResponse::Failure(ShardFailure::Overloaded)
    }

    async fn send(
        &self,
        shard: ShardId,
        request: EntityRequest,
        deadline: Moment,
    ) -> ShardResponse {
        let mark = ChangeMark::of(&request.to);
        let answer = one(self.route(shard, vec![request], deadline).await);
        // Read your writes: drop the cached answers before the shard's notification arrives.
        self.follower().forget(shard, mark);
        answer
    }

    /// Sends requests to their shard. If they fail or are slow, a span names the shard.
    async fn route(
        &self,
        shard: ShardId,
        requests: Vec<EntityRequest>,
        deadline: Moment,
    ) -> Vec<ShardResponse> {
        let mut span = CallSpan::begin(self, shard, &requests);
        let wanted_until = match self.wanted_until {
            Some(it) if self.retried_until.is_some() => it,
            it => it.map_or(deadline, |it| it.min(deadline)),
        };
        let answers = self.inner.router.ask_until(shard, requests, deadline, wanted_until).await;
        if let Some(span) = &mut span {
            span.answered(&answers);
        }
        answers
    }

    fn senders(&self) -> &[OnceCell<Shared<CommandIdAllocator>>] {
        if self.retried_until.is_some() {
            &self.inner.patient_senders
        } else {
            std::slice::from_ref(&self.inner.sender)
        }
    }

    /// The sender that assigns command ids, under an incarnation that is never reused. One waiting command requests the
    /// incarnation; if that fails, the next one does.
    async fn named<'a>(
        &self,
        cell: &'a OnceCell<Shared<CommandIdAllocator>>,
        deadline: Moment,
    ) -> Result<&'a Shared<CommandIdAllocator>, String> {
        let take = || async {
            let incarnation = meta::take_incarnation(&self.inner.router).await?;
            Ok(Shared::new(CommandIdAllocator::new(incarnation)))
        };
        let context = self.inner.router.peers().context();
        let time_limit = context.true_time(deadline - context.now());
        let time_limit =
            if probe::mutant!(CommandIdWaitUnbounded) { Duration::MAX } else { time_limit };
        let named = timeout(time_limit, cell.get_or_try_init(take)).await;
        named.unwrap_or_else(|_late| Err("the meta group did not answer in time".to_owned()))
    }

    /// Queries many entities at once, one message for each shard among them. Answers in order.
    pub async fn ask(
        &self,
        caller: Caller,
        requests: Vec<operation::StepRequest>,
    ) -> Vec<ShardResponse> {
        self.ask_after(&CaughtUpReplica::default(), caller, requests).await
    }

    /// Like [`Client::ask`], as one of several steps. The answers reflect every commit from before the first step.
    pub async fn ask_after(
        &self,
        caught_up: &CaughtUpReplica,
        caller: Caller,
        requests: Vec<operation::StepRequest>,
    ) -> Vec<ShardResponse> {
        self.ask_unless(caught_up, caller, requests, self.deadline(), |_, _, _| None).await
    }

    /// Like [`Client::ask`], but requests without an answer after `time_limit` fail.
    pub async fn ask_within(
        &self,
        caller: Caller,
        requests: Vec<operation::StepRequest>,
        time_limit: Duration,
    ) -> Vec<ShardResponse> {
        let deadline = self.inner.router.peers().context().now() + time_limit;
        self.ask_unless(&CaughtUpReplica::default(), caller, requests, deadline, |_, _, _| None)
            .await
    }

    /// Like [`Client::ask`], but answers may come from the cache and be up to one second old, unless the request has
    /// chosen its [consistency](ReadSession).
    pub async fn ask_recent(
        &self,
        caller: Caller,
        requests: Vec<operation::StepRequest>,
    ) -> Vec<ShardResponse> {
        if ReadSession::current().is_some() {
            return self.ask(caller, requests).await;
        }
        let (deadline, mut asked, mut coming) = (self.deadline(), Vec::new(), Vec::new());
        let known = |index: usize, shard: ShardId, request: &EntityRequest| match self
            .follower()
            .kept(shard, request)
        {
            CachedQueryLookup::Answer(answer) => Some(answer),
            CachedQueryLookup::Coming(answer) => {
                coming.push((index, shard, request.clone(), answer));
                Some(ShardResponse::Failure(ShardFailure::Moved))
            }
            CachedQueryLookup::Asked(asking) => {
                asked.push((index, asking));
                None
            }
            CachedQueryLookup::Nothing => None,
        };
        let mut answers =
            self.ask_unless(&CaughtUpReplica::default(), caller, requests, deadline, known).await;
        // Other callers may wait for these answers: publish them before waiting for anything here.
        for (index, asking) in asked {
            asking.answered(answers[index].clone());
        }
        let coming = coming.into_iter().map(|(index, shard, request, answer)| async move {
            let answer = match answer.await {
                Ok(outcome) => ShardResponse::Outcome(outcome),
                Err(_not_kept) => one(self.route(shard, vec![request], deadline).await),
            };
            (index, answer)
        });
        for (index, answer) in futures::future::join_all(coming).await {
            answers[index] = answer;
        }
        answers
    }

    /// Leaves out the entities that give the usual answer, as [`Client::ask_recent`] would have it. Those that fail to
    /// answer stay.
    pub async fn ask_sparse(&self, query: SparseQuery) -> UnusualIds {
        let may_cache = ReadSession::current().is_none();
        let Some(lookup) = may_cache.then(|| self.follower().look_up_sparse(&query)).flatten()
        else {
            return UnusualIds { ids: query.ids };
        };
        if lookup.missing.is_empty() {
            return UnusualIds { ids: lookup.unusual };
        }

        let (kind, tag, usual) = (query.question.kind, query.question.tag, query.question.usual);
        let body = Bytes::from(query.question.body);
        let request = |id: &Id| {
            let to = EntityAddress { kind, key: id.to_bytes() };
            operation::StepRequest { to, tag, body: body.clone() }
        };
        let requests = lookup.missing.iter().map(request).collect();
        let answers = self.ask_recent(Caller::Anyone, requests).await;
        let is_usual = |answer: &ShardResponse| match answer {
            ShardResponse::Outcome(EncodedOutcome::Reply(reply)) => Some(*reply == usual),
            ShardResponse::Outcome(EncodedOutcome::Refusal(_)) => Some(false),
            ShardResponse::Failure(_) => None,
        };
        let are_usual: Vec<_> = answers.iter().map(is_usual).collect();
        self.follower().fill_sparse(&lookup, &are_usual);

        let asked = lookup.missing.into_iter().zip(are_usual);
        let found = asked.filter(|it| it.1 != Some(true)).map(|it| it.0);
        UnusualIds { ids: lookup.unusual.into_iter().chain(found).collect() }
    }

    /// Sends the queries whose answers are not `known`. Returns all answers in order.
    async fn ask_unless(
        &self,
        caught_up: &CaughtUpReplica,
        caller: Caller,
        requests: Vec<operation::StepRequest>,
        deadline: Moment,
        mut known: impl FnMut(usize, ShardId, &EntityRequest) -> Option<ShardResponse>,
    ) -> Vec<ShardResponse> {
        let mut all = Vec::with_capacity(requests.len());
        let mut groups: BTreeMap<ShardId, (Vec<usize>, Vec<EntityRequest>)> = BTreeMap::new();
        for (index, request) in requests.into_iter().enumerate() {
            let shard = match self.shard_for(&request, deadline).await {
                Ok(shard) => shard,
                Err(failure) => {
                    all.push(ShardResponse::Failure(failure));
                    continue;
                }
            };
            if self.is_unsupported(&request, true) {
                all.push(ShardResponse::Failure(ShardFailure::Malformed));
                continue;
            }
            let request = self.with(caller.clone(), RequestKind::Query, request);
            if let Some(answer) = known(index, shard, &request) {
                all.push(answer);
                continue;
            }
            let (indices, requests) = groups.entry(shard).or_default();
            indices.push(index);
            requests.push(request);
            all.push(ShardResponse::Failure(ShardFailure::Moved));
        }
        // Only executors make spans.
        if ReadSession::current().is_none() && !self.trace.is_sampled() {
            let asked: Vec<_> = groups.iter().map(|(shard, it)| (*shard, &it.1[..])).collect();
            if let Some(answers) = caught_up.ask(self.inner.node.parts(), &asked).await {
                let indices = groups.into_values().flat_map(|it| it.0);
                indices.zip(answers.into_iter().flatten()).for_each(|(index, it)| all[index] = it);
                return all;
            }
        }
        let asked = groups.into_iter().map(|(shard, (indices, requests))| async move {
            let Some(reads) = ReadSession::current() else {
                return (indices, self.route(shard, requests, deadline).await);
            };
            let parts = self.inner.node.parts();
            // Boxed, to keep the future of other requests small.
            (
                indices,
                Box::pin(parts.replica_reader.ask(parts, &reads, (shard, requests), deadline))
                    .await,
            )
        });
        for (indices, answers) in futures::future::join_all(asked).await {
            for (index, answer) in indices.into_iter().zip(answers) {
                all[index] = answer;
            }
        }
        all
    }

    /// Whether a request is new in this release, and the cluster is not finalized. It fails as at a leader that lacks it.
    fn is_unsupported(&self, request: &operation::StepRequest, is_query: bool) -> bool {
        let (registry, release) =
            (self.inner.node.registry(), self.inner.router.metadata().release());
        registry.is_unsupported(release, request.to.kind, request.tag, is_query)
    }

    /// The shard of a request. A node that has just started waits until it knows the cluster.
    async fn shard_for(
        &self,
        request: &operation::StepRequest,
        deadline: Moment,
    ) -> Result<ShardId, ShardFailure> {
        let (router, context) = (&self.inner.router, self.inner.router.peers().context());
        let known = router.shard_for(&request.to);
        if known != Err(ShardFailure::Moved) {
            return known;
        }
        let mut metadata_updates = router.metadata_updates();
        loop {
            let found = metadata_updates.borrow_and_update().shard_for(&request.to);
            if found != Err(ShardFailure::Moved) {
                return found;
            }
            tokio::select! {
                biased;
                changed = metadata_updates.changed() => if changed.is_err() { return found },
                () = context.sleep_until(deadline) => return found,
            }
        }
    }

    fn with(
        &self,
        caller: Caller,
        verb: RequestKind,
        request: operation::StepRequest,
    ) -> EntityRequest {
        let operation::StepRequest { to, tag, body } = request;
        EntityRequest { to, caller, verb, tag, body, trace: self.trace }
    }

    fn deadline(&self) -> Moment {
        self.retried_until
            .unwrap_or_else(|| self.inner.router.peers().context().now() + REQUEST_DEADLINE)
    }
}

impl StepPort for Client {
    fn perform<'a>(
        &'a self,
        caller: &'a Caller,
        step: OperationStep,
    ) -> BoxFuture<'a, Result<StepResponse, Problem>> {
        Box::pin(async move {
            let answers = match step {
                OperationStep::Ask(asked) => self.ask(caller.clone(), asked).await,
                OperationStep::AskAs(account, asked) => {
                    self.ask(Caller::Account(account), asked).await
                }
                OperationStep::AskRecent(asked) => self.ask_recent(Caller::Anyone, asked).await,
                OperationStep::AskRecentAsCaller(asked) => {
                    self.ask_recent(caller.clone(), asked).await
                }
                OperationStep::Call(request) => {
                    let answer = self.command(caller.clone(), None, request).await;
                    return outcome(answer).map(StepResponse::Outcome);
                }
                OperationStep::Pause(duration) => {
                    self.router().peers().context().sleep(duration).await;
                    return Ok(StepResponse::Paused);
                }
                OperationStep::AskReachable(_)
                | OperationStep::AskView(..)
                | OperationStep::HashPassword(_)
                | OperationStep::VerifyPassword { .. }
                | OperationStep::Secret
                | OperationStep::Request
                | OperationStep::Sign(_) => {
                    return Err(
                        INTERNAL.because("Only an operation can take this step. Report it.")
                    );
                }
            };
            answers.into_iter().map(outcome).collect::<Result<_, _>>().map(StepResponse::Answers)
        })
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("node", &self.inner.router.peers().me())
            .finish_non_exhaustive()
    }
}

pub fn address<K: Kind>(key: &K::Key) -> EntityAddress {
    EntityAddress { kind: K::TAG, key: key.to_bytes() }
}

fn outcome(answer: ShardResponse) -> Result<EncodedOutcome, Problem> {
    match answer {
        ShardResponse::Outcome(outcome) => Ok(outcome),
        ShardResponse::Failure(failure) => Err(failure.problem()),
    }
}

fn one(mut answers: Vec<ShardResponse>) -> ShardResponse {
    answers.pop().unwrap_or(ShardResponse::Failure(ShardFailure::Unknown))
}

// Span of a call to a shard. It is recorded only if the call fails or is slow, also when its caller gives up.

/// A call that is under way. Dropping it ends it.
pub(crate) struct CallSpan<'a> {
    client: &'a Client,
    shard: ShardId,
    /// Kind and tag of its first request, and whether that is a query.
    operation: (u16, u16, bool),
    began: Moment,
    is_answered: bool,
    failure: Option<ProblemClass>,
}

impl<'a> CallSpan<'a> {
    /// None outside of a trace.
    pub(crate) fn begin(
        client: &'a Client,
        shard: ShardId,
        requests: &[EntityRequest],
    ) -> Option<Self> {
        let first = requests.first().filter(|_| client.trace().id != 0)?;
        let operation = (first.to.kind, first.tag, first.verb == RequestKind::Query);
        let began = client.router().peers().context().now();
        Some(Self { client, shard, operation, began, is_answered: false, failure: None })
    }

    pub(crate) fn answered(&mut self, answers: &[ShardResponse]) {
        self.is_answered = true;
        self.failure = answers.iter().find_map(|it| match it {
            ShardResponse::Outcome(_) | ShardResponse::Failure(ShardFailure::Repeated(_)) => None,
            ShardResponse::Failure(failure) => Some(failure.class()),
        });
    }
}

impl Drop for CallSpan<'_> {
    fn drop(&mut self) {
        let Self { client, shard: ShardId(shard), operation: (kind, tag, is_query), .. } = *self;
        let took = client.router().peers().context().now() - self.began;
        if !client.tracer().keeps(self.failure.is_some(), took, || client.now()) {
            return;
        }
        let (name, end) = (client.node().registry().operation(kind, tag, is_query), client.now());
        let mut span = client.tracer().begin(client.trace(), name, SpanKind::Client, end - took);
        span.end = end;
        span.error = match self.failure {
            Some(failure) => Some(format!("shard {shard}: {}", failure.code)),
            None => (!self.is_answered).then(|| format!("shard {shard} has not answered")),
        };
        span.number("roost.shard", shard);
        client.tracer().record([span]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abandoned_request_frees_its_sequence_number() {
        let sender = Shared::new(CommandIdAllocator::new(7));
        let name = || sender.with(|it| it.name(ShardId(1), Time(5))).expect("few wait");
        let (sent, _) = name();
        drop(NamedCommandGuard { sender: &sender, sent });
        let (_, RequestId::Inside { acknowledged, .. }) = name() else { panic!("a name of ours") };
        assert_eq!(acknowledged, 1);
    }
}
