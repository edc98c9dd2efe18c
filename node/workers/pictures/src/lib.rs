//! Worker of uploaded files: scans them for viruses, and makes the sizes of pictures.
//!
//! - [`worker()`]: the worker of the queue `media.process`
//! - [`clamd`]: client of the virus scanner `ClamAV`
//! - [`settings`]: the section `[media]` of the configuration

pub mod clamd;
pub mod settings;
mod videos;
mod worker;

pub use clamd::Clamd;
pub use settings::Settings;
pub use worker::worker;
