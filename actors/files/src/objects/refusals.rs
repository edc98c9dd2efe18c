//! Errors of object storage: HTTP status, stable code, and message.

use entity::refusals;

use crate::objects::api::{
    ACCESS_KEYS_MAX, BUCKETS_MAX, JOINED_MAX, KEY_BYTES_MAX, METADATA_BYTES_MAX, PARTS_MAX,
    TAGS_MAX, UPLOADS_MAX,
};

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
