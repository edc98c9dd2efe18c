//! Objects: get and head, with ranges and conditions.

use std::ops;

use files::objects::api::{
    ContentChecksum, FindObject, FoundObject, ListVersions, Object, ObjectContent, ObjectHeaders,
    ObjectPlace, PageVersions, StorageId, TextPair,
};
use futures::{StreamExt, TryStreamExt, stream};
use http::header::{
    ALLOW, CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_ENCODING, CONTENT_LANGUAGE, CONTENT_TYPE,
    ETAG, EXPIRES, LAST_MODIFIED,
};
use http::{HeaderMap, HeaderName};
use s3s::dto::{
    GetObjectInput, GetObjectOutput, HeadObjectInput, HeadObjectOutput, Metadata, Range,
    StreamingBlob,
};
use s3s::header::{X_AMZ_DELETE_MARKER, X_AMZ_VERSION_ID};
use s3s::{S3Error, S3Request, S3Response, S3Result, s3_error};
use sync_wrapper::SyncStream;

use crate::access::{ResponseOverrides, S3Backend, owner};
use crate::checksums::{has_one_part, set_checksum, type_of};
use crate::conditions::{S3Preconditions, is_range_current};
use crate::errors::{failed, no_part, unread, with_headers};
use crate::text::{etag, header_bytes, http_date, read_version, timestamp, write_version};

/// The media type of an object that was stored without one. Source: S3.
const UNTYPED: &str = "binary/octet-stream";

/// The response for an object that the client has: with the headers that renew a cached copy (RFC 9110, 15.4.5).
fn not_modified(object: Object) -> S3Error {
    let headers = [
        (CACHE_CONTROL, object.headers.cache_control),
        (CONTENT_TYPE, object.headers.content_type),
        (ETAG, Some(format!("\"{}\"", object.etag))),
        (EXPIRES, object.headers.expires),
        (LAST_MODIFIED, http_date(&timestamp(object.modified_at))),
    ];
    with_headers(s3_error!(NotModified), headers)
}

/// A byte range of an object, with its response header.
struct ObjectRange {
    range: ops::Range<u64>,
    header: Option<String>,
    /// The checksum of these bytes, if there is one.
    checksum: Option<ContentChecksum>,
    /// How many parts the object has, if one of them is read.
    parts_count: Option<i32>,
}

impl ObjectRange {
    fn whole(object: &Object) -> Self {
        let checksum = object.checksum.clone();
        Self { range: 0..object.size, header: None, checksum, parts_count: None }
    }

    fn of(range: ops::Range<u64>, size: u64) -> Self {
        let header =
            (!range.is_empty()).then(|| format!("bytes {}-{}/{size}", range.start, range.end - 1));
        Self { range, header, checksum: None, parts_count: None }
    }

    fn length(&self) -> Option<i64> {
        i64::try_from(self.range.end - self.range.start).ok()
    }
}

fn write_metadata(metadata: Vec<TextPair>) -> Metadata {
    metadata.into_iter().map(|it| (it.name, it.text)).collect()
}

/// Reads the conditions of a request, and finds its object, with the headers that the request wants.
macro_rules! found {
    ($backend:expr, $owner:expr, $input:expr) => {{
        let conditions = S3Preconditions {
            matches: $input.if_match.take(),
            differs: $input.if_none_match.take(),
            modified_since: $input.if_modified_since.take(),
            unmodified_since: $input.if_unmodified_since.take(),
        };
        let place = ObjectPlace { bucket: $input.bucket.clone(), key: $input.key.clone() };
        let version = read_version($input.version_id.as_deref())?;
        let mut found = $backend.find($owner, &FindObject { place, version }).await?;
        let headers = &mut found.object.headers;
        for (stored, wanted) in [
            (&mut headers.cache_control, $input.response_cache_control.take()),
            (&mut headers.content_disposition, $input.response_content_disposition.take()),
            (&mut headers.content_encoding, $input.response_content_encoding.take()),
            (&mut headers.content_language, $input.response_content_language.take()),
            (&mut headers.content_type, $input.response_content_type.take()),
            (&mut headers.expires, $input.response_expires.as_ref().and_then(http_date)),
        ] {
            *stored = wanted.or(stored.take());
        }
        if conditions.is_known(&found.object)? {
            return Err(not_modified(found.object));
        }
        found
    }};
}

/// The headers that were stored with an object. The fields of `s3s` for them hold only ASCII.
fn stored_headers(stored: ObjectHeaders) -> S3Result<HeaderMap> {
    let texts = [
        (CACHE_CONTROL, stored.cache_control),
        (CONTENT_ENCODING, stored.content_encoding),
        (CONTENT_LANGUAGE, stored.content_language),
        (CONTENT_TYPE, stored.content_type.or_else(|| Some(UNTYPED.to_owned()))),
        (EXPIRES, stored.expires),
    ];
    let values = texts.into_iter().filter_map(|(name, it)| Some((name, it?.into_bytes())));
    let disposition = stored.content_disposition.map(|it| (CONTENT_DISPOSITION, header_bytes(&it)));
    let header = |(name, bytes): (HeaderName, Vec<u8>)| match bytes.try_into() {
        Ok(value) => Ok((name, value)),
        Err(_invalid) => Err(s3_error!(InvalidArgument, "The {name} cannot be sent as a header.")),
    };
    values.chain(disposition).map(header).collect()
}

/// Makes the response, with the fields that both have.
macro_rules! describe {
    ($output:expr, $input:expr, $object:expr, $slice:expr) => {{
        let object: Object = $object;
        $output.accept_ranges = Some("bytes".to_owned());
        $output.content_length = $slice.length();
        $output.content_range = $slice.header.clone();
        $output.e_tag = Some(etag(&object.etag));
        $output.last_modified = Some(timestamp(object.modified_at));
        let has_version = object.is_versioned || $input.version_id.is_some();
        $output.version_id = has_version.then(|| write_version(object.version_name()));
        $output.metadata = Some(write_metadata(object.metadata));
        $output.parts_count = $slice.parts_count;
        if $input.checksum_mode.is_some() && $slice.checksum.is_some() {
            set_checksum!($output, $slice.checksum.as_ref());
            $output.checksum_type = object.checksum.as_ref().map(type_of);
        }
        S3Response::with_headers($output, stored_headers(object.headers)?)
    }};
}

impl S3Backend {
    /// Finds an object. The error for a delete marker names it.
    pub(crate) async fn find(&self, owner: StorageId, find: &FindObject) -> S3Result<FoundObject> {
        let problem = match self.objects.ask(owner, find).await {
            Ok(found) => return Ok(found),
            Err(problem) => problem,
        };
        let marker = match (problem.class.code, find.version) {
            ("object_unknown", Some(_)) => return Err(s3_error!(NoSuchVersion)),
            ("object_delete_marker", version) => version,
            ("object_deleted", _) => {
                let ObjectPlace { bucket, key: prefix } = find.place.clone();
                let list = ListVersions { bucket, prefix, after: None, limit: 1 };
                let page = PageVersions { list, after_version: None };
                let latest = self.objects.ask(owner, &page).await.map_err(failed)?.versions;
                latest
                    .first()
                    .filter(|it| it.is_marker && it.object.key == find.place.key)
                    .map(|it| it.version)
            }
            _ => return Err(failed(problem)),
        };
        let headers = [
            (ALLOW, find.version.map(|_| "DELETE".to_owned())),
            (CONTENT_TYPE, Some("application/xml".to_owned())),
            (X_AMZ_DELETE_MARKER, Some(true.to_string())),
            (X_AMZ_VERSION_ID, marker.map(write_version)),
        ];
        Err(with_headers(failed(problem), headers))
    }

    /// The requested part of an object: a range, a part counted from 1, or all.
    async fn slice(
        &self,
        owner: StorageId,
        object: &Object,
        range: Option<Range>,
        part: Option<i32>,
    ) -> S3Result<ObjectRange> {
        let number = match (range, part) {
            (None, None) => return Ok(ObjectRange::whole(object)),
            (Some(range), None) => {
                return Ok(ObjectRange::of(range.check(object.size)?, object.size));
            }
            (Some(_), Some(_)) => {
                return Err(s3_error!(InvalidRequest, "Ask for a range or a part, not both."));
            }
            (None, Some(number)) => number,
        };
        let before = usize::try_from(number).ok().and_then(|it| it.checked_sub(1));
        let before =
            before.ok_or_else(|| s3_error!(InvalidArgument, "Parts are counted from 1."))?;
        let ObjectContent::Parts(upload) = object.content else {
            let checksum = object.checksum.clone().filter(|it| it.is_of_whole);
            let parts_count = has_one_part(object).then_some(1);
            let only = ObjectRange {
                checksum,
                parts_count,
                ..ObjectRange::of(0..object.size, object.size)
            };
            return if before == 0 { Ok(only) } else { Err(no_part(1)) };
        };
        let parts = self.parts(owner, upload).await?;
        let part = parts.get(before).ok_or_else(|| no_part(parts.len()))?;
        let from: u64 = parts[..before].iter().map(|it| it.blob.size).sum();
        let (checksum, parts_count) = (part.checksum.clone(), parts.len().try_into().ok());
        Ok(ObjectRange {
            checksum,
            parts_count,
            ..ObjectRange::of(from..from + part.blob.size, object.size)
        })
    }

    pub(crate) async fn get_object(
        &self,
        mut request: S3Request<GetObjectInput>,
    ) -> S3Result<S3Response<GetObjectOutput>> {
        request
            .extensions
            .remove::<ResponseOverrides>()
            .unwrap_or_default()
            .swap(&mut request.input);
        let (owner, mut input) = (owner(&request)?, request.input);
        let found: FoundObject = found!(self, owner, input);
        let range = input.range.filter(|_| is_range_current(&request.headers, &found.object));
        let slice = self.slice(owner, &found.object, range, input.part_number).await?;
        let mut bytes = self.objects.read(owner, &found, slice.range.clone());
        // Before the status is sent, so that a lost blob is an error and not a short body.
        let first = bytes.try_next().await.map_err(|it| unread(&it))?;
        let bytes = stream::iter(first.map(Ok)).chain(bytes);
        let mut output = GetObjectOutput {
            body: Some(StreamingBlob::wrap(SyncStream::new(bytes))),
            tag_count: i32::try_from(found.object.tags.len()).ok().filter(|it| *it > 0),
            ..GetObjectOutput::default()
        };
        Ok(describe!(output, input, found.object, slice))
    }

    pub(crate) async fn head_object(
        &self,
        request: S3Request<HeadObjectInput>,
    ) -> S3Result<S3Response<HeadObjectOutput>> {
        let (owner, mut input) = (owner(&request)?, request.input);
        let found: FoundObject = found!(self, owner, input);
        let range = input.range.filter(|_| is_range_current(&request.headers, &found.object));
        let slice = self.slice(owner, &found.object, range, input.part_number).await?;
        let mut output = HeadObjectOutput::default();
        Ok(describe!(output, input, found.object, slice))
    }
}
