//! Upkeep of an archive: retention, and verification of all that it has.

use std::collections::BTreeSet;

use blobs::BlobName;
use entity::{Problem, Time};
use futures::{StreamExt, TryStreamExt, stream};

use crate::archive::{Archive, BLOBS_AT_ONCE, CHUNKS_AT_ONCE, unless_damaged};
use crate::rows::blob_of;

/// What the manifests of an archive name.
#[derive(Default)]
struct Named {
    chunks: BTreeSet<String>,
    blobs: BTreeSet<BlobName>,
    /// Manifests and chunks that are damaged or missing. No restore gets past them, so what they name is of no use.
    damaged: usize,
}

/// Removes the chains that end before a time, but never the newest, and then all that only they have named.
pub(crate) async fn expire(archive: &Archive, before: Time) -> Result<(), Problem> {
    let mut chains = archive.chains().await?;
    chains.pop_last();
    chains.retain(|_, untils| untils.last().is_some_and(|it| *it < before));
    if chains.is_empty() {
        return Ok(());
    }
    for (from, untils) in chains {
        // What is left at any moment is a chain.
        for until in untils.into_iter().rev() {
            archive.remove_manifest(from, until).await?;
        }
    }
    let named = named(archive).await?;
    for chunk in archive.chunks().await?.iter().filter(|it| !named.chunks.contains(*it)) {
        archive.remove_chunk(chunk).await?;
    }
    let blobs = archive.blobs().await?.into_iter().filter(|it| !named.blobs.contains(it));
    archive.remove_blobs(blobs.collect()).await
}

/// Reads all of an archive, and returns how many objects are damaged. Blobs among them are removed, so that the next
/// snapshot copies them again.
pub(crate) async fn verify(archive: &Archive) -> Result<usize, Problem> {
    let check = async |name| {
        let is_sound = sound(archive.verify_blob(name).await)?.is_some();
        Ok::<_, Problem>((!is_sound).then_some(name))
    };
    let checks = stream::iter(archive.blobs().await?).map(check).buffer_unordered(BLOBS_AT_ONCE);
    let damaged: Vec<_> = checks.try_filter_map(async |it| Ok(it)).try_collect().await?;
    let count = damaged.len() + named(archive).await?.damaged;
    archive.remove_blobs(damaged).await?;
    Ok(count)
}

async fn named(archive: &Archive) -> Result<Named, Problem> {
    let mut named = Named::default();
    for (from, untils) in archive.chains().await? {
        for until in untils {
            let manifest = sound(archive.manifest(from, until).await)?;
            named.damaged += usize::from(manifest.is_none());
            let shards = manifest.iter().flat_map(|it| &it.shards);
            named.chunks.extend(shards.flat_map(|it| it.chunks().cloned()));
        }
    }
    let mut chunks =
        stream::iter(&named.chunks).map(|it| archive.chunk(it)).buffered(CHUNKS_AT_ONCE);
    while let Some(chunk) = chunks.next().await {
        let records = sound(chunk)?;
        named.damaged += usize::from(records.is_none());
        let writes = records.iter().flatten().flat_map(|it| &it.writes);
        named.blobs.extend(writes.filter_map(|it| it.value.as_ref().and(blob_of(&it.key))));
    }
    drop(chunks);
    Ok(named)
}

fn sound<T>(read: Result<T, Problem>) -> Result<Option<T>, Problem> {
    unless_damaged(
        read.inspect_err(|it| tracing::error!(detail = it.detail, "reading a backup failed")),
    )
}
