//! Stores on the Redis port, with unmodified clients and with Redis' own test suite.
//!
//! - `site`: a cluster with the port, and its stores
//! - `commands`: redis-py, ioredis and `redis-cli`
//! - `failover`: Celery, RQ and `BullMQ` while a node is killed
//! - `caching`: client-side caches while a node is killed
//! - `suite`: Redis' test suite, and the known differences

mod caching;
mod commands;
mod failover;
pub(crate) mod site;
mod suite;
