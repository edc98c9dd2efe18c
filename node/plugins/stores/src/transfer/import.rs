//! Import in three passes over the source: check, copy, compare.

use rdb::RdbValue;
use rdb::file::{RdbItem, RdbKey};

use crate::transfer::TransferError;
use crate::transfer::compare::KeyComparison;
use crate::transfer::report::{PassReport, TransferOutput, library_name};
use crate::transfer::server::RemoteServer;
use crate::transfer::source::{KeyBatch, KeySource, admit, check};
use crate::transfer::write::KeyWriter;

#[derive(Clone, Copy, Debug, Default)]
pub struct ImportOptions {
    /// Overwrites the keys and libraries that the store has already.
    pub replaces: bool,
    /// Continues without the keys whose type or database the store does not have.
    pub skips_unsupported: bool,
}

/// Copies an RDB file or the Redis at a URL into the store at a URL, and reports each difference that remains. A repeat
/// continues an import that was interrupted.
///
/// Success means that the store has everything that was not skipped.
pub fn import(
    source: &str,
    store: &str,
    options: ImportOptions,
    to: &mut dyn TransferOutput,
) -> Result<(), TransferError> {
    let checked = KeySource::open(source).and_then(|mut source| {
        let mut store = RemoteServer::store(store)?;
        match check(&mut source, &store.databases()?, to)? {
            count @ 1.. if !options.skips_unsupported => Err(TransferError::Unsupported(count)),
            _ => Ok((source, store)),
        }
    });
    let (mut source, mut store) = checked.map_err(|it| TransferError::NotStarted(it.into()))?;
    copy(&mut source, KeyWriter { store: &mut store, replaces: options.replaces }, to)
        .and_then(|()| KeyComparison::run(&mut source, store, to))
        .map_err(|it| TransferError::Interrupted(it.into()))?
        .verdict(options.skips_unsupported)
}

fn copy(
    source: &mut KeySource,
    mut writer: KeyWriter<'_>,
    to: &mut dyn TransferOutput,
) -> Result<(), TransferError> {
    let (mut report, mut batch) = (PassReport::new(to, "copying"), KeyBatch::default());
    let databases = writer.store.databases()?;
    source.visit(&mut report, |report, item| match admit(item, &databases) {
        RdbItem::Key(key, value) => copy_keys(batch.push(key, value), &mut writer, report),
        RdbItem::Library(source) => writer.library(&source)?.map_or(Ok(()), |error| {
            report.finding("refused", &format!("{}: {error}", library_name(&source)))
        }),
        RdbItem::Unsupported(..) | RdbItem::ModuleData(_) => Ok(()),
    })?;
    copy_keys(batch.keys, &mut writer, &mut report)
}

fn copy_keys(
    keys: Vec<(RdbKey, RdbValue)>,
    writer: &mut KeyWriter<'_>,
    report: &mut PassReport<'_>,
) -> Result<(), TransferError> {
    let refused = writer.keys(keys)?;
    refused.iter().try_for_each(|(key, error)| report.key("refused", key, Some(error)))
}
