//! Contract of object storage: commands, queries, and limits.

use base::accounts::api::UserId;
use entity::{Id, contract, data};

pub use crate::objects::access_key::{
    AccessKey, AccessKeyId, AccessKeyList, AccessKeyView, AddKey, AddedKey, DeleteAllKeys,
    DeleteKey, FindKey, ListKeys, NoAccessKeyId,
};
pub use crate::objects::blob_store::{
    CheckReport, DAMAGED_MAX, DamagedBlob, NoteCheck, ReadStore, RegisterStore, RegisteredStore,
    StoreView,
};
pub use crate::objects::bucket::{
    BucketList, BucketRules, BucketView, CorsRule, CreateBucket, DeleteBucket,
    DeleteBucketWithUploads, ExpiryRule, ListBuckets, ReadBucket, Versioning, is_service_bucket,
};
pub use crate::objects::closing::{CloseStorage, RetainObjects};
pub use crate::objects::conditions::{CopyIf, DeleteIfUnchanged};
pub use crate::objects::content::{
    AreKnown, COLLECT_QUEUE, CollectBlobs, CollectJob, Discard, GRACE, Garbage, KnownBlob,
    KnownBlobs, ListGarbage, RemovedBlobs,
};
pub use crate::objects::expiry::{Expire, ExpireVersions, PassedVersion};
pub use crate::objects::holds::{
    BlobsHeld, HeldBlob, HoldBlobs, NewPack, PackedBlock, ReleaseBlobs,
};
pub use crate::objects::import::{BucketImportStep, ImportBucket, ImportedItem, ImportedVersion};
pub use crate::objects::kinds::{BlobKind, BlobKinds, ReadKinds};
pub use crate::objects::object::{
    Blob, BlobForm, Checksum, ChecksumKind, Condition, Content, ContentHash, CopyObject,
    DeleteObjects, DeletedKey, DeletedObject, DeletedObjects, FindObject, FoundObject, ListObjects,
    ListVersions, ListedObject, ListedVersion, NewBody, Object, ObjectHeaders, ObjectList,
    ObjectNotes, ObjectPlace, ObjectPut, PutObject, StoredBlob, TagObject, TextPair, VersionList,
    VersionName,
};
pub use crate::objects::options::{
    BucketOption, BucketOptions, Expiration, LifecycleFilter, LifecycleRule, NamedCorsRule,
    NoncurrentExpiration, ReadOptions, SetOption,
};
pub use crate::objects::reads::{FindReads, ForgetReads, FoundReads, NoteReads};
pub use crate::objects::refusals::{
    AddKeyError, BucketError, CompleteUploadError, CopyObjectError, CreateBucketError,
    DeleteBucketError, DeleteIfError, ImportBucketError, JoinUploadError, PartError,
    ReadObjectError, SetOptionError, StoreError, UnknownKeyError, UploadError,
};
pub use crate::objects::space::{NoteSpace, ReadSpace, StoreSpace};
pub use crate::objects::storage::UploadMinutes;
pub use crate::objects::superseding::SupersedeObject;
pub use crate::objects::upload::{
    AbortUpload, AppendPart, AppendedPart, BeginUpload, CompleteUpload, FindUpload, JoinUpload,
    ListParts, ListUploads, MergeParts, Part, PartList, PartNumbers, PartView, PutPart,
    RemoveParts, SetLength, TakeOver, UPLOAD_NOTE, UploadId, UploadList, UploadView,
};
pub use crate::objects::version_lists::PageVersions;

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
