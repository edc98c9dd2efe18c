//! Node processes on this machine: their command line, reserved ports and lifetime.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;
use std::{io, thread};

use rustix::process::{Pid, Signal, kill_process};

/// A part of util-linux. Requesting a parent-death signal without it needs unsafe code.
const SETPRIV: &str = "/usr/bin/setpriv";

/// Poll interval for the exit of a process.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Returns a command whose process is killed when the thread that spawns it ends, even by SIGKILL. On a machine
/// without `setpriv` it is a plain command.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    if !Path::new(SETPRIV).exists() {
        return Command::new(program);
    }
    let mut command = Command::new(SETPRIV);
    command.args(["--pdeathsig", "KILL", "--"]).arg(program);
    command
}

/// A child process that is killed when it is dropped.
#[derive(Debug)]
pub struct OwnedProcess(pub Child);

impl OwnedProcess {
    /// Starts a command that appends its output to a log. Its input stays open, as `roost node --leashed` needs it.
    pub fn start(command: &mut Command, log: &Path) -> io::Result<Self> {
        let log = File::options().create(true).append(true).open(log)?;
        command.stdin(Stdio::piped()).stdout(log.try_clone()?).stderr(log).spawn().map(Self)
    }

    pub fn pid(&self) -> Pid {
        Pid::from_child(&self.0)
    }

    /// Sends a signal. The process must not have been waited for.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process(self.pid(), signal)?)
    }

    /// Waits for the exit, and leaves the input open.
    pub fn wait(&mut self, timeout: Duration) -> io::Result<ExitStatus> {
        for _ in 0..timeout.as_millis() / POLL_INTERVAL.as_millis() {
            if let Some(status) = self.0.try_wait()? {
                return Ok(status);
            }
            thread::sleep(POLL_INTERVAL);
        }
        Err(io::Error::other(format!("the process has not ended after {timeout:?}")))
    }
}

impl Drop for OwnedProcess {
    fn drop(&mut self) {
        // It may have ended already.
        self.0.kill().and_then(|()| self.0.wait()).ok();
    }
}

/// Reads a field of `/proc/PID/status`, such as `VmRSS`.
pub fn memory_bytes(pid: Pid, field: &str) -> io::Result<u64> {
    let status = fs::read_to_string(format!("/proc/{}/status", pid.as_raw_nonzero()))?;
    let line = status.lines().find_map(|it| it.strip_prefix(field)?.strip_prefix(':'));
    let kib = line.and_then(|it| it.trim_end_matches("kB").trim().parse::<u64>().ok());
    kib.map(|it| it << 10).ok_or_else(|| io::Error::other(format!("a process reports no {field}")))
}

/// Settings with which several nodes fit on any machine.
pub const SMALL: [(&str, &str); 4] = [
    ("ROOST_ARGON2_MEMORY_KIB", "8"),
    ("ROOST_ROWS_MEMORY_MIB", "16"),
    ("ROOST_DISK_FREE_MIN_MIB", "64"),
    ("ROOST_THREADS", "1"),
];

/// The flags that every node needs.
#[derive(Debug)]
pub struct NodeFlags<'a> {
    pub name: &'a str,
    /// The data folder. The file `secret` is beside it.
    pub data: &'a Path,
    /// The founders of the cluster.
    pub peers: &'a [SocketAddr],
    /// The address for other nodes.
    pub bind: SocketAddr,
    /// The address for clients.
    pub listen: SocketAddr,
}

impl NodeFlags<'_> {
    /// Makes a command of `roost` run this node, until its input is closed.
    pub fn configure(&self, roost: &mut Command) {
        let peers: Vec<_> = self.peers.iter().map(ToString::to_string).collect();
        roost.args(["node", "--leashed", "--name", self.name, "--peers", &peers.join(",")]);
        roost.args(["--bind", &self.bind.to_string(), "--listen", &self.listen.to_string()]);
        roost.arg("--secret-file").arg(self.data.with_file_name("secret"));
        roost.arg("--data").arg(self.data);
    }
}

/// Below the ephemeral ports, which the system may give to any socket.
const RANGE: Range<u16> = 12_000..16_000;

/// Reserved ports. Each is even, and a socket on the next one locks it against all processes until this is dropped.
#[derive(Debug, Default)]
pub struct ReservedPorts(Vec<UdpSocket>);

impl ReservedPorts {
    /// Reserves one more port, for TCP and UDP.
    pub fn reserve(&mut self) -> io::Result<SocketAddr> {
        for port in RANGE.step_by(2) {
            let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
            if let Ok(lock) = UdpSocket::bind((address.ip(), port + 1))
                && UdpSocket::bind(address).is_ok()
                && TcpListener::bind(address).is_ok()
            {
                self.0.push(lock);
                return Ok(address);
            }
        }
        Err(io::Error::other(format!("no loopback port in {RANGE:?} is free")))
    }
}
