//! Identities: accounts at `OpenID` Connect providers, by which users log in.
//!
//! - [`api`]: contract, with all `refusals`
//! - `identity`: entity of one identity, with its ticket; `owner`: entity with the identities of an account
//! - `operations`: log-in and linking
//! - `registration`: accounts that begin with an identity; `passwordless`: what they have in place of a password
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod identity;
mod operations;
mod owner;
mod passwordless;
mod refusals;
mod registration;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use owner::Generated;
pub use service::service;
