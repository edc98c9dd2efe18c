//! Contract of object storage: commands, queries, and limits.

use base::accounts::api::UserId;
use entity::{Id, Time, contract, data, refusals};

pub use crate::objects::access_key::{
    AccessKey, AccessKeyId, AccessKeyList, AccessKeyView, AddKey, AddedKey, DeleteAllKeys,
    DeleteKey, FindKey, ListKeys, NoAccessKeyId,
};
pub use crate::objects::blob_store::{
    CheckReport, DAMAGED_MAX, DamagedBlob, NoteCheck, NoteSpace, ReadSpace, ReadStore,
    RegisterStore, RegisteredStore, StoreSpace, StoreView,
};
pub use crate::objects::bucket::{
    BucketList, BucketRules, BucketView, CorsRule, CreateBucket, DeleteBucket,
    DeleteBucketWithUploads, ExpiryRule, ListBuckets, ReadBucket, Versioning, is_service_bucket,
};
pub use crate::objects::buckets::{
    BucketImportStep, BucketOption, BucketOptions, Expiration, Expire, ExpireVersions,
    ImportBucket, ImportedItem, ImportedVersion, LifecycleFilter, LifecycleRule, NamedCorsRule,
    NoncurrentExpiration, PassedVersion, ReadOptions, SetOption,
};
pub use crate::objects::object::{
    Blob, BlobForm, Checksum, ChecksumKind, Condition, Content, ContentHash, CopyObject,
    DeleteObjects, DeletedKey, DeletedObject, DeletedObjects, FindObject, FoundObject, ListObjects,
    ListVersions, ListedObject, ListedVersion, NewBody, Object, ObjectHeaders, ObjectList,
    ObjectNotes, ObjectPlace, ObjectPut, PutObject, StoredBlob, TagObject, TextPair, VersionList,
    VersionName,
};
pub use crate::objects::reads::{FindReads, ForgetReads, FoundReads, NoteReads};
pub use crate::objects::storage::{
    AreKnown, BlobKind, BlobKinds, BlobsHeld, COLLECT_QUEUE, CloseStorage, CollectBlobs,
    CollectJob, Discard, GRACE, Garbage, HeldBlob, HoldBlobs, KnownBlob, KnownBlobs, ListGarbage,
    NewPack, PackedBlock, ReadKinds, ReleaseBlobs, RemovedBlobs, RetainObjects, UploadMinutes,
};
pub use crate::objects::versions::{CopyIf, DeleteIfUnchanged, PageVersions, SupersedeObject};

contract! {
    /// The family of object storages, one per account.
    pub Storages(StorageId) "objects.storage" {
        commands {
            1: CreateBucket -> () | CreateBucketError,
            #[frees_space]
            2: DeleteBucket -> () | DeleteBucketError,
            // 3 is retired.
            4: PutObject -> ObjectPut | StoreError,
            5: CopyObject -> ObjectPut | CopyObjectError,
            #[frees_space]
            6: DeleteObjects -> DeletedObjects | BucketError,
            7: TagObject -> () | ReadObjectError,
            8: BeginUpload -> () | UploadError,
            9: PutPart -> () | PartError,
            10: TakeOver -> UploadView | PartError,
            11: AppendPart -> AppendedPart | PartError,
            12: CompleteUpload -> ObjectPut | CompleteUploadError,
            #[frees_space]
            13: AbortUpload -> () | PartError,
            14: AddKey -> AddedKey | AddKeyError,
            #[frees_space]
            15: DeleteKey -> (),
            #[frees_space]
            16: Discard -> (),
            #[frees_space]
            17: CollectBlobs -> (),
            #[frees_space]
            18: RemovedBlobs -> (),
            #[frees_space]
            19: RemoveParts -> (),
            #[frees_space]
            20: Expire -> (),
            #[frees_space]
            21: CloseStorage -> (),
            22: JoinUpload -> () | JoinUploadError,
            #[frees_space]
            23: DeleteAllKeys -> (),
            24: SetOption -> () | SetOptionError,
            #[frees_space]
            25: DeleteIfUnchanged -> DeletedObject | DeleteIfError,
            26: CopyIf -> ObjectPut | CopyObjectError,
            #[frees_space]
            27: ExpireVersions -> (),
            28: SetLength -> () | PartError,
            29: MergeParts -> () | PartError,
            30: HoldBlobs -> () | StoreError,
            #[frees_space]
            31: ReleaseBlobs -> (),
            32: SupersedeObject -> ObjectPut | StoreError,
            #[frees_space]
            33: RetainObjects -> (),
            #[frees_space]
            34: DeleteBucketWithUploads -> () | DeleteBucketError,
            40: ImportBucket -> () | ImportBucketError,
        }
        queries {
            1: ListBuckets -> BucketList,
            2: ReadBucket -> BucketView | BucketError,
            3: FindObject -> FoundObject | ReadObjectError,
            4: ListObjects -> ObjectList | BucketError,
            // 5 is retired.
            6: ListUploads -> UploadList | BucketError,
            7: FindUpload -> UploadView | PartError,
            8: ListParts -> PartList | PartError,
            9: FindKey -> AccessKey | UnknownKeyError,
            10: ListKeys -> AccessKeyList,
            11: ReadUsage -> Usage,
            12: ListGarbage -> Garbage,
            13: AreKnown -> KnownBlobs,
            14: ReadKinds -> BlobKinds,
            15: ReadOptions -> BucketOptions | BucketError,
            16: PageVersions -> VersionList | BucketError,
        }
    }

    /// The family of records of which blobs were read, one per account.
    pub ReadRecords(StorageId) "objects.read_record" {
        commands {
            1: NoteReads -> (),
            #[frees_space]
            2: ForgetReads -> (),
        }
        queries {
            1: FindReads -> FoundReads,
        }
    }

    /// The family of the one blob store.
    pub BlobStores(BlobStoreId) "objects.blob_store" {
        commands {
            1: RegisterStore -> RegisteredStore,
            2: NoteCheck -> (),
            3: NoteSpace -> (),
        }
        queries {
            1: ReadStore -> StoreView,
            2: ReadSpace -> StoreSpace,
        }
    }
}

/// Names the object storage of an account. Lives where the account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct StorageId(pub UserId);

/// Names stored bytes. Later ones have larger ids.
#[data]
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

/// Asks how much an account stores.
#[data]
pub struct ReadUsage {}

/// How much an account stores.
#[data]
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
#[data]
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
#[data]
pub struct Part {
    /// Its bytes.
    pub stored: StoredBlob,
    /// Their MD5.
    pub md5: [u8; 16],
    /// A checksum that the client has sent.
    pub checksum: Option<Checksum>,
}

/// Takes an upload over: requests that go on with it from before are refused from now on.
#[data]
#[derive(Copy)]
pub struct TakeOver {
    /// Which one.
    pub upload: UploadId,
}

/// Adds the next part of an upload that comes in one stream.
#[data]
pub struct AppendPart {
    /// To which upload.
    pub upload: UploadId,
    /// [`UploadView::turn`] of the request that has taken the upload over.
    pub turn: u32,
    /// Where it begins.
    pub offset: u64,
    /// Its content.
    pub part: Part,
}

/// A part that was appended.
#[data]
#[derive(Copy)]
pub struct AppendedPart {
    /// Where the next one begins.
    pub offset: u64,
}

/// Says how long an upload will be that began without a length. A repeat changes nothing.
#[data]
#[derive(Copy)]
pub struct SetLength {
    /// Which one.
    pub upload: UploadId,
    /// In bytes, at least as many as it has.
    pub length: u64,
}

/// Replaces the last parts of an upload that comes in one stream by one part with the same bytes.
#[data]
pub struct MergeParts {
    /// Of which upload.
    pub upload: UploadId,
    /// [`UploadView::changes`] when the parts were listed.
    pub changes: u32,
    /// The number of the first one. At most 250 parts are merged.
    pub first: u16,
    /// Their content.
    pub part: Part,
}

/// Adds all parts of an upload behind those of another one, and ends it.
#[data]
#[derive(Copy)]
pub struct JoinUpload {
    /// Which one gets the parts.
    pub upload: UploadId,
    /// Which one has them: at most [`JOINED_MAX`].
    pub from: UploadId,
}

/// Makes an object of parts.
#[data]
pub struct CompleteUpload {
    /// Which upload.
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
    /// The first.
    pub first: u16,
    /// The last.
    pub last: u16,
}

/// Aborts an upload, and removes its parts.
#[data]
#[derive(Copy)]
pub struct AbortUpload {
    /// Which one.
    pub upload: UploadId,
}

/// Removes parts that nothing refers to any more, page by page.
#[data]
#[derive(Copy)]
pub struct RemoveParts {}

/// Asks for the uploads under way, by key.
#[data]
pub struct ListUploads {
    /// The bucket, at most 63 characters.
    pub bucket: String,
    /// How the keys of their objects begin, at most 1,024 bytes.
    pub prefix: String,
}

/// All uploads under way.
#[data]
pub struct UploadList {
    /// By key, the oldest first, at most 1,000.
    pub uploads: Vec<UploadView>,
}

/// Asks for an upload.
#[data]
#[derive(Copy)]
pub struct FindUpload {
    /// Which one.
    pub upload: UploadId,
}

/// An upload under way.
#[data]
pub struct UploadView {
    /// Which one.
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

/// Asks for the parts of an upload, or of an object that was uploaded so.
#[data]
#[derive(Copy)]
pub struct ListParts {
    /// Of which upload.
    pub upload: UploadId,
    /// Lists those behind this one.
    pub after: u16,
    /// Most parts, at most [`LISTED_MAX`].
    pub limit: u32,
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
    /// Their MD5.
    pub md5: [u8; 16],
    /// A checksum that the client has sent.
    pub checksum: Option<Checksum>,
    /// When it came.
    pub at: Time,
}
