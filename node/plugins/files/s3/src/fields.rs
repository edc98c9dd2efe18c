//! Inputs that no operation honours: each is refused, or is listed here as harmless with its reason.
//!
//! The table of operations names every field of every input, so a field that a new version of `s3s` adds does not
//! compile until it is judged. Parameters that `s3s` has no field for are checked by name.

use files::objects::api::StorageId;
use http::{HeaderMap, Method, header};
use s3s::dto::{
    AnnotationDirective, BucketCannedACL, BucketNamespace, ChecksumAlgorithm, MFADelete,
    ObjectCannedACL, ObjectLockLegalHoldStatus, ObjectLockMode, ObjectOwnership,
    OptionalObjectAttributes, RequestPayer, ServerSideEncryption, StorageClass, Timestamp,
    TransitionDefaultMinimumObjectSize,
};
use s3s::{S3Result, s3_error};

use crate::checksums::is_checksum_header;
use crate::errors::custom;

/// Wildcard for all values of a field.
const ANY: &[&str] = &[];

/// Fields that change nothing here: the name, its harmless values, and why. The manual has the same table.
pub const HARMLESS: [(&str, &[&str], &str); 16] = [
    (
        "acl",
        &["private", "bucket-owner-read", "bucket-owner-full-control"],
        "everything belongs to the owner of the bucket",
    ),
    ("annotation_directive", &["COPY", "EXCLUDE"], "no object has annotations"),
    ("bucket_key_enabled", &["false"], "nothing is encrypted"),
    ("bucket_namespace", &["global", "account-regional"], "every account has its own bucket names"),
    ("bucket_region", ANY, "every bucket is in every region"),
    ("bypass_governance_retention", ANY, "no object is locked"),
    ("checksum_algorithm", ANY, "of XML and policies: the signature or TLS protects them"),
    ("confirm_remove_self_bucket_access", ANY, "no policy locks the owner out"),
    ("content_md5", ANY, "of XML and policies: the signature or TLS protects them"),
    ("mfa_delete", &["Disabled"], "it is never enabled"),
    ("object_lock_enabled_for_bucket", &["false"], "no object is locked"),
    (
        "object_ownership",
        &["BucketOwnerEnforced", "BucketOwnerPreferred"],
        "everything belongs to the owner of the bucket",
    ),
    ("optional_object_attributes", ANY, "no object has a restore status"),
    ("request_payer", ANY, "requests are not billed"),
    ("storage_class", &["STANDARD"], "it is the only class"),
    ("transition_default_minimum_object_size", ANY, "no rule moves objects"),
];

/// Parameters of operations that change something, each with what the names of those operations contain.
const PARAMETERS: [(&str, &[&str]); 10] = [
    ("cors", &["BucketCors"]),
    ("delete", &["DeleteObjects"]),
    ("lifecycle", &["BucketLifecycle"]),
    ("partNumber", &["UploadPart"]),
    ("policy", &["BucketPolicy"]),
    ("tagging", &["Tagging"]),
    ("uploadId", &["UploadPart", "AbortMultipartUpload", "CompleteMultipartUpload"]),
    ("uploads", &["CreateMultipartUpload"]),
    ("versionId", &["DeleteObject", "ObjectTagging"]),
    ("versioning", &["BucketVersioning"]),
];

/// Parameters of links with signature version 2. Those that begin with `x-` are left to the signature, and to the client.
const OF_LINKS: [&str; 5] =
    ["AWSAccessKeyId", "Expires", "Signature", "content-md5", "content-type"];

/// Operations that change an object if its `ETag` is as `If-Match` or `If-None-Match` says.
const CONDITIONAL: [&str; 3] = ["CompleteMultipartUpload", "CopyObject", "PutObject"];

/// The value of a field as a text.
pub(crate) trait FieldText {
    fn text(&self) -> String;
}

macro_rules! stated {
    ($method:ident: $($type:ty),+) => {
        $(impl FieldText for $type {
            fn text(&self) -> String {
                self.$method().into()
            }
        })+
    };
}

stated!(to_string: bool, i64);
stated!(as_str: String, AnnotationDirective, BucketCannedACL, BucketNamespace, ChecksumAlgorithm, MFADelete,
    ObjectCannedACL, ObjectLockLegalHoldStatus, ObjectLockMode, ObjectOwnership, RequestPayer, ServerSideEncryption,
    StorageClass, TransitionDefaultMinimumObjectSize);

impl FieldText for Timestamp {
    fn text(&self) -> String {
        format!("{self:?}")
    }
}

impl FieldText for Vec<OptionalObjectAttributes> {
    fn text(&self) -> String {
        self.iter().map(OptionalObjectAttributes::as_str).collect()
    }
}

/// Refuses a field of an input that its operation does not read, unless it is harmless.
pub(crate) fn judge(name: &str, value: Option<&impl FieldText>, owner: StorageId) -> S3Result<()> {
    let Some(value) = value.map(FieldText::text) else { return Ok(()) };
    let is_harmless = |(field, values, _): &(&str, &[&str], &str)| {
        *field == name && (values.is_empty() || values.contains(&&*value))
    };
    match name {
        _ if HARMLESS.iter().any(is_harmless) => Ok(()),
        "expected_bucket_owner" | "expected_source_bucket_owner" if value == owner.to_string() => {
            Ok(())
        }
        "expected_bucket_owner" | "expected_source_bucket_owner" => {
            Err(s3_error!(AccessDenied, "The bucket has another owner."))
        }
        _ if name == "acl" || name.starts_with("grant_") => Err(custom(
            "AccessControlListNotSupported",
            http::StatusCode::BAD_REQUEST,
            "Buckets and objects have no ACLs. A bucket policy lets everybody read.",
        )),
        // The error omits the value, which may be a secret key.
        _ => Err(s3_error!(
            NotImplemented,
            "The field {name} is not supported, or not with this value."
        )),
    }
}

/// Refuses parameters and headers that an input has no field for. `s3s` would take `DELETE /b/k?acl` for
/// the deletion of the object, and `GET /b?events`, with which clients of `MinIO` listen for changes, for a list.
pub fn judge_names(
    operation: &str,
    method: &Method,
    query: &[(String, String)],
    headers: &HeaderMap,
) -> S3Result<()> {
    if operation == "ListObjects" && query.iter().any(|it| it.0 == "events") {
        return Err(s3_error!(NotImplemented, "Buckets send no notifications."));
    }
    if method.is_safe() {
        return Ok(());
    }
    let is_parameter = |name: &str| {
        let is_its = |(known, of): &(&str, &[&str])| {
            *known == name && of.iter().any(|it| operation.contains(it))
        };
        name.to_ascii_lowercase().starts_with("x-")
            || OF_LINKS.contains(&name)
            || PARAMETERS.iter().any(is_its)
    };
    let is_header = |name: &header::HeaderName| match name.as_str() {
        "if-match" => CONDITIONAL.contains(&operation) || operation == "DeleteObject",
        "if-none-match" => CONDITIONAL.contains(&operation),
        "content-range" | "if-modified-since" | "if-unmodified-since" => false,
        "x-amz-checksum-algorithm" | "x-amz-checksum-mode" | "x-amz-checksum-type" => true,
        "x-amz-trailer" => headers[name].to_str().is_ok_and(is_checksum_header),
        name => !name.starts_with("x-amz-checksum-") || is_checksum_header(name),
    };
    let parameter = query.iter().map(|it| &*it.0).find(|it| !is_parameter(it));
    match parameter.or_else(|| Some(headers.keys().find(|it| !is_header(it))?.as_str())) {
        Some(name) => Err(s3_error!(NotImplemented, "{operation} does not support {name:?}.")),
        None => Ok(()),
    }
}
