//! `FoundationDB` behind the port of transactions, through the crate `foundationdb`, at API version 630.

mod client;
mod library;

pub use client::open;
