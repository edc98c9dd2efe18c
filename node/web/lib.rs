//! The web app, as files within the program.

mod files;

pub use files::{File, file, index};
