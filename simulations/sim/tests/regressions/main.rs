//! Scripted tests for the bugs in `scenarios/regressions.toml`. Most of them run twice: they must pass as
//! the code is, and fail with the mutant that restores the bug.
#![expect(clippy::unwrap_used, reason = "a test")]

mod batches;
mod clients;
mod clocks;
mod disks;
mod elections;
mod journals;
mod links;
mod list;
mod membership;
mod migrations;
mod readiness;
mod recovery;
mod replicas;
mod rig;
mod services;
mod sockets;
mod upgrades;
