//! The table of operations, with every field of their inputs. All other operations are refused as not implemented.
//! No field of an input is ignored: each is either handled or refused.

use std::sync::Arc;

#[cfg_attr(
    not(test),
    expect(
        clippy::wildcard_imports,
        reason = "the table below names two types for each operation"
    )
)]
use s3s::dto::*;
use s3s::{S3, S3Request, S3Response, S3Result};

use crate::access::{admitted, owner};
use crate::amend::{written, written_completion, written_creation, written_tags};
use crate::fields::judge;

/// Gives each request to the `Backend` that the gate has made for it.
pub(crate) struct S3Dispatcher;

/// The result of an operation: its output, or a response with headers that the output has no fields
/// for.
trait S3OperationResult<T> {
    fn respond(self) -> S3Response<T>;
}

impl<T> S3OperationResult<T> for T {
    fn respond(self) -> S3Response<T> {
        S3Response::new(self)
    }
}

impl<T> S3OperationResult<T> for S3Response<T> {
    fn respond(self) -> Self {
        self
    }
}

/// Each operation is the method of the same name. It `reads` some fields; the others are refused unless they are harmless.
/// An output whose texts may have control characters names the function that writes it.
macro_rules! operations {
    ($($name:ident: $input:ident => $output:ty {
        reads $($read:ident)*; judges $($judged:ident)*; $(is $write:ident;)?
    })+) => {
        #[async_trait::async_trait]
        impl S3 for S3Dispatcher {
            $(async fn $name(&self, request: S3Request<$input>) -> S3Result<S3Response<$output>> {
                let $input { $($read: _,)* $($judged,)* } = &request.input;
                let owner = owner(&request)?;
                $(judge(stringify!($judged), $judged.as_ref(), owner)?;)*
                let output = Arc::clone(admitted(&request)?).backend.$name(request).await;
                output.map(S3OperationResult::respond)$(.and_then($write))?
            })+
        }
    };
}

operations! {
    abort_multipart_upload: AbortMultipartUploadInput => AbortMultipartUploadOutput {
        reads bucket if_match_initiated_time key upload_id;
        judges expected_bucket_owner request_payer;
    }
    complete_multipart_upload: CompleteMultipartUploadInput => CompleteMultipartUploadOutput {
        reads bucket checksum_crc32 checksum_crc32c checksum_crc64nvme checksum_sha1 checksum_sha256 checksum_type
            if_match if_none_match key mpu_object_size multipart_upload upload_id;
        judges checksum_md5 checksum_sha512 checksum_xxhash128 checksum_xxhash3 checksum_xxhash64
            expected_bucket_owner request_payer sse_customer_algorithm sse_customer_key sse_customer_key_md5;
        is written_completion;
    }
    copy_object: CopyObjectInput => CopyObjectOutput {
        reads bucket cache_control checksum_algorithm content_disposition content_encoding content_language content_type
            copy_source copy_source_if_match copy_source_if_modified_since copy_source_if_none_match
            copy_source_if_unmodified_since expires if_match if_none_match key metadata metadata_directive tagging
            tagging_directive;
        judges acl annotation_directive bucket_key_enabled copy_source_sse_customer_algorithm copy_source_sse_customer_key
            copy_source_sse_customer_key_md5 expected_bucket_owner expected_source_bucket_owner grant_full_control
            grant_read grant_read_acp grant_write_acp object_lock_legal_hold_status object_lock_mode
            object_lock_retain_until_date request_payer sse_customer_algorithm sse_customer_key sse_customer_key_md5
            ssekms_encryption_context ssekms_key_id server_side_encryption storage_class website_redirect_location;
    }
    create_bucket: CreateBucketInput => CreateBucketOutput {
        reads bucket create_bucket_configuration;
        judges acl bucket_namespace grant_full_control grant_read grant_read_acp grant_write grant_write_acp
            object_lock_enabled_for_bucket object_ownership;
    }
    create_multipart_upload: CreateMultipartUploadInput => CreateMultipartUploadOutput {
        reads bucket cache_control checksum_algorithm checksum_type content_disposition content_encoding
            content_language content_type expires key metadata tagging;
        judges acl bucket_key_enabled expected_bucket_owner grant_full_control grant_read grant_read_acp grant_write_acp
            object_lock_legal_hold_status object_lock_mode object_lock_retain_until_date request_payer
            sse_customer_algorithm sse_customer_key sse_customer_key_md5 ssekms_encryption_context ssekms_key_id
            server_side_encryption storage_class website_redirect_location;
        is written_creation;
    }
    delete_bucket: DeleteBucketInput => DeleteBucketOutput {
        reads bucket;
        judges expected_bucket_owner;
    }
    delete_bucket_cors: DeleteBucketCorsInput => DeleteBucketCorsOutput {
        reads bucket;
        judges expected_bucket_owner;
    }
    delete_bucket_lifecycle: DeleteBucketLifecycleInput => DeleteBucketLifecycleOutput {
        reads bucket;
        judges expected_bucket_owner;
    }
    delete_bucket_policy: DeleteBucketPolicyInput => DeleteBucketPolicyOutput {
        reads bucket;
        judges expected_bucket_owner;
    }
    delete_bucket_tagging: DeleteBucketTaggingInput => DeleteBucketTaggingOutput {
        reads bucket;
        judges expected_bucket_owner;
    }
    delete_object: DeleteObjectInput => DeleteObjectOutput {
        reads bucket if_match if_match_last_modified_time if_match_size key version_id;
        judges bypass_governance_retention expected_bucket_owner mfa request_payer;
    }
    delete_object_tagging: DeleteObjectTaggingInput => DeleteObjectTaggingOutput {
        reads bucket key version_id;
        judges expected_bucket_owner;
    }
    delete_objects: DeleteObjectsInput => DeleteObjectsOutput {
        reads bucket delete;
        judges bypass_governance_retention checksum_algorithm expected_bucket_owner mfa request_payer;
        is written;
    }
    get_bucket_cors: GetBucketCorsInput => GetBucketCorsOutput {
        reads bucket;
        judges expected_bucket_owner;
        is written;
    }
    get_bucket_lifecycle_configuration: GetBucketLifecycleConfigurationInput => GetBucketLifecycleConfigurationOutput {
        reads bucket;
        judges expected_bucket_owner;
        is written;
    }
    get_bucket_location: GetBucketLocationInput => GetBucketLocationOutput {
        reads bucket;
        judges expected_bucket_owner;
    }
    get_bucket_policy: GetBucketPolicyInput => GetBucketPolicyOutput {
        reads bucket;
        judges expected_bucket_owner;
    }
    get_bucket_policy_status: GetBucketPolicyStatusInput => GetBucketPolicyStatusOutput {
        reads bucket;
        judges expected_bucket_owner;
    }
    get_bucket_tagging: GetBucketTaggingInput => GetBucketTaggingOutput {
        reads bucket;
        judges expected_bucket_owner;
        is written;
    }
    get_bucket_versioning: GetBucketVersioningInput => GetBucketVersioningOutput {
        reads bucket;
        judges expected_bucket_owner;
    }
    get_object: GetObjectInput => GetObjectOutput {
        reads bucket checksum_mode if_match if_modified_since if_none_match if_unmodified_since key part_number range
            response_cache_control response_content_disposition response_content_encoding response_content_language
            response_content_type response_expires version_id;
        judges expected_bucket_owner request_payer sse_customer_algorithm sse_customer_key sse_customer_key_md5;
    }
    get_object_attributes: GetObjectAttributesInput => GetObjectAttributesOutput {
        reads bucket key max_parts object_attributes part_number_marker version_id;
        judges expected_bucket_owner request_payer sse_customer_algorithm sse_customer_key sse_customer_key_md5;
    }
    get_object_tagging: GetObjectTaggingInput => GetObjectTaggingOutput {
        reads bucket key version_id;
        judges expected_bucket_owner request_payer;
        is written_tags;
    }
    head_bucket: HeadBucketInput => HeadBucketOutput {
        reads bucket;
        judges expected_bucket_owner;
    }
    head_object: HeadObjectInput => HeadObjectOutput {
        reads bucket checksum_mode if_match if_modified_since if_none_match if_unmodified_since key part_number range
            response_cache_control response_content_disposition response_content_encoding response_content_language
            response_content_type response_expires version_id;
        judges expected_bucket_owner request_payer sse_customer_algorithm sse_customer_key sse_customer_key_md5;
    }
    list_buckets: ListBucketsInput => ListBucketsOutput {
        reads continuation_token max_buckets prefix;
        judges bucket_region;
        is written;
    }
    list_multipart_uploads: ListMultipartUploadsInput => ListMultipartUploadsOutput {
        reads bucket delimiter encoding_type key_marker max_uploads prefix upload_id_marker;
        judges expected_bucket_owner request_payer;
        is written;
    }
    list_object_versions: ListObjectVersionsInput => ListObjectVersionsOutput {
        reads bucket delimiter encoding_type key_marker max_keys prefix version_id_marker;
        judges expected_bucket_owner optional_object_attributes request_payer;
        is written;
    }
    list_objects: ListObjectsInput => ListObjectsOutput {
        reads bucket delimiter encoding_type marker max_keys prefix;
        judges expected_bucket_owner optional_object_attributes request_payer;
        is written;
    }
    list_objects_v2: ListObjectsV2Input => ListObjectsV2Output {
        reads bucket continuation_token delimiter encoding_type fetch_owner max_keys prefix start_after;
        judges expected_bucket_owner optional_object_attributes request_payer;
        is written;
    }
    list_parts: ListPartsInput => ListPartsOutput {
        reads bucket key max_parts part_number_marker upload_id;
        judges expected_bucket_owner request_payer sse_customer_algorithm sse_customer_key sse_customer_key_md5;
        is written;
    }
    put_bucket_cors: PutBucketCorsInput => PutBucketCorsOutput {
        reads bucket cors_configuration;
        judges checksum_algorithm content_md5 expected_bucket_owner;
    }
    put_bucket_lifecycle_configuration: PutBucketLifecycleConfigurationInput => PutBucketLifecycleConfigurationOutput {
        reads bucket lifecycle_configuration;
        judges checksum_algorithm expected_bucket_owner transition_default_minimum_object_size;
    }
    put_bucket_policy: PutBucketPolicyInput => PutBucketPolicyOutput {
        reads bucket policy;
        judges checksum_algorithm confirm_remove_self_bucket_access content_md5 expected_bucket_owner;
    }
    put_bucket_tagging: PutBucketTaggingInput => PutBucketTaggingOutput {
        reads bucket tagging;
        judges checksum_algorithm content_md5 expected_bucket_owner;
    }
    put_bucket_versioning: PutBucketVersioningInput => PutBucketVersioningOutput {
        reads bucket versioning_configuration;
        judges checksum_algorithm content_md5 expected_bucket_owner mfa;
    }
    put_object: PutObjectInput => PutObjectOutput {
        reads body bucket cache_control checksum_algorithm checksum_crc32 checksum_crc32c checksum_crc64nvme
            checksum_sha1 checksum_sha256 content_disposition content_encoding content_language content_length
            content_md5 content_type expires if_match if_none_match key metadata tagging;
        judges acl bucket_key_enabled checksum_md5 checksum_sha512 checksum_xxhash128 checksum_xxhash3 checksum_xxhash64
            expected_bucket_owner grant_full_control grant_read grant_read_acp grant_write_acp
            object_lock_legal_hold_status object_lock_mode object_lock_retain_until_date request_payer
            sse_customer_algorithm sse_customer_key sse_customer_key_md5 ssekms_encryption_context ssekms_key_id
            server_side_encryption storage_class website_redirect_location write_offset_bytes;
    }
    put_object_tagging: PutObjectTaggingInput => PutObjectTaggingOutput {
        reads bucket key tagging version_id;
        judges checksum_algorithm content_md5 expected_bucket_owner request_payer;
    }
    upload_part: UploadPartInput => UploadPartOutput {
        reads body bucket checksum_algorithm checksum_crc32 checksum_crc32c checksum_crc64nvme checksum_sha1
            checksum_sha256 content_length content_md5 key part_number upload_id;
        judges checksum_md5 checksum_sha512 checksum_xxhash128 checksum_xxhash3 checksum_xxhash64
            expected_bucket_owner request_payer sse_customer_algorithm sse_customer_key sse_customer_key_md5;
    }
    upload_part_copy: UploadPartCopyInput => UploadPartCopyOutput {
        reads bucket copy_source copy_source_if_match copy_source_if_modified_since copy_source_if_none_match
            copy_source_if_unmodified_since copy_source_range key part_number upload_id;
        judges copy_source_sse_customer_algorithm copy_source_sse_customer_key copy_source_sse_customer_key_md5
            expected_bucket_owner expected_source_bucket_owner request_payer sse_customer_algorithm sse_customer_key
            sse_customer_key_md5;
    }
}
