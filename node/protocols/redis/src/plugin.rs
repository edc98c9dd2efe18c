//! The plugin of this crate.

use gateway::Plugin;
use gateway::nouns::{Noun, Verb};

use crate::cli::Stores;

/// Adds key-value stores, their Redis port, and the command `stores`.
pub fn plugin() -> Plugin {
    let about = "Shows and manages key-value stores and their access keys; imports and exports.";
    Plugin::new("redis")
        .services(keys::services())
        .dev(crate::dev::assign_ports)
        .dev_help(crate::dev::HELP)
        .part::<crate::RedisPort>()
        .nouns(NOUNS)
        .command("stores", about, Stores::run)
}

const NOUNS: &[Noun] = &[Noun::extend("stores", STORES)];

const STORES: &[Verb] =
    &[Verb::command("list", "stores").takes("").about("Lists the stores with their usage")];
