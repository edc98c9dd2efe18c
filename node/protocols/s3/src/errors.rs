//! Errors as clients of S3 know them.

use entity::Problem;
use http::StatusCode;
use s3s::{S3Error, S3ErrorCode};

/// The S3 error for a problem.
pub(crate) fn failed(problem: Problem) -> S3Error {
    let code = code(&problem);
    if code == S3ErrorCode::InternalError {
        tracing::warn!(code = problem.class.code, error = problem.detail, "S3 request failed");
    }
    let mut error = S3Error::with_message(code, problem.detail);
    if problem.class.code == "storage_quota" {
        // Clients repeat what fails with 507.
        error.set_status_code(StatusCode::FORBIDDEN);
    }
    error
}

/// The S3 error for reading a part after the last one.
pub(crate) fn no_part(last: usize) -> S3Error {
    let code = S3ErrorCode::Custom("InvalidPartNumber".into());
    let mut error = S3Error::with_message(code, format!("The last part of the object is {last}."));
    error.set_status_code(StatusCode::RANGE_NOT_SATISFIABLE);
    error
}

fn code(problem: &Problem) -> S3ErrorCode {
    match problem.class.code {
        "access_key_unknown" => S3ErrorCode::InvalidAccessKeyId,
        "bucket_exists" => S3ErrorCode::BucketAlreadyOwnedByYou,
        "bucket_name" => S3ErrorCode::InvalidBucketName,
        "bucket_not_empty" => S3ErrorCode::BucketNotEmpty,
        "bucket_unknown" => S3ErrorCode::NoSuchBucket,
        "buckets_full" => S3ErrorCode::TooManyBuckets,
        "content_incomplete" => S3ErrorCode::IncompleteBody,
        "object_changed" | "object_condition" => S3ErrorCode::PreconditionFailed,
        "object_delete_marker" => S3ErrorCode::MethodNotAllowed,
        "object_deleted" | "object_unknown" => S3ErrorCode::NoSuchKey,
        "object_key" => S3ErrorCode::KeyTooLongError,
        "object_metadata" => S3ErrorCode::MetadataTooLarge,
        "object_tags" => S3ErrorCode::InvalidTag,
        "part_number" | "uploads_full" => S3ErrorCode::InvalidArgument,
        "storage_quota" => S3ErrorCode::Custom("QuotaExceeded".into()),
        "upload_changed" => S3ErrorCode::OperationAborted,
        "upload_empty" => S3ErrorCode::InvalidPart,
        "upload_unknown" => S3ErrorCode::NoSuchUpload,
        _ if problem.class.status == 401 => S3ErrorCode::InvalidAccessKeyId,
        _ if matches!(problem.class.status, 429 | 503) => S3ErrorCode::SlowDown,
        _ => S3ErrorCode::InternalError,
    }
}
