//! Commands that start nodes.

pub mod backups;
pub mod demo;
pub mod dev;
mod error;
pub mod lag;
mod log;
pub mod node;
mod process;
mod progress;
pub mod recover;
pub mod setup;

pub use error::CommandError;
