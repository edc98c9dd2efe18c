//! Every setting with its type, unit and default.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;
use toml::Table;

use crate::Network;

/// The configuration of a node. `Default` is what runs without any configuration.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// Where clients connect: only this machine by default.
    pub listen: SocketAddr,
    /// The log filter, as `tracing` writes filters: `info`, `node=debug,warn`.
    pub log: String,
    /// How a line of the log is written.
    pub log_format: LogFormat,
    /// The cluster, by its name: 1 to 63 letters, digits, dots, hyphens and underscores.
    pub cluster: String,
    /// The node, by its name, as [`Config::cluster`]. Empty: the name of the machine.
    pub name: String,
    /// Where the node stands: copies of a shard go to different zones. Empty if there are none.
    pub zone: String,
    /// The node's share of the shards, beside those of the others.
    pub weight: u32,
    /// The nodes to meet, as `host:port`, the same in the same order on all. The first one founds the
    /// cluster. Empty: this node alone is one.
    pub peers: Vec<String>,
    /// Where other nodes connect: UDP.
    pub bind: SocketAddr,
    /// Where other nodes find this one, as `host:port`. Empty: at the peer that turns out to be it.
    pub advertise: String,
    /// The folder with all that the node stores.
    pub data: PathBuf,
    /// A file with the secret that all nodes of the cluster share: 16 bytes at least, by chance.
    pub secret_file: PathBuf,
    /// A file with a secret that is accepted too, while one replaces the other. Empty: there is none.
    pub second_secret_file: PathBuf,
    /// Files with secrets that open stored credentials. The first one seals them, in place of the cluster secret.
    pub sealing_secret_files: Vec<PathBuf>,
    /// How many shards hold the entities. What the first peer says when the cluster is founded counts,
    /// for good.
    pub shards: u32,
    /// How many copies of each shard there are to be, as far as there are nodes: 1, 3 or 5. As
    /// [`Config::shards`].
    pub copies: u8,
    /// The cluster file, if the setting `ledger` names `FoundationDB`.
    pub foundationdb: Option<PathBuf>,
    /// The prefix of all keys of the cluster there.
    pub ledger_prefix: String,
    /// Threads that replicate and run shards. 0: as many as the machine has processors.
    pub threads: usize,
    /// Memory budget of the node, in MiB. `None`: the limit of the cgroup or the machine, once it is detected.
    pub memory_mib: Option<u64>,
    /// Memory for rows, in MiB. `None`: see [`Config::memory_shares`].
    pub rows_memory_mib: Option<u64>,
    /// Below so many MiB free on the disk only what makes room is taken.
    pub disk_free_min_mib: u64,
    /// Longest body of a request, in bytes.
    pub body_bytes_max: usize,
    /// Longest time from the last header of a request to its answer.
    pub request_timeout: Duration,
    /// Longest time that the headers of a request may take to arrive.
    pub header_timeout: Duration,
    /// Longest time without a request before a connection is closed. A balancer in front has to close its idle
    /// connections earlier, or else it may send a request into one that has just ended.
    pub idle_timeout: Duration,
    /// A file with the certificate for clients and those above it, as PEM. Empty: no TLS. Read again when it
    /// is replaced, as the key is.
    pub tls_cert_file: PathBuf,
    /// The file with its key, as PEM.
    pub tls_key_file: PathBuf,
    /// Other sites whose pages may call the API and open a `WebSocket`, as their browsers name them:
    /// `https://example.com`. Pages of this site always may; `*` lets every page.
    pub origins: Vec<String>,
    /// Proxies whose headers say which client a request is from. What others say in them is ignored.
    pub trusted_proxies: Vec<Network>,
    /// Most connections of clients at once, those of `WebSocket` among them, as far as the machine lets
    /// the process open files. More wait in the queue of the listening socket. `None`: see [`Config::memory_shares`].
    pub connections_max: Option<usize>,
    /// Memory that hashing one password takes, in KiB. Default: OWASP's first choice for argon2id.
    pub argon2_memory_kib: u32,
    /// How often hashing a password passes over that memory.
    pub argon2_iterations: u32,
    /// Memory of the edge cache, in MiB. 0: nothing is cached. `None`: see [`Config::memory_shares`].
    pub cache_memory_mib: Option<u64>,
    /// Disk space of the edge cache, in MiB. 0: responses too large for memory are not cached.
    pub cache_disk_mib: u64,
    /// Numbers of the services by name, such as `posts.pull_above_followers`. The server checks names and
    /// ranges against what the services declare.
    pub settings: BTreeMap<String, u64>,
    /// Sections by name, such as `[blobs]`. The part that declares a [`Section`](crate::Section) reads it.
    pub tables: BTreeMap<String, Table>,
    /// Sections that are lists of tables, such as `[[limits]]`.
    pub lists: BTreeMap<String, Vec<Table>>,
}

/// How a line of the log is written.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LogFormat {
    /// For people.
    Text,
    /// As a JSON object.
    Json,
}

impl FromStr for LogFormat {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        match text {
            "text" => Ok(Self::Text),
            "json" => Ok(Self::Json),
            _ => Err(()),
        }
    }
}

impl Default for Config {
    fn default() -> Self {
        Self {
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 8080)),
            log: "info,openraft=error,fjall=warn,lsm_tree=warn".to_owned(),
            log_format: LogFormat::Text,
            cluster: "roost".to_owned(),
            name: String::new(),
            zone: String::new(),
            weight: 100,
            peers: Vec::new(),
            bind: SocketAddr::from((Ipv4Addr::UNSPECIFIED, 7400)),
            advertise: String::new(),
            data: PathBuf::from("roost-data"),
            secret_file: PathBuf::new(),
            second_secret_file: PathBuf::new(),
            sealing_secret_files: Vec::new(),
            shards: 8,
            copies: 3,
            foundationdb: None,
            ledger_prefix: "roost".to_owned(),
            threads: 0,
            memory_mib: None,
            rows_memory_mib: None,
            disk_free_min_mib: 2_048,
            body_bytes_max: 64 * 1024,
            request_timeout: Duration::from_secs(10),
            header_timeout: Duration::from_secs(10),
            idle_timeout: Duration::from_secs(75),
            tls_cert_file: PathBuf::new(),
            tls_key_file: PathBuf::new(),
            origins: Vec::new(),
            trusted_proxies: Vec::new(),
            connections_max: None,
            argon2_memory_kib: 19_456,
            argon2_iterations: 2,
            cache_memory_mib: None,
            cache_disk_mib: 1_024,
            settings: BTreeMap::new(),
            tables: BTreeMap::new(),
            lists: BTreeMap::new(),
        }
    }
}
