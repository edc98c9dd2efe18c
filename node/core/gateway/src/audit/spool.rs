//! The spool: a file with the entries that the replicated log has not taken yet, one line of JSON each. All of it blocks.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::PathBuf;

use base::audit::api::AuditEntry;

/// Largest spool, in bytes: about 100,000 changes.
const SPOOL_BYTES_MAX: u64 = 64 << 20;

pub(super) struct AuditSpool(pub(super) PathBuf);

impl AuditSpool {
    /// Appends an entry, and syncs it.
    pub(super) fn append(&self, entry: &AuditEntry) -> io::Result<()> {
        let mut file = File::options().append(true).create(true).open(&self.0)?;
        if file.metadata()?.len() >= SPOOL_BYTES_MAX {
            return Err(ErrorKind::FileTooLarge.into());
        }
        // The file calls the time `at`, which is the only name that the previous release reads.
        let line = serde_json::to_string(entry)?.replacen(r#""created_at":"#, r#""at":"#, 1);
        // The line break comes first, so that it ends a line that a crash has cut short.
        file.write_all(format!("\n{line}").as_bytes())?;
        file.sync_all()?;
        File::open(self.0.parent().expect("it is in the data folder"))?.sync_all()
    }

    /// Its size, in bytes.
    pub(super) fn size(&self) -> io::Result<u64> {
        match fs::metadata(&self.0) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(0),
            found => Ok(found?.len()),
        }
    }

    /// Reads all whole entries.
    pub(super) fn read(&self) -> io::Result<Vec<AuditEntry>> {
        let damaged = |error: &serde_json::Error| tracing::warn!(%error, path = ?self.0, "damaged audit entry skipped");
        let bytes = fs::read(&self.0)?;
        let lines = bytes.split(|it| *it == b'\n').filter(|it| !it.is_empty());
        Ok(lines.filter_map(|it| serde_json::from_slice(it).inspect_err(damaged).ok()).collect())
    }

    /// Removes the file, unless it has grown beyond the size that was forwarded.
    pub(super) fn remove(&self, size: u64) -> io::Result<()> {
        if self.size()? == size { fs::remove_file(&self.0) } else { Ok(()) }
    }
}
