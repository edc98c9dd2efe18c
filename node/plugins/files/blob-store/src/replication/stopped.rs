//! The copies on the disk of a stopped node, read for a recovery.

use std::io;
use std::path::Path as FolderPath;

use bytes::Bytes;
use object_store::path::Path;

use crate::replication::files::{BLOCK_BYTES, ReplicaDir};
use crate::replication::wire::CopyName;

/// Bytes that are read at once.
const PIECE_BYTES: usize = 16 * BLOCK_BYTES;

/// The size of a blob in a folder of copies, and its verified bytes. It blocks, and writes nothing.
///
/// # Errors
///
/// `NotFound` without a copy; `InvalidData` for damage, also among the bytes.
pub fn read_copy(
    folder: &FolderPath,
    path: &Path,
) -> io::Result<(u64, impl Iterator<Item = io::Result<Bytes>> + use<>)> {
    let (files, name) =
        (ReplicaDir(folder.to_owned()), CopyName::of(path).ok_or(io::ErrorKind::NotFound)?);
    let size = files.open(&name)?.facts.size;
    let read = move |at: u64| {
        let mut piece = Vec::new();
        files.open(&name)?.read(at..at + PIECE_BYTES as u64, &mut piece)?;
        io::Result::Ok(Bytes::from(piece))
    };
    Ok((size, (0..size).step_by(PIECE_BYTES).map(read)))
}
