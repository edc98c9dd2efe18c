//! Whole nodes in one thread, on virtual time: real Raft, real log, real executors, simulated disks,
//! clocks and network. Everything that happens follows from one seed.
//!
//! In reading order:
//!
//! - [`plan`]: what a seed means: nodes, shards, limits, faults, workloads
//! - [`faults`]: what goes wrong, and how much of it
//! - [`machine`]: one machine: its disk, its clock, and the node that runs on it
//! - [`net`]: messages between nodes, with delay, loss and cuts
//! - `database`: `FoundationDB` and its faults, if it is the ledger
//! - [`watch`]: what must be true of every entry that any replica applies
//! - [`placement`]: the same of every change of the roster
//! - [`laws`]: the laws of Raft, looked at from outside; `matching`: one of them
//! - [`load`]: clients, and what they learn
//! - [`readers`]: what nodes follow and keep
//! - `sessions`: clients that let replicas answer
//! - `operations`: clients that repeat operations under their keys
//! - [`sockets`]: clients of the gateway, which connect and reconnect
//! - [`privacy`]: clients that try to see what is not for them
//! - [`mishap`]: what goes wrong while the seed says so
//! - `moves`: an operator who drains, weighs and removes nodes meanwhile
//! - `upgrade`: an operator who upgrades the nodes and finalizes meanwhile
//! - `stillness`: a node that stands still, and goes on
//! - `clocks`: a clock that jumps, and the checks of the time
//! - `power`: power that fails, and what disks hold when it is back
//! - `lost_tail`: a disk that loses what it had said was durable
//! - `full_disk`: disks that fill, and are freed
//! - `atlas`: what may be hurt, and when
//! - [`bustle`]: how busy it is
//! - [`recorder`]: keeps what happens, to be drawn
//! - [`cluster`]: all of it
//! - `survivors`: the nodes that go on after the faults end, and the fate of the rest
//! - `replicas`: copies that have applied the same are the same
//! - [`ending`]: what must be true when everything has settled
//! - [`run`]: a seed from its beginning to its report

mod atlas;
pub mod bustle;
mod clocks;
pub mod cluster;
mod database;
pub mod ending;
pub mod faults;
mod full_disk;
pub mod laws;
pub mod load;
mod lost_tail;
pub mod machine;
mod matching;
pub mod mishap;
mod moves;
pub mod net;
mod operations;
pub mod placement;
pub mod plan;
mod power;
pub mod privacy;
pub mod readers;
pub mod recorder;
mod replicas;
pub mod run;
mod sessions;
pub mod sockets;
mod stays;
mod stillness;
mod survivors;
mod upgrade;
pub mod watch;
