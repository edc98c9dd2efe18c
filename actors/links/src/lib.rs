//! Short links.

pub mod links;
