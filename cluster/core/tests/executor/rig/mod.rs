//! Shards in memory, driven by hand: requests go in, time passes on request, output is recorded.

pub(crate) mod kinds;
pub(crate) mod shelf;
pub(crate) mod world;
