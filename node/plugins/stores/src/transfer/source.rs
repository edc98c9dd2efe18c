//! Sources of keys: an RDB file or a server. A source is read once for each pass, so memory holds one batch.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Seek};
use std::path::PathBuf;

use indicatif::ProgressBar;
use rdb::RdbValue;
use rdb::file::{RdbItem, RdbKey, RdbReader};
use redis::{Cmd, Value as Reply, cmd};

use crate::transfer::TransferError;
use crate::transfer::report::{PassReport, TransferOutput};
use crate::transfer::server::{RemoteServer, ReplyFields, ServerKind, milliseconds, refusal};

/// Size of the calls that are sent together. A partition does this much in a small part of the time that it has for a reply.
pub(crate) const BATCH_BYTES: usize = 1 << 20;

/// Overhead of an element, in bytes, because it becomes a row.
const ELEMENT_BYTES: usize = 256;

pub(crate) enum KeySource {
    File(PathBuf, BufReader<File>),
    Server(Box<RemoteServer>),
}

/// Keys of one database that are sent together.
#[derive(Default)]
pub(crate) struct KeyBatch {
    pub(crate) keys: Vec<(RdbKey, RdbValue)>,
    bytes: usize,
}

impl KeySource {
    /// Opens a URL or a path.
    pub(crate) fn open(name: &str) -> Result<Self, TransferError> {
        if name.contains("://") {
            return Ok(Self::Server(Box::new(RemoteServer::redis(name)?)));
        }
        let file = File::open(name).and_then(|it| {
            let refusal = "expected a regular file, because it is read more than once";
            it.metadata()?.is_file().then_some(it).ok_or_else(|| io::Error::other(refusal))
        });
        let file = file.map_err(|it| TransferError::File(name.into(), it))?;
        Ok(Self::File(name.into(), BufReader::new(file)))
    }

    /// Visits all items, and shows the progress.
    pub(crate) fn visit(
        &mut self,
        report: &mut PassReport<'_>,
        mut visit: impl FnMut(&mut PassReport<'_>, RdbItem) -> Result<(), TransferError>,
    ) -> Result<(), TransferError> {
        let bar = report.bar.clone();
        let (path, file) = match self {
            Self::Server(server) => return server.visit(&bar, &mut |it| visit(report, it)),
            Self::File(path, file) => (path, file),
        };
        let metadata = file.rewind().and_then(|()| file.get_ref().metadata());
        bar.set_length(metadata.map_err(|it| TransferError::File(path.clone(), it))?.len());
        let damaged = |it| TransferError::Format(path.clone(), bar.position(), it);
        let mut reader = RdbReader::new(bar.wrap_read(file), usize::MAX).map_err(damaged)?;
        while let Some(item) = reader.item().map_err(damaged)? {
            visit(report, item)?;
        }
        Ok(())
    }
}

impl KeyBatch {
    /// Adds a key. If that has to begin a new batch, returns the keys of the old one.
    pub(crate) fn push(&mut self, key: RdbKey, value: RdbValue) -> Vec<(RdbKey, RdbValue)> {
        let is_other = self.keys.last().is_some_and(|it| it.0.database != key.database);
        let is_over = is_other || self.bytes >= BATCH_BYTES;
        let full = if is_over { std::mem::take(self).keys } else { Vec::new() };
        self.bytes += weight([&key.name]) + weight(value.strings());
        self.keys.push((key, value));
        full
    }
}

/// The weight of strings towards [`BATCH_BYTES`].
pub(crate) fn weight<'a>(strings: impl IntoIterator<Item = &'a Vec<u8>>) -> usize {
    strings.into_iter().map(|it| it.len() + ELEMENT_BYTES).sum()
}

/// Splits items into runs that weigh at most [`BATCH_BYTES`], or have one item.
pub(crate) fn runs<T>(items: &[T], weight: impl Fn(&T) -> usize) -> impl Iterator<Item = &[T]> {
    let mut bytes = 0;
    items.chunk_by(move |item, next| {
        bytes += weight(item);
        let has_room = bytes + weight(next) <= BATCH_BYTES;
        bytes = if has_room { bytes } else { 0 };
        has_room
    })
}

// Reads the keys and function libraries of a server, by `SCAN` and `DUMP`: hosted Redis often forbids replication.

/// Keys of one `SCAN`.
const SCAN_COUNT: usize = 1_000;

pub(crate) type ItemVisitor<'a> = &'a mut dyn FnMut(RdbItem) -> Result<(), TransferError>;

impl RemoteServer {
    /// Visits all items. Redis may return a key twice while it shrinks; a store never does.
    pub(crate) fn visit(
        &mut self,
        bar: &ProgressBar,
        visit: ItemVisitor<'_>,
    ) -> Result<(), TransferError> {
        self.libraries()?.into_iter().try_for_each(|it| visit(RdbItem::Library(it)))?;
        let databases = self.databases()?;
        bar.set_length(databases.values().sum());
        databases.into_keys().try_for_each(|database| {
            self.scan_keys(database, b"", |it, names| {
                it.read(database, &names, visit).map(|()| bar.inc(names.len() as u64))
            })
        })
    }

    /// Visits pages of the names that begin with a prefix.
    pub(crate) fn scan_keys(
        &mut self,
        database: u64,
        prefix: &[u8],
        mut visit: impl FnMut(&mut Self, Vec<Vec<u8>>) -> Result<(), TransferError>,
    ) -> Result<(), TransferError> {
        self.select(database)?;
        let (pattern, mut cursor) = ([prefix, b"*"].concat(), Some(0_u64));
        while let Some(at) = cursor {
            let (next, names) =
                self.call(cmd("SCAN").arg((at, "MATCH", &pattern, "COUNT", SCAN_COUNT)))?;
            visit(self, names)?;
            cursor = (next != 0).then_some(next);
        }
        Ok(())
    }

    pub(crate) fn libraries(&mut self) -> Result<Vec<Vec<u8>>, TransferError> {
        if self.kind == ServerKind::OldRedis {
            return Ok(Vec::new());
        }
        let libraries: Vec<ReplyFields> = self.call(cmd("FUNCTION").arg(("LIST", "WITHCODE")))?;
        libraries.iter().map(|it| self.field(it, "library_code")).collect()
    }

    /// Visits those of some keys that exist, in order.
    pub(crate) fn read(
        &mut self,
        database: u64,
        names: &[Vec<u8>],
        visit: ItemVisitor<'_>,
    ) -> Result<(), TransferError> {
        self.select(database)?;
        let calls: Vec<_> =
            names.iter().map(|it| cmd("MEMORY").arg("USAGE").arg(it).take()).collect();
        // Sizes only shape the batches, so a server may refuse to report them.
        let sizes = self.pipeline(&calls)?.into_iter().map(|it| self.parse(it).unwrap_or(0));
        let measured: Vec<(_, usize)> = names.iter().zip(sizes).collect();
        for run in runs(&measured, |it| it.1) {
            let keys =
                run.iter().map(|it| RdbKey { database, name: it.0.clone(), expires_at: None });
            let is_large = self.kind == ServerKind::Store && run[0].1 > BATCH_BYTES;
            let items: Vec<_> = if is_large {
                keys.map(|it| self.read_large(it)).collect::<Result<_, _>>()?
            } else {
                self.dump(keys.collect())?
            };
            items.into_iter().flatten().try_for_each(&mut *visit)?;
        }
        Ok(())
    }

    fn dump(&mut self, keys: Vec<RdbKey>) -> Result<Vec<Option<RdbItem>>, TransferError> {
        let calls: Vec<_> = keys.iter().flat_map(|it| self.dump_calls(it)).collect();
        let (mut replies, count) = (self.pipeline(&calls)?.into_iter(), calls.len() / keys.len());
        let item = |key| {
            let replies: Vec<_> = replies.by_ref().take(count).collect();
            // The size was an estimate.
            let is_large = self.kind == ServerKind::Store && refusal(&replies[0]).is_some();
            if is_large { self.read_large(key) } else { self.dumped(key, replies) }
        };
        keys.into_iter().map(item).collect()
    }

    fn dump_calls(&self, key: &RdbKey) -> Vec<Cmd> {
        let call = |name| cmd(name).arg(&key.name).take();
        match self.kind {
            ServerKind::Store | ServerKind::Redis => vec![call("DUMP"), call("PEXPIRETIME")],
            ServerKind::OldRedis => vec![call("DUMP"), call("PTTL"), cmd("TIME")],
        }
    }

    /// Decodes the replies to [`Self::dump_calls`].
    fn dumped(
        &self,
        key: RdbKey,
        mut replies: Vec<Reply>,
    ) -> Result<Option<RdbItem>, TransferError> {
        let payload: Option<Vec<u8>> = self.parse(replies.remove(0))?;
        let expiry = self.parse(replies.remove(0))?;
        let origin = replies.pop().map_or(Ok(0), |it| self.parse(it).map(milliseconds))?;
        Ok(expiring(key, origin, expiry).zip(payload).map(
            |(key, payload)| match rdb::payload::value(&payload, usize::MAX) {
                Ok(value) => RdbItem::Key(key, value),
                Err(error) => RdbItem::Unsupported(key, error.to_string()),
            },
        ))
    }

    /// Reads a key in pages, so that other commands run in between. If it changes meanwhile, only `DUMP` can give one state of it.
    fn read_large(&mut self, key: RdbKey) -> Result<Option<RdbItem>, TransferError> {
        let calls = self.dump_calls(&key);
        self.call::<()>(cmd("WATCH").arg(&key.name))?;
        let value = self.read_pages(&key.name);
        if let Err(error @ (TransferError::Connection(..) | TransferError::Unavailable(..))) = value
        {
            return Err(error);
        }
        if let Some((expiry,)) = self.transaction(&[&calls[1]])? {
            return Ok(expiring(key, 0, expiry).zip(value?).map(|it| RdbItem::Key(it.0, it.1)));
        }
        match self.transaction(&[&calls[0], &calls[1]]) {
            Err(TransferError::Refused(_, text)) => {
                let reason = format!("it changes while it is read in pages, and DUMP gets: {text}");
                Ok(Some(RdbItem::Unsupported(key, reason)))
            }
            replies => self.dumped(key, replies?),
        }
    }
}

/// Sets a key's expiry from a reply, in which -1 means none and -2 that the key is gone.
fn expiring(key: RdbKey, origin: u64, reply: i64) -> Option<RdbKey> {
    (reply != -2)
        .then(|| RdbKey { expires_at: u64::try_from(reply).ok().map(|it| origin + it), ..key })
}

/// Marks a key as unsupported if its database is not among those of the store.
pub(crate) fn admit(item: RdbItem, databases: &BTreeMap<u64, u64>) -> RdbItem {
    if let RdbItem::Key(key, _) = &item
        && !databases.contains_key(&key.database)
    {
        let reason = format!("the last database of the store is {}", databases.len() - 1);
        return RdbItem::Unsupported(key.clone(), reason);
    }
    item
}

/// Decodes the whole source. Reports what the store cannot hold, and counts such keys.
pub(crate) fn check(
    source: &mut KeySource,
    databases: &BTreeMap<u64, u64>,
    to: &mut dyn TransferOutput,
) -> Result<u64, TransferError> {
    let (mut report, mut count) = (PassReport::new(to, "checking"), 0);
    if let KeySource::Server(server) = source
        && server.is_cluster()?
    {
        report.finding(
            "note",
            "a node of Redis Cluster has only its own keys; import each primary",
        )?;
    }
    source.visit(&mut report, |report, item| match admit(item, databases) {
        RdbItem::Key(..) | RdbItem::Library(_) => Ok(()),
        RdbItem::Unsupported(key, reason) => {
            count += 1;
            report.key("unsupported", &key, Some(&reason))
        }
        RdbItem::ModuleData(name) => report
            .finding("note", &format!("the module data {name} belongs to no key, and is left out")),
    })?;
    Ok(count)
}
