//! The bytes of a request, in parts that are kept whatever becomes of the rest.

use std::io;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use axum::http::HeaderValue;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use blobs::ObjectClient;
use bytes::Bytes;
use entity::{Problem, Refusal};
use files::media::api::{AddFileError, FILE_BYTES_MAX};
use files::objects::api::{AppendPart, Part, StorageId, StoredBlob, UploadView};
use futures::{Stream, StreamExt, stream};
use ring::digest::{Algorithm, Context, SHA1_FOR_LEGACY_USE_ONLY, SHA256};
use tokio::time::timeout;

use super::protocol::{CHECKSUM, HEADER};
use crate::uploads::pieces;

/// Bytes of a part. A client that is cut off loses no more of what it has sent.
const PART_BYTES: usize = 8 << 20;

/// How long a client may send nothing. Its upload can go on later.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// Appends what comes to an upload, part by part, and yields where it ends. A client that is cut off or silent only ends
/// the request: what has come until then is kept.
pub(super) async fn append(
    objects: &ObjectClient,
    owner: StorageId,
    view: &UploadView,
    body: Body,
) -> Result<u64, Problem> {
    let mut incoming =
        IncomingParts { body: body.into_data_stream(), rest: Bytes::new(), is_over: false };
    let mut offset = view.offset;
    loop {
        let mut bytes = Box::pin(incoming.part());
        let stored = objects.receive_blob(owner, &mut bytes, &mut |_| {}).await?;
        drop(bytes);
        if stored.blob.size == 0 {
            objects.discard(owner, stored, None).await;
            return Ok(offset);
        }
        offset = commit(objects, owner, view, offset, stored).await?;
        if incoming.is_over {
            return Ok(offset);
        }
    }
}

/// Like [`append`], for a body with a checksum: it is kept as a whole or not at all.
pub(super) async fn append_checked(
    objects: &ObjectClient,
    owner: StorageId,
    view: &UploadView,
    body: Body,
    checksum: &HeaderValue,
) -> Result<u64, Problem> {
    let stated = checksum.to_str().ok().and_then(|it| it.split_once(' '));
    let stated =
        stated.and_then(|(name, sum)| Some((algorithm(name)?, BASE64_STANDARD.decode(sum).ok()?)));
    let (algorithm, sum) =
        stated.ok_or_else(|| HEADER.because("The header upload-checksum is malformed."))?;
    let mut digest = Context::new(algorithm);
    let mut body = pieces(body, FILE_BYTES_MAX);
    let stored = objects.receive_blob(owner, &mut body, &mut |piece| digest.update(piece)).await?;
    if digest.finish().as_ref() != sum {
        objects.discard(owner, stored, None).await;
        return Err(
            CHECKSUM.because("The checksum is not that of the body. Nothing of it is kept.")
        );
    }
    if stored.blob.size == 0 {
        objects.discard(owner, stored, None).await;
        return Ok(view.offset);
    }
    commit(objects, owner, view, view.offset, stored).await
}

/// Appends a blob at an offset, and yields where the upload ends then.
async fn commit(
    objects: &ObjectClient,
    owner: StorageId,
    view: &UploadView,
    offset: u64,
    stored: StoredBlob,
) -> Result<u64, Problem> {
    // Nothing else bounds an upload whose length is deferred.
    let bytes = offset + stored.blob.size;
    if bytes > FILE_BYTES_MAX {
        objects.discard(owner, stored, None).await;
        return Err(AddFileError::FileSize { bytes }.problem());
    }
    let append = AppendPart { upload: view.upload, turn: view.turn, offset, part: part(stored) };
    Ok(objects.commit(owner, &append, Some(stored)).await?.offset)
}

/// A blob as a part. No client asks for its MD5, so a piece of its hash stands in.
pub(super) fn part(stored: StoredBlob) -> Part {
    Part { stored, md5: *stored.hash.0.first_chunk().expect("a hash has 32 bytes"), checksum: None }
}

fn algorithm(name: &str) -> Option<&'static Algorithm> {
    match name {
        "sha1" => Some(&SHA1_FOR_LEGACY_USE_ONLY),
        "sha256" => Some(&SHA256),
        _ => None,
    }
}

struct IncomingParts {
    body: BodyDataStream,
    /// What has come beyond the last part.
    rest: Bytes,
    is_over: bool,
}

impl IncomingParts {
    /// The next bytes, up to [`PART_BYTES`].
    fn part(&mut self) -> impl Stream<Item = io::Result<Bytes>> + Send {
        stream::unfold((self, PART_BYTES), |(incoming, left)| async move {
            if left == 0 {
                return None;
            }
            if incoming.rest.is_empty() {
                incoming.rest = incoming.next().await?;
            }
            let piece = incoming.rest.split_to(incoming.rest.len().min(left));
            let left = left - piece.len();
            Some((Ok(piece), (incoming, left)))
        })
    }

    async fn next(&mut self) -> Option<Bytes> {
        while !self.is_over {
            match timeout(SILENCE_MAX, self.body.next()).await {
                Ok(Some(Ok(piece))) if piece.is_empty() => {}
                Ok(Some(Ok(piece))) => return Some(piece),
                Ok(None | Some(Err(_))) | Err(_) => self.is_over = true,
            }
        }
        None
    }
}
