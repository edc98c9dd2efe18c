//! Progress display on a terminal.

use std::borrow::Cow;
use std::io::{self, IsTerminal};
use std::process;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep, sleep_until};

/// Redraw interval of a timed step.
const DRAWN_EVERY: Duration = Duration::from_millis(200);

/// Templates for an open-ended step, a step with items, and a timed step.
const OPEN: &str = "{prefix}{msg} ...";
const COUNTED: &str = "{prefix}{msg} {wide_bar} {pos}/{len} {eta}";
const TIMED: &str = "{prefix}{msg} {wide_bar} {eta}";

/// The progress line of a benchmark. Clones draw the same line.
#[derive(Clone, Debug)]
pub struct BenchProgress {
    line: ProgressBar,
}

impl BenchProgress {
    /// Draws on the standard error stream if that is a terminal.
    pub(super) fn drawn() -> Self {
        if !io::stderr().is_terminal() {
            return Self::hidden();
        }
        Self::on(ProgressDrawTarget::stderr())
    }

    pub fn hidden() -> Self {
        Self { line: ProgressBar::hidden() }
    }

    /// Sets the prefix of the following steps; empty for none.
    pub fn within(&self, whole: impl Into<Cow<'static, str>>) {
        self.clear();
        self.line.set_prefix(whole);
    }

    /// Begins an open-ended step.
    pub fn begin(&self, what: impl Into<Cow<'static, str>>) {
        self.start(OPEN, what.into(), 0);
    }

    /// Begins a step of `count` items.
    pub fn begin_items(&self, what: impl Into<Cow<'static, str>>, count: u64) {
        self.start(COUNTED, what.into(), count);
    }

    pub fn advance(&self) {
        self.line.inc(1);
    }

    /// Sleeps, and shows the remaining time.
    pub async fn sleep(&self, what: impl Into<Cow<'static, str>>, duration: Duration) {
        if self.line.is_hidden() {
            return sleep(duration).await;
        }
        let millis = |it: Duration| u64::try_from(it.as_millis()).unwrap_or(u64::MAX);
        let began = Instant::now();
        self.start(TIMED, what.into(), millis(duration));
        while began.elapsed() < duration {
            sleep_until((Instant::now() + DRAWN_EVERY).min(began + duration)).await;
            self.line.set_position(millis(began.elapsed()));
        }
    }

    /// Draws nothing until something begins.
    pub fn clear(&self) {
        self.line.finish_and_clear();
    }

    /// Hides the line while `write` writes to the terminal.
    pub fn aside<T>(&self, write: impl FnOnce() -> T) -> T {
        self.line.suspend(write)
    }

    fn start(&self, template: &str, what: Cow<'static, str>, length: u64) {
        let style = ProgressStyle::with_template(template).expect("the template is right");
        // Avoids drawing a mix of the old and the new step.
        self.clear();
        self.line.set_style(style);
        self.line.set_message(what);
        self.line.set_length(length);
        self.line.reset();
        self.line.force_draw();
    }

    pub fn on(target: ProgressDrawTarget) -> Self {
        let line = ProgressBar::with_draw_target(Some(0), target);
        let progress = Self { line: line.with_finish(ProgressFinish::AndClear) };
        progress.clear();
        progress
    }
}

/// The offset that shells add to the number of the signal that has ended a process.
const ENDED_BY_SIGNAL: i32 = 128;

/// Runs the work until Ctrl-C or SIGTERM, which end the process after all that the work started is cleaned up.
pub(super) async fn unless_stopped<T>(
    bench: impl Future<Output = T>,
    progress: &BenchProgress,
) -> io::Result<T> {
    let mut interrupted = signal(SignalKind::interrupt())?;
    let mut terminated = signal(SignalKind::terminate())?;
    let kind = tokio::select! {
        // The started nodes get the signal as well: what the bench measures then is not a valid figure.
        biased;
        _ = interrupted.recv() => SignalKind::interrupt(),
        _ = terminated.recv() => SignalKind::terminate(),
        done = bench => return Ok(done),
    };
    progress.clear();
    process::exit(ENDED_BY_SIGNAL + kind.as_raw_value())
}
