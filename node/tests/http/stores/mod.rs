//! Key-value stores on one node.
//!
//! Covers: `keys`, `lua`, `redis`, `resp`.
//!
//! - `site`: a node with the Redis port, and a client of it
//! - `access`: stores and their access keys; `entries`: keys, transactions and leases over HTTP
//! - `bad_input`, `long`, `sharded`, `volatile`: the port
//! - `restore`: a store from a backup
//! - `peer`: random commands, with the replies of a real `redis-server`

mod access;
mod bad_input;
mod entries;
mod long;
mod peer;
mod restore;
mod sharded;
mod site;
mod volatile;
