//! Streaming read of an object, whatever its bytes are stored as.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use files::objects::api::{
    BlobRef, FoundObject, LISTED_MAX, ListParts, ObjectContent, PartList, StorageId, UploadId,
};
use futures::stream::{self, StreamExt, TryStreamExt};

use crate::client::ObjectClient;
use crate::reader;
use crate::store::ByteStream;

impl ObjectClient {
    /// Reads a range of an object. It begins with the first poll.
    pub fn read(&self, owner: StorageId, found: &FoundObject, range: Range<u64>) -> ByteStream {
        match found.object.content {
            ObjectContent::Inline(_) => {
                let bytes = found.bytes.clone().map(Bytes::from);
                let place = |it: u64| usize::try_from(it).expect("short content");
                let read = bytes.ok_or_else(|| io::Error::from(io::ErrorKind::NotFound));
                let wanted = read.map(|it| it.slice(place(range.start)..place(range.end)));
                stream::once(std::future::ready(wanted)).boxed()
            }
            ObjectContent::Blob(blob) => self.read_blob(owner, blob, range),
            ObjectContent::Parts(upload) => self.read_parts(owner, upload, range),
        }
    }

    /// Reads a range of a blob. It begins with the first poll.
    pub fn read_blob(&self, owner: StorageId, blob: BlobRef, range: Range<u64>) -> ByteStream {
        self.note_read(owner, blob.id);
        reader::read(self.store.clone(), owner.0.0, blob, range)
    }

    /// Reads a range of content that is in several blobs.
    fn read_parts(&self, owner: StorageId, upload: UploadId, range: Range<u64>) -> ByteStream {
        let client = self.clone();
        let opening = async move {
            let slices = slices(client.parts(owner, upload).await?, &range);
            let read =
                move |it: BlobSlice| io::Result::Ok(client.read_blob(owner, it.blob, it.range));
            io::Result::Ok(stream::iter(slices.into_iter().map(read)).try_flatten())
        };
        stream::once(opening).try_flatten().boxed()
    }

    /// The blobs of an upload, in their order.
    async fn parts(&self, owner: StorageId, upload: UploadId) -> io::Result<Vec<BlobRef>> {
        let (mut blobs, mut after) = (Vec::new(), 0);
        loop {
            let list = ListParts { upload, after, limit: LISTED_MAX };
            let asked = self.ask(owner, &list).await;
            let PartList { parts, has_more } = asked.map_err(|it| io::Error::other(it.detail))?;
            after = parts.last().map_or(after, |it| it.number);
            blobs.extend(parts.into_iter().map(|it| it.blob));
            if !has_more {
                return Ok(blobs);
            }
        }
    }
}

/// The part of a blob that a range needs.
#[derive(Debug, Eq, PartialEq)]
struct BlobSlice {
    blob: BlobRef,
    range: Range<u64>,
}

fn slices(blobs: Vec<BlobRef>, range: &Range<u64>) -> Vec<BlobSlice> {
    let (mut slices, mut at) = (Vec::new(), 0);
    for blob in blobs {
        let (from, to) = (range.start.max(at), range.end.min(at + blob.size));
        if from < to {
            slices.push(BlobSlice { blob, range: from - at..to - at });
        }
        at += blob.size;
    }
    slices
}

#[cfg(test)]
mod tests {
    use entity::Id;
    use files::objects::api::{BlobForm, BlobId};

    use super::*;

    #[test]
    fn ranges_are_found_in_blobs() {
        let blob = |id, size| BlobRef { id: BlobId(Id(id)), size, form: BlobForm::Plain };
        let blobs = || vec![blob(1, 10), blob(2, 5), blob(3, 10)];
        let whole = |id, size| BlobSlice { blob: blob(id, size), range: 0..size };
        assert_eq!(slices(blobs(), &(0..25)), [whole(1, 10), whole(2, 5), whole(3, 10)]);
        let cut = BlobSlice { blob: blob(1, 10), range: 9..10 };
        assert_eq!(slices(blobs(), &(9..15)), [cut, whole(2, 5)]);
        assert_eq!(slices(blobs(), &(25..25)), []);
    }
}
