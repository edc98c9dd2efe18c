//! Export of a store as an RDB file, which gets its name only when it is complete and synced.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use rdb::file::{RdbItem, RdbWriter};
use rdb::{PADDED_LENGTHS, RdbValue};
use serde_json::json;

use crate::transfer::TransferError;
use crate::transfer::report::{PassReport, TransferOutput, key_name};
use crate::transfer::server::RemoteServer;

/// Writes all keys and function libraries of the store at a URL into a new file.
///
/// On failure no file is left.
pub fn export(store: &str, path: &Path, to: &mut dyn TransferOutput) -> Result<(), TransferError> {
    let failed = |it| TransferError::File(path.to_owned(), it);
    if path.try_exists().map_err(failed)? {
        return Err(failed(io::Error::other("it exists already; remove it or name another file")));
    }
    let (mut store, partial) = (RemoteServer::store(store)?, path.with_added_extension("partial"));
    let file = File::options().read(true).write(true).create(true).truncate(false).open(&partial);
    let file = file.map_err(failed)?;
    file.try_lock()
        .map_err(|it| failed(io::Error::other(format!("another export writes it: {it}"))))?;

    let mut report = PassReport::new(to, "exporting");
    match write(&mut store, &file, &mut report, failed) {
        Ok((text, json)) => {
            publish(&partial, path).map_err(failed).and_then(|()| report.entry(&text, &json))
        }
        Err(error) => fs::remove_file(&partial).map_err(failed).and(Err(error)),
    }
}

fn publish(partial: &Path, path: &Path) -> io::Result<()> {
    fs::rename(partial, path)?;
    File::open(path.with_file_name("."))?.sync_all()
}

fn write(
    store: &mut RemoteServer,
    file: &File,
    report: &mut PassReport<'_>,
    failed: impl Fn(io::Error) -> TransferError + Copy,
) -> Result<(String, serde_json::Value), TransferError> {
    let mut writer = file.set_len(0).and_then(|()| RdbWriter::new(file)).map_err(failed)?;
    let (mut keys, mut libraries) = (0_u64, 0_u64);
    store.visit(&report.bar.clone(), &mut |item| match item {
        RdbItem::Key(key, value) => {
            if matches!(value, RdbValue::Stream(_))
                && let Some(length) =
                    value.strings().map(Vec::len).find(|it| PADDED_LENGTHS.contains(it))
            {
                let cause =
                    "Redis 8.8 and Valkey 9.1 cannot read an entry with a string of exactly";
                report.key("warning", &key, Some(&format!("{cause} {length} bytes")))?;
            }
            writer.key(&key, &value).map(|()| keys += 1).map_err(failed)
        }
        RdbItem::Library(source) => {
            writer.library(&source).map(|()| libraries += 1).map_err(failed)
        }
        RdbItem::Unsupported(key, reason) => Err(TransferError::Unreadable(key_name(&key), reason)),
        RdbItem::ModuleData(_) => unreachable!("only files have it"),
    })?;
    let readers = match writer.finish().map_err(failed)? {
        ..10 => "Redis 5 or later, and Valkey",
        10 => "Redis 7.0 or later, and Valkey",
        _ => "Redis 7.4 or later",
    };
    file.sync_all().map_err(failed)?;
    Ok((
        format!("{keys:>10} keys\n{libraries:>10} function libraries\nThe file is for {readers}."),
        json!({ "type": "summary", "keys": keys, "libraries": libraries, "readers": readers }),
    ))
}
