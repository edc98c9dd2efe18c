//! Video streaming: manifests and segments, at `/video/{video}/{until}-{signature}/`.

mod path;
mod plugin;
#[cfg(test)]
mod samples;
mod tracks;

pub use plugin::{Streaming, plugin};
