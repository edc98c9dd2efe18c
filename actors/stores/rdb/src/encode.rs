//! Encodes a value in the plainest encoding of its type. Redis chooses a compact one when it loads the value.

use crate::tag;
use crate::value::{RdbHashField, RdbValue};

/// Bytes that are being written.
#[derive(Default)]
pub(crate) struct RdbOutput(pub(crate) Vec<u8>);

/// The encoding in which [`RdbOutput::value`] writes a value.
pub(crate) fn tag_of(value: &RdbValue) -> u8 {
    match value {
        RdbValue::String(_) => tag::STRING,
        RdbValue::List(_) => tag::LIST,
        RdbValue::Set(_) => tag::SET,
        RdbValue::SortedSet(_) => tag::SORTED_SET,
        RdbValue::Hash(fields) => earliest_expiry(fields).map_or(tag::HASH, |_| tag::HASH_EXPIRING),
        RdbValue::Stream(_) => tag::STREAM_COUNTED,
    }
}

fn earliest_expiry(fields: &[RdbHashField]) -> Option<u64> {
    fields.iter().filter_map(|it| it.expires_at).min()
}

impl RdbOutput {
    pub(crate) fn value(&mut self, value: &RdbValue) -> &mut Self {
        match value {
            RdbValue::String(bytes) => self.string(bytes),
            RdbValue::List(items) | RdbValue::Set(items) => {
                self.counted(items, |to, it| to.string(it))
            }
            RdbValue::SortedSet(members) => {
                self.counted(members, |to, it| to.string(&it.0).bytes(&it.1.to_le_bytes()))
            }
            RdbValue::Hash(fields) => match earliest_expiry(fields) {
                None => self.counted(fields, |to, it| to.string(&it.name).string(&it.value)),
                Some(earliest) => self.time(earliest).counted(fields, |to, it| {
                    let offset = it.expires_at.map_or(0, |at| at - earliest + 1);
                    to.length(offset).string(&it.name).string(&it.value)
                }),
            },
            RdbValue::Stream(stream) => self.stream(stream),
        }
    }

    pub(crate) fn bytes(&mut self, bytes: &[u8]) -> &mut Self {
        self.0.extend_from_slice(bytes);
        self
    }

    pub(crate) fn time(&mut self, at: u64) -> &mut Self {
        self.bytes(&at.to_le_bytes())
    }

    pub(crate) fn length(&mut self, length: u64) -> &mut Self {
        let bytes = length.to_be_bytes();
        match length {
            ..0x40 => self.bytes(&bytes[7..]),
            0x40..0x4000 => self.bytes(&[0x40 | bytes[6], bytes[7]]),
            0x4000..=0xFFFF_FFFF => self.bytes(&[0x80]).bytes(&bytes[4..]),
            _ => self.bytes(&[0x81]).bytes(&bytes),
        }
    }

    pub(crate) fn string(&mut self, bytes: &[u8]) -> &mut Self {
        self.length(bytes.len() as u64).bytes(bytes)
    }

    /// Writes a count, followed by the items.
    pub(crate) fn counted<T>(
        &mut self,
        items: impl IntoIterator<Item = T, IntoIter: ExactSizeIterator>,
        write: impl FnMut(&mut Self, T) -> &mut Self,
    ) -> &mut Self {
        let items = items.into_iter();
        self.length(items.len() as u64);
        items.fold(self, write)
    }
}
