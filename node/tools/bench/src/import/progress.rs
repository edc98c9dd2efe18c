//! Progress of an import: a bar on a terminal, elsewhere a line every few seconds.

use std::io::IsTerminal;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};
use tokio::time::Instant;

/// Time between two lines.
const LINE_EVERY: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) enum ImportProgress {
    Bar(ProgressBar),
    Lines {
        name: &'static str,
        count: usize,
        done: usize,
        /// When the last line was written.
        written: Instant,
    },
}

impl ImportProgress {
    /// Starts the display for `count` items, of which `done` are finished.
    pub(crate) fn new(name: &'static str, count: usize, done: usize) -> Self {
        if !std::io::stderr().is_terminal() {
            return Self::Lines { name, count, done, written: Instant::now() };
        }
        let template = "{prefix:8} {wide_bar} {pos}/{len} {per_sec} {eta}";
        let style = ProgressStyle::with_template(template).expect("the template is right");
        let bar = ProgressBar::new(count as u64).with_style(style).with_prefix(name);
        bar.set_position(done as u64);
        Self::Bar(bar)
    }

    pub(crate) fn advance(&mut self) {
        match self {
            Self::Bar(bar) => bar.inc(1),
            Self::Lines { name, count, done, written } => {
                *done += 1;
                if written.elapsed() >= LINE_EVERY {
                    *written = Instant::now();
                    eprintln!("{name}: {done} of {count}");
                }
            }
        }
    }

    pub(crate) fn finish(self) {
        match self {
            Self::Bar(bar) => bar.finish(),
            Self::Lines { name, count, .. } => eprintln!("{name}: {count} of {count}"),
        }
    }
}
