//! Tests of connections between nodes, and from peers that are not nodes.
//!
//! `real` has the tests that need real sockets. All others are simulated: the crate runs unchanged, with quinn and TLS
//! inside, over UDP in memory (`network`), in virtual time and in one thread (`world`).
//!
//! # Determinism
//!
//! A seed determines the timing, addresses, length and fate of each datagram, and what each node receives and logs.
//! Time is tokio's, and all random numbers are seeded: those of the network, the scenarios, the nodes, and quinn (by
//! [`crate::endpoint::Quic::start`]). TLS draws from the system, but that changes no length or timing: all keys and
//! certificates are of one kind, and each key derives from the number of its node.
//!
//! A seed does not determine the contents of datagrams. Rarely, a packet that cannot be decrypted looks like a new
//! connection, and is refused as one. So [`repeat`] compares no refusals, and sends no altered copies. Certificates are
//! checked against the clock of the machine.

mod addresses;
mod certificates;
mod cuts;
mod floods;
mod identities;
mod lives;
mod messages;
mod network;
mod real;
mod repeat;
mod silence;
mod storm;
mod stranger;
mod strangers;
mod trace;
mod word;
mod world;
