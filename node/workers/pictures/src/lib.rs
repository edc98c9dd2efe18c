//! Worker of uploaded files: scans them for viruses, and makes the sizes of pictures.
//!
//! - `worker`: the worker of the queue `media.process`
//! - [`clamd`]: client of the virus scanner `ClamAV`
//! - `part`: plugs it into a node, with the section `[media]` of the configuration

pub mod clamd;
mod part;
mod videos;
mod worker;

pub use clamd::Clamd;
pub use part::Pictures;
