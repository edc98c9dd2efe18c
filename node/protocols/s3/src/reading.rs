//! Objects: get and head, with ranges and conditions.

use std::ops;

use files::objects::api::{
    Checksum, Content, FindObject, FoundObject, Object, ObjectPlace, StorageId, TextPair,
};
use s3s::dto::{
    ETagCondition, GetObjectInput, GetObjectOutput, HeadObjectInput, HeadObjectOutput, Metadata,
    Range, StreamingBlob, Timestamp, TimestampFormat,
};
use s3s::{S3Request, S3Result, s3_error};
use sync_wrapper::SyncStream;

use crate::access::owner;
use crate::backend::Backend;
use crate::checksums::{set_checksum, type_of};
use crate::errors::{failed, no_part};
use crate::text::{etag, read_version, timestamp, write_version};

/// What a client already has, or wants to go on with.
struct Conditions {
    matches: Option<ETagCondition>,
    differs: Option<ETagCondition>,
    modified_since: Option<Timestamp>,
    unmodified_since: Option<Timestamp>,
}

impl Conditions {
    /// Checks them in the order of RFC 9110, section 13.2.2.
    fn check(&self, object: &Object) -> S3Result<()> {
        let tag = etag(&object.etag);
        let is_same =
            |it: &ETagCondition| it.is_any() || it.as_etag().is_some_and(|it| it.weak_cmp(&tag));
        let modified = timestamp(whole_second(object));
        let is_as_expected = match (&self.matches, &self.unmodified_since) {
            (Some(expected), _) => is_same(expected),
            (None, Some(since)) => modified <= *since,
            (None, None) => true,
        };
        if !is_as_expected {
            return Err(s3_error!(PreconditionFailed));
        }
        let is_known = match (&self.differs, &self.modified_since) {
            (Some(known), _) => is_same(known),
            (None, Some(since)) => modified <= *since,
            (None, None) => false,
        };
        if is_known { Err(s3_error!(NotModified)) } else { Ok(()) }
    }
}

/// Times in headers have no fractions.
fn whole_second(object: &Object) -> entity::Time {
    entity::Time(object.modified_at.0 / 1_000_000 * 1_000_000)
}

/// A part of an object, as a response says it.
struct Slice {
    range: ops::Range<u64>,
    header: Option<String>,
    /// The checksum of these bytes, if there is one.
    checksum: Option<Checksum>,
    /// How many parts the object has, if one of them is read.
    parts_count: Option<i32>,
}

impl Slice {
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

/// Reads the conditions of a request, and finds its object.
macro_rules! found {
    ($backend:expr, $owner:expr, $input:expr) => {{
        let conditions = Conditions {
            matches: $input.if_match.take(),
            differs: $input.if_none_match.take(),
            modified_since: $input.if_modified_since.take(),
            unmodified_since: $input.if_unmodified_since.take(),
        };
        let place = ObjectPlace { bucket: $input.bucket.clone(), key: $input.key.clone() };
        let version = read_version($input.version_id.as_deref())?;
        let asked = $backend.objects.ask($owner, &FindObject { place, version }).await;
        let found = asked.map_err(failed)?;
        conditions.check(&found.object)?;
        found
    }};
}

/// Sets the fields that both responses have.
macro_rules! describe {
    ($output:expr, $input:expr, $object:expr, $slice:expr) => {{
        let object: Object = $object;
        $output.accept_ranges = Some("bytes".to_owned());
        $output.content_length = $slice.length();
        $output.content_range = $slice.header.clone();
        $output.e_tag = Some(etag(&object.etag));
        $output.last_modified = Some(timestamp(object.modified_at));
        $output.version_id = object.is_versioned.then(|| write_version(object.version_name()));
        let headers = object.headers;
        $output.content_type = $input.response_content_type.or(headers.content_type);
        $output.content_disposition =
            $input.response_content_disposition.or(headers.content_disposition);
        $output.content_encoding = $input.response_content_encoding.or(headers.content_encoding);
        $output.content_language = $input.response_content_language.or(headers.content_language);
        $output.cache_control = $input.response_cache_control.or(headers.cache_control);
        let expires =
            headers.expires.and_then(|it| Timestamp::parse(TimestampFormat::HttpDate, &it).ok());
        $output.expires = $input.response_expires.or(expires);
        $output.metadata = Some(write_metadata(object.metadata));
        $output.parts_count = $slice.parts_count;
        if $input.checksum_mode.is_some() && $slice.checksum.is_some() {
            set_checksum!($output, $slice.checksum.as_ref());
            $output.checksum_type = object.checksum.as_ref().map(type_of);
        }
    }};
}

impl Backend {
    /// What a client wants of an object: a range, a part counted from 1, or all.
    async fn slice(
        &self,
        owner: StorageId,
        object: &Object,
        range: Option<Range>,
        part: Option<i32>,
    ) -> S3Result<Slice> {
        let number = match (range, part) {
            (None, None) => return Ok(Slice::whole(object)),
            (Some(range), None) => return Ok(Slice::of(range.check(object.size)?, object.size)),
            (Some(_), Some(_)) => {
                return Err(s3_error!(InvalidRequest, "Ask for a range or a part, not both."));
            }
            (None, Some(number)) => number,
        };
        let before = usize::try_from(number).ok().and_then(|it| it.checked_sub(1));
        let before =
            before.ok_or_else(|| s3_error!(InvalidArgument, "Parts are counted from 1."))?;
        let Content::Parts(upload) = object.content else {
            let checksum = object.checksum.clone();
            let only = Slice { checksum, ..Slice::of(0..object.size, object.size) };
            return if before == 0 { Ok(only) } else { Err(no_part(1)) };
        };
        let parts = self.parts(owner, upload).await?;
        let part = parts.get(before).ok_or_else(|| no_part(parts.len()))?;
        let from: u64 = parts[..before].iter().map(|it| it.blob.size).sum();
        let (checksum, parts_count) = (part.checksum.clone(), parts.len().try_into().ok());
        Ok(Slice { checksum, parts_count, ..Slice::of(from..from + part.blob.size, object.size) })
    }

    pub(crate) async fn get_object(
        &self,
        request: S3Request<GetObjectInput>,
    ) -> S3Result<GetObjectOutput> {
        let (owner, mut input) = (owner(&request)?, request.input);
        let found: FoundObject = found!(self, owner, input);
        let slice = self.slice(owner, &found.object, input.range, input.part_number).await?;
        let bytes = self.objects.read(owner, &found, slice.range.clone());
        let mut output = GetObjectOutput {
            body: Some(StreamingBlob::wrap(SyncStream::new(bytes))),
            tag_count: i32::try_from(found.object.tags.len()).ok().filter(|it| *it > 0),
            ..GetObjectOutput::default()
        };
        describe!(output, input, found.object, slice);
        Ok(output)
    }

    pub(crate) async fn head_object(
        &self,
        request: S3Request<HeadObjectInput>,
    ) -> S3Result<HeadObjectOutput> {
        let (owner, mut input) = (owner(&request)?, request.input);
        let found: FoundObject = found!(self, owner, input);
        let slice = self.slice(owner, &found.object, input.range, input.part_number).await?;
        let mut output = HeadObjectOutput::default();
        describe!(output, input, found.object, slice);
        Ok(output)
    }
}
