//! The plugin of this crate.

use cluster::limits::IDEMPOTENCY_KEY_TTL;
use gateway::Plugin;
use stores::stores::api::{CommandMemoryMib, DECISION_TTL};

use crate::cli::Stores;

// A repeat of a transaction has to find its decision. Services cannot see the limits of the cluster.
const _: () = assert!(DECISION_TTL.as_secs() > IDEMPOTENCY_KEY_TTL.as_secs());

/// Adds key-value stores, their Redis port, and the command `stores`.
pub fn plugin() -> Plugin {
    let about = "Shows and manages key-value stores and their access keys; imports and exports.";
    Plugin::new("redis")
        .with(key_migration::plugin())
        .services(stores::services())
        .configure(|config, _, settings| {
            CommandMemoryMib::fit_budget(config.memory_mib.unwrap_or(u64::MAX), settings);
            Ok(())
        })
        .dev(crate::dev::assign_ports)
        .dev_help(crate::dev::HELP)
        .part::<crate::RedisPort>()
        .command("stores", about, Stores::run)
}
