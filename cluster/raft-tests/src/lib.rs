//! Groups, ledgers and logs, on files and rows in memory and on virtual time: tests of `raft`.
//!
//! A crate of its own, because it compiles openraft once more: it does so without optimising, which `raft`
//! cannot do without where it is simulated.
#![cfg(test)]

mod conformance;
mod groups;
mod rig;
mod upstream;
