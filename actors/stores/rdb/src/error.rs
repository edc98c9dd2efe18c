//! Errors of the decoder.

use std::{fmt, io};

use crate::tag::{REDIS_VERSIONS, VALKEY_VERSIONS};

/// Why a file or a payload is refused.
#[derive(Debug)]
pub enum RdbError {
    /// The file has no RDB header.
    Header,
    /// The version of the format is unknown.
    Version(u16),
    /// The input ends early.
    Truncated,
    /// The checksum does not match.
    Checksum,
    /// Bytes follow the end.
    Trailing,
    /// The part that is named breaks the format.
    Malformed(&'static str),
    /// A type or opcode is unknown, so nothing behind it can be read.
    Tag(u8),
    /// The value is intact, but stores do not have the type that is named.
    Unsupported(String),
    /// The decoded value takes more than this many bytes of memory.
    TooLarge(usize),
    /// The input cannot be read.
    Io(io::Error),
}

/// Refuses a part of the input unless it is valid.
pub(crate) fn ensure(is_valid: bool, part: &'static str) -> Result<(), RdbError> {
    is_valid.then_some(()).ok_or(RdbError::Malformed(part))
}

impl From<io::Error> for RdbError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::UnexpectedEof { Self::Truncated } else { Self::Io(error) }
    }
}

impl fmt::Display for RdbError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Header => f.write_str(
                "not an RDB file, which begins with REDIS or VALKEY; unpack it if it is compressed",
            ),
            Self::Version(version) => write!(
                f,
                "RDB version {version} is unknown; this release reads up to {} of Redis and {} of Valkey",
                REDIS_VERSIONS.end(),
                VALKEY_VERSIONS.end()
            ),
            Self::Truncated => f.write_str("the data is truncated"),
            Self::Checksum => f.write_str("the checksum is wrong, so the data is damaged"),
            Self::Trailing => f.write_str(
                "more data follows the snapshot, as in an append-only file; use a file that SAVE has written",
            ),
            Self::Malformed(part) => write!(f, "the data is damaged: invalid {part}"),
            Self::Tag(tag) => write!(f, "RDB type {tag} is unknown, or the data is damaged"),
            Self::Unsupported(name) => write!(f, "stores do not have the type {name}"),
            Self::TooLarge(bytes) => {
                write!(f, "a decoded value takes at most {bytes} bytes of memory")
            }
            Self::Io(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for RdbError {}
