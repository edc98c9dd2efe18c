//! `roost-bench`: what this machine can do, as a table for people or one line of JSON per figure.
//!
//! - `args`: the command line
//! - `figure`: what was measured
//! - `progress`: what is done now and how far it is, for people
//! - `scratch`: a folder that is thrown away afterwards
//! - `executor`: one shard alone, with a ledger in memory
//! - `cluster`: several nodes with all they have, but for a network
//! - [`served`]: a running cluster, as its clients see it
//! - `push`: messages to browsers
//! - `recovery`: the start of a node that has stored much
//! - `thumbnails`: small sizes of a photo
//! - [`import`]: fills a cluster with test data

mod args;
pub mod cluster;
pub mod executor;
pub mod figure;
pub mod import;
pub mod progress;
mod push;
pub mod recovery;
mod scratch;
pub mod served;
mod thumbnails;

pub use args::Bench;
