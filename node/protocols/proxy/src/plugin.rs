//! The plugin of this crate.

use gateway::Plugin;
use gateway::nouns::{Noun, Verb};

/// Adds the reverse proxy and the edge cache, and the command `upstreams`.
pub fn plugin() -> Plugin {
    Plugin::new("proxy")
        .services(files::services().chain(upstreams::services()))
        .part::<crate::Proxy>()
        .nouns(NOUNS)
        .command(
            "upstreams",
            "Shows upstreams, and puts applications behind the reverse proxy.",
            crate::cli::Upstreams::run,
        )
}

const NOUNS: &[Noun] = &[Noun::extend("upstreams", UPSTREAMS)];

const UPSTREAMS: &[Verb] =
    &[Verb::command("list", "upstreams").takes("").about("Lists the upstreams")];
