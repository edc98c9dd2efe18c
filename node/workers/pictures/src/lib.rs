//! Worker of uploaded files: scans them for viruses, and makes the sizes of pictures.
//!
//! - [`worker()`]: the worker of the queue `media.process`
//! - [`clamd`]: client of the virus scanner `ClamAV`
//! - [`settings`]: the section `[media]` of the configuration
//! - [`sizes`]: all sizes of a picture
//! - [`storage`]: storage of files

pub mod clamd;
pub mod settings;
pub mod sizes;
pub mod storage;
mod videos;
mod worker;

pub use clamd::Clamd;
pub use settings::Settings;
pub use storage::{FileName, FileStorage};
pub use worker::worker;
