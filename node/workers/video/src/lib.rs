//! Worker of videos: runs `media-worker` for each task, and stores what it makes.
//!
//! In reading order:
//!
//! - `part`: the section `[video]` of the configuration, and the check of `media-worker` at the start of a node
//! - `worker`: the worker of the queue `videos.process`
//! - `order`: what a process is told, and the limits that follow
//! - `copies`: uploaded files on the disk of this node, shared by the tasks of a video
//! - `process`: a process of `media-worker`
//! - `output`: what it makes, as a stream into the storage
//! - `outcome`: its report, checked
//! - `failure`: why an attempt fails, for operators and for people
//! - `avif`: still pictures, which `media-worker` encodes as well

mod avif;
mod copies;
mod failure;
mod order;
mod outcome;
mod output;
mod part;
mod process;
mod worker;

pub use part::Video;
pub use process::NICENESS;
pub use transcode::PROGRAM;
