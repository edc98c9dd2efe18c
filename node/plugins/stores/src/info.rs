//! Introspection commands: `INFO`, `COMMAND` and `WAIT`.

use std::sync::Arc;

use resp::Reply;
use resp::number::parse_integer;
use stores::stores::api::ReadUsage;
use stores::stores::commands::dispatch::{
    BLOCKS, Command, GROWS, Keys, NO_SCRIPT, WRITES, subcommand_error,
};
use stores::stores::commands::info::Info;
use stores::stores::commands::{glob, table};
use tokio::time::Instant;

use crate::connection::RedisConnection;
use crate::errors::Error;
use crate::settings::budget;
use crate::store::{DEADLINE, OpenStore, run_until};

/// Longest pattern for the names of commands. It bounds the time of matching.
const PATTERN_BYTES_MAX: usize = 1_000;

impl RedisConnection {
    /// Keys and memory are those of the whole store; clients and commands are those of this node.
    pub(crate) async fn info(&mut self, wanted: &[&[u8]]) -> Result<Reply, Error> {
        let store = Arc::clone(self.store());
        let (mut info, deadline) = (Info::new(store.first, wanted), Instant::now() + DEADLINE);
        if self.is_on_cluster_port() {
            info.add_usage(&[], None);
        } else {
            let asked = || store.first.siblings().map(|it| (it, ReadUsage {}));
            let usages =
                run_until(&store.backend.pass, deadline, |cx| cx.ask_many(asked())).await?;
            info.add_usage(&usages.into_iter().flatten().collect::<Vec<_>>(), budget(&store));
        }
        let uptime = self.server.started.elapsed().as_secs();
        info.add("Server", [("arch_bits", usize::BITS), ("tcp_port", u32::from(self.to.port()))]);
        info.add("Server", [("uptime_in_seconds", uptime), ("uptime_in_days", uptime / 86_400)]);
        let clients = [
            ("connected_clients", store.clients.with(|it| it.len())),
            ("blocked_clients", Arc::strong_count(&store.backend.blocked) - 1),
            ("maxclients", self.server.connections_max),
        ];
        info.add("Clients", clients);
        store.report_observers(&mut info);
        self.statistics().report(&mut info);
        Ok(info.into())
    }
}

pub(crate) fn command(words: &[&[u8]]) -> Result<Reply, Error> {
    let subcommand = words.get(1).map_or(b"info".to_vec(), |it| it.to_ascii_lowercase());
    match (&*subcommand, words.get(2..).unwrap_or_default()) {
        (b"info", []) => Ok(Reply::array(table::COMMANDS.iter().map(describe))),
        (b"info", names) => Ok(Reply::array(names.iter().map(|it| table::find(it).map(describe)))),
        (b"count", []) => Ok(table::COMMANDS.len().into()),
        (b"list", []) => Ok(Reply::array(table::COMMANDS.iter().map(|it| it.name))),
        (b"list", [by, filter, value]) if by.eq_ignore_ascii_case(b"filterby") => {
            list_by(filter, value)
        }
        (b"list", _) => Err("ERR syntax error".to_owned()),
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

/// `COMMAND LIST FILTERBY`
fn list_by(filter: &[u8], value: &[u8]) -> Result<Reply, Error> {
    match &*filter.to_ascii_lowercase() {
        b"pattern" if value.len() > PATTERN_BYTES_MAX => {
            Err(format!("ERR a pattern has at most {PATTERN_BYTES_MAX} bytes"))
        }
        b"pattern" => {
            let pattern = value.to_ascii_lowercase();
            let names = table::COMMANDS.iter().map(|it| it.name);
            Ok(Reply::array(names.filter(|it| glob::matches(&pattern, it.as_bytes(), u64::MAX).0)))
        }
        b"module" => Ok(Reply::Array(Vec::new())),
        b"aclcat" => Err("ERR a store has no ACL categories".to_owned()),
        _ => Err("ERR syntax error".to_owned()),
    }
}

fn describe(command: &Command) -> Reply {
    let (first, last, step, is_movable) = match command.keys {
        Keys::Range(first, last, step) => (first, last, step, false),
        Keys::StoredCounted | Keys::Sort | Keys::Radius => (1, 1, 1, true),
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
