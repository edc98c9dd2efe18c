//! Objects: put and copy.

use std::io;

use blobs::StoredContent;
use bytes::Bytes;
use entity::digest::hex;
use files::objects::api::{
    CopyIf, CopyObject, FindObject, INLINE_BYTES_MAX, NewBody, Object, ObjectHeaders, ObjectNotes,
    ObjectPlace, ObjectPrecondition, ObjectPut, PutObject, ReadUsage, StorageId, TextPair,
    VersionName,
};
use futures::TryStreamExt;
use http::{HeaderName, HeaderValue};
use s3s::dto::{
    CopyObjectInput, CopyObjectOutput, CopyObjectResult, CopySource, Metadata, MetadataDirective,
    PutObjectInput, PutObjectOutput, TaggingDirective,
};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::{S3Backend, admitted, owner};
use crate::checksums::{RunningDigests, VerifiedDigests, claimed, kind_of, set_checksum, type_of};
use crate::conditions::{condition, source_conditions};
use crate::errors::{custom, failed};
use crate::fields::judge;
use crate::form::PostForm;
use crate::second_pass::FirstPass;
use crate::tags::{read_form_tags, read_tags};
use crate::text::{etag, read_version, timestamp, write_version};

/// How often a copy is tried while its source is being replaced.
const COPY_ATTEMPTS_MAX: usize = 5;

/// The content coding that says how a request is framed, and nothing about its object.
const FRAMED: &str = "aws-chunked";

/// The metadata with which clients of Snowball and `MinIO` request an object for each file of an archive.
const EXTRACT: &str = "snowball-auto-extract";

/// Notes of the requests that store something.
macro_rules! notes {
    ($input:expr, $extensions:expr) => {
        $crate::objects::read_notes(
            files::objects::api::ObjectHeaders {
                content_type: $input.content_type.take(),
                content_disposition: $input.content_disposition.take(),
                content_encoding: $input.content_encoding.take(),
                content_language: $input.content_language.take(),
                cache_control: $input.cache_control.take(),
                expires: $input.expires.take(),
            },
            $extensions.get(),
            $input.metadata.take(),
        )?
    };
}
pub(crate) use notes;

/// The metadata to store with an object. Form values that are not valid in a header are refused.
pub(crate) fn read_notes(
    mut headers: ObjectHeaders,
    first_pass: Option<&FirstPass>,
    metadata: Option<Metadata>,
) -> S3Result<ObjectNotes> {
    if let Some(first_pass) = first_pass {
        headers = first_pass.complete(headers);
    }
    if let Some(codings) = headers.content_encoding.take() {
        let codings: Vec<_> =
            codings.split(',').filter(|it| !it.trim().eq_ignore_ascii_case(FRAMED)).collect();
        headers.content_encoding =
            Some(codings.join(",").trim().to_owned()).filter(|it| !it.is_empty());
    }
    let pairs = metadata.into_iter().flatten().map(|(name, text)| TextPair { name, text });
    let mut metadata: Vec<_> = pairs.collect();
    metadata.sort();
    if metadata.iter().any(|it| it.name == EXTRACT && it.text == "true") {
        return Err(s3_error!(NotImplemented, "Archives are not extracted; upload each file."));
    }
    let ObjectHeaders {
        content_type,
        content_disposition,
        content_encoding,
        content_language,
        cache_control,
        expires,
    } = &headers;
    let values = [
        content_type,
        content_disposition,
        content_encoding,
        content_language,
        cache_control,
        expires,
    ];
    let are_headers =
        values.into_iter().flatten().all(|it| HeaderValue::from_bytes(it.as_bytes()).is_ok())
            && metadata.iter().all(|it| HeaderName::try_from(&it.name).is_ok());
    if !are_headers {
        return Err(s3_error!(InvalidArgument, "A field cannot be sent as a header."));
    }
    Ok(ObjectNotes { headers, metadata })
}

/// Whether a directive of a copy replaces what the source has.
fn is_replaced(directive: Option<&str>) -> S3Result<bool> {
    match directive {
        None | Some(MetadataDirective::COPY) => Ok(false),
        Some(MetadataDirective::REPLACE) => Ok(true),
        Some(_) => Err(s3_error!(InvalidArgument, "A directive is COPY or REPLACE.")),
    }
}

impl S3Backend {
    /// Refuses content for which there is no room before it is sent.
    pub(crate) async fn check_room(&self, owner: StorageId, length: Option<i64>) -> S3Result<()> {
        let length = length.and_then(|it| u64::try_from(it).ok()).unwrap_or(0);
        if length <= INLINE_BYTES_MAX as u64 {
            return Ok(());
        }
        let usage = self.objects.ask_recent(owner, ReadUsage {}).await.map_err(failed)?;
        if usage.used_bytes + length > usage.quota_bytes {
            let message = "The storage of this account would be exceeded; delete something first.";
            return Err(custom("QuotaExceeded", http::StatusCode::FORBIDDEN, message));
        }
        Ok(())
    }

    /// Stores content, and compares it with its digests.
    async fn receive(
        &self,
        owner: StorageId,
        request: &mut S3Request<PutObjectInput>,
    ) -> S3Result<(StoredContent, VerifiedDigests)> {
        let mut digests = RunningDigests::of(&request.headers, claimed!(request.input), None)?;
        let mut inspect = |piece: &Bytes| digests.update(piece);
        let received = match request.input.body.take() {
            Some(body) => {
                let mut body = body.map_err(io::Error::other);
                self.objects.receive(owner, &mut body, &mut inspect).await.map_err(failed)?
            }
            None => StoredContent { body: NewBody::Inline(Vec::new()), size: 0 },
        };
        let still_admitted = admitted(request)?.verify_anew().await.map_err(failed);
        match still_admitted.and_then(|()| digests.verify(request)) {
            Ok(verified) => Ok((received, verified)),
            Err(error) => {
                if let NewBody::Stored(stored) = received.body {
                    self.objects.discard(owner, stored).await;
                }
                Err(error)
            }
        }
    }

    pub(crate) async fn put_object(
        &self,
        mut request: S3Request<PutObjectInput>,
    ) -> S3Result<PutObjectOutput> {
        let owner = owner(&request)?;
        self.check_room(owner, request.input.content_length).await?;
        let field = |name| request.extensions.get::<PostForm>()?.field(name);
        judge("acl", field("acl"), owner)?;
        let tags = match field("tagging") {
            Some(xml) => read_form_tags(xml)?,
            None => read_tags(request.input.tagging.as_deref())?,
        };
        let ObjectNotes { headers, metadata } = notes!(request.input, request.extensions);
        let condition =
            condition(request.input.if_match.take(), request.input.if_none_match.take())?;
        let (received, verified) = self.receive(owner, &mut request).await?;
        let input = request.input;
        let put = PutObject {
            place: ObjectPlace { bucket: input.bucket, key: input.key },
            body: received.body,
            etag: hex(&verified.md5),
            headers,
            metadata,
            tags,
            checksum: verified.checksum,
            condition,
        };
        let done = match self.objects.put(owner, &put).await {
            Ok(done) => done,
            Err(problem) => {
                return Err(self.not_stored(owner, put.place, &put.condition, problem).await);
            }
        };
        let mut output = PutObjectOutput {
            e_tag: Some(etag(&put.etag)),
            version_id: done.version.map(|it| write_version(VersionName::Id(it))),
            checksum_type: put.checksum.as_ref().map(type_of),
            ..PutObjectOutput::default()
        };
        set_checksum!(output, put.checksum.as_ref());
        Ok(output)
    }

    pub(crate) async fn copy_object(
        &self,
        request: S3Request<CopyObjectInput>,
    ) -> S3Result<CopyObjectOutput> {
        let (owner, mut input) = (owner(&request)?, request.input);
        let (from, version) = read_source(&input.copy_source)?;
        let to = ObjectPlace { bucket: input.bucket.clone(), key: input.key.clone() };
        let are_notes_replaced =
            is_replaced(input.metadata_directive.as_ref().map(MetadataDirective::as_str))?;
        let are_tags_replaced =
            is_replaced(input.tagging_directive.as_ref().map(TaggingDirective::as_str))?;
        if from == to && version.is_none() && !are_notes_replaced {
            return Err(s3_error!(
                InvalidRequest,
                "A copy onto itself has to replace the metadata."
            ));
        }
        let tags = are_tags_replaced.then(|| read_tags(input.tagging.as_deref())).transpose()?;
        let replaced =
            if are_notes_replaced { Some(notes!(input, request.extensions)) } else { None };
        let copy = CopyObject { from, version, to, replaced, tags, etag: None };
        let condition = condition(input.if_match.take(), input.if_none_match.take())?;
        let copy = CopyIf { copy, condition };
        let (object, done) = self.copy(owner, copy, &input).await?;
        let mut result = CopyObjectResult {
            e_tag: Some(etag(&object.etag)),
            last_modified: Some(timestamp(done.modified_at)),
            checksum_type: object.checksum.as_ref().map(type_of),
            ..CopyObjectResult::default()
        };
        set_checksum!(result, object.checksum.as_ref());
        Ok(CopyObjectOutput {
            copy_object_result: Some(result),
            copy_source_version_id: object.is_versioned.then(|| object.version.to_string()),
            version_id: done.version.map(|it| it.to_string()),
            ..CopyObjectOutput::default()
        })
    }

    /// Copies the source that the conditions were checked on. Returns that, and the copy.
    async fn copy(
        &self,
        owner: StorageId,
        mut copy: CopyIf,
        input: &CopyObjectInput,
    ) -> S3Result<(Object, ObjectPut)> {
        let kind = input.checksum_algorithm.as_ref().map(kind_of).transpose()?;
        let find = FindObject { place: copy.copy.from.clone(), version: copy.copy.version };
        let mut attempts = 0;
        loop {
            let object = self.find(owner, &find).await?.object;
            source_conditions!(input).check_source(&object)?;
            if kind.is_some() && kind != object.checksum.as_ref().map(|it| it.kind) {
                return Err(s3_error!(
                    NotImplemented,
                    "A copy has the checksum of its source, and no other."
                ));
            }
            copy.copy.etag = Some(object.etag.clone());
            attempts += 1;
            let done = if copy.condition == ObjectPrecondition::Any {
                self.objects.call(owner, &copy.copy).await
            } else {
                self.objects.call(owner, &copy).await
            };
            match done {
                Ok(done) => return Ok((object, done)),
                Err(problem)
                    if problem.class.code == "object_changed" && attempts < COPY_ATTEMPTS_MAX => {}
                Err(problem) => {
                    return Err(self
                        .not_stored(owner, copy.copy.to, &copy.condition, problem)
                        .await);
                }
            }
        }
    }
}

/// Parses the source of a copy.
pub(crate) fn read_source(source: &CopySource) -> S3Result<(ObjectPlace, Option<VersionName>)> {
    let CopySource::Bucket { bucket, key, version_id } = source else {
        return Err(s3_error!(NotImplemented, "Name the source as bucket and key."));
    };
    let place = ObjectPlace { bucket: bucket.to_string(), key: key.to_string() };
    Ok((place, read_version(version_id.as_deref())?))
}
