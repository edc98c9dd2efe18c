//! Start of a node: its data folder, its membership in a cluster, and the resources of its machine.
//!
//! [`bootstrap`] founds or joins a cluster, and [`assembly`] then starts the node.

pub mod assembly;
pub mod bootstrap;
pub mod file;
pub mod memory_limit;
pub mod open_files;
pub mod probe;
pub mod sealing_keys;
pub mod secret;
pub mod stopped;
pub mod trust;
pub mod watchdog;
pub mod world;
