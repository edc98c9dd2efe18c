//! Reads a large key of a store page by page.

use std::fmt;

use rdb::{RdbConsumerGroup, RdbHashField, RdbPendingEntry, RdbStream, RdbValue};
use redis::{FromRedisValue, ParsingError, Value as Reply, cmd};

use crate::transfer::TransferError;
use crate::transfer::server::{RemoteServer, ReplyFields, milliseconds};

/// Elements of a page, unless the store refuses a reply of that length.
const PAGE_COUNT_MAX: usize = 1_024;

/// The id of an entry of a stream, as commands spell it.
#[derive(Clone, Copy)]
pub(crate) struct StreamEntryId(pub(crate) u128);

impl RemoteServer {
    pub(crate) fn read_pages(&mut self, key: &[u8]) -> Result<Option<RdbValue>, TransferError> {
        Ok(Some(match &*self.call::<String>(cmd("TYPE").arg(key))? {
            "none" => return Ok(None),
            "list" => RdbValue::List(self.list(key)?),
            "set" => RdbValue::Set(self.scan("SSCAN", key)?),
            "zset" => RdbValue::SortedSet(self.scan("ZSCAN", key)?),
            "hash" => RdbValue::Hash(self.hash(key)?),
            "stream" => RdbValue::Stream(self.stream(key)?),
            _ => RdbValue::String(self.call(cmd("GET").arg(key))?),
        }))
    }

    fn list(&mut self, key: &[u8]) -> Result<Vec<Vec<u8>>, TransferError> {
        ranges(|done, count| {
            self.call(cmd("LRANGE").arg((key, done.len(), done.len() + count - 1)))
        })
    }

    fn scan<T: FromRedisValue>(
        &mut self,
        command: &str,
        key: &[u8],
    ) -> Result<Vec<T>, TransferError> {
        let mut cursor = 0_u64;
        pages(|_, count| {
            let page;
            (cursor, page) = self.call(cmd(command).arg((key, cursor, "COUNT", count)))?;
            Ok((page, cursor == 0))
        })
    }

    fn hash(&mut self, key: &[u8]) -> Result<Vec<RdbHashField>, TransferError> {
        let field = |(name, value)| RdbHashField { name, value, expires_at: None };
        let mut fields: Vec<_> = self.scan("HSCAN", key)?.into_iter().map(field).collect();
        for page in fields.chunks_mut(PAGE_COUNT_MAX) {
            let names: Vec<_> = page.iter().map(|it| &it.name).collect();
            let times: Vec<i64> =
                self.call(cmd("HPEXPIRETIME").arg((key, "FIELDS", names.len(), names)))?;
            for (field, time) in page.iter_mut().zip(times) {
                field.expires_at = time.try_into().ok();
            }
        }
        Ok(fields)
    }

    fn stream(&mut self, key: &[u8]) -> Result<RdbStream, TransferError> {
        let entries = ranges(|done, count| {
            let page: Vec<(StreamEntryId, Vec<Vec<u8>>)> =
                self.call(cmd("XRANGE").arg((key, after(done), "+", "COUNT", count)))?;
            Ok(page.into_iter().map(|(id, words)| (id.0, words)).collect())
        })?;
        let about: ReplyFields =
            self.call(cmd("XINFO").arg(("STREAM", key, "FULL", "COUNT", 1)))?;
        let groups: Vec<ReplyFields> = self.field(&about, "groups")?;
        Ok(RdbStream {
            entries,
            last_id: self.field::<StreamEntryId>(&about, "last-generated-id")?.0,
            deleted_id: self.field::<StreamEntryId>(&about, "max-deleted-entry-id")?.0,
            added: self.field(&about, "entries-added")?,
            groups: groups.iter().map(|it| self.group(key, it)).collect::<Result<_, _>>()?,
        })
    }

    fn group(
        &mut self,
        key: &[u8],
        about: &ReplyFields,
    ) -> Result<(Vec<u8>, RdbConsumerGroup), TransferError> {
        let (name, StreamEntryId(last_id)) =
            (self.field::<Vec<u8>>(about, "name")?, self.field(about, "last-delivered-id")?);
        let entries_read = self.field(about, "entries-read")?;
        let mut group = RdbConsumerGroup { last_id, entries_read, ..RdbConsumerGroup::default() };
        for it in self.field::<Vec<ReplyFields>>(about, "consumers")? {
            group.consumers.insert(self.field(&it, "name")?, self.field(&it, "seen-time")?);
        }
        let pending = ranges(|done, count| {
            let call = cmd("XPENDING").arg((key, &name, after(done), "+", count)).take();
            let (time, page): (_, Vec<_>) = self.transaction(&[&cmd("TIME"), &call])?;
            let delivery = |(StreamEntryId(id), consumer, idle, count)| {
                (
                    id,
                    RdbPendingEntry {
                        consumer,
                        at: milliseconds(time).saturating_sub(idle),
                        count,
                    },
                )
            };
            Ok(page.into_iter().map(delivery).collect())
        })?;
        for (id, delivery) in pending {
            // `WATCH` does not notice deliveries, so the consumer may be new.
            group.consumers.entry(delivery.consumer.clone()).or_insert(delivery.at);
            group.pending.insert(id, delivery);
        }
        Ok((name, group))
    }
}

/// Collects pages. `read` gets the elements so far and a count, and also returns whether its page is the last.
fn pages<T>(
    mut read: impl FnMut(&[T], usize) -> Result<(Vec<T>, bool), TransferError>,
) -> Result<Vec<T>, TransferError> {
    let (mut all, mut count) = (Vec::new(), PAGE_COUNT_MAX);
    loop {
        match read(&all, count) {
            Err(TransferError::Refused(..)) if count > 1 => count /= 4,
            page => {
                let (page, is_last) = page?;
                all.extend(page);
                if is_last {
                    return Ok(all);
                }
            }
        }
    }
}

/// Collects pages until one is not full.
fn ranges<T>(
    mut read: impl FnMut(&[T], usize) -> Result<Vec<T>, TransferError>,
) -> Result<Vec<T>, TransferError> {
    pages(|done, count| {
        let page = read(done, count)?;
        let is_last = page.len() < count;
        Ok((page, is_last))
    })
}

/// The start of the range behind some entries.
fn after<T>(done: &[(u128, T)]) -> String {
    done.last().map_or("-".to_owned(), |it| format!("({}", StreamEntryId(it.0)))
}

impl fmt::Display for StreamEntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.0 >> 64, self.0 & u128::from(u64::MAX))
    }
}

impl FromRedisValue for StreamEntryId {
    fn from_redis_value(reply: Reply) -> Result<Self, ParsingError> {
        let text = String::from_redis_value(reply)?;
        let half = |it: &str| it.parse::<u64>().ok().map(u128::from);
        let id = text.split_once('-').and_then(|it| Some(half(it.0)? << 64 | half(it.1)?));
        id.map(Self).ok_or_else(|| "expected the id of an entry".into())
    }
}
