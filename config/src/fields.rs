//! All settings: their names, types, units, defaults and allowed values.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use toml::Table;

use crate::IpNetwork;

/// Least memory of the storage engine, in MiB.
pub(crate) const ROWS_MIB_MIN: u64 = 16;

#[derive(Clone, Copy, Debug)]
pub struct SettingField {
    /// Its name in the file. The environment variable is [`PREFIX`] plus this name in uppercase.
    pub name: &'static str,
    set: fn(&mut Config, &str) -> Result<(), String>,
}

pub const PREFIX: &str = "ROOST_";

/// Most shards: the design target of the largest clusters.
pub const SHARDS_MAX: u32 = 256;

/// Range of the body size limit, in bytes. A command is at most 64,000 bytes as it is stored; JSON may escape each of
/// them.
const BODY_BYTES: RangeInclusive<usize> = 1024..=1024 * 1024;

/// Range of a timeout, in seconds.
const TIMEOUT_SECONDS: RangeInclusive<u64> = 1..=300;

/// Range of the idle timeout, in seconds. Load balancers keep idle connections for up to an hour.
const IDLE_SECONDS: RangeInclusive<u64> = 1..=7_200;

/// Every setting but those of the services, in the order of [`Config`].
pub const FIELDS: [SettingField; 35] = [
    field("listen", |config, text| set(&mut config.listen, text, LISTEN)),
    field("log", |config, text| set(&mut config.log, text, "text")),
    field("log_format", |config, text| set(&mut config.log_format, text, "text or json")),
    field("cluster", |config, text| name(&mut config.cluster, text)),
    field("name", |config, text| name_or_none(&mut config.name, text)),
    field("zone", |config, text| zone(&mut config.zone, text)),
    field("weight", |config, text| number(&mut config.weight, text, 0..=WEIGHT_MAX)),
    field("peers", |config, text| places(&mut config.peers, text)),
    field("bind", |config, text| set(&mut config.bind, text, BIND)),
    field("advertise", |config, text| place_or_none(&mut config.advertise, text)),
    field("data", |config, text| set(&mut config.data, text, "a folder")),
    field("secret_file", |config, text| set(&mut config.secret_file, text, "a file")),
    field("second_secret_file", |config, text| set(&mut config.second_secret_file, text, "a file")),
    field("sealing_secret_files", |config, text| {
        let files = text.split(',').map(str::trim).filter(|it| !it.is_empty());
        config.sealing_secret_files = files.map(PathBuf::from).collect();
        Ok(())
    }),
    field("shards", |config, text| number(&mut config.shards, text, 1..=SHARDS_MAX)),
    field("copies", |config, text| copies(&mut config.copies, text)),
    field("ledger", |config, text| ledger(&mut config.foundationdb, text)),
    field("ledger_prefix", |config, text| prefix(&mut config.ledger_prefix, text)),
    field("threads", |config, text| number(&mut config.threads, text, 0..=1_024)),
    // The minimum depends on other settings, so `check_memory` enforces it.
    field("memory_mib", |config, text| auto(&mut config.memory_mib, text, 0..=16_777_216)),
    field("rows_memory_mib", |config, text| {
        auto(&mut config.rows_memory_mib, text, ROWS_MIB_MIN..=1_048_576)
    }),
    field("disk_free_min_mib", |config, text| {
        number(&mut config.disk_free_min_mib, text, 1..=1_048_576)
    }),
    field("body_bytes_max", |config, text| number(&mut config.body_bytes_max, text, BODY_BYTES)),
    field("request_timeout_seconds", |config, text| {
        seconds(&mut config.request_timeout, text, TIMEOUT_SECONDS)
    }),
    field("header_timeout_seconds", |config, text| {
        seconds(&mut config.header_timeout, text, TIMEOUT_SECONDS)
    }),
    field("idle_timeout_seconds", |config, text| {
        seconds(&mut config.idle_timeout, text, IDLE_SECONDS)
    }),
    field("tls_cert_file", |config, text| set(&mut config.tls_cert_file, text, "a file")),
    field("tls_key_file", |config, text| set(&mut config.tls_key_file, text, "a file")),
    field("origins", |config, text| origins(&mut config.origins, text)),
    field("trusted_proxies", |config, text| networks(&mut config.trusted_proxies, text)),
    field("connections_max", |config, text| auto(&mut config.connections_max, text, 1..=1_000_000)),
    field("argon2_memory_kib", |config, text| {
        number(&mut config.argon2_memory_kib, text, 8..=1_048_576)
    }),
    field("argon2_iterations", |config, text| number(&mut config.argon2_iterations, text, 1..=100)),
    field("cache_memory_mib", |config, text| {
        auto(&mut config.cache_memory_mib, text, 0..=1_048_576)
    }),
    field("cache_disk_mib", |config, text| number(&mut config.cache_disk_mib, text, 0..=1_048_576)),
];

const LISTEN: &str = "an address such as 127.0.0.1:8080";

const BIND: &str = "an address such as 0.0.0.0:7400";

/// Largest placement weight of a node.
const WEIGHT_MAX: u32 = 1_000;

/// Longest name, in bytes.
const NAME_BYTES_MAX: usize = 63;

/// Longest prefix in `FoundationDB`, in bytes. With it the largest record of the smallest rows still fits into a transaction.
const LEDGER_PREFIX_BYTES_MAX: usize = 32;

const ORIGINS_MAX: usize = 64;

const NETWORKS_MAX: usize = 64;

const PEERS_MAX: usize = 64;

impl SettingField {
    /// The environment variable that sets it.
    pub fn variable(&self) -> String {
        format!("{PREFIX}{}", self.name.to_uppercase())
    }

    /// Parses and sets its value. The error describes the allowed values.
    pub fn set(&self, config: &mut Config, text: &str) -> Result<(), String> {
        (self.set)(config, text)
    }
}

const fn field(
    name: &'static str,
    set: fn(&mut Config, &str) -> Result<(), String>,
) -> SettingField {
    SettingField { name, set }
}

fn set<T: FromStr>(to: &mut T, text: &str, expected: &str) -> Result<(), String> {
    *to = text.parse().or(Err(expected))?;
    Ok(())
}

fn name(to: &mut String, text: &str) -> Result<(), String> {
    let is_name = |it: char| it.is_ascii_alphanumeric() || ".-_".contains(it);
    if text.is_empty() || text.len() > NAME_BYTES_MAX || !text.chars().all(is_name) {
        return Err(format!(
            "1 to {NAME_BYTES_MAX} letters, digits, dots, hyphens and underscores"
        ));
    }
    text.clone_into(to);
    Ok(())
}

fn ledger(cluster_file: &mut Option<PathBuf>, text: &str) -> Result<(), String> {
    *cluster_file = match text.split_once(':') {
        None if text == "raft" => None,
        Some(("foundationdb", file)) if !file.is_empty() => Some(file.into()),
        None | Some(_) => return Err("raft, or foundationdb:CLUSTER-FILE".to_owned()),
    };
    Ok(())
}

fn prefix(to: &mut String, text: &str) -> Result<(), String> {
    if !(1..=LEDGER_PREFIX_BYTES_MAX).contains(&text.len())
        || !text.bytes().all(|it| it.is_ascii_graphic())
    {
        return Err(format!("1 to {LEDGER_PREFIX_BYTES_MAX} visible ASCII characters"));
    }
    text.clone_into(to);
    Ok(())
}

fn name_or_none(to: &mut String, text: &str) -> Result<(), String> {
    if text.is_empty() {
        to.clear();
        return Ok(());
    }
    name(to, text)
}

fn zone(to: &mut String, text: &str) -> Result<(), String> {
    let Some(parts) = text.split_once('/').filter(|_| text.len() <= NAME_BYTES_MAX) else {
        return name_or_none(to, text);
    };
    <[&str; 2]>::from(parts).iter().try_for_each(|it| name(&mut String::new(), it))?;
    text.clone_into(to);
    Ok(())
}

fn place_or_none(to: &mut String, text: &str) -> Result<(), String> {
    let is_place = |(host, port): (&str, &str)| !host.is_empty() && port.parse::<u16>().is_ok();
    if !text.is_empty() && !text.rsplit_once(':').is_some_and(is_place) {
        return Err("a host and a port, such as 10.0.0.1:7400".to_owned());
    }
    text.clone_into(to);
    Ok(())
}

fn places(to: &mut Vec<String>, text: &str) -> Result<(), String> {
    let expected =
        || format!("at most {PEERS_MAX} hosts with ports, commas between, such as a:7400,b:7400");
    let mut found = Vec::new();
    for text in text.split(',').map(str::trim).filter(|it| !it.is_empty()) {
        let mut place = String::new();
        place_or_none(&mut place, text).map_err(|_place| expected())?;
        found.push(place);
    }
    if found.len() > PEERS_MAX {
        return Err(expected());
    }
    *to = found;
    Ok(())
}

fn origins(to: &mut Vec<String>, text: &str) -> Result<(), String> {
    let is_origin = |it: &&str| {
        let is_host = |it: &str| !it.is_empty() && !it.contains(['/', ' ']);
        let parts = it.split_once("://");
        *it == "*" || parts.is_some_and(|(scheme, host)| !scheme.is_empty() && is_host(host))
    };
    let found: Vec<_> = text.split(',').map(str::trim).filter(|it| !it.is_empty()).collect();
    if found.len() > ORIGINS_MAX || !found.iter().all(is_origin) {
        return Err(format!(
            "at most {ORIGINS_MAX} origins with commas between, such as https://example.com, or *"
        ));
    }
    *to = found.into_iter().map(str::to_owned).collect();
    Ok(())
}

fn networks(to: &mut Vec<IpNetwork>, text: &str) -> Result<(), String> {
    let parts = text.split(',').map(str::trim).filter(|it| !it.is_empty());
    let found: Result<Vec<IpNetwork>, ()> = parts.map(str::parse).collect();
    *to = found.ok().filter(|it| it.len() <= NETWORKS_MAX).ok_or_else(|| {
        format!(
            "at most {NETWORKS_MAX} addresses and networks with commas between, such as \
             127.0.0.1,10.0.0.0/8"
        )
    })?;
    Ok(())
}

fn copies(to: &mut u8, text: &str) -> Result<(), String> {
    *to = text.parse().ok().filter(|it| [1, 3, 5].contains(it)).ok_or("1, 3 or 5")?;
    Ok(())
}

fn number<T>(to: &mut T, text: &str, allowed: RangeInclusive<T>) -> Result<(), String>
where
    T: Copy + FromStr + PartialOrd + std::fmt::Display,
{
    let found = text.parse().ok().filter(|it| allowed.contains(it));
    *to = found.ok_or_else(|| format!("a number from {} to {}", allowed.start(), allowed.end()))?;
    Ok(())
}

/// Reads a number, or `auto` as `None`.
fn auto<T>(to: &mut Option<T>, text: &str, allowed: RangeInclusive<T>) -> Result<(), String>
where
    T: Copy + FromStr + PartialOrd + std::fmt::Display,
{
    *to = if text == "auto" {
        None
    } else {
        let mut found = *allowed.start();
        number(&mut found, text, allowed).map_err(|expected| format!("{expected}, or auto"))?;
        Some(found)
    };
    Ok(())
}

fn seconds(to: &mut Duration, text: &str, allowed: RangeInclusive<u64>) -> Result<(), String> {
    let mut seconds = 0;
    number(&mut seconds, text, allowed)?;
    *to = Duration::from_secs(seconds);
    Ok(())
}

/// The configuration of a node. `Default` has the values of a node without any settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// Where clients connect: only this machine by default.
    pub listen: SocketAddr,
    /// The log filter, as `tracing` writes filters: `info`, `node=debug,warn`.
    pub log: String,
    pub log_format: LogFormat,
    /// The cluster's name: 1 to 63 letters, digits, dots, hyphens and underscores.
    pub cluster: String,
    /// The node's name, in the same form as [`Config::cluster`]. Empty: the host name.
    pub name: String,
    /// The node's zone: replicas of a shard go to different zones. Empty if there are none.
    pub zone: String,
    /// The node's share of the shards, relative to the other nodes.
    pub weight: u32,
    /// The seed nodes, as `host:port`: the same list, in the same order, on all nodes. The first one founds the
    /// cluster. Empty: a single-node cluster.
    pub peers: Vec<String>,
    /// The UDP address that other nodes connect to.
    pub bind: SocketAddr,
    /// The advertised address, as `host:port`. Empty: that of the peer that turns out to be this node.
    pub advertise: String,
    /// The data folder.
    pub data: PathBuf,
    /// A file with the secret that all nodes of the cluster share: at least 16 random bytes.
    pub secret_file: PathBuf,
    /// A file with a secret that is accepted too, during a rotation. Empty: there is none.
    pub second_secret_file: PathBuf,
    /// Files with secrets that open stored credentials. The first one seals them, in place of the cluster secret.
    pub sealing_secret_files: Vec<PathBuf>,
    /// Number of shards that hold entities. Only the first peer's value at the founding of the cluster counts.
    pub shards: u32,
    /// Replication factor, as far as there are nodes: 1, 3 or 5. Fixed at the founding, as [`Config::shards`] is.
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
    /// Below this much free disk space, in MiB, only writes that free space are accepted.
    pub disk_free_min_mib: u64,
    /// Longest body of a request, in bytes.
    pub body_bytes_max: usize,
    /// Longest time from the last header of a request to its response.
    pub request_timeout: Duration,
    /// Longest time that the headers of a request may take to arrive.
    pub header_timeout: Duration,
    /// Longest time without a request before a connection is closed. A load balancer in front has to close its idle
    /// connections earlier, or it may send a request on one that has just closed.
    pub idle_timeout: Duration,
    /// A PEM file with the certificate chain for clients. Empty: no TLS. It is reloaded when replaced, as the key is.
    pub tls_cert_file: PathBuf,
    /// The file with its key, as PEM.
    pub tls_key_file: PathBuf,
    /// Other sites whose pages may call the API and open a `WebSocket`, as their browsers name them:
    /// `https://example.com`. Pages of this site always may; `*` lets every page.
    pub origins: Vec<String>,
    /// Proxies whose headers are trusted to name the client. The same headers from others are ignored.
    pub trusted_proxies: Vec<IpNetwork>,
    /// Most concurrent client connections, including `WebSocket`, as far as the open-file limit allows. Further ones
    /// wait in the listen backlog. `None`: see [`Config::memory_shares`].
    pub connections_max: Option<usize>,
    /// Memory that hashing one password takes, in KiB. Default: OWASP's first choice for argon2id.
    pub argon2_memory_kib: u32,
    /// Passes of a password hash over that memory.
    pub argon2_iterations: u32,
    /// Memory of the edge cache, in MiB. 0: nothing is cached. `None`: see [`Config::memory_shares`].
    pub cache_memory_mib: Option<u64>,
    /// Disk space of the edge cache, in MiB. 0: responses too large for memory are not cached.
    pub cache_disk_mib: u64,
    /// Numeric settings of services by name, such as `posts.pull_above_followers`. The server checks names and ranges
    /// against what the services declare.
    pub settings: BTreeMap<String, u64>,
    /// Sections by name, such as `[blobs]`. The part that declares a [`Section`](crate::Section) reads it.
    pub tables: BTreeMap<String, Table>,
    /// Sections that are lists of tables, such as `[[limits]]`.
    pub lists: BTreeMap<String, Vec<Table>>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LogFormat {
    Text,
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
