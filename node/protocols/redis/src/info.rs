//! Introspection commands: `INFO`, `CONFIG`, `COMMAND` and `WAIT`.

use std::sync::Arc;

use keys::stores::api::{Budget, DATABASES, Eviction, PartitionUsage, ReadUsage, StoreUsage};
use keys::stores::commands::dispatch::{
    BLOCKS, Command, GROWS, Keys, NO_SCRIPT, WRITES, shown, subcommand_error,
};
use keys::stores::commands::{glob, table};
use resp::Reply;
use resp::number::parse_integer;
use resp::request::ARGUMENT_BYTES_MAX;
use tokio::time::Instant;

use crate::errors::Error;
use crate::part::Server;
use crate::store::{DEADLINE, OpenStore, run_until};

/// The release of Redis whose commands a store has. Clients choose their commands by it.
pub(crate) const VERSION: &str = "7.0.15";

/// Settings of Redis that tune its encodings in memory, with their defaults. They change no reply, so any number is taken,
/// and shown again for as long as the node has a connection to the store.
const ENCODINGS: [(&str, &str); 14] = [
    ("hash-max-listpack-entries", "128"),
    ("hash-max-listpack-value", "64"),
    ("hash-max-ziplist-entries", "128"),
    ("hash-max-ziplist-value", "64"),
    ("list-compress-depth", "0"),
    ("list-max-listpack-size", "-2"),
    ("list-max-ziplist-size", "-2"),
    ("set-max-intset-entries", "512"),
    ("stream-node-max-bytes", "4096"),
    ("stream-node-max-entries", "100"),
    ("zset-max-listpack-entries", "128"),
    ("zset-max-listpack-value", "64"),
    ("zset-max-ziplist-entries", "128"),
    ("zset-max-ziplist-value", "64"),
];

pub(crate) fn mode(store: &OpenStore) -> &'static str {
    if store.first.count > 1 { "cluster" } else { "standalone" }
}

/// The memory of a store and its policy, as Redis says them.
fn memory(store: &OpenStore) -> (u64, &'static str) {
    match store.backend.store.borrow().as_ref().and_then(|it| it.budget) {
        None => (0, "noeviction"),
        Some(Budget { bytes, eviction: Eviction::Lru }) => (bytes, "allkeys-lru"),
        Some(Budget { bytes, eviction: Eviction::Lfu }) => (bytes, "allkeys-lfu"),
        Some(Budget { bytes, eviction: Eviction::Expiry }) => (bytes, "volatile-ttl"),
    }
}

/// Keys and memory are those of the whole store; clients are those of this node.
pub(crate) async fn info(
    server: &Server,
    store: &OpenStore,
    wanted: &[&[u8]],
) -> Result<Reply, Error> {
    let asked = || store.first.siblings().map(|it| (it, ReadUsage {}));
    let partitions =
        run_until(&store.backend.pass, Instant::now() + DEADLINE, |cx| cx.ask_many(asked()))
            .await?;
    let partitions: Vec<PartitionUsage> = partitions.into_iter().flatten().collect();
    let usage = partitions.iter().fold(StoreUsage::default(), |sum, it| sum.plus(it.usage));
    let StoreUsage { memory_bytes, hits, misses, expired_keys, evicted_keys, .. } = usage;
    let databases = (0..usize::from(DATABASES)).filter_map(|number| {
        let counts = partitions.iter().filter_map(|it| it.databases.get(number));
        let (keys, expires) = counts.fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1));
        (keys > 0).then(|| format!("db{number}:keys={keys},expires={expires}"))
    });

    let (mode, uptime, (bytes_max, policy)) =
        (mode(store), server.started.elapsed().as_secs(), memory(store));
    let (clients, blocked) =
        (store.clients.with(|it| it.len()), Arc::strong_count(&store.backend.blocked) - 1);
    let (bits, mebibytes) = (usize::BITS, memory_bytes >> 20);
    let sections = [
        (
            "Server",
            format!(
                "redis_version:{VERSION} server_name:roost redis_mode:{mode} arch_bits:{bits} uptime_in_seconds:{uptime} uptime_in_days:{}",
                uptime / 86_400
            ),
        ),
        ("Clients", format!("connected_clients:{clients} blocked_clients:{blocked}")),
        (
            "Memory",
            format!(
                "used_memory:{memory_bytes} used_memory_human:{mebibytes}M maxmemory:{bytes_max} maxmemory_policy:{policy}"
            ),
        ),
        ("Persistence", "loading:0".to_owned()),
        (
            "Stats",
            format!(
                "keyspace_hits:{hits} keyspace_misses:{misses} expired_keys:{expired_keys} evicted_keys:{evicted_keys}"
            ),
        ),
        ("Replication", "role:master connected_slaves:0".to_owned()),
        ("Cluster", format!("cluster_enabled:{}", u8::from(store.first.count > 1))),
        ("Keyspace", databases.collect::<Vec<_>>().join(" ")),
    ];
    let is_named = |name: &str| wanted.iter().any(|it| it.eq_ignore_ascii_case(name.as_bytes()));
    let is_all = wanted.is_empty() || ["all", "default", "everything"].into_iter().any(is_named);
    let section = |(name, fields): &(_, String)| {
        format!(
            "# {name}\r\n{}",
            fields.split_whitespace().flat_map(|it| [it, "\r\n"]).collect::<String>()
        )
    };
    let shown: Vec<_> =
        sections.iter().filter(|it| is_all || is_named(it.0)).map(section).collect();
    Ok(Reply::Verbatim(*b"txt", shown.join("\r\n").into_bytes()))
}

pub(crate) fn config(store: &OpenStore, words: &[&[u8]]) -> Result<Reply, Error> {
    let (bytes_max, policy) = memory(store);
    let fixed = [
        ("appendonly", if store.first.is_volatile { "no" } else { "yes" }.to_owned()),
        ("databases", if store.first.count > 1 { 1 } else { DATABASES }.to_string()),
        ("maxmemory", bytes_max.to_string()),
        ("maxmemory-policy", policy.to_owned()),
        ("notify-keyspace-events", String::new()),
        ("proto-max-bulk-len", ARGUMENT_BYTES_MAX.to_string()),
        ("save", String::new()),
        ("timeout", "0".to_owned()),
    ];
    match (&*words[1].to_ascii_lowercase(), words[2..].as_chunks()) {
        (b"get", _) if words.len() > 2 => {
            let tuned = store.config.with(|set| {
                ENCODINGS.map(|(name, default)| {
                    (name, set.get(name).map_or(default, |it| it).to_owned())
                })
            });
            let is_wanted = |name: &str| {
                words[2..]
                    .iter()
                    .any(|it| glob::matches(&it.to_ascii_lowercase(), name.as_bytes(), 10_000).0)
            };
            Ok(Reply::fields(
                fixed
                    .into_iter()
                    .chain(tuned)
                    .filter(|it| is_wanted(it.0))
                    .map(|(name, it)| (name, Reply::bulk(it))),
            ))
        }
        (b"set", (pairs @ [_, ..], [])) => {
            let mut tuned = Vec::new();
            for [name, value] in pairs {
                let is_it = |known: &str| name.eq_ignore_ascii_case(known.as_bytes());
                match ENCODINGS.iter().find(|it| is_it(it.0)).zip(parse_integer(value)) {
                    Some((setting, number)) => tuned.push((setting.0, number.to_string())),
                    None if fixed.iter().any(|it| is_it(it.0) && it.1.as_bytes() == *value) => {}
                    None => {
                        return Err(format!(
                            "ERR Unknown option or number of arguments for CONFIG SET - '{}'",
                            shown(name)
                        ));
                    }
                }
            }
            store.config.with(|set| set.extend(tuned));
            Ok(Reply::ok())
        }
        _ => Err(subcommand_error(words)),
    }
}

pub(crate) fn command(words: &[&[u8]]) -> Result<Reply, Error> {
    let subcommand = words.get(1).map_or(b"info".to_vec(), |it| it.to_ascii_lowercase());
    match (&*subcommand, words.get(2..).unwrap_or_default()) {
        (b"info", []) => Ok(Reply::array(table::COMMANDS.iter().map(describe))),
        (b"info", names) => Ok(Reply::array(names.iter().map(|it| table::find(it).map(describe)))),
        (b"count", []) => Ok(table::COMMANDS.len().into()),
        (b"list", []) => Ok(Reply::array(table::COMMANDS.iter().map(|it| it.name))),
        (b"getkeys", call @ [_, ..]) => match &Command::of(call)
            .or(Err("ERR Invalid arguments specified for command"))?
            .keys_of(call)[..]
        {
            [] => Err("ERR The command has no key arguments".to_owned()),
            keys => Ok(Reply::array(keys.iter().map(Reply::bulk))),
        },
        _ => Err(subcommand_error(words)),
    }
}

fn describe(command: &Command) -> Reply {
    let (first, last, step, is_movable) = match command.keys {
        Keys::Range(first, last, step) => (first, last, step, false),
        Keys::StoredCounted | Keys::Sort => (1, 1, 1, true),
        Keys::Counted(_) | Keys::Streams => (0, 0, 0, true),
    };
    let flags = [
        ("write", command.has(WRITES)),
        ("readonly", !command.may_write() && (first > 0 || is_movable)),
        ("denyoom", command.has(GROWS)),
        ("noscript", command.has(NO_SCRIPT)),
        ("blocking", command.has(BLOCKS)),
        ("movablekeys", is_movable),
    ];
    let flags = Reply::Set(
        flags.into_iter().filter(|it| it.1).map(|it| Reply::Status(it.0.to_owned())).collect(),
    );
    let places = [first.into(), last.into(), step.into()].map(Reply::Integer);
    // Categories, tips, specifications of keys, subcommands.
    let further = std::iter::repeat_n(Reply::Set(Vec::new()), 4);
    Reply::array(
        [command.name.into(), Reply::Integer(command.arity.into()), flags]
            .into_iter()
            .chain(places)
            .chain(further),
    )
}

/// An acknowledged write is on a majority already, so it replies at once how many followers that takes.
pub(crate) fn wait(store: &OpenStore, counts: &[&[u8]]) -> Result<Reply, Error> {
    counts
        .iter()
        .try_for_each(|it| parse_integer(it).map(drop))
        .ok_or("ERR value is not an integer or out of range")?;
    let roster = store.backend.gateway.client.router().roster();
    Ok(if store.first.is_volatile { 0 } else { roster.copies().min(roster.nodes.len()) / 2 }.into())
}
