//! The plugin of this crate.

use client::operate::stores::Stores;
use gateway::Plugin;

/// Adds key-value stores, their Redis port, and the command `stores`.
pub fn plugin() -> Plugin {
    let about = "Shows key-value stores; creates, changes and deletes them and their access keys.";
    Plugin::new("redis")
        .services(keys::services())
        .dev(crate::dev::assign_ports)
        .part::<crate::RedisPort>()
        .command("stores", about, Stores::run)
}
