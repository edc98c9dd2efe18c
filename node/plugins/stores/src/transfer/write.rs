//! Writes keys into a store, each whole or not at all. A large one is built under another name, and then renamed.

use rdb::file::RdbKey;
use rdb::{RdbHashField, RdbStream, RdbValue, payload};
use redis::{Cmd, cmd};

use crate::transfer::TransferError;
use crate::transfer::pages::StreamEntryId;
use crate::transfer::server::{RemoteServer, refusal};
use crate::transfer::source::{BATCH_BYTES, runs, weight};

/// Begins the name of a key that is being built. Its CRC-16 is 0, so the key stays in its hash slot.
pub(crate) const STAGING_PREFIX: &[u8] = b"roost-import-2077:";

pub(crate) struct KeyWriter<'a> {
    pub(crate) store: &'a mut RemoteServer,
    /// Whether what exists is overwritten, or else kept.
    pub(crate) replaces: bool,
}

impl KeyWriter<'_> {
    /// Writes keys of one database, and returns those that the store refuses, with its errors.
    pub(crate) fn keys(
        &mut self,
        keys: Vec<(RdbKey, RdbValue)>,
    ) -> Result<Vec<(RdbKey, String)>, TransferError> {
        let (mut calls, mut small, mut refused) = (Vec::new(), Vec::new(), Vec::new());
        for (key, value) in keys {
            self.store.select(key.database)?;
            if weight(value.strings()) > BATCH_BYTES {
                match self.large(&key, &value) {
                    Err(TransferError::Refused(_, text)) => refused.push((key, text)),
                    written => written?,
                }
            } else {
                let expiry = key.expires_at.map_or(0, |it| it.max(1));
                let words = (&key.name, expiry, payload::of(&value), "ABSTTL", self.option());
                calls.push(cmd("RESTORE").arg(words).take());
                small.push(key);
            }
        }
        for (key, reply) in small.into_iter().zip(self.store.pipeline(&calls)?) {
            refused.extend(
                refusal(&reply).filter(|it| !it.starts_with("BUSYKEY")).map(|it| (key, it)),
            );
        }
        Ok(refused)
    }

    /// Loads a function library, and returns the error if the store refuses it.
    pub(crate) fn library(&mut self, source: &[u8]) -> Result<Option<String>, TransferError> {
        // An earlier run may have reached only some partitions.
        let is_there = self.store.libraries()?.iter().any(|it| it == source);
        let option = self.option().or(is_there.then_some("REPLACE"));
        let replies =
            self.store.pipeline(&[cmd("FUNCTION").arg(("LOAD", option, source)).take()])?;
        Ok(refusal(&replies[0]))
    }

    fn option(&self) -> Option<&'static str> {
        self.replaces.then_some("REPLACE")
    }

    fn large(&mut self, key: &RdbKey, value: &RdbValue) -> Result<(), TransferError> {
        let staging = [STAGING_PREFIX, &key.name].concat();
        let discard = cmd("DEL").arg(&staging).take();
        self.store.call::<()>(&discard)?;
        if !self.replaces && self.store.call(cmd("EXISTS").arg(&key.name))? {
            return Ok(());
        }
        match self.build(&staging, value).and_then(|()| self.publish(&staging, key)) {
            answered @ (Ok(()) | Err(TransferError::Refused(..))) => {
                self.store.call::<()>(&discard).and(answered)
            }
            lost => lost,
        }
    }

    fn publish(&mut self, staging: &[u8], key: &RdbKey) -> Result<(), TransferError> {
        if let Some(at) = key.expires_at {
            self.store.call::<()>(cmd("PEXPIREAT").arg((staging, at)))?;
        }
        let rename = if self.replaces { "RENAME" } else { "RENAMENX" };
        match self.store.call(cmd(rename).arg((staging, &key.name))) {
            // The key has expired or was evicted; the comparison distinguishes the two.
            Err(TransferError::Refused(_, text)) if text == "ERR no such key" => Ok(()),
            renamed => renamed,
        }
    }

    fn build(&mut self, key: &[u8], value: &RdbValue) -> Result<(), TransferError> {
        match value {
            RdbValue::String(bytes) => self.store.call(cmd("SET").arg((key, bytes))),
            RdbValue::List(items) => runs(items, |it| weight([it]))
                .try_for_each(|run| self.store.call(cmd("RPUSH").arg((key, run)))),
            RdbValue::Set(members) => runs(members, |it| weight([it]))
                .try_for_each(|run| self.store.call(cmd("SADD").arg((key, run)))),
            RdbValue::SortedSet(members) => {
                runs(members, |it| weight([&it.0])).try_for_each(|run| {
                    let scored: Vec<_> = run.iter().map(|(name, score)| (score, name)).collect();
                    self.store.call(cmd("ZADD").arg((key, scored)))
                })
            }
            RdbValue::Hash(fields) => runs(fields, |it| weight([&it.name, &it.value]))
                .try_for_each(|run| self.fields(key, run)),
            RdbValue::Stream(stream) => self.stream(key, stream),
        }
    }

    fn fields(&mut self, key: &[u8], fields: &[RdbHashField]) -> Result<(), TransferError> {
        let pairs: Vec<_> = fields.iter().map(|it| (&it.name, &it.value)).collect();
        self.store.call::<()>(cmd("HSET").arg((key, pairs)))?;
        self.all(fields.iter().filter_map(|it| {
            Some(cmd("HPEXPIREAT").arg((key, it.expires_at?, "FIELDS", 1, &it.name)).take())
        }))
    }

    /// Restores the groups first: no other command makes a deleted entry pending.
    fn stream(&mut self, key: &[u8], stream: &RdbStream) -> Result<(), TransferError> {
        let groups =
            RdbValue::Stream(RdbStream { groups: stream.groups.clone(), ..RdbStream::default() });
        self.store.call::<()>(cmd("RESTORE").arg((key, 0, payload::of(&groups), "REPLACE")))?;
        for run in runs(&stream.entries, |it| weight(&it.1)) {
            self.all(
                run.iter().map(|it| {
                    cmd("XADD").arg((key, StreamEntryId(it.0).to_string(), &it.1)).take()
                }),
            )?;
        }
        let [last, deleted] =
            [stream.last_id, stream.deleted_id].map(|it| StreamEntryId(it).to_string());
        let words = (key, last, "ENTRIESADDED", stream.added, "MAXDELETEDID", deleted);
        self.store.call(cmd("XSETID").arg(words))
    }

    fn all(&mut self, calls: impl Iterator<Item = Cmd>) -> Result<(), TransferError> {
        let replies = self.store.pipeline(&calls.collect::<Vec<_>>())?;
        replies.into_iter().try_for_each(|it| self.store.parse(it))
    }
}
