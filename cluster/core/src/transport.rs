//! Interface to the network between nodes.

use bytes::Bytes;
use entity::data;

/// The id of a node, which is tied to its disk: a node that has lost its disk rejoins with a new id.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct NodeId(pub u32);

/// An ordered channel. Its messages may be lost, but are never reordered.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct TransportLane {
    /// Priority class: messages of one class do not wait for those of another.
    pub class: MessageClass,
    /// The number of the lane within its class.
    pub number: u32,
}

/// Priority class, the highest first. Messages never wait for those of a lower class.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
#[repr(u8)]
pub enum MessageClass {
    /// Heartbeats.
    Control,
    /// Replication and requests.
    Usual,
    /// Snapshots.
    Bulk,
}

impl MessageClass {
    /// Every class, by its number.
    pub const ALL: [Self; 3] = [Self::Control, Self::Usual, Self::Bulk];
}

impl TransportLane {
    /// The lane of heartbeats.
    pub const CONTROL: Self = Self { class: MessageClass::Control, number: 0 };

    /// A lane of replication or requests.
    pub const fn usual(number: u32) -> Self {
        Self { class: MessageClass::Usual, number }
    }

    /// A lane of snapshots.
    pub const fn bulk(number: u32) -> Self {
        Self { class: MessageClass::Bulk, number }
    }
}

/// Sends messages to other nodes: over QUIC in production, and with delay, loss and partitions in simulations.
pub trait Transport: Send + Sync {
    /// Sends a message of at most [`MESSAGE_BYTES_MAX`] bytes. It may be delayed or silently lost. It is never
    /// duplicated, because a caller that learns that a request had no effect retries it.
    fn send(&self, to: NodeId, lane: TransportLane, message: Bytes);

    /// Probes the port of a node. Returns whether its machine has reported the port as closed, to this probe or a
    /// recent one.
    fn is_port_closed(&self, _of: NodeId) -> bool {
        false
    }
}

/// Longest message, in bytes: a log entry with its framing.
pub const MESSAGE_BYTES_MAX: usize = 8 << 20;
