//! Stream interface of a shard, for nodes that subscribe to it or cache its answers.
//!
//! Pushed items come from the leader's memory and may be lost, so only reads are authoritative. A subscriber compares
//! offsets, and reads the items that it has missed.

use bytes::Bytes;
use entity::kind::Offset;
use entity::{EntityAddress, Never, Query, data};

use crate::slots::Shards;

/// Names a stream.
#[data(json)]
#[derive(Ord, PartialOrd)]
pub struct StreamId {
    /// The entity that owns the stream.
    pub entity: EntityAddress,
    /// The tag of the stream.
    pub stream: u8,
}

/// An item of a stream that has committed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CommittedStreamItem {
    pub of: StreamId,
    /// Position in the stream.
    pub offset: Offset,
    pub item: Bytes,
}

/// Hash of an entity's address in a feed of changes, for cache invalidation. A collision only causes a needless
/// invalidation.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct ChangeMark(pub u32);

impl ChangeMark {
    /// The mark of an entity. It never changes.
    pub fn of(address: &EntityAddress) -> Self {
        let mark = crc32c::crc32c(&address.kind.to_be_bytes());
        Self(crc32c::crc32c_append(mark, &address.key))
    }
}

/// Most streams in one request for positions.
pub const POSITIONS_MAX: usize = 200;

/// Most bytes of items in a page, unless a single one has more.
pub const PAGE_BYTES_MAX: usize = 500_000;

/// Most items in a page.
pub const PAGE_ITEMS_MAX: usize = 1_000;

/// Reads the last offsets of streams. Like every answer, this one waits until all state that it read is durable, so all
/// earlier items have been published by then.
#[data]
pub struct Positions {
    /// At most [`POSITIONS_MAX`]; may be none.
    pub streams: Vec<StreamId>,
}

impl Query for Positions {
    type Kind = Shards;
    const TAG: u16 = 3;
    type Reply = StreamLengths;
    type Error = Never;
}

/// The last offsets of streams.
#[data]
pub struct StreamLengths {
    /// Offset of the last item ever appended to each requested stream, in request order.
    pub lasts: Vec<Offset>,
}

/// Reads a stream, oldest first.
#[data]
pub struct ReadStream {
    pub of: StreamId,
    /// The first item wanted.
    pub from: Offset,
    /// Most items, up to [`PAGE_ITEMS_MAX`].
    pub limit: u16,
}

impl Query for ReadStream {
    type Kind = Shards;
    const TAG: u16 = 4;
    type Reply = StreamPage;
    type Error = Never;
}

/// Items of a stream.
#[data]
#[derive(Default)]
pub struct StreamPage {
    /// Position of the last item that was ever appended.
    pub last: Offset,
    /// Consecutive items. The first is later than requested if that one is no longer retained.
    pub items: Vec<(Offset, Vec<u8>)>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_never_change() {
        let address = |kind, key: &[u8]| EntityAddress { kind, key: key.to_vec() };
        assert_eq!(ChangeMark::of(&address(1, b"ann")), ChangeMark(2_729_357_047));
        assert_ne!(ChangeMark::of(&address(2, b"ann")), ChangeMark::of(&address(1, b"ann")));
    }
}
