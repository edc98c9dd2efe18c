//! Journal: rows of one entity that are too many for a record, stored as a header and numbered parts.
//!
//! Header and parts are rows of the entity's slot, so snapshots, splits, migrations and backups carry them like any others.
//! Code that reads an entity without an executor has to look for its header.

use bytes::Bytes;
use entity::{Data, DataError, EntityAddress, Release, data};

use crate::record::RowWrite;
use crate::storage;

/// The header of a journal. It exists as long as any part does.
#[data]
pub struct JournalHeader {
    pub entity: EntityAddress,
    pub state: JournalState,
}

/// The meaning of a journal's parts.
#[data]
#[derive(Copy)]
pub enum JournalState {
    /// The parts are invalid, and the next leader removes them.
    Void,
    /// The parts are writes of a command that has committed. The record that applies a part removes it.
    Committed,
    /// The parts are the head and all rows of a volatile entity, which has not changed since.
    Saved,
}

/// Rows by their keys within the entity, and the keys of removed ones.
#[data(json)]
struct JournalPartRows(Vec<(Vec<u8>, Option<Vec<u8>>)>);

/// Encodes the next rows of an entity as a part: as many as take `bytes_max` in a record, and at least one.
pub(crate) fn pack(
    entity: &EntityAddress,
    rows: &mut std::iter::Peekable<impl Iterator<Item = (Vec<u8>, Option<Bytes>)>>,
    bytes_max: usize,
) -> Option<Bytes> {
    /// Lengths and flags of a row, and the prefix of its key without the entity's own.
    const OVERHEAD_BYTES: usize = 24;
    let (mut part, mut bytes) = (Vec::new(), 0);
    while let Some((key, row)) = rows.next_if(|(key, row)| {
        bytes += OVERHEAD_BYTES + entity.key.len() + key.len() + row.as_ref().map_or(0, Bytes::len);
        part.is_empty() || bytes <= bytes_max
    }) {
        part.push((key, row.map(Vec::from)));
    }
    (!part.is_empty()).then(|| JournalPartRows(part).encoded(Release::NEWEST))
}

/// Decodes the writes of a part, with `prefix` before each key.
pub fn unpack(prefix: &[u8], part: &[u8]) -> Result<impl Iterator<Item = RowWrite>, DataError> {
    let rows = JournalPartRows::decode(part)?.0.into_iter();
    Ok(rows.map(|(key, row)| RowWrite {
        key: storage::join(prefix, &key),
        value: row.map(Bytes::from),
    }))
}

#[cfg(test)]
mod tests {
    use data_encoding::HEXLOWER;

    use super::*;

    #[test]
    fn stored_bytes_do_not_change() {
        let entity = EntityAddress { kind: 7, key: vec![9] };
        let rows = [(vec![1], Some(Bytes::from_static(&[2]))), (vec![3], None)];
        let part = pack(&entity, &mut rows.into_iter().peekable(), 100).unwrap();
        let mut stored = vec![storage::journal(&entity), storage::journal_part(&entity, 5), part];
        for state in [JournalState::Void, JournalState::Committed, JournalState::Saved] {
            stored.push(JournalHeader { entity: entity.clone(), state }.encoded(Release::NEWEST));
        }
        assert_eq!(
            HEXLOWER.encode(&entity::digest::sha256(&stored.concat())[..8]),
            "a7de0e82cc2a7d79"
        );
    }
}
