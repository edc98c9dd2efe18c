//! Shared types of id generators: ids, limits, replies and refusals.

use entity::builtin::prelude::*;

/// Names a generator.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct GeneratorId(pub u16);

entity::key! { GeneratorId(u16) }

/// Most generators: their number has 10 bits of an id.
pub const GENERATORS_MAX: u16 = 1 << 10;

/// Most ids in one request.
pub const IDS_MAX: u32 = 1_000;

/// Places of one millisecond: the sequence has 12 bits of an id.
pub const SEQUENCE_MAX: u64 = 1 << 12;

/// How far the times of ids may run ahead of the clock, in milliseconds. Bounds how many are given out at once, and how
/// long a cluster has to be stopped before it continues from a backup.
pub const AHEAD_MILLIS_MAX: u64 = 1_000;

/// Where the time of 64-bit ids begins: 2026-01-01T00:00:00Z. It has 41 bits, which last until 2095.
pub const EPOCH: Time = Time(1_767_225_600_000_000);

impl GeneratorId {
    /// The generator of an account: the ids that it gets rise.
    pub fn of(account: Id) -> Self {
        let [.., high, low] = entity::digest::sha256(&account.0.to_be_bytes());
        Self(u16::from_be_bytes([high, low]) % GENERATORS_MAX)
    }
}

/// A place in the time of a generator: milliseconds since [`EPOCH`], times [`SEQUENCE_MAX`], and a sequence.
#[data(json)]
#[derive(Copy, Default, Ord, PartialOrd)]
pub struct Place(pub u64);

/// Places that were given out.
#[data]
pub struct Taken {
    /// The first one. The others follow without a gap.
    pub first: Place,
}

refusals! {
    /// Why no places are given out.
    pub TakeError {
        Count { count: u64 } => 422 "id_count" "{count} ids were asked for; ask for 1 to {IDS_MAX} at once.",
        Ahead => 429 "ids_too_fast" "More ids were made than a clock has room for. Wait for a second.",
    }

    /// Why an id is not decoded.
    pub DecodeError {
        Unknown => 422 "id_unknown" "This is neither a 64-bit id of roost, nor a ULID in capitals, nor a UUID of version 7.",
    }
}
