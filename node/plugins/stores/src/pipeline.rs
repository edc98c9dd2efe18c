//! Pipeline of a connection: the calls of one read are gathered, sent to their lanes together, and answered in their order.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use gateway::admission::Pass;
use gateway::limiter::LimitScope;
use resp::number::parse_integer;
use resp::reply::write_array_head;
use resp::request::{CALL_BYTES_MAX, RespCall};
use resp::{RespReply, RespVersion};
use stores::stores::api::{
    BatchUnit, ChunkedBytes, INLINE_BYTES_MAX, StorePartitionId, StoreSizeLimit, UnitMode,
    UnitOutcome, WATCHED_MAX, slot_of,
};
use stores::stores::commands::dispatch::{
    ALL_PARTITIONS, CHANNELS, NO_SCRIPT, RedisCommandSpec, database,
};
use stores::stores::commands::{scan, slots};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use crate::connection::RedisConnection;
use crate::errors::{self, OUTCOME_UNKNOWN, RedisCallError, RedisErrorText, TRY_AGAIN};
use crate::lane::{CallOutcomes, LaneJob, LaneRequest, PendingUnit};
use crate::socket::OUTPUT_BYTES_MAX;
use crate::store::{DEADLINE, enter};

/// Longest wait for a reader while messages or invalidations pile up for it.
const STALL_MAX: Duration = Duration::from_secs(10);

/// The calls that are not answered yet.
#[derive(Default)]
pub(crate) struct Pipeline {
    owed: Vec<PendingReply>,
    works: BTreeMap<StorePartitionId, Vec<PendingUnit>>,
    /// Whether a call of this read has timed out. The later ones are refused: their client may have given up.
    pub(crate) is_late: bool,
    /// Whether the client has given up, so that the calls of later reads are refused too.
    pub(crate) has_gone: bool,
    /// Until when the replies of the calls that were sent last wait for memory, if any of them may write.
    write_deadline: Option<Instant>,
    pub(crate) replies: ReplyMode,
}

/// The mode set by `CLIENT REPLY`. It changes only while no reply is pending.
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
    /// A partition, and the number of its next replies that belong here.
    Of(StorePartitionId, usize),
}

/// The outcomes that are coming from each partition.
type PendingOutcomes = Vec<(StorePartitionId, oneshot::Receiver<CallOutcomes>)>;

impl Pipeline {
    /// Whether calls wait to be sent to another partition than this one.
    fn has_other_than(&self, partition: StorePartitionId) -> bool {
        self.works.keys().any(|it| *it != partition)
    }
}

impl RedisConnection {
    /// Answers a call, behind those before it.
    pub(crate) fn reply(&mut self, reply: &RespReply) {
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

    fn is_muted(&self) -> bool {
        self.pipeline.replies != ReplyMode::On
    }

    /// `CLIENT REPLY`
    pub(crate) fn choose_replies(&mut self, word: &[u8]) -> Result<RespReply, RedisErrorText> {
        self.pipeline.replies = match &*word.to_ascii_lowercase() {
            b"on" => ReplyMode::On,
            b"skip" if self.pipeline.replies != ReplyMode::Off => ReplyMode::SkipNext,
            b"off" | b"skip" => ReplyMode::Off,
            _ => return Err("ERR syntax error".to_owned()),
        };
        Ok(RespReply::ok())
    }

    /// Adds a unit to those that [`RedisConnection::settle`] sends and answers.
    pub(crate) async fn submit(
        &mut self,
        partition: StorePartitionId,
        calls: Vec<u8>,
        mode: UnitMode,
        writes: bool,
    ) -> Result<(), RedisCallError> {
        let work = self.work(partition, calls, mode, writes).await?;
        self.pipeline.works.entry(partition).or_default().push(work);
        self.pipeline.owed.push(PendingReply::Of(partition, 1));
        Ok(())
    }

    /// Adds a call to the unit of the one before it, and returns whether that was possible. Scripts stay apart, because a
    /// refused call of a shared unit is tried twice.
    pub(crate) fn join(
        &mut self,
        partition: StorePartitionId,
        command: &RedisCommandSpec,
        call: &[u8],
    ) -> bool {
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

    /// Runs a unit on some partitions, behind all others, and returns the outcomes instead of sending them.
    pub(crate) async fn ask(
        &mut self,
        partitions: impl IntoIterator<Item = StorePartitionId>,
        (calls, mode): (&[u8], UnitMode),
        writes: bool,
    ) -> Result<Vec<(StorePartitionId, UnitOutcome)>, RedisCallError> {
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

    /// Runs a call that may block. It reads on meanwhile, to notice a client that disconnects.
    pub(crate) async fn block(
        &mut self,
        partition: StorePartitionId,
        call: RespCall,
        writes: bool,
    ) -> Result<(), RedisCallError> {
        self.settle().await?;
        let work = self.work(partition, call.into_bytes(), UnitMode::Single, writes).await?;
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
        partition: StorePartitionId,
        calls: Vec<u8>,
        mode: UnitMode,
        writes: bool,
    ) -> Result<PendingUnit, RedisCallError> {
        let trace = self.trace(&calls);
        let calls = if writes && self.is_noloop() {
            BatchUnit::with_client(self.id, &calls)
        } else {
            calls
        };
        let calls = if calls.len() <= INLINE_BYTES_MAX {
            ChunkedBytes::inline(calls)
        } else {
            Box::pin(self.stage(partition, &calls)).await?
        };
        let is_read_only = self.grant.as_ref().is_none_or(|it| it.is_read_only);
        let is_resp3 = self.protocol == RespVersion::Resp3;
        let unit = BatchUnit { calls, mode, database: self.database, is_resp3, is_read_only };
        Ok(PendingUnit { unit, count: 1, writes: writes && !is_read_only, error: None, trace })
    }

    /// Stores long calls. That may take longer than their client waits, and one that has gone will send them again.
    async fn stage(
        &mut self,
        partition: StorePartitionId,
        calls: &[u8],
    ) -> Result<ChunkedBytes, RedisCallError> {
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
        works: BTreeMap<StorePartitionId, Vec<PendingUnit>>,
    ) -> BTreeMap<StorePartitionId, <CallOutcomes as IntoIterator>::IntoIter> {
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
        works: BTreeMap<StorePartitionId, Vec<PendingUnit>>,
        interest: &Arc<()>,
    ) -> (Option<Pass>, PendingOutcomes) {
        let (deadline, secret) =
            (Instant::now() + DEADLINE, self.grant.as_ref().and_then(|it| it.secret.as_deref()));
        let pass = enter(&self.server.gateway, &self.visitor, secret, LimitScope::All).await;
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
        partition: StorePartitionId,
        outcome: Option<Result<UnitOutcome, RedisErrorText>>,
    ) -> Result<(), RedisCallError> {
        if self.is_muted() {
            return Ok(());
        }
        let written = match outcome {
            Some(Ok(UnitOutcome::Reply(reply))) if reply.chunks.is_empty() => {
                self.socket.output.extend_from_slice(&reply.inline.0);
                return Ok(());
            }
            Some(Ok(UnitOutcome::Replies { replies, .. })) => {
                self.socket.output.extend_from_slice(&replies.0);
                return Ok(());
            }
            Some(Ok(UnitOutcome::Reply(reply))) => {
                self.await_room(reply.bytes()).await?;
                let backend = Arc::clone(&self.store().backend);
                Box::pin(backend.fetch(partition, &reply, &mut self.socket.output)).await
            }
            Some(Err(error)) => Err(error),
            Some(Ok(
                UnitOutcome::Part { .. } | UnitOutcome::Blocked(_) | UnitOutcome::Watched(_),
            ))
            | None => Err(OUTCOME_UNKNOWN.to_owned()),
        };
        if let Err(error) = written {
            self.count_error(&error);
            RespReply::Error(error).write(self.protocol, &mut self.socket.output);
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
    /// This many bytes have been reserved.
    Room(usize),
}

const CROSS_SLOT: &str = "CROSSSLOT Keys in request don't hash to the same slot";

/// The placement of the keys of a call or a transaction.
#[derive(Clone, Copy, Default)]
pub(crate) struct KeyPlacement(Option<u16>);

/// Whether the connection answers a call itself, also within a transaction.
fn is_own(command: &RedisCommandSpec, words: &[&[u8]]) -> bool {
    !command.is_stored()
        || command.name == "info"
        || command.name == "cluster" && !slots::reads_keys(words[1])
}

impl KeyPlacement {
    /// Adds the keys of a call, or the slot that it names.
    fn add_call(
        &mut self,
        first: StorePartitionId,
        command: &RedisCommandSpec,
        words: &[&[u8]],
    ) -> Result<(), RedisErrorText> {
        let slot =
            words.get(2).filter(|_| command.name == "cluster").and_then(|it| slots::parse_slot(it));
        match slot {
            Some(slot) => self.add_slot(slot),
            None => self.add(first, || command.keys_of(words)),
        }
    }

    /// Adds keys, which have to be in the slot of those before in a sharded store.
    pub(crate) fn add<'a>(
        &mut self,
        first: StorePartitionId,
        keys: impl FnOnce() -> Vec<&'a [u8]>,
    ) -> Result<(), RedisErrorText> {
        if first.count == 1 {
            return Ok(());
        }
        keys().into_iter().try_for_each(|key| self.add_slot(slot_of(key)))
    }

    fn add_slot(&mut self, slot: u16) -> Result<(), RedisErrorText> {
        if *self.0.get_or_insert(slot) == slot { Ok(()) } else { Err(CROSS_SLOT.to_owned()) }
    }

    /// The partition of the keys, or the first one without any.
    pub(crate) fn partition(self, first: StorePartitionId) -> StorePartitionId {
        self.0.map_or(first, |slot| first.of_slot(slot))
    }
}

impl RedisConnection {
    /// The partition that a call is sent to. None: it has been answered.
    pub(crate) async fn route(
        &mut self,
        command: &'static RedisCommandSpec,
        words: &[&[u8]],
    ) -> Result<Option<StorePartitionId>, RedisCallError> {
        self.observe(command, words);
        if is_own(command, words) || matches!(command.name, "ping" | "echo" | "select" | "unwatch")
        {
            return Box::pin(self.run_own(command, words)).await.map(|()| None);
        }
        let lists_nothing = self.is_on_cluster_port()
            || self.accepts_replica
                && command.name == "pubsub"
                && Box::pin(self.is_on_replica()).await?;
        if lists_nothing && let Some(reply) = empty_reply(command, words) {
            self.reply(&reply);
            return Ok(None);
        }
        let (first, mut place) = (self.store().first, KeyPlacement::default());
        Ok(match command.name {
            "function" if first.count > 1 && self.server.cluster_port.get().is_some() => {
                Box::pin(self.manage_functions(command, words)).await.map(|()| None)?
            }
            "scan" => Some(first.sibling(scan::partition_of(words[1]).unwrap_or(0) % first.count)),
            _ if command.has(ALL_PARTITIONS) && first.count > 1 => {
                Box::pin(self.broadcast(command, words)).await.map(|()| None)?
            }
            _ if command.has(CHANNELS) => {
                // A subscriber must find what was written before the message.
                if self.pipeline.has_other_than(first.hub()) {
                    self.settle().await?;
                }
                Some(first.hub())
            }
            _ => place.add_call(first, command, words).map(|()| Some(place.partition(first)))?,
        })
    }

    /// Runs a call on some partitions, and returns their replies in RESP, or the first error.
    async fn replies(
        &mut self,
        partitions: impl IntoIterator<Item = StorePartitionId>,
        words: &[&[u8]],
        writes: bool,
    ) -> Result<Vec<Vec<u8>>, RedisCallError> {
        let (backend, call) = (Arc::clone(&self.store().backend), RespCall::of(words).into_bytes());
        let (mut replies, mut total_bytes) = (Vec::new(), 0);
        for (partition, outcome) in self.ask(partitions, (&call, UnitMode::Single), writes).await? {
            let (UnitOutcome::Reply(reply), mut bytes) = (outcome, Vec::new()) else {
                return Err(OUTCOME_UNKNOWN.into());
            };
            total_bytes += reply.bytes();
            if total_bytes > OUTPUT_BYTES_MAX {
                return Err(format!("ERR command too large: the replies of all partitions have at most {OUTPUT_BYTES_MAX} bytes").into());
            }
            backend.fetch(partition, &reply, &mut bytes).await?;
            if let Some(error) = bytes.strip_prefix(b"-") {
                return Err(String::from_utf8_lossy(error).trim_end().into());
            }
            replies.push(bytes);
        }
        Ok(replies)
    }

    /// Runs a call on every partition, and merges the replies. It is not atomic.
    async fn broadcast(
        &mut self,
        command: &RedisCommandSpec,
        words: &[&[u8]],
    ) -> Result<(), RedisCallError> {
        let first = self.store().first;
        let mut replies = self.replies(first.siblings(), words, command.may_write()).await?;
        let number = |reply: &Vec<u8>| header(&mut &reply[..]);
        let mut merged = Vec::new();
        match command.name {
            "dbsize" => RespReply::Integer(replies.iter().filter_map(number).sum())
                .write(self.protocol, &mut merged),
            "keys" => {
                let mut arrays: Vec<_> = replies.iter().map(Vec::as_slice).collect();
                let count: i64 = arrays.iter_mut().filter_map(header).sum();
                write_array_head(count.try_into().expect("a sum of lengths"), &mut merged);
                merged.append(&mut arrays.concat());
            }
            "randomkey" => {
                let random = self.server.gateway.driver.ports.secret()[0];
                replies.rotate_left((random % first.count).into());
                let found = replies.iter().position(|it| number(it) >= Some(0));
                merged = replies.swap_remove(found.unwrap_or(0));
            }
            // Replies differ only in the digits of `SCRIPT EXISTS`, where a 0 of any partition counts.
            "script" => {
                let least = |at| replies.iter().filter_map(|it| it.get(at)).min();
                merged.extend((0..replies[0].len()).filter_map(least));
            }
            _ => merged = replies.swap_remove(0),
        }
        if !self.is_muted() {
            self.socket.output.append(&mut merged);
        }
        Ok(())
    }

    /// `FUNCTION` where cluster clients send it to several primaries. Each applies it to the whole store, so a library that
    /// is deleted already, or loaded with the same source, is no error.
    async fn manage_functions(
        &mut self,
        command: &RedisCommandSpec,
        words: &[&[u8]],
    ) -> Result<(), RedisCallError> {
        let error = match self.broadcast(command, words).await {
            Err(RedisCallError::Refused(error)) => error,
            done @ (Ok(()) | Err(RedisCallError::Closed)) => return done,
        };
        let library =
            error.strip_prefix("ERR Library '").and_then(|it| it.strip_suffix("' already exists"));
        let reply = match (library, words) {
            (Some(name), [_, _, source]) => {
                let list =
                    [b"function", &b"list"[..], b"withcode", b"libraryname", name.as_bytes()];
                let (first, mut code) = (self.store().first, Vec::new());
                RespReply::bulk(source).write(self.protocol, &mut code);
                let listed = self.replies(first.siblings(), &list, false).await?;
                listed.iter().all(|it| it.ends_with(&code)).then(|| RespReply::bulk(name))
            }
            _ => (error == "ERR Library not found").then(RespReply::ok),
        };
        self.reply(&reply.ok_or(error)?);
        Ok(())
    }
}

/// An empty store's reply to a call that begins to list or count keys or subscribers.
fn empty_reply(command: &RedisCommandSpec, words: &[&[u8]]) -> Option<RespReply> {
    match command.name {
        "dbsize" => Some(RespReply::Integer(0)),
        "keys" => Some(RespReply::Array(Vec::new())),
        "scan" if words[1] == b"0" => {
            Some(RespReply::Array(vec!["0".into(), RespReply::Array(Vec::new())]))
        }
        "pubsub" => match (&*words[1].to_ascii_lowercase(), &words[2..]) {
            (b"channels" | b"shardchannels", [] | [_]) => Some(RespReply::Array(Vec::new())),
            (b"numsub" | b"shardnumsub", names) => Some(RespReply::array(
                names.iter().flat_map(|it| [RespReply::bulk(it), RespReply::Integer(0)]),
            )),
            (b"numpat", []) => Some(RespReply::Integer(0)),
            _ => None,
        },
        _ => None,
    }
}

/// Takes the first line of a reply, and returns its number: an integer, or the length of a string or an array.
fn header(reply: &mut &[u8]) -> Option<i64> {
    let line = reply.split_off(..=reply.iter().position(|it| *it == b'\n')?)?;
    parse_integer(line[1..].trim_ascii_end())
}

// Transactions. The connection gathers their calls, and sends them as one unit. `WATCH` remembers the stamps of keys, which
// `EXEC` compares, so it outlives a change of the leader.

/// Most deferred calls of a transaction. Bounds the replies that are held until all have run.
const DEFERRED_MAX: usize = 100;

/// The calls since `MULTI`.
#[derive(Default)]
pub(crate) struct QueuedTransaction {
    calls: Vec<u8>,
    pub(crate) count: u32,
    place: KeyPlacement,
    writes: bool,
    /// The database of its last `SELECT`.
    database: Option<u8>,
    is_aborted: bool,
    deferred: Vec<DeferredCall>,
    deferred_bytes: usize,
}

/// A call such as `INFO`, which the connection answers when the transaction has committed.
struct DeferredCall {
    command: &'static RedisCommandSpec,
    call: RespCall,
    /// Random bytes that the partition echoes where the reply belongs.
    marker: Vec<u8>,
}

pub(crate) struct WatchedKey {
    database: u8,
    key: Vec<u8>,
    stamp: u64,
}

impl QueuedTransaction {
    pub(crate) fn bytes(&self) -> usize {
        self.calls.len() + self.deferred_bytes
    }

    pub(crate) fn abort(&mut self) {
        *self = Self { is_aborted: true, ..Self::default() };
    }
}

impl RedisConnection {
    /// Adds a call to the transaction.
    pub(crate) fn enqueue(
        &mut self,
        command: &'static RedisCommandSpec,
        words: &[&[u8]],
    ) -> Result<(), RedisCallError> {
        let (first, is_own) = (self.store().first, is_own(command, words));
        if is_own && !is_deferrable(command, words)
            || command.has(ALL_PARTITIONS) && first.count > 1
        {
            return Err("ERR Command not allowed inside a transaction".into());
        }
        self.observe(command, words);
        let transaction = self.transaction.get_or_insert_default();
        let mut call = RespCall::of(words);
        if is_own {
            if transaction.deferred.len() == DEFERRED_MAX {
                return Err(format!(
                    "ERR a transaction has at most {DEFERRED_MAX} commands about the server"
                )
                .into());
            }
            let marker = self.server.gateway.driver.ports.secret().to_vec();
            let own = std::mem::replace(&mut call, RespCall::of(&[&b"echo"[..], &marker[..]]));
            transaction.deferred.push(DeferredCall { command, call: own, marker });
            transaction.deferred_bytes +=
                words.iter().map(|it| it.len() + size_of::<u32>()).sum::<usize>();
        } else {
            transaction.place.add_call(first, command, words)?;
        }
        transaction.calls.append(&mut call.into_bytes());
        transaction.count += 1;
        if transaction.bytes() > CALL_BYTES_MAX {
            return Err(errors::of_limit(StoreSizeLimit::CallBytes).into());
        }
        transaction.writes |= command.may_write();
        if command.name == "select" {
            transaction.database = database(words[1], first.count).ok().or(transaction.database);
        }
        self.reply(&RespReply::Status("QUEUED".to_owned()));
        Ok(())
    }

    pub(crate) fn multi(&mut self) -> RespReply {
        if self.transaction.is_some() {
            return RespReply::Error("ERR MULTI calls can not be nested".to_owned());
        }
        self.transaction = Some(QueuedTransaction::default());
        RespReply::ok()
    }

    pub(crate) fn discard(&mut self) -> Result<RespReply, RedisCallError> {
        self.transaction.take().ok_or("ERR DISCARD without MULTI")?;
        Ok(self.unwatch())
    }

    pub(crate) fn unwatch(&mut self) -> RespReply {
        self.watches.clear();
        RespReply::ok()
    }

    pub(crate) async fn watch(&mut self, words: &[&[u8]]) -> Result<RespReply, RedisCallError> {
        let (first, keys, mut place) = (self.store().first, &words[1..], KeyPlacement::default());
        if self.transaction.is_some() {
            return Ok(RespReply::Error("ERR WATCH inside MULTI is not allowed".to_owned()));
        }
        if self.watches.len() + keys.len() > WATCHED_MAX {
            return Err(format!("ERR a connection watches at most {WATCHED_MAX} keys").into());
        }
        place.add(first, || keys.to_vec())?;
        let (partition, call) = (place.partition(first), RespCall::of(words).into_bytes());
        let outcome = self.ask([partition], (&call, UnitMode::Single), false).await?.remove(0).1;
        let UnitOutcome::Watched(stamps) = outcome else { return Err(OUTCOME_UNKNOWN.into()) };
        let watch = |(key, stamp): (&&[u8], _)| WatchedKey {
            database: self.database,
            key: key.to_vec(),
            stamp,
        };
        self.watches.extend(keys.iter().zip(stamps).map(watch));
        Ok(RespReply::ok())
    }

    pub(crate) async fn exec(&mut self) -> Result<(), RedisCallError> {
        let QueuedTransaction { calls, mut place, writes, database, is_aborted, deferred, .. } =
            self.transaction.take().ok_or("ERR EXEC without MULTI")?;
        let (first, watches) = (self.store().first, std::mem::take(&mut self.watches));
        if is_aborted {
            return Err("EXECABORT Transaction discarded because of previous errors.".into());
        }
        place.add(first, || watches.iter().map(|it| &it.key[..]).collect())?;
        let encode = |it: &WatchedKey| {
            RespCall::of(&[&[it.database][..], &it.key, &it.stamp.to_be_bytes()]).into_bytes()
        };
        let calls = [watches.iter().flat_map(encode).collect(), calls].concat();
        let mode = UnitMode::Transaction {
            watches: watches.len().try_into().expect("within their limit"),
        };
        let partition = place.partition(first);
        if database.is_none() && deferred.is_empty() {
            return self.submit(partition, calls, mode, writes).await;
        }
        let mut outcome = self.ask([partition], (&calls, mode), writes).await?.remove(0).1;
        if let UnitOutcome::Reply(reply) = &mut outcome
            && !matches!(&reply.inline.0[..], b"*-1\r\n" | b"_\r\n")
        {
            self.database = database.unwrap_or(self.database);
            if !deferred.is_empty() {
                let (backend, mut bytes) = (Arc::clone(&self.store().backend), Vec::new());
                backend.fetch(partition, reply, &mut bytes).await?;
                *reply = ChunkedBytes::inline(Box::pin(self.run_deferred(deferred, &bytes)).await?);
            }
        }
        self.write(partition, Some(Ok(outcome))).await
    }

    /// Returns the reply of `EXEC` with those of the deferred calls in place of their markers.
    async fn run_deferred(
        &mut self,
        deferred: Vec<DeferredCall>,
        mut rest: &[u8],
    ) -> Result<Vec<u8>, RedisCallError> {
        let mut whole = Vec::new();
        for DeferredCall { command, call, marker } in deferred {
            let mut echo = Vec::new();
            RespReply::Bulk(marker).write(self.protocol, &mut echo);
            let at = rest.windows(echo.len()).position(|it| it == echo).ok_or(OUTCOME_UNKNOWN)?;
            whole.extend_from_slice(&rest[..at]);
            rest = &rest[at + echo.len()..];
            let reply = match self.measured_reply(command, &call.words()).await {
                Err(RedisCallError::Refused(error)) => RespReply::Error(error),
                other @ (Ok(_) | Err(RedisCallError::Closed)) => other?,
            };
            reply.write(self.protocol, &mut whole);
        }
        whole.extend_from_slice(rest);
        Ok(whole)
    }
}

/// Whether one of the connection's own calls may run after its transaction: it does not change how the others run.
fn is_deferrable(command: &RedisCommandSpec, words: &[&[u8]]) -> bool {
    match command.name {
        "client" => !matches!(&*words[1].to_ascii_lowercase(), b"caching" | b"reply" | b"tracking"),
        name => matches!(name, "cluster" | "command" | "config" | "info" | "slowlog" | "wait"),
    }
}
