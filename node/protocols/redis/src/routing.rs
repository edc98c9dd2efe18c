//! Routing of calls: to the connection's own commands, to one partition, or to all.

use std::sync::Arc;

use keys::stores::api::{Mode, Outcome, PartitionId, slot_of};
use keys::stores::commands::dispatch::{ALL_PARTITIONS, CHANNELS, Command};
use keys::stores::commands::scan;
use resp::Reply;
use resp::number::parse_integer;
use resp::reply::write_array_head;
use resp::request::Call;

use crate::connection::Connection;
use crate::errors::{Error, Failure, OUTCOME_UNKNOWN, TOO_LARGE};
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

impl Connection {
    /// The partition that a call is sent to. None: it has been answered.
    pub(crate) async fn route(
        &mut self,
        command: &'static Command,
        words: &[&[u8]],
    ) -> Result<Option<PartitionId>, Failure> {
        if !command.is_stored() || matches!(command.name, "ping" | "echo" | "select" | "unwatch") {
            return Box::pin(self.run_own(command, words)).await.map(|()| None);
        }
        let (first, mut place) = (self.store().first, Place::default());
        Ok(match command.name {
            "keys" => Box::pin(self.list_keys(words)).await.map(|()| None)?,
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
            _ => place
                .add(first, || command.keys_of(words))
                .map(|()| Some(place.partition(first)))?,
        })
    }

    /// Runs a call on some partitions, and yields their replies in RESP, or the first error.
    async fn replies(
        &mut self,
        partitions: impl IntoIterator<Item = PartitionId>,
        words: &[&[u8]],
        writes: bool,
    ) -> Result<Vec<Vec<u8>>, Failure> {
        let (backend, call) = (Arc::clone(&self.store().backend), Call::of(words).into_bytes());
        let mut replies = Vec::new();
        for (partition, outcome) in self.ask(partitions, (&call, Mode::Single), writes).await? {
            let (Outcome::Reply(reply), mut bytes) = (outcome, Vec::new()) else {
                return Err(OUTCOME_UNKNOWN.into());
            };
            backend.fetch(partition, &reply, &mut bytes).await?;
            if let Some(error) = bytes.strip_prefix(b"-") {
                return Err(String::from_utf8_lossy(error).trim_end().into());
            }
            replies.push(bytes);
        }
        Ok(replies)
    }

    /// Runs a call on every partition, and merges the replies. It is not atomic.
    async fn broadcast(&mut self, command: &Command, words: &[&[u8]]) -> Result<(), Failure> {
        let first = self.store().first;
        let mut replies = self.replies(first.siblings(), words, command.may_write()).await?;
        let number = |reply: &Vec<u8>| header(&mut &reply[..]);
        let mut merged = Vec::new();
        match command.name {
            "dbsize" => Reply::Integer(replies.iter().filter_map(number).sum())
                .write(self.protocol, &mut merged),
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
        self.socket.output.append(&mut merged);
        Ok(())
    }

    /// `KEYS`: at once where a partition can, and otherwise as a loop of `SCAN`.
    async fn list_keys(&mut self, words: &[&[u8]]) -> Result<(), Failure> {
        let first = self.store().first;
        let (mut count, mut keys) = (0, Vec::new());
        let mut add = |mut array: &[u8]| {
            count += header(&mut array).unwrap_or(0);
            keys.extend_from_slice(array);
            (keys.len() <= OUTPUT_BYTES_MAX).then_some(()).ok_or(TOO_LARGE)
        };
        let mut cursor = match self.replies(first.siblings(), words, false).await {
            Err(Failure::Refused(error)) if error.starts_with("ERR command too") => {
                Some(b"0".to_vec())
            }
            arrays => arrays?.iter().try_for_each(|it| add(it)).map(|()| None)?,
        };
        while let Some(from) = cursor {
            let partition = first.sibling(scan::partition_of(&from).unwrap_or(0));
            let call = [b"scan", &from[..], b"match", words[1], b"count", b"2000"];
            let page = self.replies([partition], &call, false).await?.remove(0);
            // The head of the pair, the length of the cursor, the cursor, the keys.
            let lines: Vec<_> = page.splitn(4, |it| *it == b'\n').collect();
            add(lines[3])?;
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
