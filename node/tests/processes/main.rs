//! Clusters of real processes, on real disks and sockets, that are killed and cut off.
//!
//! Each module tests one situation, which its first line names. These serve the others:
//!
//! - `cluster`: starts processes, and does to them what happens
//! - `client`: sends requests to whichever node answers
//! - `author`, `load`: test clients that publish posts, with a check
//! - `balancer`: one address in front of all nodes
//! - `follower`: clients of others, as processes
//! - `oracle`: what feeds hold after an import, computed again

mod author;
mod balancer;
mod bench;
mod chatted;
mod client;
mod cluster;
mod console;
mod doubled;
mod faults;
mod flooded;
mod followed;
mod follower;
mod imported;
mod interrupted;
mod jobs;
mod killed;
mod load;
mod namespaces;
mod observed;
#[path = "../oracle/imported.rs"]
mod oracle;
mod purged;
mod refused;
mod remote;
mod restored;
mod stopped;
mod told;
mod tour;
mod two;
mod uploaded;
mod watched;
mod wiped;
