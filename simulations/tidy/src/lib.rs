//! Checks of the source itself: what a reviewer would otherwise have to repeat.
//!
//! `tests/tidy.rs` runs every check over the workspace. A check is a pure function from files to
//! faults, and proves in its own tests that it finds a bad sample and leaves a good one alone.
//! [`run`] lists them.

pub mod closure;
pub mod comments;
pub mod contents;
pub mod documents;
pub mod fault;
pub mod file;
pub mod functions;
pub mod gates;
pub mod layers;
pub mod leftovers;
pub mod lex;
pub mod limits;
pub mod manifest;
pub mod names;
pub mod orphans;
pub mod paths;
pub mod prose;
pub mod purity;
pub mod quotes;
pub mod releases;
pub mod run;
pub mod services;
pub mod size;
pub mod sleeps;
pub mod unit_tests;
