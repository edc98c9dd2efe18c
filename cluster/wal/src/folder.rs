//! File system port of the log.

use std::io;

/// A folder of plain files.
pub trait Folder: Send + Sync {
    /// The names of its files, sorted.
    fn names(&self) -> io::Result<Vec<String>>;

    /// Opens a file for reading and writing. One that is not there begins empty.
    fn open(&self, name: &str) -> io::Result<Box<dyn WalFile>>;

    fn remove(&self, name: &str) -> io::Result<()>;

    /// Makes the creation and removal of files durable.
    ///
    /// # Errors
    ///
    /// The operating system's error. The state of the folder is unknown then.
    fn sync(&self) -> io::Result<()>;

    /// Frees the space that is reserved for a full disk. Returns whether there was any.
    fn release_reserve(&self) -> bool;
}

pub trait WalFile: Send + Sync {
    /// Its length, in bytes.
    fn length(&self) -> io::Result<u64>;

    /// Writes all of `bytes` at an offset. Not durable before [`WalFile::sync`].
    ///
    /// # Errors
    ///
    /// `StorageFull` when the disk is full; a part may have been written.
    fn write_at(&self, at: u64, bytes: &[u8]) -> io::Result<()>;

    /// Fills `buffer` from an offset, up to the end of the file. Returns the number of bytes read.
    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<usize>;

    fn truncate(&self, length: u64) -> io::Result<()>;

    /// Makes content and length durable.
    ///
    /// # Errors
    ///
    /// The operating system's error. The state of the file is unknown then, and a retry could
    /// falsely succeed.
    fn sync(&self) -> io::Result<()>;
}
