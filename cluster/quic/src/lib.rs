//! QUIC transport between nodes, with mutual TLS.
//!
//! A node opens a connection to every node that it sends messages to, and answers on connections of its own: a
//! connection carries messages one way. [`endpoint`] implements [`cluster::transport::Transport`], with the
//! certificates of [`identity`] and within [`limits`].

pub mod endpoint;
pub mod identity;
pub mod limits;
mod queue;
mod tls;

pub use tls::TlsError;

#[cfg(test)]
mod tests;
