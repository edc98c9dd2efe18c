//! Chains: what their backups consist of, and the check by listings that all of it is still there as it was written.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;

use blob_store::BlobName;
use entity::{Problem, Time};
use futures::future::join_all;
use futures::{StreamExt, TryStreamExt, stream};

use crate::archive::{Archive, CHUNKS_AT_ONCE, ObjectListing, unless_damaged};
use crate::manifest::{
    BLOBS, BackupObject, CHUNKS, MANIFESTS, Manifest, ObjectInventory, ObjectStamp, chain_folder,
    chains,
};
use crate::problems::DAMAGED;

/// With this many damaged objects, further suspects count as damaged without being read. The next chain reads those
/// that it needs.
const CONFIRMED_MAX: usize = 100;

/// One backup's addition to its chain.
#[derive(Default)]
pub(crate) struct ChainIncrement {
    /// None if it is damaged.
    pub(crate) manifest: Option<Manifest>,
    pub(crate) objects: ObjectInventory,
    /// Damaged or missing objects that would have named more.
    pub(crate) damaged: Vec<BackupObject>,
}

/// The newest chain of a target. The schedule keeps it from one backup to the next.
#[derive(Default)]
pub(crate) struct BackupChain {
    /// The last undamaged manifest.
    pub(crate) last: Option<Manifest>,
    /// Damaged objects. A chain that has any is not continued.
    pub(crate) damaged: BTreeSet<BackupObject>,
    folders: BTreeMap<String, ChainListing>,
    /// A few of the chain's first chunks, which a clean-up by age removes before the others.
    oldest: Vec<BackupObject>,
}

/// The objects of a chain that one listing shows.
#[derive(Default)]
struct ChainListing {
    objects: BTreeMap<BackupObject, ChainEntry>,
    /// The listing that is under way.
    listing: Option<ObjectListing>,
}

struct ChainEntry {
    stamp: Option<ObjectStamp>,
    /// Whether the current listing has not returned this object yet.
    is_awaited: bool,
}

impl BackupChain {
    /// Loads the newest chain of an archive, unless that chain is already loaded.
    pub(crate) async fn refresh(&mut self, archive: &Archive) -> Result<(), Problem> {
        let listed = archive.newest_chain().await?;
        let Some((from, untils)) = chains(&listed).pop_last() else { return Ok(()) };
        if untils.last() > self.last.as_ref().map(|it| &it.until) {
            let increments = increments(archive, from, &untils).await?;
            *self = Self::default();
            for increment in increments {
                self.add(increment);
            }
        }
        if let Some(folder) = self.folders.get_mut(&chain_folder(from)) {
            folder.listing = Some(folder.begin(stream::iter(listed).map(Ok).boxed()));
        }
        Ok(())
    }

    pub(crate) fn add(&mut self, increment: ChainIncrement) {
        self.last = increment.manifest.or(self.last.take());
        self.damaged.extend(increment.damaged);
        for (object, stamp) in increment.objects {
            if self.oldest.len() < CHUNKS_AT_ONCE && matches!(object, BackupObject::Chunk(_)) {
                self.oldest.push(object.clone());
            }
            let folder = self.folders.entry(object.folder()).or_default();
            folder.objects.insert(object, ChainEntry { stamp, is_awaited: false });
        }
    }

    /// The labels of the keys that it is encrypted to.
    pub(crate) fn recipients(&self) -> &[String] {
        self.last.as_ref().map_or(&[], |it| &it.recipients)
    }

    /// The stamp of an object, if the chain has it and it is not known to be damaged.
    pub(crate) fn stamp(&self, object: &BackupObject) -> Option<ObjectStamp> {
        let entry = self.folders.get(&object.folder())?.objects.get(object)?;
        entry.stamp.filter(|_| !self.damaged.contains(object))
    }

    /// Checks all objects by new listings.
    pub(crate) async fn check_all(&mut self, archive: &Archive) -> Result<(), Problem> {
        for folder in self.folders.values_mut() {
            folder.listing = None;
        }
        self.check(archive, usize::MAX).await
    }

    /// Advances the listings of chunks and of blobs by `count` objects. Missing objects are detected when a listing ends.
    pub(crate) async fn check(&mut self, archive: &Archive, count: usize) -> Result<(), Problem> {
        let (archive, mut suspects) = (archive.for_recipients(self.recipients()), Vec::new());
        for (name, folder) in &mut self.folders {
            let listing = folder.listing.take().unwrap_or_else(|| folder.begin(archive.list(name)));
            // The manifests are listed whole in any case, to find the newest.
            let count = if name.starts_with(MANIFESTS) { usize::MAX } else { count };
            suspects.extend(folder.compare(listing, count).await?);
        }
        if self.folders.get(CHUNKS).is_some_and(|it| it.listing.is_some()) {
            suspects.extend(absent(&archive, &self.oldest).await?);
        }
        self.confirm(&archive, suspects).await
    }

    /// Reads the suspect objects that belong to the chain, to confirm their damage.
    pub(crate) async fn confirm(
        &mut self,
        archive: &Archive,
        mut suspects: Vec<BackupObject>,
    ) -> Result<(), Problem> {
        let archive = archive.for_recipients(self.recipients());
        suspects.retain(|it| self.entry(it).is_some());
        for objects in suspects.chunks(CHUNKS_AT_ONCE) {
            if self.damaged.len() >= CONFIRMED_MAX {
                self.damaged.extend(objects.iter().cloned());
                continue;
            }
            let read = join_all(objects.iter().map(|it| archive.verify(it))).await;
            for (object, read) in objects.iter().zip(read) {
                if let Some((stamp, _)) = unless_damaged(read)? {
                    self.entry(object).expect("it belongs to the chain").stamp = Some(stamp);
                } else {
                    self.damaged.insert(object.clone());
                }
            }
        }
        Ok(())
    }

    fn entry(&mut self, object: &BackupObject) -> Option<&mut ChainEntry> {
        self.folders.get_mut(&object.folder())?.objects.get_mut(object)
    }
}

impl ChainListing {
    fn begin(&mut self, listing: ObjectListing) -> ObjectListing {
        for entry in self.objects.values_mut() {
            entry.is_awaited = true;
        }
        listing
    }

    /// Returns the objects that seem changed or missing, and keeps the rest of the listing.
    async fn compare(
        &mut self,
        mut listing: ObjectListing,
        count: usize,
    ) -> Result<Vec<BackupObject>, Problem> {
        let mut suspects = Vec::new();
        for _ in 0..count {
            let Some((object, stamp)) = listing.try_next().await? else {
                let missing = self.objects.iter().filter(|(_, it)| it.is_awaited);
                suspects.extend(missing.map(|(object, _)| object.clone()));
                return Ok(suspects);
            };
            if let Some(entry) = self.objects.get_mut(&object) {
                entry.is_awaited = false;
                if *entry.stamp.get_or_insert(stamp) != stamp {
                    suspects.push(object);
                }
            }
        }
        self.listing = Some(listing);
        Ok(suspects)
    }
}

/// Reads what each backup of a chain has added. It needs no identity.
pub(crate) async fn increments(
    archive: &Archive,
    from: Time,
    untils: &[Time],
) -> Result<Vec<ChainIncrement>, Problem> {
    let read = |until| async move { unless_damaged(archive.stamped_manifest(from, until).await) };
    let manifests = stream::iter(untils.to_vec()).map(read).buffered(CHUNKS_AT_ONCE);
    let manifests: Vec<_> = manifests.try_collect().await?;
    let (mut increments, mut previous, mut retried) = (Vec::new(), None, BTreeSet::new());
    for (manifest, &until) in manifests.into_iter().zip(untils) {
        let (mut it, previous) = (ChainIncrement::default(), previous.replace(until));
        let own = BackupObject::Manifest { from, until };
        let Some((mut manifest, stamp)) = manifest else {
            increments.push(ChainIncrement { damaged: vec![own], ..it });
            continue;
        };
        it.objects.insert(own, Some(stamp));
        if manifest.previous != previous {
            it.damaged
                .push(BackupObject::Manifest { from, until: manifest.previous.unwrap_or(until) });
        }
        if let Some(inventory) = manifest.inventory.take() {
            it.objects.extend(inventory);
        } else {
            retried.extend(manifest.missing_blobs());
            it.derive(archive, &manifest, retried).await?;
        }
        retried = manifest.missing_blobs();
        for number in 1..=manifest.inventory_pages.unwrap_or(0) {
            let page = BackupObject::Page { from, until, number };
            let read = unless_damaged(archive.json::<ObjectInventory>(&page.path()).await)?;
            if let Some((inventory, stamp)) = read {
                it.objects.extend(inventory);
                it.objects.insert(page, Some(stamp));
            } else {
                it.damaged.push(page);
            }
        }
        increments.push(ChainIncrement { manifest: Some(manifest), ..it });
    }
    Ok(increments)
}

impl ChainIncrement {
    /// Finds the objects of a backup without an inventory in its rows. It may never have copied a blob that is `doubtful`,
    /// or that was deleted meanwhile: those count if they are there.
    async fn derive(
        &mut self,
        archive: &Archive,
        manifest: &Manifest,
        mut doubtful: BTreeSet<BlobName>,
    ) -> Result<(), Problem> {
        let archive = archive.for_recipients(&[]);
        let hashes: Vec<_> = manifest.chunks().cloned().collect();
        for hashes in hashes.chunks(CHUNKS_AT_ONCE) {
            let read = join_all(hashes.iter().map(|it| archive.blob_rows(it))).await;
            for (chunk, rows) in hashes.iter().cloned().map(BackupObject::Chunk).zip(read) {
                let Some(rows) = unless_damaged(rows)? else {
                    self.damaged.push(chunk);
                    continue;
                };
                self.objects.insert(chunk, None);
                for (blob, is_removed) in rows {
                    self.objects.insert(BackupObject::Blob(blob), None);
                    doubtful.extend(is_removed.then_some(blob));
                }
            }
        }
        let doubtful: Vec<_> = doubtful.into_iter().map(BackupObject::Blob).collect();
        let absent = absent(&archive, &doubtful).await?;
        self.objects.extend(doubtful.into_iter().map(|it| (it, None)));
        for blob in absent {
            self.objects.remove(&blob);
        }
        Ok(())
    }
}

async fn absent(archive: &Archive, objects: &[BackupObject]) -> Result<Vec<BackupObject>, Problem> {
    let mut absent = Vec::new();
    for objects in objects.chunks(CHUNKS_AT_ONCE) {
        let found = join_all(objects.iter().map(|it| archive.has(it))).await;
        for (object, is_there) in objects.iter().zip(found) {
            if !is_there? {
                absent.push(object.clone());
            }
        }
    }
    Ok(absent)
}

// Retention: removes old chains, and the objects that only they have needed. It needs no identity.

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
        // Newest first, so that an interruption still leaves a valid chain.
        for &until in untils.iter().rev() {
            archive.remove(&BackupObject::Manifest { from, until }).await?;
        }
    }
    Ok(!chains.is_empty())
}

/// Removes the objects that no chain needs.
pub(crate) async fn collect_garbage(archive: &Archive) -> Result<(), Problem> {
    let mut needed = BTreeMap::<String, BTreeSet<BackupObject>>::new();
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
        matches!(object, BackupObject::Manifest { .. })
            || needed.values().any(|it| it.contains(object))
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
    is_needed: impl Fn(&BackupObject) -> bool,
) -> Result<(), Problem> {
    let unneeded = archive.list(folder).try_filter(|(it, _)| ready(!is_needed(it)));
    unneeded
        .try_for_each_concurrent(REMOVALS_AT_ONCE, async |(it, _)| archive.remove(&it).await)
        .await
}
