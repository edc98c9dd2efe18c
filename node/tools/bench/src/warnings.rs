//! Warnings during a benchmark, written to standard error.

use std::io::{self, Write};

use super::progress::BenchProgress;

/// The log filter: only this program's own warnings, not those of its libraries.
const SHOWN: &str = "bench=warn";

/// Shows from now on what goes wrong, without disturbing what is drawn.
pub(super) fn show(progress: &BenchProgress) {
    let progress = progress.clone();
    let lines = tracing_subscriber::fmt()
        .with_env_filter(SHOWN)
        .with_writer(move || WarningWriter(progress.clone()))
        .with_ansi(false)
        .with_target(false)
        .without_time();
    // An existing subscriber receives the warnings as well.
    lines.try_init().ok();
}

/// Lines beside what is drawn.
struct WarningWriter(BenchProgress);

impl Write for WarningWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.aside(|| io::stderr().write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}
