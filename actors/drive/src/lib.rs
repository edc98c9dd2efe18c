//! The drive: folders, files in blocks, revisions, trash and sharing, and the rules by which devices synchronize.

pub mod drive;

mod services;

pub use services::services;
