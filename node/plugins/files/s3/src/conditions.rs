//! Conditions of requests: on what is read or copied, and on what is replaced.

use entity::{Problem, Time};
use files::objects::api::{FindObject, Object, ObjectPlace, ObjectPrecondition, StorageId};
use http::{HeaderMap, header};
use s3s::dto::{ETag, ETagCondition, Timestamp};
use s3s::{S3Error, S3Result, s3_error};

use crate::access::S3Backend;
use crate::errors::failed;
use crate::text::{http_date, read_time, timestamp};

/// Microseconds of a second. Times in headers have no fractions.
const SECOND_MICROS: u64 = 1_000_000;

/// The preconditions of a request.
pub(crate) struct S3Preconditions {
    pub(crate) matches: Option<ETagCondition>,
    pub(crate) differs: Option<ETagCondition>,
    pub(crate) modified_since: Option<Timestamp>,
    pub(crate) unmodified_since: Option<Timestamp>,
}

/// The conditions on the source of a copy.
macro_rules! source_conditions {
    ($input:expr) => {
        $crate::conditions::S3Preconditions {
            matches: $input.copy_source_if_match.clone(),
            differs: $input.copy_source_if_none_match.clone(),
            modified_since: $input.copy_source_if_modified_since.clone(),
            unmodified_since: $input.copy_source_if_unmodified_since.clone(),
        }
    };
}
pub(crate) use source_conditions;

impl S3Preconditions {
    /// Whether the client has the object already. They are checked in the order of RFC 9110, section 13.2.2.
    pub(crate) fn is_known(&self, object: &Object) -> S3Result<bool> {
        let modified = timestamp(Time(object.modified_at.0 / SECOND_MICROS * SECOND_MICROS));
        let is_same = |etags: &Option<ETagCondition>, since: &Option<Timestamp>| match etags {
            Some(etags) => Some(is_among(&object.etag, etags)),
            None => since.as_ref().map(|it| modified <= *it),
        };
        if is_same(&self.matches, &self.unmodified_since) == Some(false) {
            return Err(s3_error!(PreconditionFailed));
        }
        Ok(is_same(&self.differs, &self.modified_since) == Some(true))
    }

    /// Refuses the source of a copy unless all conditions hold.
    pub(crate) fn check_source(&self, object: &Object) -> S3Result<()> {
        if self.is_known(object)? { Err(s3_error!(PreconditionFailed)) } else { Ok(()) }
    }
}

/// Whether a condition names an `ETag`. `s3s` takes a list of several for one, with the quotation marks between them.
pub(crate) fn is_among(etag: &str, etags: &ETagCondition) -> bool {
    etags.as_etag().is_none_or(|it| it.value().split('"').any(|it| it == etag))
}

pub(crate) fn is_same_second(stated: &Timestamp, at: Time) -> bool {
    read_time(stated).is_some_and(|it| it.0 / SECOND_MICROS == at.0 / SECOND_MICROS)
}

/// Whether a range is of the object that the client has begun to read, as far as `If-Range` says.
pub(crate) fn is_range_current(headers: &HeaderMap, object: &Object) -> bool {
    headers.get(header::IF_RANGE).is_none_or(|stated| {
        *stated == format!("\"{}\"", object.etag)
            || http_date(&timestamp(object.modified_at)).is_some_and(|it| *stated == it)
    })
}

/// How an object has to be before it is replaced.
pub(crate) fn condition(
    matches: Option<ETagCondition>,
    differs: Option<ETagCondition>,
) -> S3Result<ObjectPrecondition> {
    let value = |it: ETagCondition| it.into_etag().map(ETag::into_value);
    match (matches.map(value), differs.map(value)) {
        (None, None) => Ok(ObjectPrecondition::Any),
        (Some(None), None) => Ok(ObjectPrecondition::Present),
        (None, Some(None)) => Ok(ObjectPrecondition::Absent),
        (Some(Some(etag)), None) if !etag.contains('"') => Ok(ObjectPrecondition::Matches(etag)),
        (None, Some(Some(etag))) if !etag.contains('"') => Ok(ObjectPrecondition::Differs(etag)),
        _ => Err(s3_error!(NotImplemented, "Use If-Match or If-None-Match, with one ETag.")),
    }
}

impl S3Backend {
    /// The error for an object that was not stored. `If-Match` for an object that is not there is `NoSuchKey`.
    pub(crate) async fn not_stored(
        &self,
        owner: StorageId,
        place: ObjectPlace,
        condition: &ObjectPrecondition,
        problem: Problem,
    ) -> S3Error {
        let needs_one =
            matches!(condition, ObjectPrecondition::Present | ObjectPrecondition::Matches(_));
        if needs_one
            && problem.class.code == "object_condition"
            && let Err(missing) =
                self.objects.ask(owner, &FindObject { place, version: None }).await
        {
            return failed(missing);
        }
        failed(problem)
    }
}
