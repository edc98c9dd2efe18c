//! A cluster of real processes: starts, signals and logs.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use testkit::local_cluster::{
    NodeFlags, OwnedProcess, Pid, ReservedPorts, SMALL, Signal, command, memory_bytes,
};

use crate::error::ChaosError;
use crate::{machine, wires};

/// Number of nodes. They are numbered from 1.
pub const NODES: usize = 3;

/// Number of shards.
pub const SHARDS: u32 = 4;

/// Timeout for a TCP connection to a node.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for a killed process to exit.
const KILL_MAX: Duration = Duration::from_secs(10);

/// The network that the nodes run in.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum NetworkMode {
    /// On the loopback of this machine.
    Loopback,
    /// On the loopback, with the traffic between nodes passing through [`Relays`](crate::relay::Relays).
    Relays,
    /// Each in a network namespace of its own: see [`wires`].
    Wires,
}

/// The addresses of the nodes, indexed by number less one.
#[derive(Debug)]
pub struct NodeAddresses {
    /// The addresses that peers send to.
    pub peers: Vec<SocketAddr>,
    /// The addresses that it binds for peers.
    pub bind: Vec<SocketAddr>,
    /// The addresses for clients.
    pub listen: Vec<SocketAddr>,
    network_mode: NetworkMode,
    _ports: ReservedPorts,
}

impl NodeAddresses {
    /// Picks addresses for [`NODES`] nodes.
    pub fn find(network_mode: NetworkMode) -> Result<Self, ChaosError> {
        let mut ports = ReservedPorts::default();
        let mut find = |port| {
            let places = (1..=NODES).map(|node| match network_mode {
                NetworkMode::Wires => Ok(wires::place(node, port)),
                NetworkMode::Loopback | NetworkMode::Relays => ports.reserve(),
            });
            places.collect::<Result<Vec<_>, _>>().map_err(ChaosError::io("a port"))
        };
        let (bind, listen) = (find(7_400)?, find(8_080)?);
        let peers = if network_mode == NetworkMode::Relays { find(7_400)? } else { bind.clone() };
        Ok(Self { peers, bind, listen, network_mode, _ports: ports })
    }
}

/// Overrides for one start of a node.
#[derive(Clone, Debug, Default)]
pub struct StartOverrides {
    /// A command prefix that ends by executing the node.
    pub before: Vec<String>,
    /// Additional environment variables.
    pub settings: Vec<(String, String)>,
}

impl StartOverrides {
    /// Runs the node under libfaketime, which reads its setting from `file` once a second. Fails if libfaketime is
    /// missing.
    pub fn with_clock(file: &Path) -> Result<Self, String> {
        let settings = [
            ("LD_PRELOAD", machine::faketime()?.display().to_string()),
            ("FAKETIME_TIMESTAMP_FILE", file.display().to_string()),
            ("FAKETIME_CACHE_DURATION", "1".to_owned()),
            // The monotonic clock is never set.
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
        ];
        let settings = settings.map(|(name, value)| (name.to_owned(), value)).to_vec();
        Ok(Self { settings, ..Self::default() })
    }
}

/// A cluster of processes, which end when it is dropped or this process ends.
#[derive(Debug)]
pub struct ProcessCluster {
    roost: PathBuf,
    folder: PathBuf,
    running: BTreeMap<usize, OwnedProcess>,
    places: NodeAddresses,
    urls: Vec<String>,
}

impl ProcessCluster {
    /// Creates the folder of a cluster, without starting its nodes.
    pub fn new(roost: &Path, folder: &Path, places: NodeAddresses) -> Result<Self, ChaosError> {
        let named = || ChaosError::io(folder.display().to_string());
        fs::create_dir_all(folder).map_err(named())?;
        fs::write(folder.join("secret"), "known to all of them").map_err(named())?;
        let urls = places.listen.iter().map(|it| format!("http://{it}")).collect();
        let (roost, folder) = (roost.to_owned(), folder.to_owned());
        Ok(Self { roost, folder, running: BTreeMap::new(), places, urls })
    }

    /// The client URLs of the nodes, in order.
    pub fn urls(&self) -> &[String] {
        &self.urls
    }

    /// The client URL of a node.
    pub fn url(&self, node: usize) -> &str {
        &self.urls[node - 1]
    }

    /// Socket address at which a node serves clients.
    pub fn address(&self, node: usize) -> SocketAddr {
        self.places.listen[node - 1]
    }

    /// The address that other nodes send to.
    pub fn peer(&self, node: usize) -> SocketAddr {
        self.places.peers[node - 1]
    }

    /// The data folder of a node.
    pub fn data(&self, node: usize) -> PathBuf {
        self.folder.join(name(node))
    }

    /// The parent of all data folders.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// A node's log, across all its restarts.
    pub fn log(&self, node: usize) -> String {
        let bytes = fs::read(self.data(node).with_extension("log")).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// The token of operators.
    pub fn operator(&self) -> Result<String, ChaosError> {
        let mut command = Command::new(&self.roost);
        command.arg("token").arg("--secret-file").arg(self.folder.join("secret"));
        let output = command.output().map_err(ChaosError::io(self.roost.display().to_string()))?;
        let token = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        let errors = String::from_utf8_lossy(&output.stderr);
        if token.is_empty() { Err(ChaosError::broken(errors)) } else { Ok(token) }
    }

    pub fn start(&mut self, node: usize) -> Result<(), ChaosError> {
        self.start_specially(node, &StartOverrides::default())
    }

    /// Like [`ProcessCluster::start`], with special options for this one start.
    pub fn start_specially(
        &mut self,
        node: usize,
        specially: &StartOverrides,
    ) -> Result<(), ChaosError> {
        if self.running.contains_key(&node) {
            return Err(ChaosError::broken(format!("node {node} runs already")));
        }
        let NodeAddresses { peers, bind, listen, network_mode, .. } = &self.places;
        let mut words =
            if *network_mode == NetworkMode::Wires { wires::within(node) } else { Vec::new() };
        words.extend(specially.before.iter().cloned().chain([self.roost.display().to_string()]));
        let (mut roost, data) = (command(&words[0]), &self.data(node));
        NodeFlags {
            name: &name(node),
            data,
            peers,
            bind: bind[node - 1],
            listen: listen[node - 1],
        }
        .configure(roost.args(&words[1..]));
        roost.args(["--cluster", "chaos", "--shards", &SHARDS.to_string()]).envs(SMALL);
        roost.env("ROOST_REQUEST_TIMEOUT_SECONDS", "3").envs(specially.settings.iter().cloned());
        let process = OwnedProcess::start(&mut roost, &data.with_extension("log"));
        self.running.insert(node, process.map_err(ChaosError::io(&words[0]))?);
        Ok(())
    }

    /// The process id of a node. Fails if it does not run.
    pub fn pid(&self, node: usize) -> Result<Pid, ChaosError> {
        self.running.get(&node).map(OwnedProcess::pid).ok_or_else(|| not_running(node))
    }

    pub fn signal(&self, node: usize, signal: Signal) -> Result<(), ChaosError> {
        let process = self.running.get(&node).ok_or_else(|| not_running(node))?;
        process.signal(signal).map_err(ChaosError::io("a signal"))
    }

    /// Kills a node, and waits for its exit.
    pub fn kill(&mut self, node: usize) -> Result<(), ChaosError> {
        self.signal(node, Signal::KILL)?;
        self.end_within(node, KILL_MAX).map(drop)
    }

    /// A memory figure of a node, in bytes: `VmRSS` is resident, `VmData` is private; 0 when it
    /// does not run.
    pub fn memory_bytes(&self, node: usize, what: &str) -> u64 {
        self.running.get(&node).and_then(|it| memory_bytes(it.pid(), what).ok()).unwrap_or(0)
    }

    /// The exit status of a node; none while it runs.
    pub fn ended(&mut self, node: usize) -> Result<Option<ExitStatus>, ChaosError> {
        let Some(process) = self.running.get_mut(&node) else { return Ok(None) };
        let status = process.0.try_wait().map_err(ChaosError::io("a node"))?;
        Ok(status.inspect(|_| drop(self.running.remove(&node))))
    }

    /// Waits up to `limit` for a node to exit.
    pub fn end_within(&mut self, node: usize, limit: Duration) -> Result<ExitStatus, ChaosError> {
        let mut process = self.running.remove(&node).ok_or_else(|| not_running(node))?;
        process.wait(limit).map_err(|error| ChaosError::broken(format!("node {node}: {error}")))
    }
}

fn not_running(node: usize) -> ChaosError {
    ChaosError::broken(format!("node {node} does not run"))
}

fn name(node: usize) -> String {
    format!("n{node}")
}
