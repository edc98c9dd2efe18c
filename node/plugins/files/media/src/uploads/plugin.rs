//! The plugin of this module.

use client::operate::files::Files;
use gateway::Plugin;

/// Adds uploads and downloads of files, and the command `files`.
pub fn plugin() -> Plugin {
    let about = "Uploads, lists, downloads and deletes files of an account.";
    Plugin::new("uploads")
        .with(crate::pictures::plugin())
        .with(proxy::plugin())
        .services(drive::services().chain(moderation::services()))
        .part::<crate::uploads::Uploads>()
        .user_command("files", about, Files::run)
}
