//! Workloads for the guarantees of the cluster, on entities made for them, and the catalogue of all workloads.

pub mod bank;
pub mod catalogue;
pub mod counter;
pub mod letters;
pub mod order;
pub mod register;
pub mod wakes;

pub use simulator::crew::WorkloadDriver;
