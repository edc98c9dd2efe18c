//! A private network with a namespace for each node, and a router between them that can drop their packets. None of its
//! traffic reaches the machine's own network.

use std::ffi::OsString;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Output};

use testkit::local_cluster::command;

use crate::error::ChaosError;

/// The folder of named network namespaces, where a private file system is mounted.
const NAMES: &str = "/var/run/netns";

/// Creates a namespace and a link for each node, and executes a program (the arguments) in the router's namespace.
/// Exits if a step fails.
const NETWORK: &str = r#"set -e
    mount -t tmpfs tmpfs /var/run
    echo 1 > /proc/sys/net/ipv4/ip_forward
    ip link set lo up
    for node in 1 2 3 4; do
        ip netns add n$node
        ip link add wire$node type veth peer name wire netns n$node
        ip address add 10.77.$node.1/24 dev wire$node
        ip link set wire$node up
        ip -n n$node link set lo up
        ip -n n$node address add 10.77.$node.2/24 dev wire
        ip -n n$node link set wire up
        ip -n n$node route add default via 10.77.$node.1
    done
    ip rule add from 10.77.1.2 to 10.77.2.2 blackhole
    ip rule del from 10.77.1.2 to 10.77.2.2 blackhole
    nsenter --net=/var/run/netns/n1 true
    exec "$0" "$@""#;

fn network(mut unshare: Command, program: &Path, arguments: &[OsString]) -> Command {
    unshare.args(["-Urnm", "sh", "-c", NETWORK]).arg(program).args(arguments);
    unshare
}

/// Checks that this machine supports such a network.
pub fn possible() -> Result<(), String> {
    let output = network(command("unshare"), Path::new("true"), &[]).output();
    let output = output.map_err(|error| format!("there is no unshare: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    Err(format!("there can be no networks: {}", errors.lines().last().unwrap_or_default()))
}

/// Executes a program in the router's namespace, if that is [`possible`]. Returns only on failure.
pub fn enter(program: &Path, arguments: &[OsString]) -> ChaosError {
    ChaosError::Io(
        "unshare".to_owned(),
        network(Command::new("unshare"), program, arguments).exec(),
    )
}

/// Runs a program in the router's namespace, and returns its output.
pub fn run(program: &Path, arguments: &[OsString]) -> Result<Output, ChaosError> {
    network(command("unshare"), program, arguments).output().map_err(ChaosError::io("unshare"))
}

/// Whether this process is in the router's namespace.
pub fn is_here() -> bool {
    fs::exists(Path::new(NAMES).join("n1")).unwrap_or(false)
}

/// Command prefix that executes a program in the network namespace of a node.
pub fn within(node: usize) -> Vec<String> {
    vec!["nsenter".to_owned(), format!("--net={NAMES}/n{node}")]
}

/// The address of a node.
pub fn place(node: usize, port: u16) -> SocketAddr {
    let node = u8::try_from(node).expect("a few nodes");
    SocketAddr::from((Ipv4Addr::new(10, 77, node, 2), port))
}

/// Routes on which the router silently drops packets, until this is dropped.
#[derive(Debug)]
pub struct BlackholeRoutes(Vec<(usize, usize)>);

impl BlackholeRoutes {
    /// Drops all traffic in the given directions between nodes.
    pub fn new(ways: &[(usize, usize)]) -> Result<Self, ChaosError> {
        let mut lost = Self(Vec::new());
        for (from, to) in ways {
            if !rule("add", *from, *to) {
                let way = format!("{from} to {to}");
                return Err(ChaosError::broken(format!("{way} cannot be lost")));
            }
            lost.0.push((*from, *to));
        }
        Ok(lost)
    }
}

impl Drop for BlackholeRoutes {
    fn drop(&mut self) {
        for (from, to) in &self.0 {
            // A rule that stays shows later, in the wait for the nodes to reconnect.
            rule("del", *from, *to);
        }
    }
}

/// A client address on the link of a node, which can vanish without closing its connections.
#[derive(Debug)]
pub struct NamespaceClient {
    node: usize,
    is_gone: bool,
}

impl NamespaceClient {
    /// Adds the address to the node's link.
    pub fn new(node: usize) -> Result<Self, ChaosError> {
        let guest = Self { node, is_gone: false };
        if guest.is_done("address", "add") {
            return Ok(guest);
        }
        Err(ChaosError::broken(format!("there is no place on the wire of node {node}")))
    }

    pub fn address(&self) -> Ipv4Addr {
        let node = u8::try_from(self.node).expect("a few nodes");
        Ipv4Addr::new(10, 77, node, 3)
    }

    /// Drops all packets to the client from now on.
    pub fn vanish(&mut self) -> Result<(), ChaosError> {
        self.is_gone = self.is_done("rule", "add") && self.is_done("address", "del");
        if self.is_gone {
            return Ok(());
        }
        Err(ChaosError::broken(format!("{} stays", self.address())))
    }

    fn is_done(&self, what: &str, act: &str) -> bool {
        let (address, wire) = (self.address().to_string(), format!("wire{}", self.node));
        let place = format!("{address}/24");
        let mut command = Command::new("ip");
        command.args([what, act]);
        match what {
            "address" => command.args([&*place, "dev", &*wire]),
            _ => command.args(["to", &*address, "blackhole"]),
        };
        command.status().is_ok_and(|it| it.success())
    }
}

impl Drop for NamespaceClient {
    fn drop(&mut self) {
        // If this fails, the next user of the address finds it taken, and reports that.
        self.is_done(if self.is_gone { "rule" } else { "address" }, "del");
    }
}

/// Adds or deletes the rule that drops the packets of one direction. Returns whether it succeeded.
fn rule(act: &str, from: usize, to: usize) -> bool {
    let [from, to] = [from, to].map(|it| place(it, 0).ip().to_string());
    let mut command = Command::new("ip");
    let done = command.args(["rule", act, "from", &from, "to", &to, "blackhole"]).status();
    done.is_ok_and(|it| it.success())
}
