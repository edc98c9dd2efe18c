//! Uploaded files: pictures in several sizes, and files of any other type.
//!
//! The bytes are objects in the storage of their owner. A library says what they are. A file waits until a worker has
//! scanned it and made its sizes; until then only its owner sees that it is there.
//!
//! - [`api`]: contract of libraries, with all `refusals`
//! - [`size`]: named sizes of pictures, and the objects that hold them
//! - `custom_size`: sizes that are made on request
//! - `library`: the files of one user; `take_down`: their moderation; `uses`: the posts and messages that show them
//! - `retention`: files that are kept as the evidence of a report
//! - `edit_profile`: operation that replaces a profile, and checks its avatar
//! - [`find_file`]: operation that finds the object of a file in a size
//! - `sign_picture`: signed addresses of pictures in any size; `viewer_key`: addresses for one account
//! - `migration`: commands of the steps that add rows after an upgrade
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod custom_size;
mod edit_profile;
pub mod find_file;
pub mod library;
mod migration;
mod refusals;
mod retention;
mod service;
mod sign_picture;
pub mod size;
mod take_down;
mod uses;
mod viewer_key;
#[cfg(feature = "simulated")]
pub mod workload;

pub use library::{Files, Library, StoredFile};
pub use retention::{DeletedFiles, Retentions};
pub use service::service;
pub use uses::Uses;
