//! The plugin of this crate.

use client::operate::blobs::Blobs;
use config::SettingError;
use gateway::Plugin;
use gateway::plugin::DevCluster;

/// Adds the blob store, the services that keep files in it, and the command `blobs`.
pub fn plugin() -> Plugin {
    let about = "Shows the copies of blobs on the nodes; moves blobs to another store.";
    Plugin::new("blob-maintenance")
        .services(files::services())
        .dev(keep_shared_folder)
        .part::<crate::Storage>()
        .command("blobs", about, Blobs::run)
}

/// Older development clusters have their blobs in a shared folder.
fn keep_shared_folder(cluster: &mut DevCluster<'_>) -> Result<(), SettingError> {
    if cluster.data.join("blobs").exists() && !blobs::Settings::read(cluster.config)?.place.is_set()
    {
        let place = toml::Value::String(cluster.data.join("blobs").display().to_string());
        for variables in &mut cluster.variables {
            variables.push(["ROOST_BLOBS".to_owned(), format!("{{place = {place}}}")]);
        }
    }
    Ok(())
}
