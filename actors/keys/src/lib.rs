//! Key-value stores with the commands of Redis.

pub mod stores;
