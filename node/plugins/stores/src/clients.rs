//! Names and listings of connections: `CLIENT INFO`, `LIST` and their relatives.

use std::net::SocketAddr;

use resp::number::parse_integer;
use resp::{Protocol, Reply};
use stores::stores::commands::dispatch::{shown, subcommand_error};
use tokio::time::Instant;

use crate::connection::RedisConnection;
use crate::errors::Error;

/// Longest name of a client or of its library, in bytes.
const NAME_BYTES_MAX: usize = 1_000;

/// A connection, as `CLIENT LIST` shows it.
pub(crate) struct ClientListing {
    addresses: (SocketAddr, SocketAddr),
    opened_at: Instant,
    active_at: Instant,
    /// Its own, that of its library, and the version of that.
    pub(crate) names: [String; 3],
    state: ClientSnapshot,
}

/// The state in which a connection last began to wait.
#[derive(Clone, Copy, Default)]
struct ClientSnapshot {
    database: u8,
    protocol: Protocol,
    /// Channels, patterns and shard channels.
    subscriptions: [usize; 3],
    /// The calls of its transaction.
    queued: Option<u32>,
    /// See [`Socket::buffer_bytes`](crate::socket::Socket::buffer_bytes).
    buffer_bytes: [usize; 4],
}

impl ClientListing {
    pub(crate) fn new(from: SocketAddr, to: SocketAddr) -> Self {
        let (now, (names, state)) = (Instant::now(), Default::default());
        Self { addresses: (from, to), opened_at: now, active_at: now, names, state }
    }

    fn is_subscribed(&self) -> bool {
        self.state.subscriptions != [0; 3]
    }

    /// Replies are in one buffer, so the list of further ones is always empty.
    fn line(&self, id: u64) -> String {
        let Self { addresses: (from, to), names: [name, library, version], state, .. } = self;
        let [age, idle] = [self.opened_at, self.active_at].map(|it| it.elapsed().as_secs());
        let ClientSnapshot { database, subscriptions: [channels, patterns, shards], .. } = state;
        let [input, free, partial, output] = state.buffer_bytes;
        let (queued, all) = (state.queued.map_or(-1, i64::from), input + free + partial + output);
        let protocol = if state.protocol == Protocol::Resp3 { 3 } else { 2 };
        format!(
            "id={id} addr={from} laddr={to} name={name} age={age} idle={idle} db={database} sub={channels} psub={patterns} \
             ssub={shards} multi={queued} qbuf={input} qbuf-free={free} argv-mem={partial} obl={output} oll=0 omem={output} \
             tot-mem={all} resp={protocol} lib-name={library} lib-ver={version}\n"
        )
    }
}

pub(crate) fn checked_name(word: &[u8]) -> Result<String, Error> {
    let is_plain = word.len() <= NAME_BYTES_MAX && word.iter().all(u8::is_ascii_graphic);
    let name = is_plain.then(|| String::from_utf8_lossy(word).into_owned());
    Ok(name.ok_or("ERR Client names cannot contain spaces, newlines or special characters.")?)
}

impl RedisConnection {
    /// Updates what listings show of this connection.
    pub(crate) fn publish_state(&self) {
        let state = ClientSnapshot {
            database: self.database,
            protocol: self.protocol,
            subscriptions: self.subscriber.counts(),
            queued: self.transaction.as_ref().map(|it| it.count),
            buffer_bytes: self.socket.buffer_bytes(),
        };
        self.listed.with(|it| (it.state, it.active_at) = (state, Instant::now()));
    }

    pub(crate) fn set_name(&self, which: usize, name: String) -> Reply {
        if which == 0 {
            self.granted().origin.name.with(|it| it.clone_from(&name));
        }
        self.listed.with(|it| it.names[which] = name);
        Reply::ok()
    }

    pub(crate) fn client(&self, words: &[&[u8]]) -> Result<Reply, Error> {
        let option = words.get(2).map_or_default(|it| it.to_ascii_lowercase());
        Ok(match (&*words[1].to_ascii_lowercase(), &*option, &words[2..]) {
            (b"id", _, []) => self.id.into(),
            (b"getname", _, []) => {
                let name = self.listed.with(|it| it.names[0].clone());
                Some(&name).filter(|it| !it.is_empty()).map(Reply::bulk).into()
            }
            (b"setname", _, [name]) => self.set_name(0, checked_name(name)?),
            (b"setinfo", b"lib-name", [_, name]) => self.set_name(1, checked_name(name)?),
            (b"setinfo", b"lib-ver", [_, name]) => self.set_name(2, checked_name(name)?),
            (b"info", _, []) => self.list_clients(|id, _| id == self.id),
            (b"list", _, []) => self.list_clients(|_, _| true),
            (b"list", b"id", [_, _, ..]) => {
                let ids: Option<Vec<_>> = words[3..].iter().map(|it| parse_integer(it)).collect();
                let mut ids = ids.ok_or("ERR Invalid client ID")?;
                ids.sort_unstable();
                self.list_clients(|id, _| ids.binary_search(&id.cast_signed()).is_ok())
            }
            (b"list", b"type", [_, kind]) => match &*kind.to_ascii_lowercase() {
                b"normal" => self.list_clients(|_, it| !it.is_subscribed()),
                b"pubsub" => self.list_clients(|_, it| it.is_subscribed()),
                b"master" | b"replica" | b"slave" => self.list_clients(|_, _| false),
                _ => return Err(format!("ERR Unknown client type '{}'", shown(kind))),
            },
            (b"list", _, _) => return Err("ERR syntax error".to_owned()),
            (b"setinfo", _, [name, _]) => {
                return Err(format!("ERR Unrecognized option '{}'", shown(name)));
            }
            _ => return Err(subcommand_error(words)),
        })
    }

    fn list_clients(&self, is_wanted: impl Fn(u64, &ClientListing) -> bool) -> Reply {
        self.publish_state();
        let all = self.store().clients.with(|all| all.clone());
        let lines = all
            .into_iter()
            .filter_map(|(id, client)| client.with(|it| is_wanted(id, it).then(|| it.line(id))));
        Reply::Verbatim(*b"txt", lines.collect::<String>().into_bytes())
    }
}
