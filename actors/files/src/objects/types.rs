//! Ids, limits and refusals of object storage, and the stored forms of objects and bucket rules.

use base::accounts::api::UserId;
use entity::Key;
use entity::builtin::prelude::*;

/// Names the object storage of an account. Lives where the account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct StorageId(pub UserId);

/// Names stored bytes. Later ones have larger ids.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct BlobId(pub Id);

/// Names an upload. Later ones have larger ids.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct UploadId(pub Id);

/// Names the one blob store.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct BlobStoreId(pub u8);

impl BlobStoreId {
    pub const ONLY: Self = Self(0);
}

entity::key! { StorageId(UserId) BlobId(Id) UploadId(Id) BlobStoreId(u8) }

/// Longest content that is stored as a row of the storage, in bytes. Longer content is a blob.
pub const INLINE_BYTES_MAX: usize = 8 * 1024;

/// Most buckets of an account.
pub const BUCKETS_MAX: usize = 100;

/// Longest key of an object, in bytes. Source: S3.
pub const KEY_BYTES_MAX: usize = 1_024;

/// Most bytes of all metadata of an object. Source: S3.
pub const METADATA_BYTES_MAX: usize = 2_048;

/// Most bytes of metadata in the bucket of a service. Holds two headers that a client of tus gets back, and what was read from them.
pub const SERVICE_METADATA_BYTES_MAX: usize = 24 * 1024;

/// Most tags of an object. Source: S3.
pub const TAGS_MAX: usize = 10;

/// Most uploads in parts that an account has under way.
pub const UPLOADS_MAX: usize = 1_000;

/// Most parts of an upload. Source: S3.
pub const PARTS_MAX: u16 = 10_000;

/// Most parts of an upload that is joined to another one. Bounds what one command writes.
pub const JOINED_MAX: usize = 1_000;

/// Most access keys of an account.
pub const ACCESS_KEYS_MAX: usize = 50;

/// Most objects, versions, parts or blobs in one page of a list.
pub const LISTED_MAX: u32 = 1_000;

/// Most objects deleted by one command.
pub const DELETED_MAX: usize = 50;

/// How much an account stores.
#[data(json)]
#[derive(Copy)]
pub struct StorageUsage {
    /// Bytes of all contents. Equal contents above 8 KiB count once.
    pub used_bytes: u64,
    /// How many there may be.
    pub quota_bytes: u64,
    /// Objects, without earlier versions.
    pub objects: u64,
}

refusals! {
    /// Why a bucket is not created.
    pub CreateBucketError {
        Name => 422 "bucket_name" "A bucket name has 3 to 63 lower-case letters, digits, dots and hyphens, and begins and ends with a letter or digit.",
        Exists => 409 "bucket_exists" "You have a bucket with this name.",
        Full => 409 "buckets_full" "You have {BUCKETS_MAX} buckets, which is the limit; delete one first.",
    }

    /// Why a bucket is not imported.
    pub ImportBucketError {
        Name => 422 "bucket_name" "A bucket name has 3 to 63 lower-case letters, digits, dots and hyphens, and begins and ends with a letter or digit.",
        Exists => 409 "bucket_exists" "The account has a bucket with this name.",
        Full => 409 "buckets_full" "The account has {BUCKETS_MAX} buckets, which is the limit.",
        Ended => 409 "restore_interrupted" "The restore has stalled for too long, or the account was deleted. Repeat it.",
        Quota { quota_mib: u64 } => 507 "storage_quota" "The account's storage of {quota_mib} MiB would be exceeded. Raise objects.quota_mib, or delete something first.",
    }

    /// Why a bucket is not deleted.
    pub DeleteBucketError {
        Unknown => 404 "bucket_unknown" "You have no such bucket.",
        NotEmpty => 409 "bucket_not_empty" "The bucket has objects, versions or uploads; delete them first.",
    }

    /// Why there is nothing to say of a bucket.
    pub BucketError {
        Unknown => 404 "bucket_unknown" "You have no such bucket.",
    }

    /// Why an option of a bucket is not set.
    pub SetOptionError {
        Unknown => 404 "bucket_unknown" "You have no such bucket.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "This option works once the upgrade of the cluster is finalized; operators do that with `roost finalize`.",
    }

    /// Why an object is not deleted.
    pub DeleteIfError {
        UnknownBucket => 404 "bucket_unknown" "You have no such bucket.",
        Changed => 412 "object_changed" "The object was replaced meanwhile; try again.",
    }

    /// Why there is nothing to say of an object.
    pub ReadObjectError {
        UnknownBucket => 404 "bucket_unknown" "You have no such bucket.",
        Unknown => 404 "object_unknown" "There is no such object.",
        Deleted => 404 "object_deleted" "The object was deleted.",
        IsMarker => 405 "object_delete_marker" "This version says that the object was deleted; it has no content.",
        Tags => 422 "object_tags" "An object has at most {TAGS_MAX} tags.",
    }

    /// Why an object is not stored.
    pub StoreError {
        UnknownBucket => 404 "bucket_unknown" "You have no such bucket.",
        Key => 422 "object_key" "The key of an object has 1 to {KEY_BYTES_MAX} bytes, and no zero byte.",
        Metadata => 422 "object_metadata" "Metadata has at most {METADATA_BYTES_MAX} bytes, and there are at most {TAGS_MAX} tags.",
        Condition => 412 "object_condition" "The object is not as the condition says.",
        Quota { quota_mib: u64 } => 507 "storage_quota" "Your storage of {quota_mib} MiB would be exceeded; delete something first.",
    }

    /// Why an object is not copied.
    pub CopyObjectError {
        UnknownBucket => 404 "bucket_unknown" "You have no such bucket.",
        Unknown => 404 "object_unknown" "There is no such object.",
        Changed => 412 "object_changed" "The object was replaced meanwhile; try again.",
        Key => 422 "object_key" "The key of an object has 1 to {KEY_BYTES_MAX} bytes, and no zero byte.",
        Metadata => 422 "object_metadata" "Metadata has at most {METADATA_BYTES_MAX} bytes, and there are at most {TAGS_MAX} tags.",
        Quota { quota_mib: u64 } => 507 "storage_quota" "Your storage of {quota_mib} MiB would be exceeded; delete something first.",
        Condition => 412 "object_condition" "The object is not as the condition says.",
    }

    /// Why an upload does not begin.
    pub UploadError {
        UnknownBucket => 404 "bucket_unknown" "You have no such bucket.",
        Key => 422 "object_key" "The key of an object has 1 to {KEY_BYTES_MAX} bytes, and no zero byte.",
        Metadata => 422 "object_metadata" "Metadata has at most {METADATA_BYTES_MAX} bytes, and there are at most {TAGS_MAX} tags.",
        Full => 409 "uploads_full" "You have {UPLOADS_MAX} uploads under way, which is the limit; complete or abort one first.",
        Quota { quota_mib: u64 } => 507 "storage_quota" "Your storage of {quota_mib} MiB would be exceeded; delete something first.",
    }

    /// Why a part is not taken.
    pub PartError {
        Unknown => 404 "upload_unknown" "There is no such upload: it was completed or aborted, or has expired.",
        Number => 422 "part_number" "Parts have numbers from 1 to {PARTS_MAX}.",
        Offset { offset: u64 } => 409 "upload_offset" "The upload goes on at byte {offset}.",
        TakenOver => 409 "upload_taken_over" "A later request goes on with this upload.",
        Length { bytes: u64 } => 413 "upload_length" "The upload has {bytes} bytes, as was said when it began.",
        Quota { quota_mib: u64 } => 507 "storage_quota" "Your storage of {quota_mib} MiB would be exceeded; delete something first.",
    }

    /// Why the parts of an upload are not added to another one.
    pub JoinUploadError {
        Unknown => 404 "upload_unknown" "There is no such upload: it was completed or aborted, or has expired.",
        Number => 422 "part_number" "Parts have numbers from 1 to {PARTS_MAX}.",
        Size => 422 "upload_parts" "An upload that is joined to another one has at most {JOINED_MAX} parts.",
    }

    /// Why an upload is not completed.
    pub CompleteUploadError {
        Unknown => 404 "upload_unknown" "There is no such upload: it was completed or aborted, or has expired.",
        Changed => 409 "upload_changed" "A part has come meanwhile; try again.",
        NoParts => 422 "upload_empty" "Name the parts, one at least, all of them uploaded before.",
        UnknownBucket => 404 "bucket_unknown" "You have no such bucket.",
        Condition => 412 "object_condition" "The object is not as the condition says.",
    }

    /// Why there is nothing to say of an access key.
    pub UnknownKeyError {
        Unknown => 403 "access_key_unknown" "There is no such access key.",
    }

    /// Why an access key is not added.
    pub AddKeyError {
        Full => 409 "access_keys_full" "You have {ACCESS_KEYS_MAX} access keys, which is the limit; delete one first.",
    }
}

/// The bucket and key of an object.
#[data]
#[derive(Ord, PartialOrd)]
pub struct ObjectPlace {
    /// The bucket, at most 63 characters. One whose name begins with a dot belongs to a service.
    pub bucket: String,
    /// The key: 1 to 1,024 bytes.
    pub key: String,
}

/// An object without its key.
#[data(json)]
pub struct Object {
    /// Names this content of the key. Later ones have larger ids.
    pub version: Id,
    /// Whether the bucket kept versions when it was stored. Clients call the others `null`.
    pub is_versioned: bool,
    /// When it was stored.
    pub modified_at: Time,
    /// How long it is, in bytes.
    pub size: u64,
    /// MD5 in hexadecimal digits. That of an upload in parts is the MD5 of theirs, a hyphen, and how many there were. At most
    /// 40 characters.
    pub etag: String,
    /// Where its bytes are.
    pub content: ObjectContent,
    /// How it is served.
    pub headers: ObjectHeaders,
    /// User metadata, at most 2,048 bytes.
    pub metadata: Vec<TextPair>,
    /// At most 10, each with a name of its own.
    pub tags: Vec<TextPair>,
    /// A checksum that its client has sent.
    pub checksum: Option<ContentChecksum>,
}

/// The id of a version for clients.
#[data]
#[derive(Copy)]
pub enum VersionName {
    /// The one that was stored while the bucket kept no versions.
    Null,
    /// A version that was stored with versioning on.
    Id(Id),
}

/// Where the bytes of an object are.
#[data(json)]
#[derive(Copy)]
pub enum ObjectContent {
    /// In a row of the storage.
    Inline(BlobId),
    /// In a blob.
    Blob(BlobRef),
    /// In the parts of an upload, in their order.
    Parts(UploadId),
}

/// Stored bytes.
#[data(json)]
#[derive(Copy)]
pub struct BlobRef {
    /// Identifies the blob in the blob store, together with the account.
    pub id: BlobId,
    /// The uncompressed size in bytes.
    pub size: u64,
    /// How the blob is stored.
    pub form: BlobForm,
}

/// How a blob is stored.
#[data(json)]
#[derive(Copy)]
pub enum BlobForm {
    /// As it is.
    Plain,
    /// Compressed, in frames that can be read one by one.
    Compressed,
}

/// Headers of HTTP that an object is served with.
#[data(json)]
#[derive(Default)]
pub struct ObjectHeaders {
    /// `Content-Type`, at most 1,000 bytes.
    pub content_type: Option<String>,
    /// `Content-Disposition`, at most 1,000 bytes.
    pub content_disposition: Option<String>,
    /// `Content-Encoding`, at most 1,000 bytes.
    pub content_encoding: Option<String>,
    /// `Content-Language`, at most 1,000 bytes.
    pub content_language: Option<String>,
    /// `Cache-Control`, at most 1,000 bytes.
    pub cache_control: Option<String>,
    /// `Expires`, at most 1,000 bytes.
    pub expires: Option<String>,
}

/// A text under a name.
#[data(json)]
#[derive(Ord, PartialOrd)]
pub struct TextPair {
    /// The name, at most 128 characters.
    pub name: String,
    /// The text, at most 2,048 bytes.
    pub text: String,
}

/// A checksum of content.
#[data(json)]
pub struct ContentChecksum {
    /// How it is computed.
    pub kind: ChecksumKind,
    /// Its value as base64, at most 64 characters; that of parts ends with their number.
    pub text: String,
    /// Whether it is that of the whole content, and not of the checksums of its parts.
    pub is_of_whole: bool,
}

/// How a checksum is computed.
#[data(json)]
#[derive(Copy)]
pub enum ChecksumKind {
    /// CRC-32, as in ZIP files.
    Crc32,
    /// CRC-32C.
    Crc32c,
    /// CRC-64/NVME.
    Crc64Nvme,
    /// SHA-1.
    Sha1,
    /// SHA-256.
    Sha256,
}

/// BLAKE3 of content.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct ContentHash(pub [u8; 32]);

impl Key for ContentHash {
    fn encode(&self, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.0);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        let (hash, rest) = from.split_first_chunk()?;
        *from = rest;
        Some(Self(*hash))
    }
}

/// A blob that was written for a command, which takes it over or gives it back to be removed.
#[data(json)]
#[derive(Copy)]
pub struct StoredBlob {
    /// The blob.
    pub blob: BlobRef,
    /// Its hash: equal contents are stored once.
    pub hash: ContentHash,
}

/// New content.
#[data]
pub enum NewBody {
    /// The bytes themselves, at most [`INLINE_BYTES_MAX`].
    Inline(Vec<u8>),
    /// A blob that was written for this.
    Stored(StoredBlob),
}

/// A precondition of a change to an object.
#[data]
#[derive(Default)]
pub enum ObjectPrecondition {
    #[default]
    Any,
    /// The object does not exist.
    Absent,
    Present,
    /// Its `ETag` is this one, at most 40 characters.
    Matches(String),
    /// Its `ETag` is another one than this, at most 40 characters.
    Differs(String),
}

/// An object that was stored.
#[data]
pub struct ObjectPut {
    /// Names its content. `None`: the bucket keeps no versions.
    pub version: Option<Id>,
    pub modified_at: Time,
}

/// The headers and user metadata of an object.
#[data]
pub struct ObjectNotes {
    pub headers: ObjectHeaders,
    /// User metadata, at most 2,048 bytes.
    pub metadata: Vec<TextPair>,
}

impl ObjectPrecondition {
    /// Whether an object meets the condition.
    pub(super) fn holds(&self, object: Option<&Object>) -> bool {
        match self {
            Self::Any => true,
            Self::Absent => object.is_none(),
            Self::Present => object.is_some(),
            Self::Matches(etag) => object.is_some_and(|it| it.etag == *etag),
            Self::Differs(etag) => object.is_none_or(|it| it.etag != *etag),
        }
    }
}

impl NewBody {
    /// Its size in bytes.
    pub fn size(&self) -> u64 {
        match self {
            Self::Inline(bytes) => bytes.len() as u64,
            Self::Stored(stored) => stored.blob.size,
        }
    }
}

impl Object {
    /// The name of this version for clients.
    pub fn version_name(&self) -> VersionName {
        if self.is_versioned { VersionName::Id(self.version) } else { VersionName::Null }
    }
}

/// Whether a name is that of a bucket that belongs to a service: clients of S3 do not see it, and it exists once something
/// is put into it.
pub fn is_service_bucket(name: &str) -> bool {
    name.starts_with('.')
}

/// What holds for all objects of a bucket.
#[data(json)]
#[derive(Default)]
pub struct BucketRules {
    /// Whether replaced and deleted objects are kept.
    pub versioning: Versioning,
    /// Which pages of other sites may use it, at most 100 rules.
    pub cors: Vec<CorsRule>,
    /// When objects are deleted by themselves, at most 100 rules.
    pub expiry: Vec<ExpiryRule>,
}

/// Whether replaced and deleted objects are kept.
#[data(json)]
#[derive(Copy, Default)]
pub enum Versioning {
    /// They are not.
    #[default]
    Off,
    /// They are.
    On,
    /// Those that were kept stay, and no others are.
    Suspended,
}

/// Allows requests of pages from other sites.
#[data(json)]
pub struct CorsRule {
    /// Origins, each with at most one `*`: at most 100.
    pub origins: Vec<String>,
    /// Methods in capitals, at most 5.
    pub methods: Vec<String>,
    /// Headers that they may send, each with at most one `*`: at most 100.
    pub headers: Vec<String>,
    /// Headers that they may read, at most 100.
    pub exposed: Vec<String>,
    /// For how long browsers may remember that.
    pub max_age_seconds: Option<u32>,
}

/// Deletes objects some days after they were stored.
#[data(json)]
pub struct ExpiryRule {
    /// Names the rule, at most 255 characters.
    pub name: String,
    /// The beginning of their keys, at most 1,024 bytes.
    pub prefix: String,
    /// After how many days.
    pub days: u32,
    /// Whether it is applied.
    pub is_enabled: bool,
}

/// Options of a bucket besides its [`BucketRules`].
#[data]
#[derive(Default)]
pub struct BucketOptions {
    /// The names of its CORS rules in their order, at most 100; empty if no rule has one.
    pub cors_names: Vec<Option<String>>,
    /// At most 100 rules.
    pub lifecycle: Vec<LifecycleRule>,
    /// The S3 bucket policy that grants public reads: at most 20 KiB.
    pub policy: Option<String>,
    /// At most 50, each with a name of its own.
    pub tags: Vec<TextPair>,
}

/// Deletes objects, versions or uploads by age.
#[data]
#[derive(Default)]
pub struct LifecycleRule {
    /// Names the rule, at most 255 characters.
    pub name: String,
    /// Whether it is applied.
    pub is_enabled: bool,
    pub filter: LifecycleFilter,
    /// When present objects are deleted.
    pub expiration: Option<Expiration>,
    /// When earlier versions are removed.
    pub noncurrent: Option<NoncurrentExpiration>,
    /// Uploads are aborted this many days after they began.
    pub upload_days: Option<u32>,
}

/// Selects objects: all of it has to hold.
#[data]
#[derive(Default)]
pub struct LifecycleFilter {
    /// The beginning of their keys, at most 1,024 bytes.
    pub prefix: String,
    /// Tags that they have, at most 10.
    pub tags: Vec<TextPair>,
    /// Only objects longer than this.
    pub above_bytes: Option<u64>,
    /// Only objects shorter than this.
    pub below_bytes: Option<u64>,
}

/// When present objects are deleted, and delete markers that hide no version any more.
#[data]
#[derive(Copy)]
pub enum Expiration {
    /// So many days after they were stored.
    Days(u32),
    /// From this time on.
    Date(Time),
    /// Objects stay. Such markers are removed at once, or not at all.
    Markers(bool),
}

/// When earlier versions are removed.
#[data]
#[derive(Copy)]
pub struct NoncurrentExpiration {
    /// So many days after a later version has replaced them.
    pub days: u32,
    /// So many of the latest ones stay, however old they are.
    pub kept: Option<u32>,
}
