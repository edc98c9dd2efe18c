//! A cluster that is started for a bench, and thrown away afterwards.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use boot::world::{self, TimeUsage};
use testkit::local_cluster::{DevClusterProcess, OwnedProcess, Signal, memory_bytes};
use tokio::time::sleep;

use crate::scratch::BenchFolder;

/// How long a cluster may take to serve, and a node to come back or to end.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Poll interval for the state of nodes. It limits the precision of restart times.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// `roost dev` with several nodes, in a folder of its own.
pub(super) struct SpawnedCluster {
    // Dropped before its folder.
    dev: Box<DevClusterProcess>,
    folder: BenchFolder,
}

impl SpawnedCluster {
    /// Starts `nodes` nodes with more environment variables, and waits until they serve.
    pub(super) async fn start(
        program: &Path,
        nodes: u16,
        shards: u32,
        variables: &[(&str, &str)],
    ) -> io::Result<Self> {
        let folder = BenchFolder::new()?;
        let dev = DevClusterProcess::start(program, folder.path(), nodes.into(), |command| {
            // These accounts need no protection, so password hashing is made cheap.
            command.envs([("ROOST_ARGON2_MEMORY_KIB", "8"), ("ROOST_ARGON2_ITERATIONS", "1")]);
            command.args(["--shards", &shards.to_string()]).envs(variables.iter().copied());
        });
        let named = |error| io::Error::other(format!("{}: {error}", program.display()));
        let mut spawned = Self { dev: Box::new(dev.map_err(named)?), folder };
        spawned.wait_for_all().await?;
        Ok(spawned)
    }

    /// Starts one more node with an empty folder, and waits until it serves. Returns it with its URL.
    pub(super) async fn join(&mut self, name: &str) -> io::Result<(OwnedProcess, String)> {
        let log = self.folder.path().join(format!("{name}.log"));
        let (mut node, url) = self.dev.join(name, name, &log)?;
        let serves = || match (node.0.try_wait()?, fs::read_to_string(&log)?) {
            (None, log) => Ok(log.contains("roost serves ")),
            (Some(_), log) => Err(io::Error::other(format!("{name} does not join: {log}"))),
        };
        until("the new node does not start in time", serves).await?;
        Ok((node, url))
    }

    /// The names of its nodes, in the order of [`SpawnedCluster::urls`].
    pub(super) fn names(&self) -> Vec<String> {
        self.dev.nodes.keys().cloned().collect()
    }

    /// The data folder of its first node.
    pub(super) fn data(&self) -> PathBuf {
        self.folder.path().join(&self.names()[0])
    }

    /// The file with its secret.
    pub(super) fn secret(&self) -> PathBuf {
        self.folder.path().join("secret")
    }

    /// The file with the certificate that its nodes show to clients.
    pub(super) fn certificate(&self) -> PathBuf {
        self.folder.path().join("tls.pem")
    }

    /// Where its nodes serve clients.
    pub(super) fn urls(&self) -> Vec<String> {
        self.dev.nodes.values().map(|it| it.url.clone()).collect()
    }

    /// Resource usage of all its nodes, without those that were killed.
    pub(super) fn used(&self) -> TimeUsage {
        let all = self.pids().filter_map(TimeUsage::by);
        let none = TimeUsage { cpu: Duration::ZERO, wall: TimeUsage::now().wall };
        all.fold(none, |sum, one| TimeUsage { cpu: sum.cpu + one.cpu, wall: sum.wall })
    }

    /// CPU time of the nodes' child processes, such as `media-worker`.
    pub(super) fn used_by_children(&self) -> Duration {
        self.pids().filter_map(TimeUsage::by_children).map(|it| it.cpu).sum()
    }

    /// Memory of all of its nodes that is in use now, in bytes.
    pub(super) fn resident_bytes(&self) -> u64 {
        self.pids().filter_map(world::resident_bytes_of).sum()
    }

    /// Resident memory of all of its nodes in two parts, in KiB: anonymous memory, and mapped files, which the kernel may drop at any time.
    pub(super) fn resident_kib(&self) -> io::Result<[u64; 2]> {
        let mut sums = [0; 2];
        for node in self.dev.nodes.values() {
            sums[0] += memory_bytes(node.pid, "RssAnon")? >> 10;
            sums[1] += memory_bytes(node.pid, "RssFile")? >> 10;
        }
        Ok(sums)
    }

    /// The largest value of a field of `/proc/PID/status` among its nodes, without those that have ended.
    pub(super) fn memory_bytes_max(&self, field: &str) -> u64 {
        self.dev.nodes.values().filter_map(|it| memory_bytes(it.pid, field).ok()).max().unwrap_or(0)
    }

    /// The most open descriptors that one of its nodes has.
    pub(super) fn descriptors_max(&self) -> u64 {
        let folders = self.pids().filter_map(|pid| fs::read_dir(format!("/proc/{pid}/fd")).ok());
        folders.map(|it| it.count() as u64).max().unwrap_or(0)
    }

    /// Counts the nodes whose process has ended unexpectedly, as at a memory limit.
    pub(super) fn crashed_count(&self) -> u64 {
        self.dev.nodes.values().filter(|it| memory_bytes(it.pid, "VmRSS").is_err()).count() as u64
    }

    /// Sends a node a signal that ends it. It is started again after some seconds.
    pub(super) fn end(&mut self, name: &str, signal: Signal) -> io::Result<()> {
        self.dev.signal(name, signal)?;
        self.dev.nodes.remove(name);
        Ok(())
    }

    /// Waits until all nodes serve, also those that have ended.
    pub(super) async fn wait_for_all(&mut self) -> io::Result<()> {
        until("the cluster does not start in time", || self.dev.poll()).await
    }

    fn pids(&self) -> impl Iterator<Item = i32> {
        self.dev.nodes.values().map(|it| it.pid.as_raw_nonzero().get())
    }
}

/// Shuts down a node that has joined.
pub(super) async fn stop(mut node: OwnedProcess) -> io::Result<()> {
    node.signal(Signal::TERM)?;
    until("the new node does not end in time", || Ok(node.0.try_wait()?.is_some())).await
}

async fn until(failure: &str, mut holds: impl FnMut() -> io::Result<bool>) -> io::Result<()> {
    for _ in 0..TIMEOUT.as_millis() / POLL_INTERVAL.as_millis() {
        if holds()? {
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
    Err(io::Error::other(failure))
}
