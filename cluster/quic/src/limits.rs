//! Limits and timeouts of connections between nodes.

use std::time::Duration;

/// Most bytes that wait for one peer on one stream. What comes on top is dropped, as a network would: a sender that
/// must not lose it sends it again.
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

/// How far the clocks of two nodes may be apart for a new certificate to be good at once. It is what an old one has left
/// when it is renewed. A node with a wrong clock has to connect to learn the time.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_hours(20 * 24);

/// Longest question to an address, and longest answer, in bytes.
pub const QUESTION_BYTES_MAX: usize = 64 << 10;

/// How long a question to an address may take on the answering side.
pub const QUESTION_MAX: Duration = Duration::from_secs(30);

/// Timeout for a node's process to prove that it is alive when another process claims its id. The asking
/// node waits for it.
pub const DOUBLE_MAX: Duration = Duration::from_secs(1);

/// Longest datagram, in bytes, where the network takes it: it is found out how long it may be. quinn hands up to
/// ten of them to the system at once, which takes no more than 65,507 bytes: of more nothing leaves, without an
/// error. One call for each datagram would allow longer ones on loopback, and cost ten times the calls elsewhere.
pub const DATAGRAM_BYTES_MAX: u16 = 6_500;

/// Bytes that may wait in the socket until they are read. A buffer of the usual 208 KiB holds 25
/// of the longest datagrams: what other nodes sent while this one had other things to do was dropped, all of it, and
/// sent again after half a second.
pub const SOCKET_BYTES: usize = 4 << 20;

/// Bytes that are on their way at first, before it is known what the network carries. Trying how long a
/// datagram may be must not fill it: on most networks such a datagram is lost, and nothing else would leave
/// until that is noticed.
pub const WINDOW_BYTES_FIRST: u64 = 10 * DATAGRAM_BYTES_MAX as u64;

/// Most packets before they are acknowledged.
pub const PACKETS_UNACKNOWLEDGED_MAX: u32 = 10;
