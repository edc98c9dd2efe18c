//! Orders TLS certificates by ACME (RFC 8555), and has each node serve them.
//!
//! - `settings`: the part; `[acme]` and `[[certificates]]`
//! - `inventory`: the certificates and challenges that this node serves, and their metrics
//! - `order`: the job that orders a certificate
//! - `authority`: client for the authority
//! - `leaf`: the facts in a certificate

mod authority;
mod inventory;
mod leaf;
mod order;
mod plugin;
mod settings;

pub use plugin::{Acme, plugin};
