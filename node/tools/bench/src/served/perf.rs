//! Limits a profile to the measured time, so that it holds neither the set-up nor the warm-up.

use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;

use clap::Args;

#[derive(Args, Clone, Debug, Default)]
pub(super) struct PerfControl {
    /// The named pipe of `perf record --delay -1 --control fifo:FIFO`, which then records only the measured time.
    #[arg(long, value_name = "FIFO")]
    perf_control: Option<PathBuf>,
}

impl PerfControl {
    /// Enables the profile until `measuring` has ended.
    pub(super) async fn record(&self, measuring: impl Future<Output = ()>) -> io::Result<()> {
        self.send("enable\n")?;
        measuring.await;
        self.send("disable\n")
    }

    fn send(&self, command: &str) -> io::Result<()> {
        let Some(fifo) = &self.perf_control else { return Ok(()) };
        // Opened for reading too, or it would block for ever without a reader.
        let file = File::options().read(true).write(true).open(fifo);
        let sent = file.and_then(|mut it| it.write_all(command.as_bytes()));
        sent.map_err(|error| io::Error::other(format!("{}: {error}", fifo.display())))
    }
}
