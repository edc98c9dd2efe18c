//! Worker of videos: runs `media-worker` for each task, and stores what it makes.
//!
//! In reading order:
//!
//! - `part`: the section `[video]` of the configuration, and the check of `media-worker` at the start of a node
//! - `worker`: the worker of the queue `videos.process`
//! - `order`: what a process is told, and the limits that follow
//! - `chunks`: all renditions of a chunk by one process, in a cluster of one node
//! - `copies`: uploaded files on the disk of this node, shared by the tasks of a video
//! - `process`: a process of `media-worker`
//! - `output`: what it makes, as a stream into the storage
//! - `outcome`: its report, checked
//! - `failure`: why an attempt fails, for operators and for people
//! - `stills`: still pictures, which `media-worker` encodes and decodes as well

mod chunks;
mod copies;
mod failure;
mod order;
mod outcome;
mod output;
mod part;
mod plugin;
mod process;
mod stills;
mod worker;

pub use part::Video;
pub use plugin::plugin;
pub use process::NICENESS;
pub use transcode::PROGRAM;
