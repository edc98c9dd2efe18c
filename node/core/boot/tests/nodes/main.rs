//! Three nodes in one process, on real files: what they keep when files are damaged, disks are full, and nodes restart.
#![expect(clippy::unwrap_used, reason = "tests")]

mod clocks;
mod damage;
mod full;
mod returning;
mod rig;
mod sessions;
mod tally;
