//! Storage entity of one account: its tables, its references to blobs, and its removal with the account.

use std::time::Duration;

use base::accounts::api::UserId;
use base::closing::go_on;
use base::jobs::api::{JobId, NewJob, QueueId};
use entity::Key;
use entity::builtin::prelude::*;
use entity::permission::narrowed;
use entity::sealing::CredentialVisitor;

use crate::media::api::{BUCKET, FileId, is_picture_key};
use crate::objects::types::{
    BUCKETS_MAX, BlobForm, BlobId, BlobRef, BucketOptions, BucketRules, ChecksumKind,
    ContentChecksum, ContentHash, LISTED_MAX, NewBody, Object, ObjectContent, ObjectHeaders,
    ObjectPlace, StorageId, StorageUsage, StoreError, StoredBlob, TextPair, UploadId,
};

pub(super) type Cx<'a> = Context<'a, AccountStorage>;

#[data]
#[derive(Default)]
pub struct AccountStorage {
    /// Bytes of all contents and parts. Equal blobs count once.
    pub(super) used_bytes: u64,
    /// Objects, without earlier versions.
    pub(super) objects: u64,
    /// The number of buckets ever created.
    pub(super) buckets: u32,
    /// The number of access keys ever created.
    pub(super) access_keys: u32,
    /// When the last blob lost its last reference.
    pub(super) forgotten_at: Time,
    /// Whether a wake-up will have unreferenced blobs removed.
    pub(super) collects: bool,
    /// Whether parts are being removed.
    pub(super) removes_parts: bool,
    /// When objects and uploads that have expired are looked for next, if that is set.
    pub(super) expires_at: Option<Time>,
}

/// The storage quota of each account, in MiB.
#[derive(Debug)]
pub enum QuotaMib {}

impl Setting for QuotaMib {
    const NAME: &'static str = "objects.quota_mib";
    const DEFAULT: u64 = 10_240;
    const MIN: u64 = 0;
    const MAX: u64 = 1 << 40;
}

/// After how many minutes an upload is aborted to which nothing comes.
#[derive(Debug)]
pub enum UploadMinutes {}

impl Setting for UploadMinutes {
    const NAME: &'static str = "objects.upload_minutes";
    const DEFAULT: u64 = 7 * 24 * 60;
    const MIN: u64 = 1;
    const MAX: u64 = 366 * 24 * 60;
}

/// An upload that gets no part for this long is aborted.
pub(super) fn upload_ttl(cx: &Cx<'_>) -> Duration {
    Duration::from_mins(cx.setting::<UploadMinutes>())
}

/// The quota, when `more` bytes would exceed it.
#[derive(Clone, Copy, Debug)]
pub(super) struct OverQuota {
    pub(super) quota_mib: u64,
}

impl AccountStorage {
    /// Checks whether there is room for `more` bytes.
    pub(super) fn check_room(&self, more: u64, cx: &Cx<'_>) -> Result<(), OverQuota> {
        let quota_mib = cx.setting::<QuotaMib>();
        let is_over = self.used_bytes.saturating_add(more) > quota_mib << 20;
        if is_over { Err(OverQuota { quota_mib }) } else { Ok(()) }
    }
}

// Command 3 and query 5 are retired.
#[actor(
    "objects.storage", key = StorageId, tables(Buckets, Objects, Versions, Inline, Blobs, Hashes,
    Unreferenced, Uploads, Parts, Joined, AccessKeys, Abandoned, Kinds, Options, Imports, Retained,
    Closing), handlers(access_keys, buckets, uploads, versions)
)]
impl AccountStorage {
    /// Asks how much an account stores.
    #[query(11, json)]
    fn read_usage(&self, cx: &Context) -> StorageUsage {
        let Self { used_bytes, objects, .. } = *self;
        StorageUsage { used_bytes, quota_bytes: cx.setting::<QuotaMib>() << 20, objects }
    }

    /// Gives back a blob that was written, and that no command has taken.
    #[command(16, frees_space, json)]
    #[derive(Copy)]
    fn discard(
        &mut self,
        cx: &mut Context,
        /// Which one.
        blob: BlobId,
    ) {
        // The command may have referenced the blob after all, although its reply was lost.
        if cx.get::<Blobs>(&blob).is_none() {
            self.forget(blob, cx);
        }
    }

    /// Enqueues the job that removes the bytes of unreferenced blobs.
    #[command(17, frees_space)]
    #[derive(Copy)]
    fn collect_blobs(&mut self, cx: &mut Context) {
        let storage = cx.key();
        let job = NewJob::new(JobId(cx.id()), &CollectJob { storage });
        job.enqueue(cx, &QueueId::system(COLLECT_QUEUE));

        // Blobs that lost their last reference meanwhile get their own grace period.
        let due_at = self.forgotten_at + GRACE;
        self.collects = due_at > cx.now();
        if self.collects {
            cx.wake_at(due_at, &CollectBlobs {});
        }
    }

    /// Notes that the bytes of blobs are removed.
    #[command(18, frees_space)]
    fn removed_blobs(
        &mut self,
        cx: &mut Context,
        /// At most 1,000.
        blobs: Vec<BlobId>,
    ) {
        for blob in blobs {
            cx.remove::<Unreferenced>(&blob);
        }
    }

    /// Reads blobs that nothing refers to.
    #[query(12)]
    #[derive(Copy)]
    fn list_garbage(
        &self,
        cx: &Context,
        /// Only blobs that have been unreferenced since before this time. Choose it [`GRACE`] ago, so that running
        /// reads can finish.
        before: Time,
    ) -> UnreferencedBlobs {
        let rows = cx.scan_all::<Unreferenced>(LISTED_MAX as usize);
        let over = rows.into_iter().filter(|(_, since)| *since < before);
        UnreferencedBlobs { blobs: over.map(|(blob, _)| blob).collect() }
    }

    /// Checks which blobs are known. The bytes of the others were written for commands that never arrived.
    #[query(13)]
    fn are_known(
        &self,
        cx: &Context,
        /// At most 1,000.
        blobs: Vec<BlobId>,
    ) -> BlobReferenceStates {
        let known = |id: &BlobId| match cx.get::<Blobs>(id) {
            Some(row) => BlobReferenceState::Referenced(row.stored(*id)),
            None if cx.get::<Unreferenced>(id).is_some() => BlobReferenceState::Unreferenced,
            None => BlobReferenceState::Unknown,
        };
        BlobReferenceStates { blobs: blobs.iter().map(known).collect() }
    }

    /// Reads the purpose of each blob.
    #[query(14)]
    fn read_kinds(
        &self,
        cx: &Context,
        /// At most 1,000.
        blobs: Vec<BlobId>,
    ) -> BlobKinds {
        let kind = |it: &BlobId| cx.get::<Kinds>(it).unwrap_or_default();
        BlobKinds { kinds: blobs.iter().map(kind).collect() }
    }

    /// Takes one reference to each of some blobs that were written, and publishes [`BlobsHeld`].
    #[command(30)]
    fn hold_blobs(
        &mut self,
        cx: &mut Context,
        /// With at most 900 blocks together.
        packs: Vec<NewPack>,
    ) -> Result<(), StoreError> {
        let mut blobs = Vec::new();
        for NewPack { stored, blocks } in packs {
            if cx.get::<Hashes>(&stored.hash).is_none() {
                let room = self.check_room(stored.blob.size, cx);
                room.map_err(|OverQuota { quota_mib }| StoreError::Quota { quota_mib })?;
            }
            blobs.push(HeldBlob { blob: self.take_blob(stored, BlobKind::File, cx), blocks });
        }
        cx.publish(&BlobsHeld { owner: cx.key().0, blobs });
        Ok(())
    }

    /// Gives back one reference to each of some blobs.
    #[command(31, frees_space)]
    fn release_blobs(
        &mut self,
        cx: &mut Context,
        /// At most 900.
        blobs: Vec<BlobId>,
    ) {
        for blob in blobs {
            if cx.get::<Blobs>(&blob).is_some() {
                self.release_blob(blob, cx);
            }
        }
    }

    /// Exempts the objects of files from [`CloseStorage`], or ends that. A repeat changes nothing.
    #[command(33, frees_space)]
    fn retain_objects(
        &mut self,
        cx: &mut Context,
        /// At most as many as a post or message has.
        files: Vec<FileId>,
        /// Whether they are exempt from now on.
        is_retained: bool,
    ) {
        for file in &files {
            if is_retained {
                cx.put::<Retained>(file, &());
            } else {
                cx.remove::<Retained>(file);
            }
        }
        if !is_retained && cx.get::<Closing>(&()).is_some() {
            cx.remove::<Closing>(&());
            cx.wake_at(cx.now(), &CloseStorage { is_last: false });
        }
    }

    /// Removes buckets, objects, uploads and access keys, page by page.
    #[command(21, frees_space)]
    #[derive(Copy)]
    fn close_storage(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
        self.delete_all_keys(cx);
        let has_retained = !cx.scan_all::<Retained>(1).is_empty();
        if has_retained {
            cx.put::<Closing>(&(), &());
        }
        for (name, _) in cx.scan_all::<Buckets>(BUCKETS_MAX) {
            if !has_retained || name != BUCKET {
                remove_bucket(&name, cx);
            }
        }
        for (import, _) in cx.scan_all::<Imports>(PAGE) {
            cx.remove::<Imports>(&import);
        }
        let uploads = cx.scan_all::<Uploads>(PAGE);
        for (upload, _) in &uploads {
            self.abort(*upload, cx);
        }
        let objects = removable_objects(cx);
        for (key, object) in &objects {
            cx.remove::<Objects>(key);
            self.objects -= 1;
            self.release(object.content, cx);
        }
        let versions = cx.scan_all::<Versions>(PAGE);
        for (key, version) in &versions {
            self.remove_version(key, version, cx);
        }

        let had_some = uploads.len() + objects.len() + versions.len() > 0;
        go_on(had_some, is_last, |is_last| CloseStorage { is_last }, cx);
    }
}

tables! {
    1: pub Buckets "buckets": String => BucketRow;
    /// Objects by bucket and key, each in its present version.
    2: pub Objects "objects": ObjectKey => Object;
    /// The files whose objects outlast the account, as the evidence of a report.
    15: pub Retained "retained": FileId => ();
    /// One row while the account is deleted and files are retained.
    16: pub Closing "closing": () => ();
    /// Earlier versions of objects, and delete markers.
    3: pub Versions "versions": VersionKey => StoredObjectVersion;
    /// Contents of at most [`crate::objects::api::INLINE_BYTES_MAX`].
    4: pub Inline "inline": BlobId => InlineBytes;
    /// Blobs that objects and parts refer to.
    5: pub Blobs "blobs": BlobId => BlobRow;
    /// Blobs by their hash: equal contents are stored once.
    6: pub Hashes "hashes": ContentHash => BlobId;
    /// Blobs that nothing refers to any more, with the time since when. Their bytes are still there.
    7: pub Unreferenced "unreferenced": BlobId => Time;
    /// Uploads under way.
    8: pub Uploads "uploads": UploadId => MultipartUploadRow;
    /// Parts of uploads, and of objects that were uploaded so.
    9: pub Parts "parts": PartKey => PartRow;
    /// Completed uploads, and how many objects and versions have their parts.
    10: pub Joined "joined": UploadId => u64;
    /// Uploads whose parts are to be removed.
    12: pub Abandoned "abandoned": UploadId => ();
    /// The purpose of each blob. Blobs of S3 objects have no row.
    13: pub Kinds "kinds": BlobId => BlobKind;
    /// Options that the row of a bucket has no field for, by the name of the bucket.
    14: pub Options "options": String => BucketOptions;
    /// Imports under way.
    20: pub Imports "imports": Id => BucketImport;
}

/// A bucket. Its objects are found by its number.
#[data(json)]
pub struct BucketRow {
    /// The prefix of its objects' keys.
    pub number: u32,
    pub(super) created_at: Time,
    /// What holds for its objects.
    pub rules: BucketRules,
}

/// An import under way.
#[data]
#[derive(Copy)]
pub struct BucketImport {
    /// The number of its bucket.
    pub(super) number: u32,
    /// When its lease ends.
    pub(super) until: Time,
}

pub(super) fn find_bucket(name: &str, cx: &Cx<'_>) -> Option<BucketRow> {
    cx.get::<Buckets>(&name.to_owned())
}

/// Removes a bucket with its options.
pub(super) fn remove_bucket(name: &String, cx: &mut Cx<'_>) {
    cx.remove::<Buckets>(name);
    if cx.get::<Options>(name).is_some() {
        cx.remove::<Options>(name);
    }
}

/// Names an object within a storage.
#[data]
#[derive(Ord, PartialOrd)]
pub struct ObjectKey {
    /// The number of the bucket.
    pub(super) bucket: u32,
    /// At most 1,024 bytes.
    pub key: String,
}

impl Key for ObjectKey {
    fn encode(&self, to: &mut Vec<u8>) {
        self.bucket.encode(to);
        self.key.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        Some(Self { bucket: Key::decode(from)?, key: Key::decode(from)? })
    }
}

/// Names a version. Later ones come first.
#[data]
#[derive(Ord, PartialOrd)]
pub struct VersionKey {
    pub object: ObjectKey,
    /// The complement of its id.
    complement: u128,
}

impl VersionKey {
    /// The key of a version.
    pub(super) fn new(object: ObjectKey, version: Id) -> Self {
        Self { object, complement: !version.0 }
    }

    /// The key that sorts before every version of an object.
    pub(super) fn first(object: ObjectKey) -> Self {
        Self { object, complement: 0 }
    }

    /// The key that sorts before the object's versions that are older than `version`.
    pub(super) fn behind(object: ObjectKey, version: Id) -> Self {
        Self { object, complement: (!version.0).saturating_add(1) }
    }

    pub fn version(&self) -> Id {
        Id(!self.complement)
    }
}

impl Key for VersionKey {
    fn encode(&self, to: &mut Vec<u8>) {
        self.object.encode(to);
        self.complement.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        Some(Self { object: Key::decode(from)?, complement: Key::decode(from)? })
    }
}

/// A past version of an object.
#[data(json)]
#[expect(clippy::large_enum_variant, reason = "most versions are objects")]
pub enum StoredObjectVersion {
    /// It had this content.
    Object(Object),
    /// It was deleted.
    Marker(Time),
    /// It was deleted while versioning was suspended: clients call this marker `null`.
    NullMarker(Time),
}

/// Content of at most [`crate::objects::api::INLINE_BYTES_MAX`].
#[data]
pub struct InlineBytes(pub Vec<u8>);

/// A blob, and how often it is referred to.
#[data]
#[derive(Copy)]
pub struct BlobRow {
    pub(super) size: u64,
    pub(super) form: BlobForm,
    pub(super) hash: ContentHash,
    pub(super) references: u64,
}

impl BlobRow {
    /// The blob, if it has this id.
    pub fn stored(self, id: BlobId) -> StoredBlob {
        StoredBlob { blob: BlobRef { id, size: self.size, form: self.form }, hash: self.hash }
    }
}

/// An upload under way.
#[data]
pub struct MultipartUploadRow {
    pub(super) place: ObjectPlace,
    pub(super) headers: ObjectHeaders,
    pub(super) metadata: Vec<TextPair>,
    pub(super) tags: Vec<TextPair>,
    pub(super) checksum: Option<ChecksumKind>,
    pub(super) length: Option<u64>,
    pub(super) begun_at: Time,
    pub(super) changed_at: Time,
    pub(super) offset: u64,
    pub(super) turn: u32,
    pub(super) changes: u32,
}

/// Names a part.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct PartKey {
    pub upload: UploadId,
    /// The part's number in its upload, from 1.
    pub number: u16,
}

impl Key for PartKey {
    fn encode(&self, to: &mut Vec<u8>) {
        self.upload.encode(to);
        self.number.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        Some(Self { upload: Key::decode(from)?, number: Key::decode(from)? })
    }
}

#[data]
pub struct PartRow {
    pub blob: BlobId,
    pub(super) size: u64,
    pub(super) md5: [u8; 16],
    pub(super) checksum: Option<ContentChecksum>,
    pub(super) at: Time,
}

/// An access key with its secret.
#[data(secret)]
pub struct AccessKey {
    /// The key that signs requests: 64 bytes of hexadecimal digits.
    pub secret: String,
    /// Its purpose, at most 100 characters.
    pub label: String,
    /// Whether it can only read.
    pub is_read_only: bool,
    /// The only bucket that it can use, if there is one: at most 63 characters.
    pub bucket: Option<String>,
    pub created_at: Time,
}

impl AccessKey {
    /// The account and the rights that the scope `objects:ACCOUNT_ID[/BUCKET][:read]` of the keyring grants. It has no secret.
    pub fn of_scope(scope: &str) -> Option<(UserId, Self)> {
        let (place, is_read_only) = narrowed(scope, "objects")?;
        let (owner, bucket) = match place.split_once('/') {
            Some((_, bucket)) if bucket.is_empty() || bucket.contains(['/', ':']) => return None,
            Some((owner, bucket)) => (owner, Some(bucket.to_owned())),
            None => (place, None),
        };
        let (secret, label, created_at) = Default::default();
        Some((owner.parse().ok()?, Self { secret, label, is_read_only, bucket, created_at }))
    }
}

pub enum AccessKeys {}

impl Table for AccessKeys {
    const NAME: &'static str = "access_keys";
    const TAG: u8 = 11;
    type Key = u32;
    type Row = AccessKey;
    const CREDENTIALS: CredentialVisitor<AccessKey> =
        Some(|row, visit| visit("access key", &mut row.secret));
}

// References to stored bytes. Blobs that nothing refers to are removed after a grace period.
//
// The order is what keeps referenced bytes: a blob is written before the command that refers to it, and removed after the
// command that forgot it. An id is never used for other bytes again, so a new upload of the same bytes is a new blob.

/// For how long the bytes of a blob stay when nothing refers to it: longer than a download takes that has begun before.
pub const GRACE: Duration = Duration::from_hours(1);

/// The queue of jobs that remove bytes.
pub const COLLECT_QUEUE: &str = "objects.collect";

/// The payload of a job of [`COLLECT_QUEUE`].
#[data(json)]
#[derive(Copy)]
pub struct CollectJob {
    /// The storage that owns the blobs.
    pub storage: StorageId,
}

/// Blobs that nothing refers to.
#[data(json)]
pub struct UnreferencedBlobs {
    /// At most 1,000.
    pub blobs: Vec<BlobId>,
}

#[data]
pub struct BlobReferenceStates {
    /// One for each blob of the query, in its order: at most 1,000.
    pub blobs: Vec<BlobReferenceState>,
}

/// The state of a blob in a storage.
#[data]
#[derive(Copy)]
pub enum BlobReferenceState {
    Unknown,
    /// Nothing refers to it any more.
    Unreferenced,
    /// Objects or parts refer to it.
    Referenced(StoredBlob),
}

impl AccountStorage {
    /// Stores new content with one reference.
    pub(super) fn take(&mut self, body: NewBody, kind: BlobKind, cx: &mut Cx<'_>) -> ObjectContent {
        match body {
            NewBody::Inline(bytes) => {
                let id = BlobId(cx.id());
                self.used_bytes += bytes.len() as u64;
                cx.put::<Inline>(&id, &InlineBytes(bytes));
                ObjectContent::Inline(id)
            }
            NewBody::Stored(stored) => ObjectContent::Blob(self.take_blob(stored, kind, cx)),
        }
    }

    /// Refers to a new blob, or to an equal one that exists: the new one is then removed.
    pub(super) fn take_blob(
        &mut self,
        stored: StoredBlob,
        kind: BlobKind,
        cx: &mut Cx<'_>,
    ) -> BlobRef {
        let StoredBlob { blob, hash } = stored;
        if let Some(equal) = cx.get::<Hashes>(&hash) {
            if equal != blob.id {
                self.forget(blob.id, cx);
            }
            return Self::refer(equal, cx);
        }
        let BlobRef { id, size, form } = blob;
        self.used_bytes += size;
        cx.put::<Hashes>(&hash, &id);
        cx.put::<Blobs>(&id, &BlobRow { size, form, hash, references: 1 });
        kind.note(id, cx);
        // A client that got no reply to this command may have discarded the blob.
        cx.remove::<Unreferenced>(&id);
        blob
    }

    /// Adds a reference to a blob.
    fn refer(id: BlobId, cx: &mut Cx<'_>) -> BlobRef {
        let mut row = cx.get::<Blobs>(&id).expect("hashes name blobs that are there");
        row.references += u64::from(!probe::mutant!(ReferenceUncounted));
        cx.put::<Blobs>(&id, &row);
        find_blob(id, cx)
    }

    /// Adds a reference to content.
    pub(super) fn share(&mut self, content: ObjectContent, cx: &mut Cx<'_>) -> ObjectContent {
        match content {
            ObjectContent::Inline(id) => {
                let InlineBytes(bytes) = cx.get::<Inline>(&id).expect("objects have their bytes");
                self.take(NewBody::Inline(bytes), BlobKind::default(), cx)
            }
            ObjectContent::Blob(blob) => ObjectContent::Blob(Self::refer(blob.id, cx)),
            ObjectContent::Parts(upload) => {
                let references = cx.get::<Joined>(&upload).expect("objects have their parts");
                cx.put::<Joined>(&upload, &(references + 1));
                content
            }
        }
    }

    /// Releases one reference to content.
    pub(super) fn release(&mut self, content: ObjectContent, cx: &mut Cx<'_>) {
        match content {
            ObjectContent::Inline(id) => {
                let InlineBytes(bytes) = cx.get::<Inline>(&id).expect("objects have their bytes");
                self.used_bytes -= bytes.len() as u64;
                cx.remove::<Inline>(&id);
            }
            ObjectContent::Blob(blob) => self.release_blob(blob.id, cx),
            ObjectContent::Parts(upload) => self.release_parts(upload, cx),
        }
    }

    pub(super) fn release_blob(&mut self, id: BlobId, cx: &mut Cx<'_>) {
        let mut row = cx.get::<Blobs>(&id).expect("it was referred to");
        row.references -= 1;
        if row.references > 0 {
            return cx.put::<Blobs>(&id, &row);
        }
        self.used_bytes -= row.size;
        cx.remove::<Blobs>(&id);
        cx.remove::<Hashes>(&row.hash);
        BlobKind::forget(id, cx);
        self.forget(id, cx);
    }

    fn release_parts(&mut self, upload: UploadId, cx: &mut Cx<'_>) {
        let references = cx.get::<Joined>(&upload).expect("objects have their parts");
        if references > 1 {
            return cx.put::<Joined>(&upload, &(references - 1));
        }
        cx.remove::<Joined>(&upload);
        self.abandon(upload, cx);
    }

    /// Marks a blob as unreferenced, and schedules the removal of its bytes after [`GRACE`].
    fn forget(&mut self, id: BlobId, cx: &mut Cx<'_>) {
        cx.put::<Unreferenced>(&id, &cx.now());
        self.forgotten_at = cx.now();
        if !self.collects {
            self.collects = true;
            cx.wake_at(cx.now() + GRACE, &CollectBlobs {});
        }
    }
}

/// A blob that is referred to.
pub(super) fn find_blob(id: BlobId, cx: &Cx<'_>) -> BlobRef {
    let row = cx.get::<Blobs>(&id).expect("it is referred to");
    BlobRef { id, size: row.size, form: row.form }
}

/// The purpose of a blob. A deduplicated blob keeps that of its first use.
#[data]
#[derive(Copy, Default)]
pub enum BlobKind {
    /// Objects of S3.
    #[default]
    Object,
    /// Uploaded pictures.
    Picture,
    /// Uploaded videos and other files, and the drive.
    File,
}

#[data]
pub struct BlobKinds {
    /// One for each blob of the query, in its order: at most 1,000.
    pub kinds: Vec<BlobKind>,
}

impl BlobKind {
    /// The kind of the blobs that are stored at a place.
    pub(super) fn of(place: &ObjectPlace) -> Self {
        match &*place.bucket {
            BUCKET if is_picture_key(&place.key) => Self::Picture,
            BUCKET => Self::File,
            _ => Self::Object,
        }
    }

    /// Records the purpose of a new blob.
    pub(super) fn note(self, blob: BlobId, cx: &mut Cx<'_>) {
        if self != Self::default() {
            cx.put::<Kinds>(&blob, &self);
        }
    }

    /// Removes the purpose of a blob.
    pub(super) fn forget(blob: BlobId, cx: &mut Cx<'_>) {
        if cx.get::<Kinds>(&blob).is_some() {
            cx.remove::<Kinds>(&blob);
        }
    }
}

// Blobs that another service names, such as the blocks of the drive. They count in the quota.

/// A blob that was written, and the blocks that it consists of.
#[data]
pub struct NewPack {
    pub stored: StoredBlob,
    /// In the order of their bytes.
    pub blocks: Vec<PackedBlock>,
}

/// A part of a blob.
#[data(json)]
#[derive(Copy)]
pub struct PackedBlock {
    /// The hash of its bytes.
    pub hash: ContentHash,
    /// How many there are.
    pub size: u32,
}

/// The storage of an account holds blobs for its drive, until that releases them.
#[data(json)]
pub struct BlobsHeld {
    /// The account.
    pub owner: UserId,
    /// With at most 900 blocks together.
    pub blobs: Vec<HeldBlob>,
}

event! { BlobsHeld "objects.blobs_held" }

/// A blob that is held: the one that was written, or an equal one that was there.
#[data(json)]
pub struct HeldBlob {
    /// The blob.
    pub blob: BlobRef,
    /// In the order of their bytes.
    pub blocks: Vec<PackedBlock>,
}

// Removal of everything, because the account was deleted. Retained files go when their retention ends.

/// Most objects, versions and uploads removed by one command.
const PAGE: usize = 250;

/// The first page of the objects that belong to no retained file. The keys of a file begin with its id and a slash.
fn removable_objects(cx: &Cx<'_>) -> Vec<(ObjectKey, Object)> {
    let Some(media) = find_bucket(BUCKET, cx) else { return cx.scan_all::<Objects>(PAGE) };
    let (mut page, mut from) = (Vec::new(), ObjectKey { bucket: 0, key: String::new() });
    while page.len() < PAGE
        && let Some((key, object)) =
            cx.scan::<Objects>(&from, 2).into_iter().find(|it| it.0 != from)
    {
        from.clone_from(&key);
        if key.bucket == media.number
            && let Some((id, _)) = key.key.split_once('/')
            && id.parse().is_ok_and(|it| cx.get::<Retained>(&FileId(it)).is_some())
        {
            from.key = format!("{id}/{}", char::MAX);
        } else {
            page.push((key, object));
        }
    }
    page
}
