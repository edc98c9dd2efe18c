//! Orders TLS certificates by ACME (RFC 8555), and has each node serve them.

mod authority;
mod inventory;
mod leaf;
mod order;
mod plugin;
mod settings;

pub use plugin::{Acme, plugin};
