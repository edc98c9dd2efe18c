//! Appender: submits writes to the log, and writes them out in groups.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::folder::Folder;
use crate::group::{GroupLog, GroupLogMeta, TailCacheBudget};
use crate::log::{LogFiles, SubmittedWrite};
use crate::segments::SegmentSet;
use crate::shared::CondvarShared;
use crate::{
    DurableCallback, LOST, LogError, WalGroupId, WalOptions, WalRecoveryReport, WalWrite, recover,
};

/// Most writes of one batch.
pub const BATCH_WRITES_MAX: usize = 8_192;

/// Size above which a batch is closed, in bytes.
pub const BATCH_BYTES: usize = 8 << 20;

/// Submits writes. Clones share state.
#[derive(Clone)]
pub struct Appender(Arc<AppenderInner>);

struct AppenderInner {
    queue: CondvarShared<AppendQueue>,
    groups: CondvarShared<BTreeMap<WalGroupId, GroupLog>>,
    segments: Arc<SegmentSet>,
    tails: Arc<TailCacheBudget>,
    on_submit: Box<dyn Fn() + Send + Sync>,
}

#[derive(Default)]
struct AppendQueue {
    waiting: VecDeque<(Vec<SubmittedWrite>, DurableCallback)>,
    /// How many submissions there have been, and how many of them are durable.
    submitted_count: u64,
    durable_count: u64,
    failure: Option<String>,
    is_closed: bool,
    /// Whether the writer sleeps and has not been woken yet. Waking it takes a system call.
    is_writer_asleep: bool,
}

/// Writes submissions in batches (group commit). Each batch is durable before the next is written.
pub struct WalWriter {
    files: LogFiles,
    inner: Arc<AppenderInner>,
    /// Callbacks of the written submissions.
    written: Vec<DurableCallback>,
    /// The groups that they append to, and how many entries.
    appended: Vec<(GroupLog, u64)>,
}

/// Opens the log of a folder. `on_submit` is called after every submission, to wake the thread that drives the writer.
/// After an error nothing is changed.
pub fn open(
    folder: &Arc<dyn Folder>,
    options: &WalOptions,
    on_submit: impl Fn() + Send + Sync + 'static,
) -> Result<(Appender, WalWriter, WalRecoveryReport), LogError> {
    let (files, groups, tails, recovered) = recover::open(folder, options)?;
    let inner = Arc::new(AppenderInner {
        queue: CondvarShared::default(),
        groups: CondvarShared::new(groups),
        segments: Arc::clone(&files.segments),
        tails,
        on_submit: Box::new(on_submit),
    });
    let writer =
        WalWriter { files, inner: Arc::clone(&inner), written: Vec::new(), appended: Vec::new() };
    Ok((Appender(inner), writer, recovered))
}

impl Appender {
    /// The log of a group, for reading. A new one is empty.
    pub fn group(&self, group: WalGroupId) -> GroupLog {
        let inner = &self.0;
        inner.groups.with(|groups| {
            let new = || GroupLog {
                group,
                state: Arc::default(),
                segments: Arc::clone(&inner.segments),
                tails: Arc::clone(&inner.tails),
            };
            groups.entry(group).or_insert_with(new).clone()
        })
    }

    /// Every group that has a label, or is damaged, in order.
    pub fn groups(&self) -> Vec<WalGroupId> {
        let all = self.0.groups.with(|groups| groups.clone());
        let is_held = |log: &GroupLog| log.label().is_some() || log.damage().is_some();
        let held = all.into_iter().filter(|(group, log)| *group != LOST && is_held(log));
        held.map(|(group, _)| group).collect()
    }

    /// Makes writes visible to readers, and queues them for the writer in the order of the calls. `done` is called when
    /// they are durable, in the same order.
    ///
    /// # Errors
    ///
    /// `InvalidInput` when an entry is too long or would leave a hole, or the group is [`LOST`];
    /// `InvalidData` when the group is damaged and not reset. Nothing is changed then, and `done` is dropped. When an earlier write
    /// has failed, nothing is written any more.
    pub fn submit(
        &self,
        writes: Vec<(WalGroupId, WalWrite)>,
        done: DurableCallback,
    ) -> io::Result<()> {
        let logs: Vec<_> = writes.iter().map(|(group, _)| self.group(*group)).collect();
        let is_writer_asleep = self.0.queue.with(|queue| {
            if let Some(failure) = &queue.failure {
                return Err(io::Error::other(failure.clone()));
            }
            check(&writes, &logs)?;
            let submitted = writes.into_iter().zip(logs).map(|((_, write), log)| {
                let (cuts, gone) = log.apply(&write);
                SubmittedWrite { log, write, cuts, gone }
            });
            queue.waiting.push_back((submitted.collect(), done));
            queue.submitted_count += 1;
            Ok(std::mem::take(&mut queue.is_writer_asleep))
        })?;
        if is_writer_asleep {
            self.0.queue.notify();
        }
        (self.0.on_submit)();
        Ok(())
    }

    /// The number of the oldest submission that is not durable yet. While it stays the same, the disk hangs.
    pub fn oldest_unsynced(&self) -> Option<u64> {
        self.0.queue.with(|it| (it.durable_count < it.submitted_count).then_some(it.durable_count))
    }

    /// Bytes of all segments.
    pub fn bytes(&self) -> u64 {
        self.0.segments.bytes()
    }

    /// Bytes of the entries that are in memory.
    pub fn cache_bytes(&self) -> usize {
        self.0.tails.used.load(Ordering::Relaxed)
    }

    /// Evicts the entries that were in memory at the previous call. Readers find them in the segments.
    pub fn age_cache(&self) {
        for log in self.0.groups.with(|groups| groups.clone()).values() {
            log.age();
        }
    }

    /// How many segments there are.
    pub fn segments(&self) -> usize {
        self.0.segments.count()
    }

    /// Stops submissions. The writer ends once all are durable.
    pub fn close(&self) {
        self.0.queue.with(|queue| queue.is_closed = true);
        self.0.queue.notify();
    }
}

/// Validates each write against the state that the earlier ones leave.
fn check(writes: &[(WalGroupId, WalWrite)], logs: &[GroupLog]) -> io::Result<()> {
    let mut smalls: BTreeMap<WalGroupId, GroupLogMeta> = BTreeMap::new();
    for ((group, write), log) in writes.iter().zip(logs) {
        if *group == LOST {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "the number of what is lost is no group",
            ));
        }
        let small = match smalls.get_mut(group) {
            Some(small) => small,
            None if matches!(write, WalWrite::Reset) => smalls.entry(*group).or_default(),
            None => smalls.entry(*group).or_insert(log.small()?),
        };
        small.check(write)?;
        small.apply(write);
    }
    Ok(())
}

impl WalWriter {
    /// Waits for a submission. Returns false once the log is closed and drained.
    pub(crate) fn wait(&self) -> bool {
        self.inner.queue.wait_for(|queue| {
            let is_over = queue.is_closed && queue.waiting.is_empty();
            queue.is_writer_asleep = queue.waiting.is_empty();
            (is_over || !queue.waiting.is_empty()).then_some(!is_over)
        })
    }

    /// Writes the next batch of what was submitted. Returns whether there was anything.
    ///
    /// # Errors
    ///
    /// The operating system's error. The log has failed then: all waiting callbacks get the error,
    /// and nothing more is written. End the process.
    pub fn write(&mut self) -> io::Result<bool> {
        let batch = self.inner.queue.with(take_batch);
        if batch.is_empty() {
            return Ok(false);
        }
        let (writes, done): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
        self.written.extend(done);
        let writes: Vec<_> = writes.into_iter().flatten().collect();
        let written = self.files.write(&writes);
        for SubmittedWrite { log, write, .. } in writes {
            if let WalWrite::Append { entries, .. } = write {
                self.appended.push((log, entries.len() as u64));
            }
        }
        self.settle(written).map(|()| true)
    }

    /// Makes written data durable, and calls the waiting callbacks.
    ///
    /// # Errors
    ///
    /// As [`WalWriter::write`]. After a failed fsync it is unknown what is on the disk: it is not tried
    /// again.
    pub fn sync(&mut self) -> io::Result<()> {
        let synced = self.files.sync();
        self.settle(synced)?;
        for (log, count) in self.appended.drain(..) {
            log.state.with(|state| state.unsynced_count -= count);
        }
        self.inner.queue.with(|queue| queue.durable_count += self.written.len() as u64);
        for done in self.written.drain(..) {
            done(Ok(()));
        }
        if self.inner.queue.with(|queue| queue.waiting.is_empty()) {
            let marked = self.files.mark();
            self.settle(marked)?;
        }
        Ok(())
    }

    fn settle(&mut self, result: io::Result<()>) -> io::Result<()> {
        let Err(error) = result else { return Ok(()) };
        let text = format!("the log has failed: {error}");
        let waiting = self.inner.queue.with(|queue| {
            queue.failure = Some(text.clone());
            std::mem::take(&mut queue.waiting)
        });
        let waiting = waiting.into_iter().map(|(_, done)| done);
        for done in self.written.drain(..).chain(waiting) {
            done(Err(io::Error::other(text.clone())));
        }
        Err(error)
    }
}

fn take_batch(queue: &mut AppendQueue) -> Vec<(Vec<SubmittedWrite>, DurableCallback)> {
    let (mut batch, mut bytes, mut writes) = (Vec::new(), 0, 0);
    let is_short = probe::buggify!(BatchOfOne);
    let writes_max = probe::knob!(BatchWrites, BATCH_WRITES_MAX);
    let bytes_max = probe::knob!(BatchBytes, BATCH_BYTES);
    while writes < writes_max && bytes < bytes_max && !(is_short && writes > 0) {
        let Some(next) = queue.waiting.pop_front() else { break };
        writes += next.0.len();
        bytes += next.0.iter().map(|it| it.write.bytes()).sum::<usize>();
        batch.push(next);
    }
    batch
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::memory::MemoryFolder;

    #[test]
    fn old_entries_leave_memory_once_they_are_written() {
        let folder: Arc<dyn Folder> = Arc::new(MemoryFolder::default());
        let (appender, mut writer, _) = open(&folder, &WalOptions::new(0), || {}).unwrap();
        let entry = Bytes::from(vec![7; 100]);
        let append = |first| {
            let write = WalWrite::Append { first, entries: vec![entry.clone(); 3] };
            appender.submit(vec![(1, write)], Box::new(drop)).unwrap();
        };
        let age = || {
            appender.age_cache();
            appender.cache_bytes()
        };
        append(0);
        assert_eq!([age(), age()], [300, 300]);
        append(3);
        assert!(writer.write().unwrap());
        assert_eq!([age(), age(), age()], [400, 100, 100]);
        let expected: Vec<_> = (0..6_u64).map(|index| (index, entry.clone())).collect();
        assert_eq!(appender.group(1).read(0..6, usize::MAX).unwrap(), expected);
    }
}
