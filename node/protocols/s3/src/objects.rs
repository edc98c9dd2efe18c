//! Objects: put, copy, delete, tags.

use std::io;

use blobs::Received;
use bytes::Bytes;
use entity::digest::hex;
use files::objects::api::{
    Condition, CopyObject, DELETED_MAX, DeleteObjects, DeletedKey, FindObject, INLINE_BYTES_MAX,
    NewBody, ObjectNotes, ObjectPlace, PutObject, ReadUsage, StorageId, TagObject, TextPair,
    VersionName,
};
use futures::TryStreamExt;
use s3s::dto::{
    CopyObjectInput, CopyObjectOutput, CopyObjectResult, CopySource, DeleteObjectInput,
    DeleteObjectOutput, DeleteObjectTaggingInput, DeleteObjectTaggingOutput, DeleteObjectsInput,
    DeleteObjectsOutput, DeletedObject, ETag, ETagCondition, GetObjectTaggingInput,
    GetObjectTaggingOutput, Metadata, MetadataDirective, ObjectIdentifier, PutObjectInput,
    PutObjectOutput, PutObjectTaggingInput, PutObjectTaggingOutput, Tag, TaggingDirective,
    Timestamp, TimestampFormat,
};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::{admitted, owner};
use crate::backend::Backend;
use crate::checksums::{Digests, Verified, set_checksum};
use crate::errors::failed;
use crate::text::{etag, read_tags, read_version, timestamp, write_version};

/// Notes of the requests that store something.
macro_rules! notes {
    ($input:expr) => {
        files::objects::api::ObjectNotes {
            headers: files::objects::api::ObjectHeaders {
                content_type: $input.content_type.take(),
                content_disposition: $input.content_disposition.take(),
                content_encoding: $input.content_encoding.take(),
                content_language: $input.content_language.take(),
                cache_control: $input.cache_control.take(),
                expires: $input.expires.take().and_then(|it| $crate::objects::http_date(&it)),
            },
            metadata: $crate::objects::read_metadata($input.metadata.take()),
        }
    };
}
pub(crate) use notes;

pub(crate) fn http_date(at: &Timestamp) -> Option<String> {
    let mut text = Vec::new();
    at.format(TimestampFormat::HttpDate, &mut text).ok()?;
    String::from_utf8(text).ok()
}

pub(crate) fn read_metadata(metadata: Option<Metadata>) -> Vec<TextPair> {
    let pairs = metadata.into_iter().flatten().map(|(name, text)| TextPair { name, text });
    let mut pairs: Vec<_> = pairs.collect();
    pairs.sort();
    pairs
}

/// How the object has to be for a put.
pub(crate) fn condition(
    matches: Option<ETagCondition>,
    differs: Option<ETagCondition>,
) -> S3Result<Condition> {
    let value = |it: ETagCondition| it.into_etag().map(ETag::into_value);
    match (matches, differs) {
        (None, None) => Ok(Condition::Any),
        (Some(it), None) => Ok(value(it).map_or(Condition::Present, Condition::Matches)),
        (None, Some(it)) => Ok(value(it).map_or(Condition::Absent, Condition::Differs)),
        (Some(_), Some(_)) => {
            Err(s3_error!(NotImplemented, "Use If-Match or If-None-Match, not both."))
        }
    }
}

impl Backend {
    /// Refuses content for which there is no room before it is sent.
    pub(crate) async fn check_room(&self, owner: StorageId, length: Option<i64>) -> S3Result<()> {
        let length = length.and_then(|it| u64::try_from(it).ok()).unwrap_or(0);
        if length <= INLINE_BYTES_MAX as u64 {
            return Ok(());
        }
        let usage = self.objects.ask_recent(owner, ReadUsage {}).await.map_err(failed)?;
        if usage.used_bytes + length > usage.quota_bytes {
            let message = "The storage of this account would be exceeded; delete something first.";
            let mut error = s3s::S3Error::with_message(
                s3s::S3ErrorCode::Custom("QuotaExceeded".into()),
                message,
            );
            error.set_status_code(http::StatusCode::FORBIDDEN);
            return Err(error);
        }
        Ok(())
    }

    /// Stores content, and compares it with its digests.
    async fn receive(
        &self,
        owner: StorageId,
        request: &mut S3Request<PutObjectInput>,
    ) -> S3Result<(Received, Verified)> {
        let mut digests = Digests::of(&request.headers, None);
        let mut inspect = |piece: &Bytes| digests.update(piece);
        let received = match request.input.body.take() {
            Some(body) => {
                let mut body = body.map_err(io::Error::other);
                self.objects.receive(owner, &mut body, &mut inspect).await.map_err(failed)?
            }
            None => Received { body: NewBody::Inline(Vec::new()), size: 0 },
        };
        let still_admitted = admitted(request)?.verify_anew().await.map_err(failed);
        match still_admitted.and_then(|()| digests.verify(request)) {
            Ok(verified) => Ok((received, verified)),
            Err(error) => {
                if let NewBody::Stored(stored) = received.body {
                    self.objects.discard(owner, stored, None).await;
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
        let tags = read_tags(request.input.tagging.as_deref())?;
        let condition =
            condition(request.input.if_match.take(), request.input.if_none_match.take())?;
        let (received, verified) = self.receive(owner, &mut request).await?;
        let mut input = request.input;
        let ObjectNotes { headers, metadata } = notes!(input);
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
        let done = self.objects.put(owner, &put).await.map_err(failed)?;
        let mut output = PutObjectOutput {
            e_tag: Some(etag(&put.etag)),
            version_id: done.version.map(|it| write_version(VersionName::Id(it))),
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
        let is_replaced = input
            .metadata_directive
            .as_ref()
            .is_some_and(|it| it.as_str() == MetadataDirective::REPLACE);
        if from == to && version.is_none() && !is_replaced {
            return Err(s3_error!(
                InvalidRequest,
                "A copy onto itself has to replace the metadata."
            ));
        }
        let find = FindObject { place: from.clone(), version };
        let object = self.objects.ask(owner, &find).await.map_err(failed)?.object;
        let (matches, differs) =
            (input.copy_source_if_match.take(), input.copy_source_if_none_match.take());
        let holds = |it: Condition| match it {
            Condition::Any | Condition::Present => true,
            Condition::Absent => false,
            Condition::Matches(etag) => etag == object.etag,
            Condition::Differs(etag) => etag != object.etag,
        };
        if !holds(condition(matches, None)?) || !holds(condition(None, differs)?) {
            return Err(s3_error!(PreconditionFailed));
        }
        let are_tags_replaced = input
            .tagging_directive
            .as_ref()
            .is_some_and(|it| it.as_str() == TaggingDirective::REPLACE);
        let tags = are_tags_replaced.then(|| read_tags(input.tagging.as_deref())).transpose()?;
        let replaced = is_replaced.then(|| notes!(input));
        let copy =
            CopyObject { from, version, to, replaced, tags, etag: Some(object.etag.clone()) };
        let done = self.objects.call(owner, &copy).await.map_err(failed)?;
        let result = CopyObjectResult {
            e_tag: Some(etag(&object.etag)),
            last_modified: Some(timestamp(done.modified_at)),
            ..CopyObjectResult::default()
        };
        Ok(CopyObjectOutput {
            copy_object_result: Some(result),
            copy_source_version_id: object.is_versioned.then(|| object.version.to_string()),
            version_id: done.version.map(|it| it.to_string()),
            ..CopyObjectOutput::default()
        })
    }

    pub(crate) async fn delete_object(
        &self,
        request: S3Request<DeleteObjectInput>,
    ) -> S3Result<DeleteObjectOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let version = read_version(input.version_id.as_deref())?;
        let objects = vec![DeletedKey { key: input.key, version }];
        let delete = DeleteObjects { bucket: input.bucket, objects };
        let deleted = self.objects.call(owner, &delete).await.map_err(failed)?.objects.pop();
        let marker = deleted.and_then(|it| it.marker);
        Ok(DeleteObjectOutput {
            delete_marker: marker.map(|_| true),
            version_id: marker.or(version).map(write_version),
            ..DeleteObjectOutput::default()
        })
    }

    pub(crate) async fn delete_objects(
        &self,
        request: S3Request<DeleteObjectsInput>,
    ) -> S3Result<DeleteObjectsOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let mut deleted = Vec::new();
        for batch in input.delete.objects.chunks(DELETED_MAX) {
            let key = |it: &ObjectIdentifier| {
                Ok(DeletedKey {
                    key: it.key.clone(),
                    version: read_version(it.version_id.as_deref())?,
                })
            };
            let objects = batch.iter().map(key).collect::<S3Result<_>>()?;
            let delete = DeleteObjects { bucket: input.bucket.clone(), objects };
            let done = self.objects.call(owner, &delete).await.map_err(failed)?.objects;
            deleted.extend(batch.iter().zip(done).map(|(wanted, done)| DeletedObject {
                key: Some(wanted.key.clone()),
                version_id: wanted.version_id.clone(),
                delete_marker: done.marker.map(|_| true),
                delete_marker_version_id: done.marker.map(write_version),
            }));
        }
        let deleted = (!input.delete.quiet.unwrap_or(false)).then_some(deleted);
        Ok(DeleteObjectsOutput { deleted, ..DeleteObjectsOutput::default() })
    }

    pub(crate) async fn get_object_tagging(
        &self,
        request: S3Request<GetObjectTaggingInput>,
    ) -> S3Result<GetObjectTaggingOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let version = read_version(input.version_id.as_deref())?;
        let find =
            FindObject { place: ObjectPlace { bucket: input.bucket, key: input.key }, version };
        let tags = self.objects.ask(owner, &find).await.map_err(failed)?.object.tags;
        let tag = |it: TextPair| Tag { key: Some(it.name), value: Some(it.text) };
        Ok(GetObjectTaggingOutput {
            tag_set: tags.into_iter().map(tag).collect(),
            version_id: input.version_id,
        })
    }

    pub(crate) async fn put_object_tagging(
        &self,
        request: S3Request<PutObjectTaggingInput>,
    ) -> S3Result<PutObjectTaggingOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let tag = |it: Tag| Some(TextPair { name: it.key?, text: it.value? });
        let tags = input.tagging.tag_set.into_iter().map(tag).collect::<Option<_>>();
        let place = ObjectPlace { bucket: input.bucket, key: input.key };
        let version = read_version(input.version_id.as_deref())?;
        let tags = tags.ok_or_else(|| s3_error!(InvalidTag))?;
        self.objects.call(owner, &TagObject { place, version, tags }).await.map_err(failed)?;
        Ok(PutObjectTaggingOutput { version_id: input.version_id })
    }

    pub(crate) async fn delete_object_tagging(
        &self,
        request: S3Request<DeleteObjectTaggingInput>,
    ) -> S3Result<DeleteObjectTaggingOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let place = ObjectPlace { bucket: input.bucket, key: input.key };
        let version = read_version(input.version_id.as_deref())?;
        self.objects
            .call(owner, &TagObject { place, version, tags: Vec::new() })
            .await
            .map_err(failed)?;
        Ok(DeleteObjectTaggingOutput { version_id: input.version_id })
    }
}

/// What is to be copied.
pub(crate) fn read_source(source: &CopySource) -> S3Result<(ObjectPlace, Option<VersionName>)> {
    let CopySource::Bucket { bucket, key, version_id } = source else {
        return Err(s3_error!(NotImplemented, "Name the source as bucket and key."));
    };
    let place = ObjectPlace { bucket: bucket.to_string(), key: key.to_string() };
    Ok((place, read_version(version_id.as_deref())?))
}
