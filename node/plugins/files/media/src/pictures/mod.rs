//! Worker of uploaded files: scans them for viruses, and makes the sizes of pictures.

mod worker;

pub use worker::{Pictures, plugin};
