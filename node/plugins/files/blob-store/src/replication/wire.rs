//! Requests between nodes. A message is the length of its head as 4 bytes, the head, and the bytes of a blob.

use bytes::{Buf, Bytes};
use entity::{Data, Release, Time, data};

use crate::replication::name::Name;

/// Most bytes of a blob in one message: whole blocks.
pub(crate) const CHUNK_BYTES: usize = 1 << 20;

#[data(json)]
pub(crate) enum Request {
    /// Stages the bytes of the message. With `facts` the upload is complete, and becomes a durable copy.
    Write { upload: u64, name: Name, from: u64, facts: Option<Facts> },
    /// Drops what an upload has staged.
    Abort { upload: u64 },
    /// Reads up to [`CHUNK_BYTES`].
    Read { name: Name, from: u64, to: u64 },
    /// Removes a copy.
    Delete { name: Name },
    /// Asks whether the node has a sound and durable copy, and is not about to remove it.
    Keep { name: Name },
    /// Asks which partitions may have copies.
    Partitions,
    /// Asks for the copies of a partition.
    List { partition: u16 },
    /// Says that some copy is missing or damaged.
    Repair,
}

#[data(json)]
pub(crate) enum Response {
    Done,
    /// The bytes that were asked for follow.
    Found(Facts),
    Missing,
    /// The disk takes no more.
    Full,
    Partitions(Vec<u16>),
    Copies(Vec<Listed>),
    Failed(String),
}

/// What is known of a blob besides its bytes.
#[data(json)]
#[derive(Copy)]
pub(crate) struct Facts {
    pub(crate) size: u64,
    pub(crate) written_at: Time,
}

/// A copy in a list.
#[data(json)]
pub(crate) struct Listed {
    pub(crate) name: Name,
    pub(crate) facts: Facts,
    pub(crate) is_damaged: bool,
}

pub(crate) fn encode(head: &impl Data, bytes: &[u8]) -> Vec<u8> {
    let head = head.encoded(Release::NEWEST);
    let length = u32::try_from(head.len()).expect("a partition has fewer names");
    [&length.to_le_bytes()[..], &head, bytes].concat()
}

pub(crate) fn decode<T: Data>(mut message: Bytes) -> Option<(T, Bytes)> {
    let length = usize::try_from(message.try_get_u32_le().ok()?).ok()?;
    Some((T::decode(message.get(..length)?).ok()?, message.slice(length..)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arbitrary_messages_are_read_or_refused() {
        let read = Request::Read { name: Name("a.b".to_owned()), from: 1, to: 2 };
        let seeds = [encode(&read, b"bytes"), encode(&Response::Partitions(vec![7]), &[])];
        fuzz::target("blob-copies").seeds(seeds).run(|bytes| {
            let message = Bytes::copy_from_slice(bytes);
            if let Some((request, rest)) = decode::<Request>(message.clone()) {
                assert_eq!(decode(encode(&request, &rest).into()), Some((request, rest)));
            }
            assert!(decode::<Response>(message).is_none_or(|it| bytes.ends_with(&it.1)));
        });
    }
}
