//! `FoundationDB` as the ledger.
//!
//! Covers: `fdb-client`.

mod library;
mod real;
