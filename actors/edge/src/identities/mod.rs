//! Identities: accounts at `OpenID` Connect providers, by which users log in.

pub mod api;
mod identity;
mod operations;
mod owner;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use owner::Generated;
pub use service::service;
