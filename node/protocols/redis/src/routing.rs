//! Routing of calls: to the connection's own commands, to one partition, or to all.

use std::sync::Arc;

use keys::stores::api::{Blob, Mode, Outcome, PartitionId, slot_of};
use keys::stores::commands::dispatch::{ALL_PARTITIONS, CHANNELS, Command, MAY_WRITE, WRITES};
use keys::stores::commands::scan;
use resp::Reply;
use resp::number::parse_integer;
use resp::reply::write_array_head;
use resp::request::Call;

use crate::connection::{Closed, Connection};
use crate::errors::{Error, OUTCOME_UNKNOWN, TOO_LARGE};
use crate::socket::OUTPUT_BYTES_MAX;

const CROSS_SLOT: &str = "CROSSSLOT Keys in request don't hash to the same slot";

/// Where the keys of a call or a transaction are.
#[derive(Clone, Copy, Default)]
pub(crate) struct Place(Option<(u16, PartitionId)>);

impl Place {
    /// Adds keys, which have to be in the slot of those before in a sharded store.
    pub(crate) fn add<'a>(
        &mut self,
        first: PartitionId,
        keys: impl FnOnce() -> Vec<&'a [u8]>,
    ) -> Result<(), Error> {
        if first.count == 1 {
            return Ok(());
        }
        for key in keys() {
            let slot = slot_of(key);
            if self.0.get_or_insert_with(|| (slot, first.of_key(key))).0 != slot {
                return Err(CROSS_SLOT.to_owned());
            }
        }
        Ok(())
    }

    /// The partition of the keys, or the first one without any.
    pub(crate) fn partition(self, first: PartitionId) -> PartitionId {
        self.0.map_or(first, |it| it.1)
    }
}

/// Whether a command is sent as a command, and not as a query.
pub(crate) fn writes(command: &Command) -> bool {
    command.has(WRITES) || command.has(MAY_WRITE)
}

impl Connection {
    /// The partition that a call is sent to, and whether it writes. None: it has been answered.
    pub(crate) async fn route(
        &mut self,
        command: &'static Command,
        words: &[&[u8]],
    ) -> Result<Option<(PartitionId, bool)>, Closed> {
        if !command.is_stored() || matches!(command.name, "ping" | "echo" | "select" | "unwatch") {
            return Box::pin(self.run_own(command, words)).await.map(|()| None);
        }
        let (first, mut place) = (self.store().first, Place::default());
        let partition = match command.name {
            "keys" => return Box::pin(self.list_keys(words)).await.map(|()| None),
            "scan" => first.sibling(scan::partition_of(words[1]).unwrap_or(0) % first.count),
            _ if command.has(ALL_PARTITIONS) && first.count > 1 => {
                return Box::pin(self.broadcast(command, words)).await.map(|()| None);
            }
            _ if command.has(CHANNELS) => {
                // A subscriber must find what was written before the message.
                if self.owes_other_than(first.hub()) {
                    self.settle().await?;
                }
                first.hub()
            }
            _ => match place.add(first, || command.keys_of(words)) {
                Ok(()) => place.partition(first),
                Err(error) => {
                    return {
                        self.refuse(error);
                        Ok(())
                    }
                    .map(|()| None);
                }
            },
        };
        Ok(Some((partition, writes(command))))
    }

    /// Runs a call on some partitions, and yields their replies in RESP.
    async fn replies(
        &mut self,
        partitions: impl Iterator<Item = PartitionId>,
        words: &[&[u8]],
        writes: bool,
    ) -> Result<Result<Vec<Vec<u8>>, Error>, Closed> {
        let (backend, mut replies) = (Arc::clone(&self.store().backend), Vec::new());
        for (partition, outcome) in
            self.ask(partitions, (&Call::of(words).into_bytes(), Mode::Single), writes).await?
        {
            let mut bytes = Vec::new();
            let fetched = match outcome {
                Ok(Outcome::Reply(reply)) => backend.fetch(partition, &reply, &mut bytes).await,
                Ok(Outcome::Part { .. } | Outcome::Blocked(_) | Outcome::Watched(_)) => {
                    Err(OUTCOME_UNKNOWN.to_owned())
                }
                Err(error) => Err(error),
            };
            match (fetched, bytes.strip_prefix(b"-")) {
                (Err(error), _) => return Ok(Err(error)),
                (Ok(()), Some(error)) => {
                    return Ok(Err(String::from_utf8_lossy(error).trim_end().to_owned()));
                }
                (Ok(()), None) => replies.push(bytes),
            }
        }
        Ok(Ok(replies))
    }

    /// Runs a call on every partition, and merges the replies. It is not atomic.
    async fn broadcast(&mut self, command: &Command, words: &[&[u8]]) -> Result<(), Closed> {
        let first = self.store().first;
        let mut replies = match self.replies(first.siblings(), words, writes(command)).await? {
            Ok(replies) => replies,
            // Other partitions may have run it.
            Err(error) if writes(command) && error.starts_with("TRYAGAIN") => {
                return {
                    self.refuse(OUTCOME_UNKNOWN);
                    Ok(())
                };
            }
            Err(error) => {
                return {
                    self.refuse(error);
                    Ok(())
                };
            }
        };
        let merged = match command.name {
            "dbsize" => {
                return {
                    self.reply(&Reply::Integer(
                        replies.iter().filter_map(|it| header(&mut &it[..])).sum(),
                    ));
                    Ok(())
                };
            }
            "randomkey" => {
                replies.rotate_left(usize::from(
                    self.server.gateway.driver.ports.secret()[0] % first.count,
                ));
                replies.swap_remove(
                    replies.iter().position(|it| header(&mut &it[..]) >= Some(0)).unwrap_or(0),
                )
            }
            // Replies differ only in the digits of `SCRIPT EXISTS`, where a 0 of any partition counts.
            "script" => replies
                .into_iter()
                .reduce(|one, other| one.into_iter().zip(other).map(|(a, b)| a.min(b)).collect())
                .unwrap_or_default(),
            _ => replies.swap_remove(0),
        };
        self.write(first, Some(Ok(Outcome::Reply(Blob::inline(merged))))).await
    }

    /// `KEYS`: at once where a partition can, and otherwise as a loop of `SCAN`.
    async fn list_keys(&mut self, words: &[&[u8]]) -> Result<(), Closed> {
        let first = self.store().first;
        let (mut count, mut keys) = (0, Vec::new());
        let mut add = |mut array: &[u8]| {
            count += header(&mut array).unwrap_or(0);
            keys.extend_from_slice(array);
            keys.len() <= OUTPUT_BYTES_MAX
        };
        let mut cursor = match self.replies(first.siblings(), words, false).await? {
            Ok(arrays) if arrays.iter().all(|it| add(it)) => None,
            Ok(_) => {
                return {
                    self.refuse(TOO_LARGE);
                    Ok(())
                };
            }
            Err(error) if error.starts_with("ERR command too") => Some(b"0".to_vec()),
            Err(error) => {
                return {
                    self.refuse(error);
                    Ok(())
                };
            }
        };
        while let Some(from) = cursor {
            let partition = first.sibling(scan::partition_of(&from).unwrap_or(0));
            let call = [b"scan", &from[..], b"match", words[1], b"count", b"2000"];
            let page = match self.replies([partition].into_iter(), &call, false).await? {
                Ok(mut replies) => replies.remove(0),
                Err(error) => {
                    return {
                        self.refuse(error);
                        Ok(())
                    };
                }
            };
            // The head of the pair, the length of the cursor, the cursor, the keys.
            let lines: Vec<_> = page.splitn(4, |it| *it == b'\n').collect();
            if !add(lines[3]) {
                return {
                    self.refuse(TOO_LARGE);
                    Ok(())
                };
            }
            cursor = Some(lines[2].trim_ascii_end().to_vec()).filter(|it| it != b"0");
        }
        write_array_head(count.try_into().unwrap_or(0), &mut self.socket.output);
        self.socket.output.append(&mut keys);
        Ok(())
    }
}

/// Takes the first line of a reply, and yields its number: an integer, or the length of a string or an array.
fn header(reply: &mut &[u8]) -> Option<i64> {
    let line = reply.split_off(..=reply.iter().position(|it| *it == b'\n')?)?;
    parse_integer(line[1..].trim_ascii_end())
}
