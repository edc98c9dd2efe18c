//! Worker of uploaded files: scans them for viruses, and makes the sizes of pictures.
//!
//! - `worker`: the worker of the queue `media.process`
//! - `part`: plugs it into a node, with the section `[media]` of the configuration

mod part;
mod plugin;
mod videos;
mod worker;

pub use part::Pictures;
pub use plugin::plugin;
