//! Record: the contents of one commit.

use bytes::Bytes;
use entity::export::rkyv::vec::ArchivedVec;
use entity::export::view;
use entity::header::{HeaderError, PayloadType, open, seal};
use entity::{Data, DataError, Release, Time, data};

/// The effects of a batch of commands: all of them commit, or none.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Record {
    /// The activation that wrote it, and its sequence number in that.
    pub fence: Fence,
    /// Above the time of every record of the shard before it.
    pub time: Time,
    /// The changes, in the order of writing. Of two writes to one key the later one wins.
    pub writes: Vec<RowWrite>,
}

/// Fencing token, which stops the records of an old activation.
///
/// Applying a record checks that its activation is the current one and its sequence the next one, on
/// every replica. A claim starts a new activation, with a number above all earlier ones.
#[data(json)]
#[derive(Copy, Default, Ord, PartialOrd)]
pub struct Fence {
    /// For a Raft group, the log index at which the claim was applied.
    pub activation: u64,
    /// Counts the activation's records from 1.
    pub sequence: u64,
}

/// One row written or removed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RowWrite {
    /// See [`crate::storage`].
    pub key: Bytes,
    /// `None` removes the row.
    pub value: Option<Bytes>,
}

/// The stored form of a [`Record`].
#[data]
struct RecordV1 {
    fence: Fence,
    time: Time,
    writes: Vec<RowWriteV1>,
}

#[data]
struct RowWriteV1 {
    key: Vec<u8>,
    value: Option<Vec<u8>>,
}

/// Why bytes are not a record.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum RecordError {
    /// The header is invalid.
    Header(HeaderError),
    /// The data after the header is invalid.
    Data(DataError),
}

impl Record {
    /// The stored form, with its header.
    pub fn encode(&self) -> Vec<u8> {
        let writes = self.writes.iter().map(|it| RowWriteV1 {
            key: it.key.to_vec(),
            value: it.value.as_ref().map(|value| value.to_vec()),
        });
        let record = RecordV1 { fence: self.fence, time: self.time, writes: writes.collect() };
        let mut bytes = Vec::with_capacity(2 * self.bytes());
        record.encode(Release::NEWEST, &mut bytes);
        seal(PayloadType::Record, RecordV1::VERSION, &bytes)
    }

    /// Decodes the stored form, and detects corruption anywhere in it. Every replica decodes every record, so keys and
    /// values are zero-copy slices that keep the whole buffer alive. Code that retains one for long must copy it.
    pub fn decode(bytes: &Bytes) -> Result<Self, RecordError> {
        let (_, payload) = open(PayloadType::Record, bytes).map_err(RecordError::Header)?;
        let record = view::<RecordV1>(payload).map_err(RecordError::Data)?;
        let fence = Fence {
            activation: record.fence.activation.to_native(),
            sequence: record.fence.sequence.to_native(),
        };
        let part = |it: &ArchivedVec<u8>| bytes.slice_ref(it.as_slice());
        let writes = record
            .writes
            .iter()
            .map(|it| RowWrite { key: part(&it.key), value: it.value.as_ref().map(part) });
        Ok(Self { fence, time: Time(record.time.0.to_native()), writes: writes.collect() })
    }

    /// Whether it directly follows the claim or record with this fence and time.
    pub fn follows(&self, fence: Fence, time: Time) -> bool {
        self.fence == Fence { sequence: fence.sequence + 1, ..fence } && self.time > time
    }

    /// Its size in bytes, as the limits of records count it.
    pub fn bytes(&self) -> usize {
        self.writes.iter().map(RowWrite::bytes).sum()
    }
}

impl RowWrite {
    /// Its share of a record, in bytes.
    pub fn bytes(&self) -> usize {
        /// Lengths and flags.
        const OVERHEAD_BYTES: usize = 16;
        OVERHEAD_BYTES + self.key.len() + self.value.as_ref().map_or(0, Bytes::len)
    }
}

#[cfg(test)]
mod tests {
    use entity::header::HEADER_BYTES;

    use super::*;

    fn record() -> Record {
        Record {
            fence: Fence { activation: 7, sequence: 3 },
            time: Time(5),
            writes: vec![
                RowWrite {
                    key: Bytes::from_static(b"key"),
                    value: Some(Bytes::from_static(b"value")),
                },
                RowWrite { key: Bytes::from_static(b"gone"), value: None },
            ],
        }
    }

    #[test]
    fn arbitrary_input_is_a_record_or_refused() {
        let stored = record().encode();
        let seeds = [&stored[..], &stored[HEADER_BYTES..]];
        fuzz::target("record").seeds(seeds).run(|bytes| {
            let sealed = seal(PayloadType::Record, RecordV1::VERSION, bytes);
            for bytes in [bytes, &sealed].map(Bytes::copy_from_slice) {
                if let Ok(record) = Record::decode(&bytes) {
                    assert_eq!(Record::decode(&record.encode().into()), Ok(record));
                }
            }
        });
    }

    #[test]
    fn records_come_back_and_damage_is_found() {
        let stored = record().encode();
        assert_eq!(Record::decode(&Bytes::from(stored.clone())), Ok(record()));
        for at in 0..stored.len() {
            let mut damaged = stored.clone();
            damaged[at] ^= 1;
            assert!(Record::decode(&damaged.into()).is_err(), "byte {at}");
        }
    }
}
