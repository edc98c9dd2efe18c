//! Execution of batches: runs their units in order, and encodes the replies.
//!
//! An error of Redis is a reply, and keeps what a transaction or script has written before it. A unit that reaches a limit
//! has the whole batch refused; its sender answers that unit, and sends the others again.

use entity::limits::LONG_ANSWER_BYTES_MAX;
use entity::{Context, handlers};
use resp::reply::{RespSink, write_array_head};
use resp::request::split_call;
use resp::{RespReply, RespVersion};

use crate::stores::batch::{
    BatchResult, BatchUnit, Read, ReadChunk, Run, RunFreeing, Stage, StoreBatch, UnitMode,
    UnitOutcome,
};
use crate::stores::blob::{Binary, ChunkedBytes, INLINE_BYTES_MAX};
use crate::stores::commands::dispatch::{NO_PERMISSION, RedisCommandSpec};
use crate::stores::partition::rows::{Chunks, Keys, RawRowKey, StorePartition, short};
use crate::stores::partition::tx::{CallSession, TurnInterrupt, Tx};
use crate::stores::types::{BatchError, DATABASES, REPLY_BYTES_MAX, StoreSizeLimit, WATCHED_MAX};

/// Most bytes of the outcomes of a command, and those above which no further unit begins.
const REPLY_BYTES: (usize, usize) = (61_000, 40_000);

/// The same two limits as [`REPLY_BYTES`], for a query.
const ANSWER_BYTES: (usize, usize) = (LONG_ANSWER_BYTES_MAX, 250_000);

/// Most bytes and steps of a reply that shares its outcome. Slow and failed calls have their own, for the statistics.
const JOINED_MAX: (usize, u64) = (1_000, 5_000);

#[handlers(run)]
impl StorePartition {
    #[command(1)]
    fn run(&mut self, Run(batch): Run, cx: &mut Context) -> Result<BatchResult, BatchError> {
        Tx::command(self, cx, batch.seed).run(&batch)
    }

    #[command(2, frees_space)]
    fn run_freeing(
        &mut self,
        RunFreeing(batch): RunFreeing,
        cx: &mut Context,
    ) -> Result<BatchResult, BatchError> {
        let mut tx = Tx::command(self, cx, batch.seed);
        tx.is_full = true;
        tx.free_space_soon();
        tx.run(&batch)
    }

    #[query(1)]
    fn read(&self, read: Read, cx: &Context) -> Result<BatchResult, BatchError> {
        Tx::query(&mut self.clone(), cx, read.batch.seed).run(&read.batch)
    }

    #[command(3)]
    fn stage(&mut self, Stage(bytes): Stage, cx: &mut Context) -> Result<u64, BatchError> {
        if self.is_dropped {
            return Err(BatchError::Dropped);
        }
        let mut tx = Tx::command(self, cx, 0);
        let id = tx.chunk(&bytes.0);
        tx.finish(0);
        Ok(id)
    }

    #[query(2)]
    fn read_chunk(&self, ReadChunk(id): ReadChunk, cx: &Context) -> Result<Binary, BatchError> {
        cx.get::<Chunks>(&RawRowKey::of(id)).ok_or(BatchError::ChunkLost { unit: 0 })
    }
}

impl Tx<'_> {
    fn run(mut self, batch: &StoreBatch) -> Result<BatchResult, BatchError> {
        if self.head.is_dropped {
            return Err(BatchError::Dropped);
        }
        let mut last = 0;
        let ran = TurnInterrupt::catch(|| self.run_units(batch, &mut last));
        let unit = last.into();
        ran.map_err(|interrupt| match interrupt {
            TurnInterrupt::Writes => BatchError::Writes,
            TurnInterrupt::Locked => BatchError::Locked { unit },
            TurnInterrupt::ChunkLost => BatchError::ChunkLost { unit },
            TurnInterrupt::TooLarge(limit) => BatchError::Limit { unit: last, limit },
            TurnInterrupt::TooSlow => BatchError::TooSlow { unit },
            TurnInterrupt::ScriptMemory => BatchError::ScriptMemory { unit },
            TurnInterrupt::Defect => BatchError::Defect { unit },
        })
    }

    /// `last` is the index of the last unit that has begun, which is the one that a limit is due to.
    fn run_units(&mut self, batch: &StoreBatch, last: &mut u16) -> BatchResult {
        if self.id.is_volatile {
            self.change().budget = batch.budget;
            self.sweep();
        }
        let (bytes_max, enough) = if self.is_query() { ANSWER_BYTES } else { REPLY_BYTES };
        let (is_disk_full, mut bytes, count) = (self.is_full, 0, batch.units.len());
        let (mut outcomes, mut steps) =
            (Vec::with_capacity(count), Vec::<u64>::with_capacity(count));
        self.make_room();
        for unit in batch.units.iter().filter(|it| it.calls.chunks.is_empty()) {
            self.prefetch_keys(unit, &unit.calls.inline.0);
        }
        let units = (0..).zip(&batch.units);
        for (index, unit, piece) in
            units.flat_map(|(at, it)| it.pieces().map(move |piece| (at, it, piece)))
        {
            if bytes > enough || self.is_long() {
                break;
            }
            let (is_same_unit, before) = (std::mem::replace(last, index) == index, self.spent);
            let ran = self.run_piece(unit, piece);
            if let (Ok(reply), true) = (&ran, self.is_freeing) {
                self.keep_for_reader(reply);
            }
            let spent = self.spent - before;
            let joins =
                |it: &ChunkedBytes| unit.mode == UnitMode::Pipeline && is_joinable(it, spent);
            match (ran, outcomes.last_mut().zip(steps.last_mut())) {
                (Ok(reply), Some((UnitOutcome::Replies { replies, count }, steps)))
                    if is_same_unit && joins(&reply) =>
                {
                    replies.0.extend_from_slice(&reply.inline.0);
                    (bytes, *count, *steps) =
                        (bytes + reply.inline.0.len(), *count + 1, *steps + spent);
                }
                (ran, _) => {
                    let outcome = match ran {
                        Ok(reply) if joins(&reply) => {
                            UnitOutcome::Replies { replies: reply.inline, count: 1 }
                        }
                        Ok(reply) => UnitOutcome::Reply(self.fit(reply, bytes_max - bytes)),
                        Err(outcome) => outcome,
                    };
                    bytes += size(&outcome);
                    if bytes > bytes_max {
                        StoreSizeLimit::ReplyBytes.raise();
                    }
                    bytes += size_of_val(&spent);
                    outcomes.push(outcome);
                    steps.push(spent);
                }
            }
            (self.is_full, self.session.is_reading) = (is_disk_full, false);
            self.make_room();
        }
        if !self.is_query() {
            self.finish(batch.sender);
        }
        BatchResult {
            outcomes,
            signals: std::mem::take(&mut self.signals),
            reads: self.reads,
            steps,
        }
    }

    fn prefetch_keys(&self, unit: &BatchUnit, mut calls: &[u8]) {
        let space = self.head.database(unit.database % DATABASES).space;
        let calls = std::iter::from_fn(|| split_call(&mut calls));
        let names = calls
            .flat_map(|words| RedisCommandSpec::of(&words).map_or_default(|it| it.keys_of(&words)));
        self.view().prefetch::<Keys>(names.map(|it| RawRowKey::of(space).with(short(it))));
    }

    /// Returns the reply, or else another outcome.
    fn run_piece(&mut self, unit: &BatchUnit, inline: &[u8]) -> Result<ChunkedBytes, UnitOutcome> {
        self.begin_unit(CallSession {
            database: unit.database % DATABASES,
            protocol: if unit.is_resp3 { RespVersion::Resp3 } else { RespVersion::Resp2 },
            write_error: unit.is_read_only.then_some(NO_PERMISSION),
            is_retry: matches!(unit.mode, UnitMode::Retry),
            ..CallSession::default()
        });
        let loaded = (!unit.calls.chunks.is_empty()).then(|| self.load(&unit.calls));
        if let Some(calls) = &loaded {
            self.prefetch_keys(unit, calls);
        }
        let mut calls = loaded.as_deref().unwrap_or(inline);
        // A call larger than the budget would evict all keys, and then its own.
        self.is_full |= calls.len() as u64 > self.budget_bytes();
        self.session.client = BatchUnit::split_client(&mut calls).unwrap_or(0);
        if let UnitMode::Transaction { watches } = unit.mode {
            return Ok(self.run_transaction(calls, watches as usize));
        }
        let words = split_call(&mut calls).unwrap_or_else(|| vec![b""]);
        if words[0].eq_ignore_ascii_case(b"watch") && words.len() <= 1 + WATCHED_MAX {
            return Err(UnitOutcome::Watched(words[1..].iter().map(|it| self.stamp(it)).collect()));
        }
        let (reply, mut blob) = (self.call(&words), ChunkedBytes::default());
        self.write_reply(&reply, &mut blob);
        let Some(blocked) = self.blocked.take() else { return Ok(blob) };
        if !self.head.is_awaited {
            self.change().is_awaited = true;
        }
        Err(UnitOutcome::Blocked(blocked))
    }

    fn run_transaction(&mut self, mut calls: &[u8], watches: usize) -> ChunkedBytes {
        let mut calls = std::iter::from_fn(move || split_call(&mut calls));
        let mut blob = ChunkedBytes::default();
        if !calls.by_ref().take(watches).all(|it| self.is_unchanged(&it)) {
            self.write_reply(&RespReply::NullArray, &mut blob);
            return blob;
        }
        write_array_head(calls.clone().count(), &mut blob.inline.0);
        for words in calls {
            let reply = self.call(&words);
            self.write_reply(&reply, &mut blob);
        }
        blob
    }

    /// Whether a watched key has its stamp still.
    fn is_unchanged(&mut self, watch: &[&[u8]]) -> bool {
        let [[database], key, stamp] = watch else { return false };
        let selected = std::mem::replace(&mut self.session.database, database % DATABASES);
        let is_unchanged = self.stamp(key).to_be_bytes() == **stamp;
        self.session.database = selected;
        is_unchanged
    }
}

fn is_joinable(reply: &ChunkedBytes, steps: u64) -> bool {
    let is_small = reply.inline.0.len() <= JOINED_MAX.0 && steps <= JOINED_MAX.1;
    is_small && reply.chunks.is_empty() && !reply.inline.0.starts_with(b"-")
}

/// Size of an outcome in a reply, in bytes, rounded up.
fn size(outcome: &UnitOutcome) -> usize {
    match outcome {
        UnitOutcome::Reply(reply) | UnitOutcome::Part { reply, .. } => reply.size(),
        UnitOutcome::Replies { replies, .. } => 40 + replies.0.len(),
        UnitOutcome::Blocked(blocked) => 40 + 8 * blocked.marks.len() + 54 * blocked.pinned.len(),
        UnitOutcome::Watched(stamps) => 40 + 8 * stamps.len(),
    }
}

// Replies of units, in RESP. Long strings are named by their chunks, and what does not fit into an outcome is stored as
// chunks too. So a reply of any length is of one state, and its reader fetches it at its own pace.

/// Bytes that are allocated for a reply besides its string.
const FRAME_BYTES: usize = 16;

/// Inline bytes of a reply that has to be spilled into chunks.
const SPILLED_BYTES_MAX: usize = 2_000;

/// Most chunks of values that such a reply still refers to.
const NAMED_CHUNKS_MAX: usize = 500;

/// Writes a reply. A long string that is in chunks already is named.
struct ReplyWriter<'a, 'b> {
    tx: &'a Tx<'b>,
    blob: &'a mut ChunkedBytes,
}

impl RespSink for ReplyWriter<'_, '_> {
    fn frame(&mut self, bytes: &[u8]) {
        self.blob.inline.0.extend_from_slice(bytes);
    }

    fn content(&mut self, bytes: &[u8]) {
        self.blob.push(bytes, &mut |it| self.tx.known_chunk(it));
    }
}

impl Tx<'_> {
    /// Makes a string the whole reply of the call. Its chunks are loaded only for a script.
    pub(crate) fn pass_on(&mut self, string: &ChunkedBytes) -> RespReply {
        if string.chunks.is_empty() || self.session.is_script {
            return RespReply::Bulk(self.load(string));
        }
        self.passed = Some(string.clone());
        RespReply::Null
    }

    /// Appends the reply of the last call.
    fn write_reply(&mut self, reply: &RespReply, blob: &mut ChunkedBytes) {
        if let Some(string) = self.passed.take().filter(|_| *reply == RespReply::Null) {
            blob.inline.0.extend_from_slice(format!("${}\r\n", string.bytes()).as_bytes());
            blob.append(&string);
            blob.inline.0.extend_from_slice(b"\r\n");
        } else {
            if let RespReply::Bulk(string) = reply {
                blob.inline.0.reserve(string.len().min(INLINE_BYTES_MAX) + FRAME_BYTES);
            }
            reply.write(self.session.protocol, &mut ReplyWriter { tx: self, blob });
        }
        if blob.size() > REPLY_BYTES_MAX {
            StoreSizeLimit::ReplyBytes.raise();
        }
        // Long values are only named, so they can be read with any budget.
        if blob.inline.0.len() > self.limits.loaded {
            StoreSizeLimit::LoadedBytes.raise();
        }
    }

    /// Fits a reply into `room_bytes`: stores as much in chunks as that takes.
    pub(super) fn fit(&mut self, mut reply: ChunkedBytes, room_bytes: usize) -> ChunkedBytes {
        if reply.bytes() > REPLY_BYTES_MAX {
            StoreSizeLimit::ReplyBytes.raise();
        }
        if reply.size() <= room_bytes {
            return reply;
        }
        // The names of many short chunks, and of those between them, would not fit.
        if reply.chunks.len() > NAMED_CHUNKS_MAX {
            reply = ChunkedBytes::inline(self.load(&reply));
        }
        reply.spill(SPILLED_BYTES_MAX, &mut |it| Some(self.chunk(it)))
    }
}
