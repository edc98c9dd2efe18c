//! Temporary folders of benchmarks.

use std::path::{Path, PathBuf};
use std::{fs, io};

use boot::world;

/// A temporary folder, which is removed with its contents when dropped.
#[derive(Debug)]
pub(super) struct BenchFolder(PathBuf);

impl BenchFolder {
    /// Creates an empty folder among the temporary files of this machine.
    pub(super) fn new() -> io::Result<Self> {
        let folder = std::env::temp_dir().join(format!("roost-bench-{:016x}", world::chance()));
        fs::create_dir_all(&folder)?;
        Ok(Self(folder))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for BenchFolder {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            tracing::warn!(%error, folder = %self.0.display(), "removing the scratch folder failed");
        }
    }
}
