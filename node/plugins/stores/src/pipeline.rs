//! Pipeline of a connection: the calls of one read are gathered, sent to their lanes together, and answered in their order.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use gateway::admission::Pass;
use gateway::limiter::Scope;
use resp::request::Call;
use resp::{Protocol, Reply};
use stores::stores::api::{Blob, INLINE_BYTES_MAX, Mode, Outcome, PartitionId, Unit};
use stores::stores::commands::dispatch::{Command, NO_SCRIPT};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use crate::connection::RedisConnection;
use crate::errors::{self, Error, OUTCOME_UNKNOWN, RedisCallError, TRY_AGAIN};
use crate::lane::{LaneJob, LaneRequest, Outcomes};
use crate::socket::OUTPUT_BYTES_MAX;
use crate::store::{DEADLINE, enter};
use crate::work::PendingUnit;

/// Longest wait for a reader while messages or invalidations pile up for it.
const STALL_MAX: Duration = Duration::from_secs(10);

/// The calls that are not answered yet.
#[derive(Default)]
pub(crate) struct Pipeline {
    owed: Vec<PendingReply>,
    works: BTreeMap<PartitionId, Vec<PendingUnit>>,
    /// Whether a call of this read has timed out. The later ones are refused: their client may have given up.
    pub(crate) is_late: bool,
    /// Whether the client has given up, so that the calls of later reads are refused too.
    pub(crate) has_gone: bool,
    /// Until when the replies of the calls that were sent last wait for memory, if any of them may write.
    write_deadline: Option<Instant>,
    pub(crate) replies: ReplyMode,
}

/// What `CLIENT REPLY` has chosen. It changes only while no reply is owed.
#[derive(Clone, Copy, Default, Eq, PartialEq)]
pub(crate) enum ReplyMode {
    #[default]
    On,
    Off,
    /// Off until the next call has ended.
    SkipNext,
    /// Off until this call has ended.
    Skip,
}

enum PendingReply {
    Known(Vec<u8>),
    /// So many of the next replies of a partition.
    Of(PartitionId, usize),
}

/// The outcomes that are coming from each partition.
type Sent = Vec<(PartitionId, oneshot::Receiver<Outcomes>)>;

impl Pipeline {
    /// Whether calls wait to be sent to another partition than this one.
    pub(crate) fn has_other_than(&self, partition: PartitionId) -> bool {
        self.works.keys().any(|it| *it != partition)
    }
}

impl RedisConnection {
    /// Answers a call, behind those before it.
    pub(crate) fn reply(&mut self, reply: &Reply) {
        if self.is_muted() {
            return;
        }
        if self.pipeline.owed.is_empty() {
            return reply.write(self.protocol, &mut self.socket.output);
        }
        let mut bytes = Vec::new();
        reply.write(self.protocol, &mut bytes);
        self.pipeline.owed.push(PendingReply::Known(bytes));
    }

    pub(crate) fn is_muted(&self) -> bool {
        self.pipeline.replies != ReplyMode::On
    }

    /// `CLIENT REPLY`
    pub(crate) fn choose_replies(&mut self, word: &[u8]) -> Result<Reply, Error> {
        self.pipeline.replies = match &*word.to_ascii_lowercase() {
            b"on" => ReplyMode::On,
            b"skip" if self.pipeline.replies != ReplyMode::Off => ReplyMode::SkipNext,
            b"off" | b"skip" => ReplyMode::Off,
            _ => return Err("ERR syntax error".to_owned()),
        };
        Ok(Reply::ok())
    }

    /// Adds a unit to those that [`RedisConnection::settle`] sends and answers.
    pub(crate) async fn submit(
        &mut self,
        partition: PartitionId,
        calls: Vec<u8>,
        mode: Mode,
        writes: bool,
    ) -> Result<(), RedisCallError> {
        let work = self.work(partition, calls, mode, writes).await?;
        self.pipeline.works.entry(partition).or_default().push(work);
        self.pipeline.owed.push(PendingReply::Of(partition, 1));
        Ok(())
    }

    /// Adds a call to the unit of the one before it, and returns whether that was possible. Scripts stay apart, because a
    /// refused call of a shared unit is tried twice.
    pub(crate) fn join(&mut self, partition: PartitionId, command: &Command, call: &[u8]) -> bool {
        let Some(&PendingReply::Of(last, _)) = self.pipeline.owed.last() else { return false };
        if last != partition || command.has(NO_SCRIPT) || self.is_noloop() {
            return false;
        }
        let work = self.pipeline.works.get_mut(&partition).and_then(|it| it.last_mut());
        let is_joined = work.is_some_and(|it| {
            std::ptr::eq(it.trace.command, command)
                && it.unit.database == self.database
                && it.join(call)
        });
        if is_joined && let Some(PendingReply::Of(_, count)) = self.pipeline.owed.last_mut() {
            *count += 1;
        }
        is_joined
    }

    /// Runs the units that have gathered, and sends all replies that are owed.
    pub(crate) async fn settle(&mut self) -> Result<(), RedisCallError> {
        if self.pipeline.owed.is_empty() {
            return Ok(());
        }
        self.write_owed().await?;
        Ok(self.await_output(FlushCondition::WithinLimit).await?)
    }

    /// As [`RedisConnection::settle`], but the replies stay in the output until the socket is polled.
    pub(crate) async fn write_owed(&mut self) -> Result<(), RedisCallError> {
        if self.pipeline.owed.is_empty() {
            return Ok(());
        }
        let works = std::mem::take(&mut self.pipeline.works);
        let mut outcomes = self.run_works(works).await;
        for owed in std::mem::take(&mut self.pipeline.owed) {
            match owed {
                PendingReply::Known(bytes) => self.socket.output.extend_from_slice(&bytes),
                PendingReply::Of(partition, mut count) => {
                    while count > 0 {
                        let outcome = outcomes.get_mut(&partition).and_then(Iterator::next);
                        count -= if let Some(Ok(outcome)) = &outcome { outcome.count() } else { 1 };
                        self.write(partition, outcome).await?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Runs a unit on some partitions, behind all others, and yields the outcomes instead of sending them.
    pub(crate) async fn ask(
        &mut self,
        partitions: impl IntoIterator<Item = PartitionId>,
        (calls, mode): (&[u8], Mode),
        writes: bool,
    ) -> Result<Vec<(PartitionId, Outcome)>, RedisCallError> {
        self.settle().await?;
        let (mut works, mut outcomes) = (BTreeMap::new(), Vec::new());
        for partition in partitions {
            works
                .insert(partition, vec![self.work(partition, calls.to_vec(), mode, writes).await?]);
        }
        for (partition, mut outcome) in self.run_works(works).await {
            outcomes.push(
                outcome
                    .next()
                    .unwrap_or_else(|| Err(OUTCOME_UNKNOWN.to_owned()))
                    .map(|it| (partition, it)),
            );
        }
        if writes && outcomes.iter().any(Result::is_ok) && outcomes.iter().any(Result::is_err) {
            return Err(OUTCOME_UNKNOWN.into());
        }
        Ok(outcomes.into_iter().collect::<Result<_, _>>()?)
    }

    /// Runs a call that may block. It reads on meanwhile, to notice a client that goes.
    pub(crate) async fn block(
        &mut self,
        partition: PartitionId,
        call: Call,
        writes: bool,
    ) -> Result<(), RedisCallError> {
        self.settle().await?;
        let work = self.work(partition, call.into_bytes(), Mode::Single, writes).await?;
        let interest = Arc::new(());
        let (_pass, mut sent) = self.send([(partition, vec![work])].into(), &interest).await;
        let (_, mut coming) = sent.remove(0);
        loop {
            tokio::select! {
                biased;
                outcomes = &mut coming => return self.write(partition, outcomes.ok().and_then(|mut it| it.pop())).await,
                waited = self.wait() => if waited.is_err() { break },
            }
        }
        drop(interest);
        self.store().order(partition, LaneRequest::Abandoned);
        // A pop that is under way while the node stops still reaches its client.
        if let Some(outcome @ Ok(_)) = coming.await.ok().and_then(|mut it| it.pop()) {
            self.write(partition, Some(outcome)).await?;
        }
        Err(RedisCallError::Closed)
    }

    async fn work(
        &mut self,
        partition: PartitionId,
        calls: Vec<u8>,
        mode: Mode,
        writes: bool,
    ) -> Result<PendingUnit, RedisCallError> {
        let trace = self.trace(&calls);
        let calls =
            if writes && self.is_noloop() { Unit::with_client(self.id, &calls) } else { calls };
        let calls = if calls.len() <= INLINE_BYTES_MAX {
            Blob::inline(calls)
        } else {
            Box::pin(self.stage(partition, &calls)).await?
        };
        let is_read_only = self.grant.as_ref().is_none_or(|it| it.is_read_only);
        let is_resp3 = self.protocol == Protocol::Resp3;
        let unit = Unit { calls, mode, database: self.database, is_resp3, is_read_only };
        Ok(PendingUnit { unit, count: 1, writes: writes && !is_read_only, error: None, trace })
    }

    /// Stores long calls. That may take longer than their client waits, and one that has gone will send them again.
    async fn stage(
        &mut self,
        partition: PartitionId,
        calls: &[u8],
    ) -> Result<Blob, RedisCallError> {
        self.settle().await?;
        if self.pipeline.is_late {
            return Err(TRY_AGAIN.into());
        }
        let began = Instant::now();
        let blob = self.store().backend.stage(partition, calls).await?;
        if began.elapsed() > DEADLINE / 4 {
            self.socket.receive().now_or_never().transpose()?;
        }
        Ok(blob)
    }

    async fn run_works(
        &mut self,
        works: BTreeMap<PartitionId, Vec<PendingUnit>>,
    ) -> BTreeMap<PartitionId, <Outcomes as IntoIterator>::IntoIter> {
        let (began, mut outcomes) = (Instant::now(), BTreeMap::new());
        let (is_volatile, is_tracked) = (
            self.store().first.is_volatile,
            self.store().observers.tracker.with(|it| it.strong_count() > 0),
        );
        let tracked = works.iter().filter(|it| is_tracked && it.0.is_volatile == is_volatile);
        let written: Vec<_> =
            tracked.filter(|it| it.1.iter().any(|it| it.writes)).map(|it| *it.0).collect();
        let mut interest = Arc::new(());
        let (_pass, sent) = self.send(works, &interest).await;
        for (partition, mut coming) in sent {
            let came = tokio::select! {
                biased;
                came = &mut coming => came,
                () = async { sleep_until(began + DEADLINE).await; self.socket.await_end().await; } => {
                    // A client that has timed out sends its calls again, so those that still wait must not run.
                    drop(std::mem::take(&mut interest));
                    (self.pipeline.has_gone, self.pipeline.is_late) = (true, true);
                    coming.await
                }
            };
            let came = came.unwrap_or_default();
            let mut errors = came.iter().filter_map(|it| it.as_ref().err());
            self.pipeline.is_late |= errors.any(|it| it == TRY_AGAIN || it == OUTCOME_UNKNOWN)
                && began.elapsed() >= DEADLINE;
            outcomes.insert(partition, came.into_iter());
        }
        if let Some(deadline) = &mut self.pipeline.write_deadline {
            *deadline = Instant::now() + DEADLINE;
        }
        if !written.is_empty() && !self.pipeline.is_late {
            Box::pin(self.await_invalidations(written)).await;
        }
        outcomes
    }

    /// Sends works to their lanes, as one request to the rate limits.
    async fn send(
        &mut self,
        works: BTreeMap<PartitionId, Vec<PendingUnit>>,
        interest: &Arc<()>,
    ) -> (Option<Pass>, Sent) {
        let (deadline, secret) =
            (Instant::now() + DEADLINE, self.grant.as_ref().and_then(|it| it.secret.as_deref()));
        let pass = enter(&self.server.gateway, &self.visitor, secret, Scope::All).await;
        self.store().await_subscriptions(deadline).await;
        self.pipeline.write_deadline =
            works.values().flatten().any(|it| it.writes).then_some(deadline);
        let mut sent = Vec::new();
        for (partition, works) in works {
            let (mut job, outcomes) = LaneJob::new(works, deadline, Arc::downgrade(interest));
            if let Err(problem) = &pass {
                job.fail(&errors::of_problem(problem));
            }
            if self.pipeline.is_late {
                job.fail(TRY_AGAIN);
            }
            self.store().order(partition, LaneRequest::Run(job));
            sent.push((partition, outcomes));
        }
        (pass.ok(), sent)
    }

    /// Sends the reply of an outcome. There is none if its lane has panicked.
    pub(crate) async fn write(
        &mut self,
        partition: PartitionId,
        outcome: Option<Result<Outcome, Error>>,
    ) -> Result<(), RedisCallError> {
        if self.is_muted() {
            return Ok(());
        }
        let written = match outcome {
            Some(Ok(Outcome::Reply(reply))) if reply.chunks.is_empty() => {
                self.socket.output.extend_from_slice(&reply.inline.0);
                return Ok(());
            }
            Some(Ok(Outcome::Replies { replies, .. })) => {
                self.socket.output.extend_from_slice(&replies.0);
                return Ok(());
            }
            Some(Ok(Outcome::Reply(reply))) => {
                self.await_room(reply.bytes()).await?;
                let backend = Arc::clone(&self.store().backend);
                Box::pin(backend.fetch(partition, &reply, &mut self.socket.output)).await
            }
            Some(Err(error)) => Err(error),
            Some(Ok(Outcome::Part { .. } | Outcome::Blocked(_) | Outcome::Watched(_))) | None => {
                Err(OUTCOME_UNKNOWN.to_owned())
            }
        };
        if let Err(error) = written {
            self.count_error(&error);
            Reply::Error(error).write(self.protocol, &mut self.socket.output);
        }
        Ok(())
    }

    /// Waits until a long reply may be fetched. The chunks of a removed value expire, so the reply of a write does not wait
    /// for its reader, and for memory only until its deadline.
    async fn await_room(&mut self, bytes: usize) -> io::Result<()> {
        if let Some(deadline) = self.pipeline.write_deadline {
            self.await_output(FlushCondition::WithinLimit).await?;
            return timeout_at(deadline, self.socket.reserve(bytes)).await.unwrap_or(Ok(()));
        }
        let held = Arc::clone(&self.held);
        tokio::select! {
            biased;
            waited = self.await_output(FlushCondition::Taken) => waited?,
            () = held.ended() => {}
        }
        self.await_output(FlushCondition::Room(bytes)).await
    }

    /// The inbox is not read meanwhile, so this fails if that fills for a client that takes nothing.
    async fn await_output(&mut self, until: FlushCondition) -> io::Result<()> {
        loop {
            let (unsent_bytes, socket) = (self.socket.unsent_bytes(), &mut self.socket);
            let wait = async {
                match until {
                    FlushCondition::WithinLimit => socket.send(OUTPUT_BYTES_MAX).await,
                    FlushCondition::Taken => socket.await_reader().await,
                    FlushCondition::Room(bytes) => socket.reserve(bytes).await,
                }
            };
            if let Ok(waited) = timeout(STALL_MAX, wait).await {
                return waited;
            }
            let is_stalled = unsent_bytes > 0 && unsent_bytes == self.socket.unsent_bytes();
            if is_stalled && !self.subscriber.inbox.is_empty() {
                return Err(io::ErrorKind::TimedOut.into());
            }
        }
    }
}

/// The end of a wait for the output.
#[derive(Clone, Copy)]
enum FlushCondition {
    WithinLimit,
    Taken,
    /// So many bytes are reserved.
    Room(usize),
}
