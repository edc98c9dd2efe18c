//! The plugin of this crate.

use client::operate::export_drive::ExportDrive;
use gateway::Plugin;

/// Adds the drive of each account, with `WebDAV` and the command `users export-drive`.
pub fn plugin() -> Plugin {
    Plugin::new("drive")
        .with(uploads::plugin())
        .services(drive::services())
        .part::<crate::Drives>()
        .command("export-drive", "Saves the drive of an account as a ZIP file.", ExportDrive::run)
}
