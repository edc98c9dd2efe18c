//! Worker of uploaded files: scans them for viruses, and makes the sizes of pictures.

mod plugin;
mod worker;

pub use plugin::{Pictures, plugin};
