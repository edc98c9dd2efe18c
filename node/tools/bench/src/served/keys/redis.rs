//! Redis processes that are started for a benchmark, and thrown away afterwards.

use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, io};

use boot::world::TimeUsage;
use testkit::local_cluster::{OwnedProcess, ReservedPorts};
use tokio::time::sleep;

use super::connection::Endpoint;
use crate::scratch::BenchFolder;

/// Most polls until the primary answers and its replicas follow.
const POLLS_MAX: u32 = 300;

/// Poll interval for the primary and its replicas.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Replicas of a durable primary.
const REPLICAS: u64 = 2;

/// The processes, in a folder of their own.
pub(super) struct RedisProcesses {
    processes: Vec<OwnedProcess>,
    ports: ReservedPorts,
    folder: BenchFolder,
}

impl RedisProcesses {
    /// Starts one process without persistence.
    pub(super) async fn volatile(program: &Path) -> io::Result<(Self, Endpoint)> {
        Self::start(program, &["--appendonly", "no"], 0).await
    }

    /// Starts a primary and two replicas, which all sync each write.
    pub(super) async fn durable(program: &Path) -> io::Result<(Self, Endpoint)> {
        Self::start(program, &["--appendonly", "yes", "--appendfsync", "always"], REPLICAS).await
    }

    /// CPU time of all processes, with the children that have rewritten their logs.
    pub(super) fn cpu(&self) -> Duration {
        let pids = self.processes.iter().map(|it| it.0.id().cast_signed());
        pids.flat_map(|it| [TimeUsage::by(it), TimeUsage::by_children(it)])
            .flatten()
            .map(|it| it.cpu)
            .sum()
    }

    async fn start(
        program: &Path,
        settings: &[&str],
        replicas: u64,
    ) -> io::Result<(Self, Endpoint)> {
        let mut redis = Self {
            processes: Vec::new(),
            ports: ReservedPorts::default(),
            folder: BenchFolder::new()?,
        };
        let primary = redis.spawn(program, settings)?;
        let port = primary.port().to_string();
        for _ in 0..replicas {
            redis.spawn(program, &[settings, &["--replicaof", "127.0.0.1", &port]].concat())?;
        }
        let endpoint = Endpoint { addresses: vec![primary], secret: None };
        let mut polls = 0;
        while let Err(error) = check_ready(&endpoint, replicas).await {
            polls += 1;
            if polls == POLLS_MAX {
                return Err(io::Error::other(format!("Redis does not start: {error}")));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok((redis, endpoint))
    }

    /// Starts a process on a free port.
    fn spawn(&mut self, program: &Path, settings: &[&str]) -> io::Result<SocketAddr> {
        let address = self.ports.reserve()?;
        let folder = self.folder.path().join(self.processes.len().to_string());
        fs::create_dir(&folder)?;
        let process = Command::new(program)
            .args(["--bind", "127.0.0.1", "--port", &address.port().to_string(), "--save", ""])
            .args(["--repl-diskless-sync-delay", "0", "--set-proc-title", "no", "--dir"])
            .arg(folder)
            .args(settings)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .spawn()
            .map(OwnedProcess);
        let advice = "install Redis (Debian: redis-server), or name it with --redis-server";
        let explain = |error| io::Error::other(format!("{}: {error}; {advice}", program.display()));
        self.processes.push(process.map_err(explain)?);
        Ok(address)
    }
}

/// Runs the `redis-benchmark` that lies beside a `redis-server`, against one address of an endpoint.
pub(super) async fn benchmark(
    server: &Path,
    to: &Endpoint,
    node: usize,
    options: &str,
) -> io::Result<()> {
    let (program, address) = (server.with_file_name("redis-benchmark"), to.addresses[node]);
    let explain = |error: &str| io::Error::other(format!("{}: {error}", program.display()));
    let output = tokio::process::Command::new(&program)
        .args(["-h", &address.ip().to_string(), "-p", &address.port().to_string(), "-q"])
        .args(to.secret.iter().flat_map(|it| ["-a", it.as_str()]))
        .args(options.split(' '))
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output()
        .await
        .map_err(|error| explain(&error.to_string()))?;
    if output.status.success() {
        Ok(())
    } else {
        Err(explain(&String::from_utf8_lossy(&output.stderr)))
    }
}

/// Checks that a write reaches all replicas.
async fn check_ready(primary: &Endpoint, replicas: u64) -> io::Result<()> {
    let mut connection = primary.connect(0).await?;
    connection.call(&["SET", "ready", ""]).await?;
    let reached = connection.call(&["WAIT", &replicas.to_string(), "100"]).await?;
    if reached == Some(replicas) { Ok(()) } else { Err(io::Error::other("a replica is missing")) }
}
