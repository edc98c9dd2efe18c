//! The plugin of this crate.

use client::operate::restore::Restore;
use gateway::Plugin;
use gateway::nouns::{Noun, Verb};

/// Adds the restore of one store or bucket, and the command `backups restore`.
pub fn plugin() -> Plugin {
    let about =
        "Restores one store or bucket from a backup into the running cluster, under a new name.";
    Plugin::new("partial-restore")
        .with(blob_maintenance::plugin())
        .after("backup")
        .services(keys::services())
        .part::<crate::PartialRestore>()
        .nouns(NOUNS)
        .command("restore", about, Restore::run)
}

const NOUNS: &[Noun] = &[Noun::extend("backups", BACKUPS)];

const BACKUPS: &[Verb] = &[Verb::command("restore", "restore")];
