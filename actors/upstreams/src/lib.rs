//! State of the gateway: upstreams and their routes, certificates, feature flags, functions, and outside identities.

pub mod certificates;
pub mod flags;
pub mod functions;
pub mod identities;
pub mod json;
mod syntax;
pub mod upstreams;

#[path = "../../src/services.rs"]
mod services;

pub use services::services;
