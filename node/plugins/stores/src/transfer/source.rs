//! Sources of keys, and batches of their items. A source is read once for each pass, so memory holds one batch or large key.

use std::fs::File;
use std::io::{self, BufReader, Seek};
use std::path::PathBuf;

use rdb::Value;
use rdb::file::{Item, Key, Reader};

use crate::transfer::Error;
use crate::transfer::report::PassReport;
use crate::transfer::server::Server;

/// Size of the calls that are sent together. A partition does this much in a small part of the time that it has for a reply.
pub(crate) const BATCH_BYTES: usize = 1 << 20;

/// What an element counts besides its bytes, because it becomes a row.
pub(crate) const ELEMENT_BYTES: usize = 256;

pub(crate) enum KeySource {
    File(PathBuf, BufReader<File>),
    Server(Box<Server>),
}

/// Keys of one database that are sent together.
#[derive(Default)]
pub(crate) struct KeyBatch {
    pub(crate) keys: Vec<(Key, Value)>,
    bytes: usize,
}

impl KeySource {
    /// Opens a URL or a path.
    pub(crate) fn open(name: &str) -> Result<Self, Error> {
        if name.contains("://") {
            return Ok(Self::Server(Box::new(Server::redis(name)?)));
        }
        let file = File::open(name).and_then(|it| {
            let refusal = "expected a regular file, because it is read more than once";
            it.metadata()?.is_file().then_some(it).ok_or_else(|| io::Error::other(refusal))
        });
        let file = file.map_err(|it| Error::File(name.into(), it))?;
        Ok(Self::File(name.into(), BufReader::new(file)))
    }

    /// Visits all items, and shows the progress.
    pub(crate) fn visit(
        &mut self,
        report: &mut PassReport<'_>,
        mut visit: impl FnMut(&mut PassReport<'_>, Item) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let bar = report.bar.clone();
        let (path, file) = match self {
            Self::Server(server) => return server.visit(&bar, &mut |it| visit(report, it)),
            Self::File(path, file) => (path, file),
        };
        let metadata = file.rewind().and_then(|()| file.get_ref().metadata());
        bar.set_length(metadata.map_err(|it| Error::File(path.clone(), it))?.len());
        let damaged = |it| Error::Format(path.clone(), bar.position(), it);
        let mut reader = Reader::new(bar.wrap_read(file), usize::MAX).map_err(damaged)?;
        while let Some(item) = reader.item().map_err(damaged)? {
            visit(report, item)?;
        }
        Ok(())
    }
}

impl KeyBatch {
    /// Adds a key. If that has to begin a new batch, yields the keys of the old one.
    pub(crate) fn push(&mut self, key: Key, value: Value) -> Vec<(Key, Value)> {
        let is_other = self.keys.last().is_some_and(|it| it.0.database != key.database);
        let is_over = is_other || self.bytes >= BATCH_BYTES;
        let full = if is_over { std::mem::take(self).keys } else { Vec::new() };
        self.bytes += weight([&key.name]) + weight(value.strings());
        self.keys.push((key, value));
        full
    }
}

/// What strings count towards [`BATCH_BYTES`].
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
