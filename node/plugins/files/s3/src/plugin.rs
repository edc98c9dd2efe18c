//! The plugin of this crate.

use gateway::Plugin;

/// Adds object storage with the API of S3.
pub fn plugin() -> Plugin {
    Plugin::new("s3").with(blob_maintenance::plugin()).part::<crate::S3>()
}
