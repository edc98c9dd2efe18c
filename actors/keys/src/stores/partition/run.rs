//! Batches: runs their units in order, and encodes the replies.
//!
//! An error of Redis is a reply, and keeps what a transaction or script has written before it. A unit that reaches a limit
//! has the whole batch refused; its sender answers that unit, and sends the others again.

use entity::{Answer, Handle};
use resp::reply::Sink;
use resp::request::split_call;
use resp::{Protocol, Reply};

use super::head::{Cx, Partition};
use super::rows::{Chunks, Keys, Raw, hash, short};
use super::tx::{Interrupt, Session, Tx};
use crate::stores::api::{
    Batch, BatchError, Binary, Blob, DATABASES, Mode, Outcome, Ran, Read, ReadChunk, Run,
    RunFreeing, Stage, Unit, WATCHED_MAX,
};
use crate::stores::commands::dispatch::{Command, NO_PERMISSION};

/// Most bytes of the outcomes of a command, and those above which no further unit begins.
const REPLY_BYTES: (usize, usize) = (61_000, 40_000);

/// Most inline bytes in a part of a query's reply, and the bytes of outcomes above which no further unit begins.
const ANSWER_BYTES: (usize, usize) = (650_000, 250_000);

/// Inline bytes of a command's reply that has to be spilled into chunks.
const SPILLED_BYTES_MAX: usize = 2_000;

/// Longest reply without its long strings, in bytes. A query computes it again for each part.
const INLINE_REPLY_BYTES_MAX: usize = 16 << 20;

impl Handle<Run> for Partition {
    fn handle(&mut self, Run(batch): Run, cx: &mut Cx<'_>) -> Result<Ran, BatchError> {
        Tx::command(self, cx, batch.seed).run(&batch, 0)
    }
}

impl Handle<RunFreeing> for Partition {
    fn handle(
        &mut self,
        RunFreeing(batch): RunFreeing,
        cx: &mut Cx<'_>,
    ) -> Result<Ran, BatchError> {
        let mut tx = Tx::command(self, cx, batch.seed);
        tx.is_full = true;
        tx.run(&batch, 0)
    }
}

impl Answer<Read> for Partition {
    fn answer(&self, read: Read, view: &Cx<'_>) -> Result<Ran, BatchError> {
        let skip_bytes = usize::try_from(read.skip_bytes).unwrap_or(usize::MAX);
        Tx::query(&mut self.clone(), view, read.batch.seed).run(&read.batch, skip_bytes)
    }
}

impl Handle<Stage> for Partition {
    fn handle(&mut self, Stage(bytes): Stage, cx: &mut Cx<'_>) -> Result<u64, BatchError> {
        if self.is_dropped {
            return Err(BatchError::Dropped);
        }
        let mut tx = Tx::command(self, cx, 0);
        let id = tx.chunk(&bytes.0);
        tx.finish(0);
        Ok(id)
    }
}

impl Answer<ReadChunk> for Partition {
    fn answer(&self, ReadChunk(id): ReadChunk, view: &Cx<'_>) -> Result<Binary, BatchError> {
        view.get::<Chunks>(&Raw::of(id)).ok_or(BatchError::ChunkLost { unit: 0 })
    }
}

/// Writes a reply. A long string that is in chunks already is named.
struct ReplyWriter<'a, 'b> {
    tx: &'a Tx<'b>,
    blob: Blob,
}

impl Sink for ReplyWriter<'_, '_> {
    fn frame(&mut self, bytes: &[u8]) {
        self.blob.inline.0.extend_from_slice(bytes);
    }

    fn content(&mut self, bytes: &[u8]) {
        self.blob.push(bytes, &mut |it| self.tx.known_chunk(it));
    }
}

impl Tx<'_> {
    fn run(mut self, batch: &Batch, skip_bytes: usize) -> Result<Ran, BatchError> {
        if self.head.is_dropped {
            return Err(BatchError::Dropped);
        }
        let (mut outcomes, mut unit) = (Vec::with_capacity(batch.units.len()), 0);
        let ran = Interrupt::catch(|| self.run_units(batch, skip_bytes, &mut outcomes, &mut unit));
        let Err(interrupt) = ran else {
            return Ok(Ran { outcomes, signals: self.signals, reads: self.reads });
        };
        Err(match interrupt {
            Interrupt::Writes => BatchError::Writes,
            Interrupt::Locked => BatchError::Locked { unit },
            Interrupt::ChunkLost => BatchError::ChunkLost { unit },
            Interrupt::TooLarge => BatchError::TooLarge { unit },
            Interrupt::TooSlow => BatchError::TooSlow { unit },
            Interrupt::ScriptMemory => BatchError::ScriptMemory { unit },
            Interrupt::Defect => BatchError::Defect { unit },
        })
    }

    /// `last` is the index of the last unit that has begun, which is the one that a limit is due to.
    fn run_units(
        &mut self,
        batch: &Batch,
        skip_bytes: usize,
        outcomes: &mut Vec<Outcome>,
        last: &mut u32,
    ) {
        if self.id.is_volatile {
            self.change().budget = batch.budget;
            self.sweep();
        }
        let enough = if self.is_query() { ANSWER_BYTES.1 } else { REPLY_BYTES.1 };
        let (is_disk_full, mut bytes) = (self.is_full, 0);
        self.make_room();
        batch.units.iter().for_each(|it| self.prefetch_keys(it));
        for (index, unit) in (0..).zip(&batch.units) {
            if bytes > enough || self.is_long() {
                break;
            }
            *last = index;
            let outcome = match self.run_unit(unit) {
                Ok(reply) => self.encode(&reply, bytes, skip_bytes),
                Err(outcome) => outcome,
            };
            bytes += size(&outcome);
            if !self.is_query() && bytes > REPLY_BYTES.0 {
                Interrupt::TooLarge.raise();
            }
            outcomes.push(outcome);
            self.is_full = is_disk_full;
            self.make_room();
        }
        if !self.is_query() {
            self.finish(batch.sender);
        }
    }

    fn prefetch_keys(&self, unit: &Unit) {
        let (mut bytes, space) =
            (&unit.calls.inline.0[..], self.head.database(unit.database % DATABASES).space);
        let calls =
            std::iter::from_fn(|| unit.calls.chunks.is_empty().then(|| split_call(&mut bytes))?)
                .filter(|it| !it.is_empty());
        let names = calls
            .flat_map(|words| Command::of(&words).map(|it| it.keys_of(&words)).unwrap_or_default());
        self.view().prefetch::<Keys>(names.map(|it| Raw::of(space).with(short(it))));
    }

    /// Yields the reply, or else another outcome.
    fn run_unit(&mut self, unit: &Unit) -> Result<Reply, Outcome> {
        self.begin_unit(Session {
            database: unit.database % DATABASES,
            protocol: if unit.is_resp3 { Protocol::Resp3 } else { Protocol::Resp2 },
            write_error: unit.is_read_only.then_some(NO_PERMISSION),
            is_retry: matches!(unit.mode, Mode::Retry),
            ..Session::default()
        });
        // It would evict all keys, and then itself.
        self.is_full |= unit.calls.bytes() as u64 > self.budget_bytes();
        let loaded = (!unit.calls.chunks.is_empty()).then(|| self.load(&unit.calls));
        let mut bytes = loaded.as_deref().unwrap_or(&unit.calls.inline.0);
        let mut calls = std::iter::from_fn(|| split_call(&mut bytes));
        if let Mode::Transaction { watches } = unit.mode {
            if !calls.by_ref().take(watches as usize).all(|it| self.is_unchanged(&it)) {
                return Ok(Reply::NullArray);
            }
            return Ok(Reply::Array(calls.map(|it| self.call(&it)).collect()));
        }
        let words = calls.next().unwrap_or_else(|| vec![b""]);
        if words[0].eq_ignore_ascii_case(b"watch") && words.len() <= 1 + WATCHED_MAX {
            return Err(Outcome::Watched(words[1..].iter().map(|it| self.stamp(it)).collect()));
        }
        let reply = self.call(&words);
        let Some(blocked) = self.blocked.take() else { return Ok(reply) };
        if !self.head.is_awaited {
            self.change().is_awaited = true;
        }
        Err(Outcome::Blocked(blocked))
    }

    /// Whether a watched key has its stamp still.
    fn is_unchanged(&mut self, watch: &[&[u8]]) -> bool {
        let [[database], key, stamp] = watch else { return false };
        let selected = std::mem::replace(&mut self.session.database, database % DATABASES);
        let is_unchanged = self.stamp(key).to_be_bytes() == **stamp;
        self.session.database = selected;
        is_unchanged
    }

    /// The outcome for a reply, behind those of `used_bytes`.
    fn encode(&mut self, reply: &Reply, used_bytes: usize, skip_bytes: usize) -> Outcome {
        let mut writer = ReplyWriter { tx: self, blob: Blob::default() };
        reply.write(self.session.protocol, &mut writer);
        let mut reply = writer.blob;
        let inline_bytes = reply.inline.0.len();
        if inline_bytes > INLINE_REPLY_BYTES_MAX {
            Interrupt::TooLarge.raise();
        }
        if self.is_query() {
            if inline_bytes <= ANSWER_BYTES.0 {
                return Outcome::Reply(reply);
            }
            let digest = reply.chunks.iter().fold(hash(0, &reply.inline.0), |all, it| all ^ it.id);
            reply.inline.0.drain(..skip_bytes.min(inline_bytes));
            reply.inline.0.truncate(ANSWER_BYTES.0);
            return Outcome::Part { reply, inline_bytes: inline_bytes as u64, digest };
        }
        if used_bytes + reply.size() > REPLY_BYTES.0 {
            reply = reply.spill(SPILLED_BYTES_MAX, &mut |it| Some(self.chunk(it)));
        }
        Outcome::Reply(reply)
    }
}

/// What an outcome takes in a reply, in bytes, rounded up.
fn size(outcome: &Outcome) -> usize {
    match outcome {
        Outcome::Reply(reply) | Outcome::Part { reply, .. } => reply.size(),
        Outcome::Blocked(blocked) => 40 + 8 * blocked.marks.len() + 54 * blocked.pinned.len(),
        Outcome::Watched(stamps) => 40 + 8 * stamps.len(),
    }
}
