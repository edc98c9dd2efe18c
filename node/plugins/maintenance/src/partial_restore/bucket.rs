//! Import of a bucket, with all versions of its objects.

use std::mem::take;

use backup::{BLOBS_AT_ONCE, ProgressReporter, SOURCE_UNKNOWN, copy_blob, unless_damaged};
use base::accounts::api::{FindOwner, HandleName};
use blobs::{BlobName, ObjectClient};
use entity::{Data, EntityAddress, Id, Key, Problem, Release, RequestContext};
use files::objects::api::{
    AccountStorage, AreKnown, BlobId, BlobReferenceState, Blobs, BucketImportStep, BucketRow,
    Buckets, ImportBucket, ImportedItem, ImportedVersion, Inline, NewBody, ObjectContent, Objects,
    Options, PartKey, Parts, StorageId, StoredBlob, StoredObjectVersion, UploadId, Versioning,
    Versions,
};
use futures::{StreamExt, TryStreamExt, stream};
use runtime::client::address;

use crate::partial_restore::extract::{BackupExtract, count, damaged};
use crate::partial_restore::lease::{BATCH_BYTES, LEASE_SECONDS, answered, leased, send};

/// Most bytes of the blobs of one command, unless it has only one: no row names them until it is sent.
const BATCH_BLOB_BYTES: u64 = 256 << 20;

/// Most lost objects that the report names. The log has all.
const NAMED_MAX: usize = 100;

struct BucketRestoreRun<'a> {
    objects: &'a ObjectClient,
    cx: RequestContext,
    owner: StorageId,
    storage: EntityAddress,
    id: Id,
    name: &'a str,
    skip_lost_blobs: bool,
}

/// Restores the bucket `old` of an account as `name`. Returns what it has left out.
pub(crate) async fn restore(
    objects: &ObjectClient,
    extract: &mut BackupExtract<'_>,
    account: &HandleName,
    old: &String,
    name: &str,
    skip_lost_blobs: bool,
) -> Result<Vec<String>, Problem> {
    objects.check_shared()?;
    let cx = objects.client().context();
    let found = answered(async || cx.try_ask(account, &FindOwner {}).await).await?;
    let (owner, at) = (StorageId(found.user), extract.moment.at);
    let it = BucketRestoreRun {
        objects,
        cx,
        owner,
        storage: address::<AccountStorage>(&owner),
        id: objects.id(),
        name,
        skip_lost_blobs,
    };
    it.step(BucketImportStep::Begin(LEASE_SECONDS)).await?;
    let import = async {
        extract.load(std::slice::from_ref(&it.storage)).await?;
        let mut bucket = extract.get::<Buckets>(&it.storage, old)?.ok_or_else(|| {
            let why = format!("{account} had no bucket {old:?} at {at}. Try another --until.");
            SOURCE_UNKNOWN.because(why)
        })?;
        let mut left_out = it.copy(extract, &bucket).await?;
        let mut options = extract.get::<Options>(&it.storage, old)?.unwrap_or_default();
        if take(&mut options.lifecycle).len() + take(&mut bucket.rules.expiry).len() > 0 {
            left_out.push("its lifecycle rules, which would delete old objects again".to_owned());
        }
        if options.policy.take().is_some() {
            left_out.push("its policy, which is for the old name".to_owned());
        }
        it.step(BucketImportStep::End(bucket.rules, options)).await?;
        Ok(left_out)
    };
    leased(async |seconds| it.step(BucketImportStep::Renew(seconds)).await, import).await
}

impl BucketRestoreRun<'_> {
    async fn step(&self, step: BucketImportStep) -> Result<(), Problem> {
        let import = ImportBucket { id: self.id, bucket: self.name.to_owned(), step };
        send(&self.cx, &self.owner, import).await
    }

    /// Adds the objects and versions of a bucket, one command after the other: parts have to follow their object.
    /// Returns those that are lost.
    async fn copy(
        &self,
        extract: &BackupExtract<'_>,
        bucket: &BucketRow,
    ) -> Result<Vec<String>, Problem> {
        let (number, mut lost) = (bucket.number, Vec::new());
        let versions = || {
            let present = extract.table::<Objects>(&self.storage, &number.to_bytes());
            let earlier = extract.table::<Versions>(&self.storage, &number.to_bytes());
            let present =
                present.map(|it| it.map(|(key, it)| (None, key, StoredObjectVersion::Object(it))));
            present
                .chain(earlier.map(|it| it.map(|(key, it)| (Some(key.version()), key.object, it))))
        };
        let progress =
            ProgressReporter::new(extract.report, "restoring objects", count(versions())?);
        let (mut batch, mut bytes, mut blob_bytes) = (Vec::new(), 0, 0);
        for version in versions() {
            let (earlier, key, version) = version?;
            let mut items = self.items(extract, key.key.clone(), earlier, version.clone())?;
            if let (true, StoredObjectVersion::Object(object)) = (self.skip_lost_blobs, version)
                && self.is_lost(extract, &mut items).await?
            {
                let what = format!("the object {:?} of {}", key.key, object.modified_at);
                tracing::error!(what, "the backup has lost its content; restoring without it");
                lost.extend((lost.len() < NAMED_MAX).then_some(what));
                items.clear();
                // An earlier version must not pass for the present one.
                if earlier.is_none() && bucket.rules.versioning != Versioning::Off {
                    let marker = StoredObjectVersion::Marker(object.modified_at);
                    items = self.items(extract, key.key, Some(object.version), marker)?;
                }
            }
            for mut item in items {
                let size = item.encoded(Release::NEWEST).len();
                let blob_size = blob_of(&mut item).map_or(0, |it| it.blob.size);
                (bytes, blob_bytes) = (bytes + size, blob_bytes + blob_size);
                if bytes > BATCH_BYTES || blob_bytes > BATCH_BLOB_BYTES {
                    self.add(extract, take(&mut batch)).await?;
                    (bytes, blob_bytes) = (size, blob_size);
                }
                batch.push(item);
            }
            progress.add(1);
        }
        self.add(extract, batch).await?;
        if lost.len() == NAMED_MAX {
            lost.push("all further objects that the log of the node names".to_owned());
        }
        Ok(lost)
    }

    async fn is_lost(
        &self,
        extract: &BackupExtract<'_>,
        items: &mut [ImportedItem],
    ) -> Result<bool, Problem> {
        for stored in items.iter_mut().filter_map(blob_of) {
            let name = BlobName { owner: self.owner.0.0, blob: stored.blob.id.0 };
            if unless_damaged(extract.moment.archive.verify_blob(name).await)?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A version with its content, and then its parts.
    fn items(
        &self,
        extract: &BackupExtract<'_>,
        key: String,
        earlier: Option<Id>,
        mut version: StoredObjectVersion,
    ) -> Result<Vec<ImportedItem>, Problem> {
        let stored = |id: BlobId| {
            let row = extract.get::<Blobs>(&self.storage, &id)?;
            row.map(|it| it.stored(id)).ok_or_else(damaged::<Blobs>)
        };
        let (mut body, mut items) = (None, Vec::new());
        if let StoredObjectVersion::Object(object) = &mut version {
            match object.content {
                ObjectContent::Inline(id) => {
                    let row = extract.get::<Inline>(&self.storage, &id)?;
                    body = Some(NewBody::Inline(row.ok_or_else(damaged::<Inline>)?.0));
                }
                ObjectContent::Blob(blob) => body = Some(NewBody::Stored(stored(blob.id)?)),
                ObjectContent::Parts(old) => {
                    let upload = UploadId(self.objects.id());
                    object.content = ObjectContent::Parts(upload);
                    for part in extract.table::<Parts>(&self.storage, &old.to_bytes()) {
                        let (key, row) = part?;
                        let blob = stored(row.blob)?;
                        items.push(ImportedItem::Part(PartKey { upload, ..key }, row, blob));
                    }
                }
            }
        }
        items.insert(
            0,
            ImportedItem::Version(Box::new(ImportedVersion { key, earlier, version, body })),
        );
        Ok(items)
    }

    /// Copies the blobs of some items, but for those that the account still has, and adds the items.
    async fn add(
        &self,
        extract: &BackupExtract<'_>,
        mut items: Vec<ImportedItem>,
    ) -> Result<(), Problem> {
        let blobs: Vec<_> = items.iter_mut().filter_map(blob_of).collect();
        let asked = AreKnown { blobs: blobs.iter().map(|it| it.blob.id).collect() };
        let known = answered(async || self.cx.try_ask(&self.owner, &asked).await).await?;
        let name = |id: BlobId| BlobName { owner: self.owner.0.0, blob: id.0 };
        let copies = blobs.into_iter().zip(known.blobs).map(|(stored, known)| {
            let from = name(stored.blob.id);
            // The collector may be about to remove a blob of the old id.
            if !matches!(known, BlobReferenceState::Referenced(_)) {
                stored.blob.id = BlobId(self.objects.id());
            }
            copy_blob(&extract.moment.archive, from, self.objects.store(), name(stored.blob.id))
        });
        stream::iter(copies).buffer_unordered(BLOBS_AT_ONCE).try_collect::<()>().await?;
        self.step(BucketImportStep::Add(items)).await
    }
}

fn blob_of(item: &mut ImportedItem) -> Option<&mut StoredBlob> {
    match item {
        ImportedItem::Version(version) => match &mut version.body {
            Some(NewBody::Stored(it)) => Some(it),
            _ => None,
        },
        ImportedItem::Part(_, _, it) => Some(it),
    }
}
