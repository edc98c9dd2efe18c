//! Worker of videos: runs `media-worker` for each task, and stores what it makes.

mod copies;
mod failure;
mod order;
mod outcome;
mod plugin;
mod process;
mod worker;

pub use plugin::{VideoWorkerPart, plugin};
pub use process::NICENESS;
pub use transcode::PROGRAM;
