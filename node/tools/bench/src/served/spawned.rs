//! A cluster that is started for a bench, and thrown away afterwards.

use std::collections::BTreeMap;
use std::net::UdpSocket;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{fs, io};

use boot::world::{self, Used};
use rustix::process::{Pid, Signal, kill_process};
use serde::Deserialize;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::ChildStdout;
use tokio::time::timeout;

use crate::scratch::Scratch;

/// How long a cluster may take to serve, and a node to come back.
const START_MAX: Duration = Duration::from_mins(1);

/// `roost dev` with several nodes, in a folder of its own.
pub(super) struct Spawned {
    program: PathBuf,
    dev: Child,
    folder: Scratch,
    said: Lines<BufReader<ChildStdout>>,
    /// By name.
    nodes: BTreeMap<String, Process>,
}

/// A node.
#[derive(Clone, Debug)]
struct Process {
    pid: i32,
    url: String,
}

/// The file `places.json` of `roost dev`.
#[derive(Deserialize)]
struct Places {
    nodes: Vec<String>,
}

impl Spawned {
    /// Starts `nodes` nodes with more environment variables, and waits until they serve.
    pub(super) async fn start(
        program: PathBuf,
        nodes: u16,
        shards: u32,
        variables: &[(&str, &str)],
    ) -> io::Result<Self> {
        let folder = Scratch::new()?;
        let mut dev = Command::new(&program)
            .args(["dev", "--listen", "127.0.0.1:0", "--data"])
            .arg(folder.path())
            .args(["--nodes", &nodes.to_string(), "--shards", &shards.to_string()])
            // People are made to publish, not to be hard to impersonate.
            .envs([("ROOST_ARGON2_MEMORY_KIB", "8"), ("ROOST_ARGON2_ITERATIONS", "1")])
            .envs(variables.iter().copied())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| io::Error::other(format!("{}: {error}", program.display())))?;
        let said = ChildStdout::from_std(dev.stdout.take().expect("it is piped"))?;
        let said = BufReader::new(said).lines();
        let mut spawned = Self { program, dev, folder, said, nodes: BTreeMap::new() };
        while spawned.nodes.len() < usize::from(nodes) {
            spawned.hear().await?;
        }
        Ok(spawned)
    }

    /// Starts one more node with an empty folder, and waits until it serves. Returns its process, which ends when it is
    /// dropped or waited for, and where it serves clients.
    pub(super) async fn join(&self, name: &str) -> io::Result<(tokio::process::Child, String)> {
        let folder = self.folder.path();
        let Places { nodes } = serde_json::from_slice(&fs::read(folder.join("places.json"))?)?;
        let place = UdpSocket::bind("127.0.0.1:0")?.local_addr()?.to_string();
        let log = folder.join(format!("{name}.log"));
        let mut node = tokio::process::Command::new(&self.program)
            .args(["node", "--leashed", "--cluster", "dev", "--listen", "127.0.0.1:0"])
            .args(["--name", name, "--peers", &nodes.join(",")])
            .args(["--bind", &place, "--advertise", &place, "--secret-file"])
            .args([self.secret(), "--data".into(), folder.join(name)])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(fs::File::create(&log)?)
            .kill_on_drop(true)
            .spawn()?;
        let mut said = BufReader::new(node.stdout.as_mut().expect("it is piped")).lines();
        let line = timeout(START_MAX, said.next_line()).await.unwrap_or(Ok(None))?;
        match line.iter().flat_map(|it| it.split(' ')).find(|it| it.starts_with("http://")) {
            Some(url) => Ok((node, url.to_owned())),
            None => {
                Err(io::Error::other(format!("{name} does not join: {}", fs::read_to_string(log)?)))
            }
        }
    }

    /// The names of its nodes, in the order of [`Spawned::urls`].
    pub(super) fn names(&self) -> Vec<String> {
        self.nodes.keys().cloned().collect()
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
        self.nodes.values().map(|it| it.url.clone()).collect()
    }

    /// Resource usage of all its nodes, without those that were killed.
    pub(super) fn used(&self) -> Used {
        let all = self.nodes.values().filter_map(|it| Used::by(it.pid));
        let none = Used { cpu: Duration::ZERO, wall: Used::now().wall };
        all.fold(none, |sum, one| Used { cpu: sum.cpu + one.cpu, wall: sum.wall })
    }

    /// CPU time of the nodes' child processes, such as `media-worker`.
    pub(super) fn used_by_children(&self) -> Duration {
        self.nodes.values().filter_map(|it| Used::by_children(it.pid)).map(|it| it.cpu).sum()
    }

    /// Memory of all of its nodes that is in use now, in bytes.
    pub(super) fn resident_bytes(&self) -> u64 {
        self.nodes.values().filter_map(|it| world::resident_bytes_of(it.pid)).sum()
    }

    /// Resident memory of all of its nodes in two parts, in KiB: anonymous memory, and mapped files, which the kernel may drop at any time.
    pub(super) fn resident_kib(&self) -> io::Result<[u64; 2]> {
        let mut sums = [0; 2];
        for node in self.nodes.values() {
            let status = fs::read_to_string(format!("/proc/{}/status", node.pid))?;
            for (sum, name) in sums.iter_mut().zip(["RssAnon:", "RssFile:"]) {
                let line = status.lines().find_map(|it| it.strip_prefix(name));
                let kib = line.and_then(|it| it.trim_end_matches("kB").trim().parse::<u64>().ok());
                *sum += kib.ok_or_else(|| io::Error::other(format!("a node reports no {name}")))?;
            }
        }
        Ok(sums)
    }

    /// Sends a node a signal that ends it. It is started again after some seconds.
    pub(super) fn end(&mut self, name: &str, signal: Signal) -> io::Result<()> {
        let missing = || io::Error::other(format!("there is no node {name}"));
        let process = self.nodes.remove(name).ok_or_else(missing)?;
        let pid = Pid::from_raw(process.pid).ok_or_else(missing)?;
        Ok(kill_process(pid, signal)?)
    }

    /// Waits until a node that has ended is back.
    pub(super) async fn wait_for(&mut self, name: &str) -> io::Result<String> {
        loop {
            if let Some(process) = self.nodes.get(name) {
                return Ok(process.url.clone());
            }
            self.hear().await?;
        }
    }

    /// Takes in the next line that it says.
    async fn hear(&mut self) -> io::Result<()> {
        let Ok(said) = timeout(START_MAX, self.said.next_line()).await else {
            return Err(io::Error::other("the cluster does not start in time"));
        };
        let line = said?.ok_or_else(|| io::Error::other("the cluster has ended"))?;
        let words: Vec<_> = line.split([' ', ',', ':']).filter(|it| !it.is_empty()).collect();
        let pid = words.iter().position(|it| *it == "process").and_then(|at| words.get(at + 1));
        let url = line.split([' ', ',']).find(|it| it.starts_with("http://"));
        if let (Some(url), Some(Ok(pid))) = (url, pid.map(|it| it.parse())) {
            let process = Process { pid, url: url.to_owned() };
            self.nodes.insert(words[0].to_owned(), process);
        }
        Ok(())
    }
}

impl Drop for Spawned {
    fn drop(&mut self) {
        if let Some(pid) = Pid::from_raw(self.dev.id().cast_signed()) {
            // It may have ended already.
            kill_process(pid, Signal::TERM).ok();
        }
        self.dev.wait().map(drop).ok();
    }
}
