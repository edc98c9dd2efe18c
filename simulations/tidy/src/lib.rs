//! Checks of the source itself: what a reviewer would otherwise have to repeat.
//!
//! `tests/tidy.rs` runs every check over the workspace. A check is a pure function from files to
//! faults, and proves in its own tests that it finds a bad sample and leaves a good one alone.
//!
//! In reading order:
//!
//! - [`mod@file`], [`fault`]: what a check takes and gives
//! - [`lex`], [`functions`], [`paths`], [`manifest`]: reading Rust and `Cargo.toml`, well enough
//! - [`contents`], [`size`]: tables of contents hold no code; files and functions are short
//! - [`layers`], [`purity`]: allowed dependencies; calls that pure code must not make
//! - [`closure`]: the crates that every application builds
//! - [`sleeps`]: tests of whole nodes wait for conditions
//! - [`gates`]: versions of others below which a known defect comes back
//! - [`releases`]: code, layouts and prose that serve old releases
//! - [`names`], [`wording`], [`comments`], [`leftovers`]: names, comments, leftovers
//! - [`services`], [`limits`]: what every service brings; what its contract states
//! - [`orphans`], [`twins`], [`documents`]: unreachable files, duplicate code, misplaced documents
//! - [`prose`], [`quotes`]: unlinked pages, diary and vague subjects in documents; what they show of files
//! - [`run`], [`exceptions`]: all checks; what is excused, for now

pub mod closure;
pub mod comments;
pub mod contents;
pub mod documents;
pub mod exceptions;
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
pub mod twins;
pub mod unit_tests;
pub mod wording;
