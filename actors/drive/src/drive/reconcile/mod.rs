//! Three-way reconciliation of a device's folder with the drive. `roost sync` and the simulation run these rules.
//!
//! A device compares both trees with the base, which is what they last agreed on. Its clock only names conflicted copies. It
//! carries out the actions, reads both trees again, and goes on until there are none.
//!
//! - `trees`: both sides; `agreed`: the base, and what remains of it when the drive loses a part of its history
//! - `identity`: finds each agreed item on both sides; `moves`: brings it to the same path on both
//! - `plan`: then compares contents path by path; `attributes`: modes and times; `scope`: plans for a part of the trees

mod agreed;
mod attributes;
mod identity;
mod moves;
mod plan;
mod scope;
mod trees;

pub use agreed::Base;
pub use attributes::Attributes;
pub use plan::{SyncAction, SyncStep};
pub use scope::Scope;
pub use trees::{Excluded, Item, Side, Tree, apply, key, subtree, take};
