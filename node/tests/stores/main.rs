//! Key-value stores on one node.
//!
//! Covers: `lua`, `rdb`, `redis`, `redis-port`, `resp`, `stores`.
//!
//! - `entries`: keys, transactions and leases over HTTP
//! - `bad_input`, `long`, `ordering`, `pipelines`, `scripts`, `sharded`, `volatile`: the port
//! - `introspection`: `INFO`, `SLOWLOG` and `MONITOR`; `reference`: the manual's table of commands
//! - `restore`: a store from a backup; `transfer`: from and to Redis
//! - `sizes`: limits of sizes; `waiting`: behind and beside long commands
//! - `peer`: random commands, with the replies of a real `redis-server`

mod bad_input;
mod data_types;
mod entries;
mod events;
mod introspection;
mod long;
mod ordering;
mod peer;
mod pipelines;
mod reference;
mod restore;
mod scripts;
mod sharded;
mod sizes;
mod transfer;
mod volatile;
mod waiting;
