//! Shared types of object storage: ids, limits, replies and refusals.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

/// Names the object storage of an account. Lives where the account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct StorageId(pub UserId);

/// Names stored bytes. Later ones have larger ids.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct BlobId(pub Id);

/// Names the one blob store.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct BlobStoreId(pub u8);

impl BlobStoreId {
    /// The only one.
    pub const ONLY: Self = Self(0);
}

entity::key! { StorageId(UserId) BlobId(Id) BlobStoreId(u8) }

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
pub struct Usage {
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

// Uploads in parts as the contract has them.

/// Names an upload. Later ones have larger ids.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct UploadId(pub Id);

entity::key! { UploadId(Id) }

/// Name of metadata that belongs to an upload alone: its object does not get it. No client can give this name.
pub const UPLOAD_NOTE: &str = "";

/// Begins an upload in parts. A repeat changes nothing.
#[data]
pub struct BeginUpload {
    /// Names it.
    pub upload: UploadId,
    /// Where the object will be.
    pub place: ObjectPlace,
    /// How it will be served.
    pub headers: ObjectHeaders,
    /// What its client notes with it, at most 2,048 bytes.
    pub metadata: Vec<TextPair>,
    /// At most 10, each with a name of its own.
    pub tags: Vec<TextPair>,
    /// How its parts are checked.
    pub checksum: Option<ChecksumKind>,
    /// How many bytes it will have, if its client knows.
    pub length: Option<u64>,
}

/// Adds a part. One with the same number is replaced.
#[data]
pub struct PutPart {
    /// To which upload.
    pub upload: UploadId,
    /// From 1 to [`PARTS_MAX`].
    pub number: u16,
    /// Its content.
    pub part: Part,
}

/// The content of a part.
#[data(json)]
pub struct Part {
    /// Its bytes.
    pub stored: StoredBlob,
    /// Their MD5.
    pub md5: [u8; 16],
    /// A checksum that the client has sent.
    pub checksum: Option<Checksum>,
}

/// A part that was appended.
#[data]
#[derive(Copy)]
pub struct AppendedPart {
    /// Where the next one begins.
    pub offset: u64,
}

/// Makes an object of parts.
#[data]
pub struct CompleteUpload {
    pub upload: UploadId,
    /// [`UploadView::changes`] when the parts were listed: a later part is not left out unseen.
    pub changes: u32,
    /// The parts, as ranges of their numbers in order: at most 5,000. None: all of them.
    pub parts: Vec<PartNumbers>,
    /// [`Object::etag`], at most 40 characters.
    pub etag: String,
    /// The checksum of the object.
    pub checksum: Option<Checksum>,
    /// How the object has to be before.
    pub condition: Condition,
}

/// Parts that follow each other.
#[data]
#[derive(Copy)]
pub struct PartNumbers {
    pub first: u16,
    pub last: u16,
}

/// Removes parts that nothing refers to any more, page by page.
#[data]
#[derive(Copy)]
pub struct RemoveParts {}

/// All uploads under way.
#[data]
pub struct UploadList {
    /// By key, the oldest first, at most 1,000.
    pub uploads: Vec<UploadView>,
}

/// An upload under way.
#[data]
pub struct UploadView {
    pub upload: UploadId,
    /// Where the object will be.
    pub place: ObjectPlace,
    /// When it began.
    pub begun_at: Time,
    /// When it is aborted unless parts come.
    pub expires_at: Time,
    /// How many bytes its parts have.
    pub offset: u64,
    /// How many bytes it will have, if its client knows.
    pub length: Option<u64>,
    /// Counts how often it was taken over.
    pub turn: u32,
    /// Counts its changes.
    pub changes: u32,
    /// What its client notes with it, at most 2,048 bytes.
    pub metadata: Vec<TextPair>,
    /// How its parts are checked.
    pub checksum: Option<ChecksumKind>,
}

/// Some parts.
#[data]
pub struct PartList {
    /// In order, at most 1,000.
    pub parts: Vec<PartView>,
    /// Whether others follow.
    pub has_more: bool,
}

/// A part.
#[data]
pub struct PartView {
    /// From 1 to [`PARTS_MAX`].
    pub number: u16,
    /// Its bytes.
    pub blob: Blob,
    pub md5: [u8; 16],
    /// A checksum that the client has sent.
    pub checksum: Option<Checksum>,
    /// When it came.
    pub at: Time,
}
