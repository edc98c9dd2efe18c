//! The file system port on a real disk.

use std::fs::{self, OpenOptions};
use std::io::Read;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;

use crate::folder::{Folder, WalFile};
use crate::log::is_full;

/// Bytes that are kept for a full disk, so that a node can still shut down and delete.
pub const RESERVE_BYTES: u64 = 64 << 20;

const RESERVE: &str = "reserve";

/// How long a removed file is kept open, per file in the queue.
const CLOSE_DELAY: Duration = Duration::from_millis(100);

/// Longest time for which it is kept open, so that a busy log frees its room as fast as it takes it.
const CLOSE_DELAY_MAX: Duration = Duration::from_secs(5);

/// A folder of a real disk.
#[derive(Debug)]
pub struct DiskFolder {
    path: PathBuf,
    is_writable: bool,
    /// Has a reference for each removed file that is still open.
    closing: Arc<()>,
}

impl DiskFolder {
    /// Opens a folder; makes it, if need be, with `reserve_bytes` set aside.
    ///
    /// # Errors
    ///
    /// The operating system's error. Without space for the reserve, the folder opens without one.
    pub fn open(path: &Path, reserve_bytes: u64) -> io::Result<Self> {
        fs::create_dir_all(path)?;
        if reserve_bytes > 0 {
            let allocate =
                |file: &fs::File| fallocate(file, FallocateFlags::empty(), 0, reserve_bytes);
            reserve(&path.join(RESERVE), reserve_bytes, allocate)?;
        }
        Ok(Self { path: path.to_owned(), is_writable: true, closing: Arc::default() })
    }

    /// A folder whose files are opened for reading only.
    pub fn read_only(path: &Path) -> Self {
        Self { path: path.to_owned(), is_writable: false, closing: Arc::default() }
    }

    /// Bytes that are free on the disk.
    pub fn free_bytes(&self) -> io::Result<u64> {
        let disk = rustix::fs::statvfs(&self.path)?;
        Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
    }
}

impl Folder for DiskFolder {
    fn names(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let name = entry?.file_name();
            names.extend(name.to_str().filter(|it| *it != RESERVE).map(str::to_owned));
        }
        names.sort();
        Ok(names)
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn WalFile>> {
        let mut options = OpenOptions::new();
        options.read(true).write(self.is_writable).create(self.is_writable).truncate(false);
        Ok(Box::new(DiskFile(options.open(self.path.join(name))?)))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let path = self.path.join(name);
        // A disk that has used up its reserve needs the room at once.
        let held = fs::File::open(&path).ok().filter(|_| self.path.join(RESERVE).exists());
        fs::remove_file(path)?;
        if let Some(file) = held {
            close_later(file, Arc::clone(&self.closing));
        }
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        fs::File::open(&self.path)?.sync_all()
    }

    fn release_reserve(&self) -> bool {
        fs::remove_file(self.path.join(RESERVE)).is_ok()
    }
}

/// Makes a file that takes `bytes` of the disk, unless it is there. Without room for it, it leaves none.
fn reserve(
    path: &Path,
    bytes: u64,
    allocate: impl FnOnce(&fs::File) -> Result<(), Errno>,
) -> io::Result<()> {
    if fs::metadata(path).is_ok_and(|it| it.len() >= bytes) {
        return Ok(());
    }
    let made = fs::File::create(path).and_then(|mut file| {
        match allocate(&file) {
            // NFS 3 and many FUSE file systems.
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => {
                io::copy(&mut io::repeat(0).take(bytes), &mut file)?;
            }
            allocated => allocated?,
        }
        file.sync_all()
    });
    let Err(error) = made else { return Ok(()) };
    // It may not have been made. If a part of it stays, the next start sees that it is short.
    fs::remove_file(path).ok();
    if is_full(&error) {
        return Ok(());
    }
    Err(io::Error::new(error.kind(), format!("{} cannot be written: {error}", path.display())))
}

/// Closes a removed file on another thread, after the writer has closed it. The last close frees its blocks, which takes
/// about a millisecond for each MiB, and all groups would wait for that. Files take turns, because a sync waits for all
/// blocks that were freed since the last one.
fn close_later(file: fs::File, closing: Arc<()>) {
    let turns = u32::try_from(Arc::strong_count(&closing) - 1).unwrap_or(u32::MAX);
    let close = move || {
        thread::sleep(CLOSE_DELAY_MAX.min(CLOSE_DELAY * turns));
        drop((file, closing));
    };
    // Without a thread, the file is closed here.
    drop(thread::Builder::new().name("log-close".to_owned()).spawn(close));
}

struct DiskFile(fs::File);

impl WalFile for DiskFile {
    fn length(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn write_at(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all_at(bytes, at)
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let mut read = 0;
        while read < buffer.len() {
            match self.0.read_at(&mut buffer[read..], at + read as u64) {
                Ok(0) => break,
                Ok(more) => read += more,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(read)
    }

    fn truncate(&self, length: u64) -> io::Result<()> {
        self.0.set_len(length)
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync_data()?;
        if self.0.metadata()?.nlink() == 0 {
            return Err(io::Error::new(
                io::ErrorKind::NotFound,
                "its current segment has been deleted",
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_is_whole_or_absent() {
        let path = std::env::temp_dir().join(format!("roost-reserve-{}", std::process::id()));
        // How `fallocate` fails, the length of the file afterwards, and whether the start fails.
        let cases = [
            (Errno::OPNOTSUPP, Some(20_000), false),
            (Errno::NOSPC, None, false),
            (Errno::IO, None, true),
        ];
        for (errno, length, fails) in cases {
            fs::write(&path, "left by an interrupted start").unwrap();
            let error = reserve(&path, 20_000, |_| Err(errno)).err();
            assert_eq!(fs::metadata(&path).ok().map(|it| it.len()), length, "{errno}");
            assert_eq!(error.is_some(), fails, "{errno}");
            assert!(error.is_none_or(|it| it.to_string().contains("roost-reserve")));
        }
    }
}
