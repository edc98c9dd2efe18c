//! Opens a folder without changing it.
//!
//! fjall locks, rewrites and removes files when it opens a folder. So it gets a mirror in another place, with copies of the
//! manifests and symbolic links to the tables, which it never writes to.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Path, PathBuf};

use engine::{Engine, EngineError};

use crate::engine::FjallEngine;
use crate::fault::unopened_io;
use crate::open::open;
use crate::options::Options;

/// Memory of the engine. Scans gain nothing from a cache.
const MEMORY_BYTES: u64 = 32 << 20;

/// The rows of a folder, which may be on a read-only file system.
pub struct ReadOnlyEngine {
    engine: FjallEngine,
    _mirror: MirrorFolder,
}

/// A folder that is removed with it.
struct MirrorFolder(PathBuf);

impl ReadOnlyEngine {
    /// Opens a folder that no process writes to. `mirror` is made for the time, and must not exist.
    ///
    /// # Errors
    /// `Unreadable` if the folder is damaged. `Full`. `Failed`.
    pub fn open(folder: &Path, mirror: PathBuf) -> Result<Self, EngineError> {
        let failed = |error| EngineError::Failed { what: format!("{}: {error}", mirror.display()) };
        DirBuilder::new().mode(0o700).create(&mirror).map_err(failed)?;
        let mirror = MirrorFolder(mirror);
        let fill = || {
            let folder = folder.canonicalize()?;
            fs::write(mirror.0.join("lock"), [])?;
            ["version", "keyspaces"]
                .iter()
                .try_for_each(|it| copy(&folder.join(it), &mirror.0.join(it)))
        };
        fill().map_err(|error| unopened_io(&error))?;
        let options = Options { memory_bytes: MEMORY_BYTES, ..Options::default() };
        let (shared, _jobs) = open(&mirror.0, options)?;
        Ok(Self { engine: FjallEngine::without_threads(shared), _mirror: mirror })
    }

    /// The engine, for reading.
    pub fn engine(&self) -> &dyn Engine {
        &self.engine
    }
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_dir() {
        fs::create_dir(to)?;
        let mut names = fs::read_dir(from)?.map(|it| it.map(|it| it.file_name()));
        names.try_for_each(|name| name.and_then(|it| copy(&from.join(&it), &to.join(&it))))
    } else if from.parent().is_some_and(|it| it.ends_with("tables")) {
        symlink(from, to)
    } else {
        // Without its permissions, which may forbid writing.
        fs::write(to, fs::read(from)?)
    }
}

impl Drop for MirrorFolder {
    fn drop(&mut self) {
        // What stays behind is small, and has no rows.
        fs::remove_dir_all(&self.0).ok();
    }
}
