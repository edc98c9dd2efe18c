//! `MONITOR`: the calls that reach this node for one store, as they arrive.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};

use resp::Reply;
use stores::stores::commands::dispatch::Command;
use tasks::Shared;
use tokio::sync::Notify;

use crate::connection::RedisConnection;
use crate::errors::RedisCallError;

/// Unsent bytes above which a monitor is closed.
const UNSENT_BYTES_MAX: usize = 32 << 20;

/// Most bytes of a word that are shown.
const WORD_BYTES_MAX: usize = 4_096;

/// The monitors of a store.
#[derive(Default)]
pub(crate) struct Monitors {
    /// Spares calls the lock while there are none.
    is_any: AtomicBool,
    all: Shared<Vec<Weak<MonitorQueue>>>,
}

/// The lines that a monitoring connection has yet to send.
#[derive(Default)]
pub(crate) struct MonitorQueue {
    lines: Shared<Vec<u8>>,
    added: Notify,
}

/// The words of a call as others may see them: without those that may be secrets, and cut to `bytes_max` each.
pub(crate) fn redacted(
    command: &Command,
    words: &[&[u8]],
    bytes_max: usize,
) -> impl Iterator<Item = Vec<u8>> {
    let public_count = match command.name {
        "auth" | "hello" => 1,
        "config" => 3,
        _ => usize::MAX,
    };
    words.iter().enumerate().map(move |(at, word)| match word.len().saturating_sub(bytes_max) {
        _ if at >= public_count => b"(redacted)".to_vec(),
        0 => word.to_vec(),
        more => [&word[..bytes_max], format!("... ({more} more bytes)").as_bytes()].concat(),
    })
}

/// The next lines for a connection that may be no monitor.
pub(crate) async fn next_lines(monitor: Option<&MonitorQueue>) -> Vec<u8> {
    let Some(monitor) = monitor else { return std::future::pending().await };
    monitor.added.notified().await;
    monitor.lines.with(std::mem::take)
}

impl RedisConnection {
    pub(crate) fn start_monitor(&mut self) -> Reply {
        if self.monitor.is_none() {
            let monitor = Arc::downgrade(self.monitor.insert(Arc::default()));
            let monitors = &self.statistics().monitors;
            monitors.all.with(|all| {
                all.push(monitor);
                monitors.is_any.store(true, Relaxed);
            });
        }
        Reply::ok()
    }

    pub(crate) fn feed_monitors(&self, command: &Command, words: &[&[u8]]) {
        let monitors = &self.statistics().monitors;
        if !monitors.is_any.load(Relaxed) {
            return;
        }
        let now = self.server.unix_time();
        let (seconds, micros) = (now.as_secs(), now.subsec_micros());
        let mut line =
            format!("+{seconds}.{micros:06} [{} {}]", self.database, self.from).into_bytes();
        for word in redacted(command, words, WORD_BYTES_MAX) {
            line.extend_from_slice(b" \"");
            // Clients do not undo the escape of an apostrophe.
            line.extend(
                word.iter().flat_map(|it| it.escape_ascii().skip(usize::from(*it == b'\''))),
            );
            line.push(b'"');
        }
        line.extend_from_slice(b"\r\n");
        monitors.all.with(|all| {
            all.retain(|it| it.upgrade().is_some_and(|it| it.add(&line)));
            monitors.is_any.store(!all.is_empty(), Relaxed);
        });
    }

    /// Sends lines to a monitor, or closes one that does not keep up.
    pub(crate) fn show(&mut self, lines: &[u8]) -> Result<(), RedisCallError> {
        if self.socket.unsent_bytes() + lines.len() > UNSENT_BYTES_MAX {
            tracing::info!(from = %self.from, "closing a monitor that does not read its lines");
            return Err(RedisCallError::Closed);
        }
        self.socket.output.extend_from_slice(lines);
        Ok(())
    }
}

impl MonitorQueue {
    /// Adds a line, and yields whether there is room for more.
    fn add(&self, line: &[u8]) -> bool {
        let bytes = self.lines.with(|lines| {
            lines.extend_from_slice(line);
            lines.len()
        });
        self.added.notify_one();
        bytes <= UNSENT_BYTES_MAX
    }
}
