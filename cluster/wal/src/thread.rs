//! Writer thread of the log.

use std::io;
use std::thread::{Builder, JoinHandle};
use std::time::{Duration, Instant};

use crate::appender::{Appender, WalWriter};

/// A running writer.
#[derive(Debug)]
pub struct WriterThread(JoinHandle<()>);

impl WriterThread {
    /// Runs `writer` on a thread. `on_fatal` is called when a write or sync fails: the process has to end then, because
    /// the state of the disk is unknown. `on_sync` gets the duration of each fsync.
    ///
    /// # Errors
    ///
    /// When the thread cannot be spawned.
    pub fn start(
        mut writer: WalWriter,
        on_sync: impl Fn(Duration) + Send + 'static,
        on_fatal: impl FnOnce(io::Error) + Send + 'static,
    ) -> io::Result<Self> {
        let run = move || {
            while writer.wait() {
                match writer.write().and_then(|_| timed_sync(&mut writer)) {
                    Ok(took) => on_sync(took),
                    Err(error) => return on_fatal(error),
                }
            }
        };
        Builder::new().name("log".to_owned()).spawn(run).map(Self)
    }

    /// Waits until all that was submitted is durable, and ends.
    pub fn stop(self, appender: &Appender) {
        appender.close();
        // The process's panic hook has already reported a panic.
        self.0.join().ok();
    }
}

#[expect(clippy::disallowed_methods, reason = "simulations do not run this thread")]
fn timed_sync(writer: &mut WalWriter) -> io::Result<Duration> {
    let began = Instant::now();
    writer.sync().map(|()| began.elapsed())
}
