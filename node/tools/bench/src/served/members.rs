//! The processes of etcd or Restate that are started for a comparison, and thrown away afterwards.

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use boot::world::TimeUsage;
use testkit::local_cluster::{OwnedProcess, ReservedPorts};
use tokio::time::{Instant, sleep, timeout_at};

use super::connection::{NO_ANSWER, ProbeOutcome, ProbeWrite, WriteConnection};
use super::operator::ServedError;
use crate::scratch::BenchFolder;

/// Longest wait for one step of the start.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Pause between attempts.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The file with the output of all processes.
const LOG: &str = "log";

/// The processes, in a folder of their own.
pub(super) struct BaselineProcesses {
    // Dropped before their folder.
    processes: Vec<OwnedProcess>,
    /// The addresses for clients.
    pub(super) urls: Vec<String>,
    pub(super) ports: ReservedPorts,
    folder: BenchFolder,
}

impl BaselineProcesses {
    pub(super) fn new() -> io::Result<Self> {
        let (processes, urls, ports) = Default::default();
        Ok(Self { processes, urls, ports, folder: BenchFolder::new()? })
    }

    pub(super) fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub(super) fn spawn(&mut self, command: &mut Command) -> io::Result<()> {
        let process = OwnedProcess::start(command, &self.folder().join(LOG))?;
        self.processes.push(process);
        Ok(())
    }

    /// Resource usage of all processes.
    pub(super) fn used(&self) -> TimeUsage {
        let all = self.processes.iter().filter_map(|it| TimeUsage::by(it.0.id().cast_signed()));
        let none = TimeUsage { cpu: Duration::ZERO, wall: TimeUsage::now().wall };
        all.fold(none, |sum, one| TimeUsage { cpu: sum.cpu + one.cpu, wall: sum.wall })
    }

    /// Waits until each of the first `count` probes has taken a write.
    pub(super) async fn wait_for_writes(
        &mut self,
        mut way: WriteConnection,
        count: u64,
    ) -> Result<(), ServedError> {
        for probe in 0..count {
            let write = ProbeWrite { probe, value: "".into(), key: String::new() };
            let attempt = async || match way.write(&write).await {
                ProbeOutcome::Done(_) => Ok(()),
                ProbeOutcome::Again(code) | ProbeOutcome::Refused(code) => Err(code),
            };
            self.retry(attempt).await?;
        }
        Ok(())
    }

    /// Repeats a step of the start until it succeeds. Fails with the log if a process ends or the time is up.
    pub(super) async fn retry(
        &mut self,
        mut attempt: impl AsyncFnMut() -> Result<(), String>,
    ) -> Result<(), ServedError> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let result = timeout_at(deadline, attempt()).await;
            let Err(error) = result.unwrap_or_else(|_late| Err(NO_ANSWER.to_owned())) else {
                return Ok(());
            };
            let all_run = self.processes.iter_mut().all(|it| matches!(it.0.try_wait(), Ok(None)));
            if !all_run || Instant::now() + POLL_INTERVAL >= deadline {
                let log = fs::read_to_string(self.folder().join(LOG))?;
                return Err(ServedError::Other(format!(
                    "the cluster does not start: {error}\n{log}"
                )));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
