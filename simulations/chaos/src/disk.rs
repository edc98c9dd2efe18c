//! A small file system for a node's data, which can be filled up.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::fs::statvfs;

use crate::error::ChaosError;

/// Bytes that are written at once, until the last ones.
const CHUNK_BYTES: usize = 1 << 20;

/// Replaces a folder (the first argument) by a small file system with the same contents.
const MOVE: &str = r#"set -e
    mv "$0" "$0-before"
    mkdir "$0"
    mount -t tmpfs -o "size=$1m" tmpfs "$0"
    cp -a --sparse=never "$0-before/." "$0"
    rm -r "$0-before""#;

/// A small file system, which is unmounted with its contents when dropped.
#[derive(Debug)]
pub(crate) struct SmallFileSystem(PathBuf);

impl SmallFileSystem {
    /// Moves an unused folder to a disk of `mib` MiB.
    pub(crate) fn give(folder: &Path, mib: u32) -> Result<Self, ChaosError> {
        let mut command = Command::new("sh");
        command.args(["-c", MOVE]).arg(folder).arg(mib.to_string());
        let output = command.output().map_err(ChaosError::io("a small disk"))?;
        if output.status.success() {
            return Ok(Self(folder.to_owned()));
        }
        let errors = String::from_utf8_lossy(&output.stderr);
        Err(ChaosError::broken(format!("there is no small disk: {errors}")))
    }

    /// Fills it until `free_bytes` are left.
    pub(crate) fn fill(&self, free_bytes: u64) -> Result<(), ChaosError> {
        let named = || ChaosError::io(self.filling().display().to_string());
        let mut file = File::create(self.filling()).map_err(named())?;
        let free = || statvfs(&self.0).map(|it| it.f_bavail * it.f_frsize).map_err(io::Error::from);
        let mut chunk = CHUNK_BYTES;
        while chunk > 0 && free().map_err(named())? > free_bytes {
            match file.write(&vec![0; chunk]) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::StorageFull => chunk /= 2,
                Err(error) => return Err(named()(error)),
            }
        }
        Ok(())
    }

    /// Frees the space that was filled.
    pub(crate) fn free(&self) -> Result<(), ChaosError> {
        let named = ChaosError::io(self.filling().display().to_string());
        fs::remove_file(self.filling()).map_err(named)
    }

    fn filling(&self) -> PathBuf {
        self.0.join("filling")
    }
}

impl Drop for SmallFileSystem {
    fn drop(&mut self) {
        // A failure shows when the folder is removed.
        Command::new("umount").arg("-l").arg(&self.0).status().map(drop).ok();
    }
}
