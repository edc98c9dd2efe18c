//! Tests for actors: a [`TestCluster`] for unit tests, and a deterministic [`Simulation`] with faults.
//!
//! Both run the executor of a real node in the test's thread, on virtual time.
//!
//! ```
//! # extern crate self as roost;
//! # pub use entity::*;
//! # pub use simulator::sim;
//! # mod example {
//! use roost::prelude::*;
//! use roost::sim::{Call, Simulation, TestCluster};
//!
//! #[data]
//! #[derive(Default)]
//! struct Counter { total: u64 }
//! #[data]
//! struct Add { amount: u64 }
//! #[data]
//! struct Total {}
//!
//! #[actor("counter", key = u64)]
//! impl Counter {
//!     #[command(1)]
//!     fn add(&mut self, add: Add) { self.total += add.amount; }
//!     #[query(1)]
//!     fn total(&self, _: Total) -> u64 { self.total }
//! }
//!
//! fn service() -> Service {
//!     Service::new("counter").entity::<Counter>()
//! }
//!
//! # pub fn test() {
//! let mut cluster = TestCluster::new(service);
//! assert_eq!(cluster.call(&7, &Add { amount: 2 }), Ok(()));
//! cluster.restart();
//! assert_eq!(cluster.ask(&7, &Total {}), Ok(2));
//!
//! Simulation::new(service)
//!     .workload(|rng, _| Call::command(&7, &Add { amount: rng.range(1..=9) }))
//!     .invariant("each amount counts once", |view, history| {
//!         let added: u64 = history.commands::<Add>().map(|(_, add, _)| add.amount).sum();
//!         assert_eq!(view.ask(&7, &Total {}), Ok(added));
//!     })
//!     .seeds(0..10)
//!     .run();
//! # } }
//! # fn main() { example::test() }
//! ```

mod activities;
mod call;
mod history;
pub(crate) mod journal;
mod layouts;
pub(crate) mod outside;
mod services;
mod sessions;
mod simulation;
mod steps;
mod test_cluster;
mod view;

pub use activities::TakenActivity;
pub use base::jobs::api::{Ending, FailedAttempt, TakenJob};
pub use call::Call;
pub use history::History;
pub use layouts::check_layouts;
pub use outside::SimulatedAttempt;
pub use sessions::TestSession;
pub use simulation::Simulation;
pub use test_cluster::TestCluster;
pub use view::SettledCluster;
pub use workload::chance::Rng;
pub use workload::model;
