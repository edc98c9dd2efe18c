//! State of the gateway: upstreams and their routes, certificates, feature flags, functions, webhooks, and outside identities.

pub mod certificates;
pub mod flags;
pub mod functions;
pub mod identities;
pub mod json;
mod syntax;
pub mod upstreams;
pub mod webhooks;

mod services;

pub use services::services;
