//! The plugin of this crate.

use client::operate::functions::Functions;
use gateway::Plugin;
use gateway::nouns::{Noun, Verb};

/// Adds functions in JavaScript, and the command `functions`.
pub fn plugin() -> Plugin {
    let about = "Shows and deploys functions, with their versions, secrets and calls.";
    Plugin::new("functions")
        .with(proxy::plugin())
        .services(keys::services())
        .process(isolate::WORKER_ARGUMENT, isolate::serve)
        .part::<crate::FunctionsPart>()
        .nouns(NOUNS)
        .command("functions", about, Functions::run)
}

const NOUNS: &[Noun] = &[Noun::extend("functions", FUNCTIONS)];

const FUNCTIONS: &[Verb] =
    &[Verb::command("list", "functions").takes("").about("Lists the functions")];
