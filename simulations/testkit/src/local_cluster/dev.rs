//! A cluster under `roost dev`, which restarts the nodes that end.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process, kill_process_group};

use crate::local_cluster::{NodeFlags, OwnedProcess, ReservedPorts, command};

/// The file with the standard output of `roost dev`.
const OUTPUT: &str = "dev.out";

/// `roost dev` and its nodes, in a process group of their own. They are stopped when this is dropped.
#[derive(Debug)]
pub struct DevClusterProcess {
    /// The process of `roost dev`.
    pub supervisor: OwnedProcess,
    /// The nodes by name, as of the last [poll](Self::poll). Remove one that ends, to wait for its restart.
    pub nodes: BTreeMap<String, DevNode>,
    /// The addresses at which the nodes reach each other.
    pub peers: Vec<SocketAddr>,
    /// The lines that `roost dev` had printed at the last poll.
    pub output: String,
    /// The folder with the data and the logs of all nodes.
    pub folder: PathBuf,
    program: PathBuf,
    command: Command,
    ports: ReservedPorts,
}

/// A node of a [`DevClusterProcess`].
#[derive(Debug)]
pub struct DevNode {
    pub pid: Pid,
    /// The URL for clients. It changes with each restart.
    pub url: String,
}

impl DevClusterProcess {
    /// Starts nodes in an empty folder, without waiting for them. `configure` adds flags and variables.
    pub fn start(
        program: &Path,
        folder: &Path,
        count: usize,
        configure: impl FnOnce(&mut Command),
    ) -> io::Result<Self> {
        let mut ports = ReservedPorts::default();
        let peers = (0..count).map(|_| ports.reserve()).collect::<io::Result<Vec<_>>>()?;
        let quoted: Vec<_> = peers.iter().map(|it| format!("\"{it}\"")).collect();
        fs::write(folder.join("places.json"), format!("{{\"nodes\": [{}]}}", quoted.join(",")))?;
        let mut command = command(program);
        command.args(["dev", "--listen", "127.0.0.1:0", "--nodes", &count.to_string()]);
        // If the supervisor is killed, the kernel sends SIGHUP to paused nodes, since their group is orphaned.
        configure(command.arg("--data").arg(folder).stdin(Stdio::null()).process_group(0));
        let supervisor = spawn(&mut command, folder)?;
        let (program, folder) = (program.to_owned(), folder.to_owned());
        let (nodes, output) = Default::default();
        Ok(Self { supervisor, nodes, peers, output, folder, program, command, ports })
    }

    /// Starts a cluster again that has ended, without waiting for it.
    pub fn start_again(&mut self) -> io::Result<()> {
        (self.nodes, self.output) = Default::default();
        self.supervisor = spawn(&mut self.command, &self.folder)?;
        Ok(())
    }

    /// Reads new output without blocking, and returns whether all nodes serve. Fails if `roost dev` has ended.
    pub fn poll(&mut self) -> io::Result<bool> {
        if let Some(status) = self.supervisor.0.try_wait()? {
            return Err(io::Error::other(format!("the cluster has ended ({status})")));
        }
        let output = fs::read_to_string(self.folder.join(OUTPUT))?;
        let lines = output[self.output.len()..].split_inclusive('\n');
        for line in lines.filter(|it| it.ends_with('\n')) {
            self.nodes.extend(member(line));
            self.output += line;
        }
        Ok(self.nodes.len() == self.peers.len() && self.output.contains("Ctrl-C"))
    }

    /// Sends a signal to a node.
    pub fn signal(&self, name: &str, signal: Signal) -> io::Result<()> {
        let missing = || io::Error::other(format!("there is no node {name}"));
        Ok(kill_process(self.nodes.get(name).ok_or_else(missing)?.pid, signal)?)
    }

    /// Starts one more node with the same variables, outside of `roost dev`. Returns it with its URL.
    pub fn join(
        &mut self,
        name: &str,
        data: &str,
        log: &Path,
    ) -> io::Result<(OwnedProcess, String)> {
        let (bind, listen) = (self.ports.reserve()?, self.ports.reserve()?);
        let (data, mut roost) = (&self.folder.join(data), command(&self.program));
        NodeFlags { name, data, peers: &self.peers, bind, listen }.configure(&mut roost);
        roost.args(["--cluster", "dev", "--advertise", &bind.to_string()]);
        roost.envs(self.command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        Ok((OwnedProcess::start(&mut roost, log)?, format!("http://{listen}")))
    }

    /// Shuts all nodes down, paused ones too, and waits for that.
    pub fn stop(&mut self) -> io::Result<()> {
        if self.supervisor.0.try_wait()?.is_none() {
            self.supervisor.signal(Signal::TERM)?;
            kill_process_group(self.supervisor.pid(), Signal::CONT)?;
        }
        self.supervisor.0.wait().map(drop)
    }
}

impl Drop for DevClusterProcess {
    fn drop(&mut self) {
        // After a failure the supervisor is killed, which also ends its nodes.
        self.stop().ok();
    }
}

fn spawn(command: &mut Command, folder: &Path) -> io::Result<OwnedProcess> {
    command.stdout(File::create(folder.join(OUTPUT))?).spawn().map(OwnedProcess)
}

/// Parses `n1: URL, process PID, …` and `n1 is back as process PID: URL`.
fn member(line: &str) -> Option<(String, DevNode)> {
    let mut words = line.split_whitespace().map(|it| it.trim_end_matches([',', ':']));
    let name = words.next()?.to_owned();
    let url = words.clone().find(|it| it.starts_with("http://"))?.to_owned();
    let pid = Pid::from_raw(words.skip_while(|it| *it != "process").nth(1)?.parse().ok()?)?;
    Some((name, DevNode { pid, url }))
}
