//! Retention: removes old chains, and the objects that only they have needed. It needs no identity.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;

use entity::{Problem, Time};
use futures::TryStreamExt;

use crate::archive::Archive;
use crate::chain::increments;
use crate::object::{BLOBS, CHUNKS, MANIFESTS, Object};
use crate::problems::DAMAGED;

/// Objects that are removed at once.
const REMOVALS_AT_ONCE: usize = 16;

/// Removes the manifests of the chains that end before a time, but never of the newest. Returns whether there were any.
pub(crate) async fn expire(archive: &Archive, before: Time) -> Result<bool, Problem> {
    let mut chains = archive.chains().await?;
    chains.pop_last();
    chains.retain(|_, untils| untils.last() < Some(&before));
    let mut ends = archive.ends().await?;
    if ends.extract_if(.., |from, _| chains.contains_key(from)).count() > 0 {
        archive.put_ends(ends).await?;
    }
    for (&from, untils) in &chains {
        // What is left at any moment is a chain.
        for &until in untils.iter().rev() {
            archive.remove(&Object::Manifest { from, until }).await?;
        }
    }
    Ok(!chains.is_empty())
}

/// Removes the objects that no chain needs.
pub(crate) async fn collect_garbage(archive: &Archive) -> Result<(), Problem> {
    let mut needed = BTreeMap::<String, BTreeSet<Object>>::new();
    for (from, untils) in archive.chains().await? {
        for it in increments(archive, from, &untils).await? {
            // An operator may still put a sound copy there, and would then need all that it names.
            let Some(manifest) = it.manifest.filter(|_| it.damaged.is_empty()) else {
                return Err(DAMAGED.because(format!(
                    "The chain that begins at {from} is damaged, so all chunks and blobs stay until it has expired."
                )));
            };
            let prefix = archive.for_recipients(&manifest.recipients).prefix().to_owned();
            needed.entry(prefix).or_default().extend(it.objects.into_keys());
        }
    }
    sweep(archive, MANIFESTS, |object| {
        matches!(object, Object::Manifest { .. }) || needed.values().any(|it| it.contains(object))
    })
    .await?;
    for archive in archive.for_all_recipients().await? {
        let needed = needed.remove(archive.prefix()).unwrap_or_default();
        for folder in [CHUNKS, BLOBS] {
            sweep(&archive, folder, |it| needed.contains(it)).await?;
        }
    }
    Ok(())
}

async fn sweep(
    archive: &Archive,
    folder: &str,
    is_needed: impl Fn(&Object) -> bool,
) -> Result<(), Problem> {
    let unneeded = archive.list(folder).try_filter(|(it, _)| ready(!is_needed(it)));
    unneeded
        .try_for_each_concurrent(REMOVALS_AT_ONCE, async |(it, _)| archive.remove(&it).await)
        .await
}
