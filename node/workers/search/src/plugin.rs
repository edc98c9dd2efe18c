//! The plugin of this crate.

use client::operate::search::Search;
use gateway::Plugin;
use gateway::nouns::{Noun, Verb};

/// Adds search, and the command `search`.
pub fn plugin() -> Plugin {
    let about = "Shows how far the search index of each node is; rebuilds it.";
    Plugin::new("search").services(search::services()).part::<crate::Search>().nouns(NOUNS).command(
        "search",
        about,
        Search::run,
    )
}

const NOUNS: &[Noun] = &[Noun::extend("search", SEARCH)];

const SEARCH: &[Verb] = &[
    Verb::command("status", "search").takes("").about("Shows how far the index of each node is"),
    Verb::command("rebuild", "search rebuild")
        .takes("")
        .about("Indexes all rows again, while search answers"),
];
