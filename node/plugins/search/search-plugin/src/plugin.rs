//! The plugin of this crate.

use client::operate::search::SearchIndexArgs;
use gateway::Plugin;

/// Adds search, and the command `search`.
pub fn plugin() -> Plugin {
    let about = "Shows how far the search index of each node is; rebuilds it.";
    Plugin::new("search").services(search::services()).part::<crate::SearchPart>().command(
        "search",
        about,
        SearchIndexArgs::run,
    )
}
