//! Standard output and standard error of a node, written by threads of their own.
//!
//! A write to a pipe blocks while its reader is stuck. On a thread of the runtime that would stop the node.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::Builder;
use std::time::Duration;

use prometheus::IntCounter;

/// Most lines that wait for the reader: a few megabytes. Further lines are dropped.
const QUEUED_LINES_MAX: usize = 16_384;

/// Longest wait for the lines before the end of the process.
pub(super) const LAST_FLUSH_MAX: Duration = Duration::from_secs(2);

/// A bounded queue of lines in front of a writer that may block. Clones share the queue.
#[derive(Clone, Debug)]
pub(super) struct QueuedOutput {
    queue: SyncSender<OutputMessage>,
    dropped: IntCounter,
    /// Set when a flush times out, and cleared when the queue is empty.
    is_stalled: Arc<AtomicBool>,
}

enum OutputMessage {
    Line(Vec<u8>),
    /// Answered once all earlier lines are written.
    Flush(SyncSender<()>),
}

impl QueuedOutput {
    /// Starts the thread that writes. Lines that do not reach `writer` are counted in `dropped`.
    pub(super) fn start(
        name: &'static str,
        writer: impl Write + Send + 'static,
        dropped: IntCounter,
    ) -> io::Result<Self> {
        let (queue, entries) = sync_channel(QUEUED_LINES_MAX);
        let output = Self { queue, dropped: dropped.clone(), is_stalled: Arc::default() };
        let is_stalled = Arc::clone(&output.is_stalled);
        let write = move || write_entries(&entries, writer, &dropped, &is_stalled);
        Builder::new().name(name.to_owned()).spawn(write)?;
        Ok(output)
    }

    /// Queues a line with its line break. It never waits.
    pub(super) fn push(&self, line: impl Into<Vec<u8>>) {
        if self.queue.try_send(OutputMessage::Line(line.into())).is_err() {
            self.dropped.inc();
        }
    }

    /// Waits until the queued lines are written. A stuck or slow reader costs `timeout` once, not at every call.
    pub(super) fn flush(&self, timeout: Duration) {
        let (written, waiting) = sync_channel(1);
        if !self.is_stalled.load(Ordering::Relaxed)
            && self.queue.try_send(OutputMessage::Flush(written)).is_ok()
            && waiting.recv_timeout(timeout).is_err()
        {
            self.is_stalled.store(true, Ordering::Relaxed);
        }
    }
}

fn write_entries(
    entries: &Receiver<OutputMessage>,
    mut writer: impl Write,
    dropped: &IntCounter,
    is_stalled: &AtomicBool,
) {
    let next = || {
        entries.try_recv().or_else(|_empty| {
            is_stalled.store(false, Ordering::Relaxed);
            entries.recv()
        })
    };
    while let Ok(entry) = next() {
        match entry {
            OutputMessage::Line(line) => {
                if writer.write_all(&line).and_then(|()| writer.flush()).is_err() {
                    dropped.inc();
                }
            }
            // The receiver is gone if its flush has timed out.
            OutputMessage::Flush(written) => written.send(()).unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};

    use super::*;

    #[test]
    fn a_stuck_reader_costs_lines_and_holds_up_nobody() {
        let (reader, writer) = io::pipe().unwrap();
        let dropped = IntCounter::new("dropped", "Dropped lines.").unwrap();
        let output = QueuedOutput::start("test", writer, dropped.clone()).unwrap();
        let line = |number: usize| format!("{number:0100}\n");
        (0..1_000).for_each(|number| output.push(line(number)));
        output.flush(Duration::from_millis(1));
        let pushed = 2 * QUEUED_LINES_MAX;
        (1_000..pushed).for_each(|number| output.push(line(number)));
        output.flush(Duration::from_hours(1));
        drop(output);

        let lines: Vec<_> = BufReader::new(reader).lines().map(Result::unwrap).collect();
        assert!(lines.is_sorted() && dropped.get() > 0);
        assert_eq!(lines.len() as u64 + dropped.get(), pushed as u64);
    }
}
