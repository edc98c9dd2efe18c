//! The part that runs search on a node.
//!
//! [`embedded`] is the engine within the node.

mod connection;
pub mod embedded;
mod external;
mod part;
mod plugin;
mod settings;

pub use part::SearchPart;
pub use plugin::plugin;
