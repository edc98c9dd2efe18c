//! Promises of the cluster, on entities made for them, and the workloads that services bring.
//!
//! - [`catalogue`]: all workloads by name, and which of them a seed draws
//! - [`counter`], [`bank`], [`letters`], [`order`], [`register`], [`wakes`]: promises of the cluster

pub mod bank;
pub mod catalogue;
pub mod counter;
pub mod letters;
pub mod order;
pub mod register;
pub mod wakes;

pub use simulator::crew::WorkloadDriver;
