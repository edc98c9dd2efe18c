//! Worker of videos: runs `media-worker` for each task, and stores what it makes.
//!
//! In reading order:
//!
//! - [`settings`]: the section `[video]` of the configuration
//! - [`start`]: the check of `media-worker` at the start of a node
//! - `worker`: the worker of the queue `videos.process`
//! - `order`: what a process is told, and the limits that follow
//! - `copies`: uploaded files on the disk of this node, shared by the tasks of a video
//! - `process`: a process of `media-worker`
//! - `output`: what it makes, as a stream into the storage
//! - `outcome`: its report, checked
//! - `failure`: why an attempt fails, for operators and for people
//! - [`avif`]: still pictures, which `media-worker` encodes as well

pub mod avif;
mod copies;
mod failure;
mod order;
mod outcome;
mod output;
mod process;
pub mod settings;
pub mod start;
mod worker;

pub use process::NICENESS;
pub use settings::Settings;
pub use start::{Scratch, open};
pub use transcode::PROGRAM;
