//! The plugin of this crate.

use gateway::Plugin;

use crate::cli::Stores;

/// Adds key-value stores, their Redis port, and the command `stores`.
pub fn plugin() -> Plugin {
    let about = "Shows and manages key-value stores and their access keys; imports and exports.";
    Plugin::new("redis")
        .services(keys::services())
        .dev(crate::dev::assign_ports)
        .part::<crate::RedisPort>()
        .command("stores", about, Stores::run)
}
