//! QUIC transport between nodes, with mutual TLS.
//!
//! A node opens a connection to every node that it sends messages to, and answers on connections of its own: a
//! connection carries messages one way. In reading order:
//!
//! - [`identity`]: node certificates and the cluster's certificate authority
//! - [`endpoint`]: QUIC endpoint, which implements [`cluster::transport::Transport`]
//! - `dialer`: outgoing connection to one peer, with reconnects
//! - `acceptor`: incoming connections
//! - `asking`: one-off requests to an address
//! - `ports`: probes that find the closed port of a process that has died
//! - `queue`: bounded send queue
//! - `frames`: framing of messages in a stream
//! - `hello`: handshake after TLS: protocol versions, purpose, and the check of membership
//! - `tls`: mutual TLS 1.3
//! - [`limits`]: every limit, with unit and reason

mod acceptor;
mod asking;
mod dialer;
pub mod endpoint;
mod frames;
mod hello;
pub mod identity;
pub mod limits;
mod ports;
mod queue;
mod tls;

pub use tls::TlsError;

#[cfg(test)]
mod tests;
