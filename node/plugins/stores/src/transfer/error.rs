//! Errors of a transfer. They name the address of a server, never its URL, which has a secret.

use std::io;
use std::path::PathBuf;

/// Why a transfer has failed.
#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    /// A URL cannot be parsed.
    #[error("expected a URL like redis://NAME:SECRET@HOST:6379 or rediss://…: {0}")]
    Url(redis::RedisError),
    /// A URL selects a database.
    #[error("all databases are transferred under their own numbers: remove /{0} from the URL")]
    Database(i64),
    /// The server at an address cannot be reached or understood.
    #[error("{0}: {1}")]
    Connection(String, redis::RedisError),
    /// The server at an address has replied with an error.
    #[error("{0} replies: {1}")]
    Refused(String, String),
    /// The server at an address keeps asking to try again.
    #[error("{0} stays unavailable: {1}")]
    Unavailable(String, String),
    /// A file cannot be opened or written.
    #[error("{}: {}", .0.display(), .1)]
    File(PathBuf, io::Error),
    /// A file cannot be decoded at an offset.
    #[error("{}, at byte {}: {}", .0.display(), .1, .2)]
    Format(PathBuf, u64, rdb::RdbError),
    /// The store cannot hold this many keys of the source.
    #[error("the store cannot hold {0} of the keys; --skip-unsupported imports the others")]
    Unsupported(u64),
    /// An import has ended before its first write.
    #[error("nothing was imported: {0}")]
    NotStarted(Box<Self>),
    /// An import has ended after its first write.
    #[error("the import was interrupted, and continues when you run it again: {0}")]
    Interrupted(Box<Self>),
    /// The store lacks this many items of the source.
    #[error("missing or different in the store: {0}")]
    Differences(u64),
    /// A key cannot be exported, and why.
    #[error("nothing was exported: {0}: {1}")]
    Unreadable(String, String),
    /// The report cannot be written.
    #[error("cannot write the report: {0}")]
    Report(io::Error),
}
