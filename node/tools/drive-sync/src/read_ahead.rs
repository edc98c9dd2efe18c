//! Read-ahead across files. A large tree is not in the page cache, and a disk serves many small reads at once far faster
//! than one after the other.

use std::fs::{self, Metadata};
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::thread;

use rustix::fs::{Advice, Mode, OFlags, fadvise, open};

use crate::scan::hash;
use crate::state::{FileStamp, HashedFile};

/// Entries of a folder that a scan reads ahead at once.
pub(crate) const ENTRIES_AHEAD: usize = 256;

/// Bytes of a file that are read ahead. The kernel does the same for the rest of a longer one.
const BYTES_AHEAD: u64 = 128 << 10;

/// Files that one thread hashes. They take far longer than its start.
const THREAD_FILES: usize = 32;

/// Hashes the small ones of some files on several threads. Any may be left out: the scan then reads it, and meets its error.
pub(crate) fn hash_ahead(files: &[PathBuf]) -> Vec<HashedFile> {
    if files.len() <= THREAD_FILES {
        for file in files {
            read_ahead(file, 0);
        }
        return Vec::new();
    }
    let (own, others) = files.split_at(THREAD_FILES);
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for part in others.chunks(THREAD_FILES) {
            threads.extend(thread::Builder::new().spawn_scoped(scope, move || hash_small(part)));
        }
        let mut all = hash_small(own);
        all.extend(threads.into_iter().flat_map(|it| it.join().expect("hashing does not panic")));
        all
    })
}

fn hash_small(files: &[PathBuf]) -> Vec<HashedFile> {
    for file in files {
        read_ahead(file, 0);
    }
    let is_small = |it: &Metadata| it.is_file() && it.len() <= BYTES_AHEAD;
    let hashed = files.iter().filter_map(|file| {
        let found = fs::symlink_metadata(file).ok().filter(is_small)?;
        hash(file, FileStamp::of(&found)).ok()
    });
    hashed.collect()
}

/// Has the kernel begin to read a file from an offset. It is only a hint: the real read meets any error.
pub(crate) fn read_ahead(file: &Path, offset: u64) {
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    open(file, flags, Mode::empty())
        .and_then(|it| fadvise(it, offset, NonZero::new(BYTES_AHEAD), Advice::WillNeed))
        .ok();
}
