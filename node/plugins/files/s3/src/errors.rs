//! Errors as clients of S3 know them.

use entity::Problem;
use http::{HeaderName, StatusCode};
use s3s::{S3Error, S3ErrorCode};

/// The S3 error for a problem.
pub(crate) fn failed(mut problem: Problem) -> S3Error {
    let code = code(&problem);
    if code == S3ErrorCode::InternalError {
        tracing::warn!(code = problem.class.code, error = problem.detail, "S3 request failed");
    }
    // `s3s` cannot write control characters, which keys may have.
    problem.detail.retain(|it| !it.is_control());
    let mut error = S3Error::with_message(code, problem.detail);
    match problem.class.code {
        // Clients repeat what fails with 507.
        "storage_quota" => error.set_status_code(StatusCode::FORBIDDEN),
        "storage_full" => error.set_status_code(StatusCode::INSUFFICIENT_STORAGE),
        "object_changed" => error.set_status_code(StatusCode::CONFLICT),
        _ => {}
    }
    error
}

/// Whether a leader of the previous release does not know a query or command.
pub(crate) fn is_unsupported(problem: &Problem) -> bool {
    problem.class.code == "malformed"
}

/// The S3 error for reading a part after the last one.
pub(crate) fn no_part(last: usize) -> S3Error {
    let message = format!("The last part of the object is {last}.");
    custom("InvalidPartNumber", StatusCode::RANGE_NOT_SATISFIABLE, &message)
}

/// The S3 error for content that cannot be read from the blob store.
pub(crate) fn unread(error: &std::io::Error) -> S3Error {
    tracing::error!(%error, "reading an object from the blob store failed");
    S3Error::with_message(S3ErrorCode::InternalError, "The content of the object cannot be read.")
}

/// An error whose code `s3s` does not know.
pub(crate) fn custom(code: &'static str, status: StatusCode, message: &str) -> S3Error {
    let mut error = S3Error::with_message(S3ErrorCode::Custom(code.into()), message.to_owned());
    error.set_status_code(status);
    error
}

/// An error with these headers, of those that have a value.
pub(crate) fn with_headers(
    mut error: S3Error,
    headers: impl IntoIterator<Item = (HeaderName, Option<String>)>,
) -> S3Error {
    let headers = headers
        .into_iter()
        .filter_map(|(name, it)| Some((name, it?.into_bytes().try_into().ok()?)));
    error.set_headers(headers.collect());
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
        // A leader of the release before does not know every command.
        "malformed" => S3ErrorCode::ServiceUnavailable,
        "object_changed" => S3ErrorCode::Custom("ConditionalRequestConflict".into()),
        "object_condition" => S3ErrorCode::PreconditionFailed,
        "object_delete_marker" => S3ErrorCode::MethodNotAllowed,
        "object_deleted" | "object_unknown" => S3ErrorCode::NoSuchKey,
        "object_key" => S3ErrorCode::KeyTooLongError,
        "object_metadata" => S3ErrorCode::MetadataTooLarge,
        "object_tags" => S3ErrorCode::InvalidTag,
        "part_number" | "uploads_full" => S3ErrorCode::InvalidArgument,
        "storage_full" => S3ErrorCode::Custom("StorageFull".into()),
        "storage_quota" => S3ErrorCode::Custom("QuotaExceeded".into()),
        "upload_changed" => S3ErrorCode::OperationAborted,
        "upload_empty" => S3ErrorCode::InvalidPart,
        "upload_unknown" => S3ErrorCode::NoSuchUpload,
        _ if problem.class.status == 401 => S3ErrorCode::InvalidAccessKeyId,
        _ if matches!(problem.class.status, 413 | 422) => S3ErrorCode::InvalidRequest,
        _ if matches!(problem.class.status, 429 | 503) => S3ErrorCode::SlowDown,
        _ => S3ErrorCode::InternalError,
    }
}
