//! QUIC transport between nodes, with mutual TLS.
//!
//! A node opens a connection to every node that it sends messages to, and answers on connections of its own: a
//! connection carries messages one way. In reading order:
//!
//! - [`identity`]: node certificates and the cluster's certificate authority
//! - [`endpoint`]: QUIC endpoint, which implements [`cluster::transport::Transport`]
//! - `queue`: bounded send queue
//! - `tls`: mutual TLS 1.3
//! - [`limits`]: every limit, with unit and reason

pub mod endpoint;
pub mod identity;
pub mod limits;
mod queue;
mod tls;

pub use tls::TlsError;

#[cfg(test)]
mod tests;
