//! The plugin of this crate.

use client::operate::functions::Functions;
use gateway::Plugin;

/// Adds functions in JavaScript, and the command `functions`.
pub fn plugin() -> Plugin {
    let about = "Shows and deploys functions, with their versions, secrets and calls.";
    Plugin::new("functions")
        .with(proxy::plugin())
        .with(key_migration::plugin())
        .services(stores::services())
        .process(isolate::WORKER_ARGUMENT, isolate::serve)
        .part::<crate::FunctionsPart>()
        .command("functions", about, Functions::run)
}
