//! Limits and timeouts of connections between nodes.

use std::time::Duration;

/// Most bytes queued for one peer on one stream. Further messages are dropped, as a network would: senders resend what
/// must not be lost.
pub const QUEUE_BYTES_MAX: usize = 64 << 20;

/// Bytes that are written at once.
pub const BATCH_BYTES: usize = 64 << 10;

/// Messages up to this size, in bytes, are concatenated before they are written: quinn searches all pieces
/// that it keeps for each one that it sends.
pub const COPIED_BYTES_MAX: usize = 4 << 10;

/// Most messages that are written at once.
pub const BATCH_MESSAGES_MAX: usize = 256;

/// Timeout for a peer to connect and identify itself.
pub const HELLO_MAX: Duration = Duration::from_secs(5);

/// Idle timeout: a connection ends when nothing gets through for this long, in either direction.
pub const IDLE_MAX: Duration = Duration::from_secs(5);

/// Keep-alive interval of a connection.
pub const KEEP_ALIVE: Duration = Duration::from_secs(1);

/// Pause before the second attempt to connect. Each further one doubles it, until a connection has lasted
/// for [`PAUSE_MAX`].
pub const PAUSE_MIN: Duration = Duration::from_millis(50);

/// Longest pause between two attempts.
pub const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Most connections whose peers have not identified themselves. More are refused.
pub const STRANGERS_MAX: usize = 64;

/// Number of such connections from which on a new peer must first validate its address.
pub const STRANGERS_TRUSTED: usize = 16;

/// Bytes that a peer may send on one stream before they are read.
pub const STREAM_WINDOW_BYTES: u32 = 16 << 20;

/// Validity of a node's certificate.
pub const CERTIFICATE_TTL: Duration = Duration::from_hours(30 * 24);

/// How far the clocks of two nodes may be apart for a new certificate to be valid at once. It is also the validity that
/// an old one has left at its renewal. A node with a wrong clock has to connect to learn the time.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_hours(20 * 24);

/// Longest one-off request, and longest response, in bytes.
pub const QUESTION_BYTES_MAX: usize = 64 << 10;

/// Timeout for handling a one-off request.
pub const QUESTION_MAX: Duration = Duration::from_secs(30);

/// Timeout for a node's process to prove that it is alive when another process claims its id. The requesting node waits
/// for it.
pub const DOUBLE_MAX: Duration = Duration::from_secs(1);

/// Upper bound for path MTU discovery, in bytes. quinn passes up to ten datagrams to the system in one call, and above
/// 65,507 bytes in total they are dropped without an error. One call for each datagram would allow longer ones on
/// loopback, and cost ten times the calls elsewhere.
pub const DATAGRAM_BYTES_MAX: u16 = 6_500;

/// Receive buffer of the socket, in bytes. The usual 208 KiB hold 25 of the longest datagrams: a busy node would drop
/// the rest, and their retransmission takes half a second.
pub const SOCKET_BYTES: usize = 4 << 20;

/// Initial congestion window, in bytes. An MTU probe must not fill it: on most networks the probe is lost, and nothing
/// else would be sent until that is noticed.
pub const WINDOW_BYTES_FIRST: u64 = 10 * DATAGRAM_BYTES_MAX as u64;

/// Most packets before they are acknowledged.
pub const PACKETS_UNACKNOWLEDGED_MAX: u32 = 10;
