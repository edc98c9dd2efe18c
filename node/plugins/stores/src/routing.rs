//! Routing of calls: to the connection's own commands, to one partition, or to all.

use std::sync::Arc;

use resp::Reply;
use resp::number::parse_integer;
use resp::reply::write_array_head;
use resp::request::Call;
use stores::stores::api::{Mode, Outcome, PartitionId, slot_of};
use stores::stores::commands::dispatch::{ALL_PARTITIONS, CHANNELS, Command};
use stores::stores::commands::{scan, slots};

use crate::connection::RedisConnection;
use crate::errors::{Error, OUTCOME_UNKNOWN, RedisCallError};
use crate::socket::OUTPUT_BYTES_MAX;

const CROSS_SLOT: &str = "CROSSSLOT Keys in request don't hash to the same slot";

/// Where the keys of a call or a transaction are.
#[derive(Clone, Copy, Default)]
pub(crate) struct KeyPlacement(Option<u16>);

/// Whether the connection answers a call, also in a transaction.
pub(crate) fn is_own(command: &Command, words: &[&[u8]]) -> bool {
    !command.is_stored()
        || command.name == "info"
        || command.name == "cluster" && !slots::reads_keys(words[1])
}

impl KeyPlacement {
    /// Adds the keys of a call, or the slot that it names.
    pub(crate) fn add_call(
        &mut self,
        first: PartitionId,
        command: &Command,
        words: &[&[u8]],
    ) -> Result<(), Error> {
        let slot =
            words.get(2).filter(|_| command.name == "cluster").and_then(|it| slots::parse_slot(it));
        match slot {
            Some(slot) => self.add_slot(slot),
            None => self.add(first, || command.keys_of(words)),
        }
    }

    /// Adds keys, which have to be in the slot of those before in a sharded store.
    pub(crate) fn add<'a>(
        &mut self,
        first: PartitionId,
        keys: impl FnOnce() -> Vec<&'a [u8]>,
    ) -> Result<(), Error> {
        if first.count == 1 {
            return Ok(());
        }
        keys().into_iter().try_for_each(|key| self.add_slot(slot_of(key)))
    }

    fn add_slot(&mut self, slot: u16) -> Result<(), Error> {
        if *self.0.get_or_insert(slot) == slot { Ok(()) } else { Err(CROSS_SLOT.to_owned()) }
    }

    /// The partition of the keys, or the first one without any.
    pub(crate) fn partition(self, first: PartitionId) -> PartitionId {
        self.0.map_or(first, |slot| first.of_slot(slot))
    }
}

impl RedisConnection {
    /// The partition that a call is sent to. None: it has been answered.
    pub(crate) async fn route(
        &mut self,
        command: &'static Command,
        words: &[&[u8]],
    ) -> Result<Option<PartitionId>, RedisCallError> {
        self.observe(command, words);
        if is_own(command, words) || matches!(command.name, "ping" | "echo" | "select" | "unwatch")
        {
            return Box::pin(self.run_own(command, words)).await.map(|()| None);
        }
        let lists_nothing = self.is_on_cluster_port()
            || self.accepts_replica
                && command.name == "pubsub"
                && Box::pin(self.is_on_replica()).await?;
        if lists_nothing && let Some(reply) = empty_reply(command, words) {
            self.reply(&reply);
            return Ok(None);
        }
        let (first, mut place) = (self.store().first, KeyPlacement::default());
        Ok(match command.name {
            "function" if first.count > 1 && self.server.cluster_port.get().is_some() => {
                Box::pin(self.manage_functions(command, words)).await.map(|()| None)?
            }
            "scan" => Some(first.sibling(scan::partition_of(words[1]).unwrap_or(0) % first.count)),
            _ if command.has(ALL_PARTITIONS) && first.count > 1 => {
                Box::pin(self.broadcast(command, words)).await.map(|()| None)?
            }
            _ if command.has(CHANNELS) => {
                // A subscriber must find what was written before the message.
                if self.pipeline.has_other_than(first.hub()) {
                    self.settle().await?;
                }
                Some(first.hub())
            }
            _ => place.add_call(first, command, words).map(|()| Some(place.partition(first)))?,
        })
    }

    /// Runs a call on some partitions, and yields their replies in RESP, or the first error.
    async fn replies(
        &mut self,
        partitions: impl IntoIterator<Item = PartitionId>,
        words: &[&[u8]],
        writes: bool,
    ) -> Result<Vec<Vec<u8>>, RedisCallError> {
        let (backend, call) = (Arc::clone(&self.store().backend), Call::of(words).into_bytes());
        let (mut replies, mut total_bytes) = (Vec::new(), 0);
        for (partition, outcome) in self.ask(partitions, (&call, Mode::Single), writes).await? {
            let (Outcome::Reply(reply), mut bytes) = (outcome, Vec::new()) else {
                return Err(OUTCOME_UNKNOWN.into());
            };
            total_bytes += reply.bytes();
            if total_bytes > OUTPUT_BYTES_MAX {
                return Err(format!("ERR command too large: the replies of all partitions have at most {OUTPUT_BYTES_MAX} bytes").into());
            }
            backend.fetch(partition, &reply, &mut bytes).await?;
            if let Some(error) = bytes.strip_prefix(b"-") {
                return Err(String::from_utf8_lossy(error).trim_end().into());
            }
            replies.push(bytes);
        }
        Ok(replies)
    }

    /// Runs a call on every partition, and merges the replies. It is not atomic.
    async fn broadcast(
        &mut self,
        command: &Command,
        words: &[&[u8]],
    ) -> Result<(), RedisCallError> {
        let first = self.store().first;
        let mut replies = self.replies(first.siblings(), words, command.may_write()).await?;
        let number = |reply: &Vec<u8>| header(&mut &reply[..]);
        let mut merged = Vec::new();
        match command.name {
            "dbsize" => Reply::Integer(replies.iter().filter_map(number).sum())
                .write(self.protocol, &mut merged),
            "keys" => {
                let mut arrays: Vec<_> = replies.iter().map(Vec::as_slice).collect();
                let count: i64 = arrays.iter_mut().filter_map(header).sum();
                write_array_head(count.try_into().expect("a sum of lengths"), &mut merged);
                merged.append(&mut arrays.concat());
            }
            "randomkey" => {
                let random = self.server.gateway.driver.ports.secret()[0];
                replies.rotate_left((random % first.count).into());
                let found = replies.iter().position(|it| number(it) >= Some(0));
                merged = replies.swap_remove(found.unwrap_or(0));
            }
            // Replies differ only in the digits of `SCRIPT EXISTS`, where a 0 of any partition counts.
            "script" => {
                let least = |at| replies.iter().filter_map(|it| it.get(at)).min();
                merged.extend((0..replies[0].len()).filter_map(least));
            }
            _ => merged = replies.swap_remove(0),
        }
        if !self.is_muted() {
            self.socket.output.append(&mut merged);
        }
        Ok(())
    }

    /// `FUNCTION` where cluster clients send it to several primaries. Each applies it to the whole store, so a library that
    /// is deleted already, or loaded with the same source, is no error.
    async fn manage_functions(
        &mut self,
        command: &Command,
        words: &[&[u8]],
    ) -> Result<(), RedisCallError> {
        let error = match self.broadcast(command, words).await {
            Err(RedisCallError::Refused(error)) => error,
            done @ (Ok(()) | Err(RedisCallError::Closed)) => return done,
        };
        let library =
            error.strip_prefix("ERR Library '").and_then(|it| it.strip_suffix("' already exists"));
        let reply = match (library, words) {
            (Some(name), [_, _, source]) => {
                let list =
                    [b"function", &b"list"[..], b"withcode", b"libraryname", name.as_bytes()];
                let (first, mut code) = (self.store().first, Vec::new());
                Reply::bulk(source).write(self.protocol, &mut code);
                let listed = self.replies(first.siblings(), &list, false).await?;
                listed.iter().all(|it| it.ends_with(&code)).then(|| Reply::bulk(name))
            }
            _ => (error == "ERR Library not found").then(Reply::ok),
        };
        self.reply(&reply.ok_or(error)?);
        Ok(())
    }
}

/// What an empty store replies to a call that begins to list or count keys or subscribers.
fn empty_reply(command: &Command, words: &[&[u8]]) -> Option<Reply> {
    match command.name {
        "dbsize" => Some(Reply::Integer(0)),
        "keys" => Some(Reply::Array(Vec::new())),
        "scan" if words[1] == b"0" => {
            Some(Reply::Array(vec!["0".into(), Reply::Array(Vec::new())]))
        }
        "pubsub" => match (&*words[1].to_ascii_lowercase(), &words[2..]) {
            (b"channels" | b"shardchannels", [] | [_]) => Some(Reply::Array(Vec::new())),
            (b"numsub" | b"shardnumsub", names) => {
                Some(Reply::array(names.iter().flat_map(|it| [Reply::bulk(it), Reply::Integer(0)])))
            }
            (b"numpat", []) => Some(Reply::Integer(0)),
            _ => None,
        },
        _ => None,
    }
}

/// Takes the first line of a reply, and yields its number: an integer, or the length of a string or an array.
fn header(reply: &mut &[u8]) -> Option<i64> {
    let line = reply.split_off(..=reply.iter().position(|it| *it == b'\n')?)?;
    parse_integer(line[1..].trim_ascii_end())
}
