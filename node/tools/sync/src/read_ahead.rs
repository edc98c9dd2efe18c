//! Read-ahead across files. A large tree is not in the page cache, and a disk serves many small reads at once far faster
//! than one after the other.

use std::num::NonZero;
use std::path::Path;

use rustix::fs::{Advice, Mode, OFlags, fadvise, open};

/// Entries of a folder that a scan reads ahead at once.
pub(crate) const ENTRIES_AHEAD: usize = 256;

/// Bytes of a file that are read ahead. The kernel does the same for the rest of a longer one.
const BYTES_AHEAD: u64 = 128 << 10;

/// Has the kernel begin to read a file from an offset. It is only a hint: the real read meets any error.
pub(crate) fn read_ahead(file: &Path, offset: u64) {
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    open(file, flags, Mode::empty())
        .and_then(|it| fadvise(it, offset, NonZero::new(BYTES_AHEAD), Advice::WillNeed))
        .ok();
}
