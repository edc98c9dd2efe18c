//! Orders TLS certificates by ACME (RFC 8555), and has each node serve them.
//!
//! - `part`, `settings`: the part; `[acme]` and `[[certificates]]`
//! - `inventory`: the certificates and challenges that this node serves, and their metrics
//! - `upkeep`: orders for routes, changed settings, and renewal information
//! - `order`: the job that orders a certificate
//! - `authority`: client for the authority
//! - `dns_hook`: the operator's program for DNS-01
//! - `leaf`: the facts in a certificate

mod authority;
mod dns_hook;
mod inventory;
mod leaf;
mod order;
mod part;
mod plugin;
mod settings;
mod upkeep;

pub use part::Acme;
pub use plugin::plugin;
