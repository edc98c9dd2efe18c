//! Three-way reconciliation of a device's folder with the drive. `roost sync` and the simulation run these rules.
//!
//! A device compares both trees with the base, which is what they last agreed on. Its clock only names conflicted copies. It
//! carries out the actions, reads both trees again, and repeats until there are none.

pub(super) mod agreed;
mod identity;
pub(super) mod plan;
pub(super) mod trees;

pub use agreed::{SyncAttributes, SyncBaseline};
pub use plan::{SyncAction, SyncStep};
pub use trees::{ExcludedKeys, SyncItem, SyncScope, SyncSide, SyncTree, apply, key, subtree, take};
