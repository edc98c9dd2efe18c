//! Orders TLS certificates by ACME (RFC 8555), and has each node serve them.
//!
//! - `part`: settings, and the follower of the certificates of the cluster
//! - `order`: the job that orders one, with the challenge TLS-ALPN-01 (RFC 8737)
//! - `expiry`: reads when a certificate expires

mod expiry;
mod order;
mod part;
mod plugin;

pub use part::Acme;
pub use plugin::plugin;
