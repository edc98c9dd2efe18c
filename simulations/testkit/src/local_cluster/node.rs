//! The command line of a single node.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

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
    /// The name of the node.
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
