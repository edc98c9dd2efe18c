//! Requests between nodes. A message is the length of its head as 4 bytes, the head, and the bytes of a blob.

use bytes::{Buf, Bytes};
use entity::{Data, Release, Time, data};
use object_store::path::Path;

/// Most bytes of a blob in one message: whole blocks.
pub(crate) const CHUNK_BYTES: usize = 1 << 20;

#[data]
pub(crate) enum ReplicaRequest {
    /// Stages the bytes of the message. With `facts` the upload is complete, and becomes a durable copy.
    Write { upload: u64, name: CopyName, from: u64, facts: Option<BlobMetadata> },
    /// Drops what an upload has staged.
    Abort { upload: u64 },
    /// Reads up to [`CHUNK_BYTES`].
    Read { name: CopyName, from: u64, to: u64 },
    /// Removes a copy.
    Delete { name: CopyName },
    /// Checks whether the node has a sound and durable copy, and is not about to remove it.
    Keep { name: CopyName },
    /// Lists the partitions that may have copies.
    Partitions,
    /// Requests the copies of a partition.
    List { partition: u16 },
    /// Says that some copy is missing or damaged.
    Repair,
}

#[data]
pub(crate) enum ReplicaResponse {
    Done,
    /// The requested bytes follow.
    Found(BlobMetadata),
    Missing,
    /// The disk takes no more.
    Full,
    Partitions(Vec<u16>),
    Copies(Vec<ListedCopy>),
    Failed(String),
}

/// The size of a blob, and the time of its first write.
#[data]
#[derive(Copy)]
pub(crate) struct BlobMetadata {
    pub(crate) size: u64,
    pub(crate) written_at: Time,
}

#[data]
pub(crate) struct ListedCopy {
    pub(crate) name: CopyName,
    pub(crate) facts: BlobMetadata,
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

/// Blobs are placed, listed and compared in this many groups, by the hash of their names. It never changes: a partition
/// is a folder on the disk. The list of one fits into a message up to 50 million blobs on a node.
pub(crate) const PARTITIONS: u16 = 1_024;

/// Longest name, in bytes: it is the name of a file.
const NAME_BYTES_MAX: usize = 200;

/// The path of a blob, with full stops between its parts.
#[data]
#[derive(Ord, PartialOrd)]
pub(crate) struct CopyName(pub(crate) String);

impl CopyName {
    /// The name for a path of letters, digits and hyphens.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        let name = Self(path.as_ref().replace('/', "."));
        (name.is_valid() && !path.as_ref().contains('.')).then_some(name)
    }

    /// Whether it can name nothing but a file in its partition.
    pub(crate) fn is_valid(&self) -> bool {
        let is_plain = |it: u8| it.is_ascii_alphanumeric() || it == b'-';
        let is_part = |it: &str| !it.is_empty() && it.bytes().all(is_plain);
        self.0.len() <= NAME_BYTES_MAX && self.0.split('.').all(is_part)
    }

    pub(crate) fn path(&self) -> Path {
        self.0.split('.').collect()
    }

    pub(crate) fn hash(&self) -> u32 {
        crc32c::crc32c(self.0.as_bytes())
    }

    pub(crate) fn partition(&self) -> u16 {
        u16::try_from(self.hash() % u32::from(PARTITIONS)).expect("a remainder")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arbitrary_messages_are_read_or_refused() {
        let read = ReplicaRequest::Read { name: CopyName("a.b".to_owned()), from: 1, to: 2 };
        let seeds = [encode(&read, b"bytes"), encode(&ReplicaResponse::Partitions(vec![7]), &[])];
        fuzz::target("blob-copies").seeds(seeds).run(|bytes| {
            let message = Bytes::copy_from_slice(bytes);
            if let Some((request, rest)) = decode::<ReplicaRequest>(message.clone()) {
                assert_eq!(decode(encode(&request, &rest).into()), Some((request, rest)));
            }
            assert!(decode::<ReplicaResponse>(message).is_none_or(|it| bytes.ends_with(&it.1)));
        });
    }

    #[test]
    fn only_plain_paths_have_names() {
        let path = Path::from("blobs/a-1/B");
        assert_eq!(CopyName::of(&path).map(|it| it.path()), Some(path));
        for path in ["", "a.b", "a b", &"a".repeat(201)] {
            assert_eq!(CopyName::of(&Path::from(path)), None, "{path}");
        }
        assert!(!CopyName("..".to_owned()).is_valid() && !CopyName("a/b".to_owned()).is_valid());
        assert_eq!(CopyName("123456789".to_owned()).partition(), 643);
    }
}
