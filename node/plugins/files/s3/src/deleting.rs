//! Objects: delete one and many, with conditions.

use files::objects::api::{
    DELETED_MAX, DeleteIfUnchanged, DeleteObjects, DeletedKey, FindObject, KEY_BYTES_MAX, Object,
    ObjectPlace, ReadBucket, StorageId, VersionName,
};
use s3s::dto::{
    Delete, DeleteObjectInput, DeleteObjectOutput, DeleteObjectsInput, DeleteObjectsOutput,
    DeletedObject, ETagCondition, Error, ObjectIdentifier, Timestamp,
};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::{S3Backend, owner};
use crate::conditions::{is_among, is_same_second};
use crate::errors::failed;
use crate::text::{read_version, write_version};

/// Most objects of one request. Source: S3.
const OBJECTS_MAX: usize = 1_000;

/// How an object has to be for its deletion.
#[derive(Default, PartialEq)]
struct DeletePrecondition {
    etag: Option<ETagCondition>,
    modified_at: Option<Timestamp>,
    size: Option<i64>,
}

impl DeletePrecondition {
    fn is_any(&self) -> bool {
        *self == Self { etag: Some(ETagCondition::Any), ..Self::default() }
    }

    fn holds(&self, object: &Object) -> bool {
        self.etag.as_ref().is_none_or(|it| is_among(&object.etag, it))
            && self.modified_at.as_ref().is_none_or(|it| is_same_second(it, object.modified_at))
            && self.size.is_none_or(|it| u64::try_from(it) == Ok(object.size))
    }
}

fn read_object(object: ObjectIdentifier) -> S3Result<(DeletedKey, DeletePrecondition)> {
    let ObjectIdentifier { e_tag, key, last_modified_time: modified_at, size, version_id } = object;
    if key.is_empty() || key.len() > KEY_BYTES_MAX {
        return Err(s3_error!(KeyTooLongError, "A key has 1 to {KEY_BYTES_MAX} bytes."));
    }
    let etag = e_tag
        .map(|it| if it.value() == "*" { ETagCondition::Any } else { ETagCondition::ETag(it) });
    let version = read_version(version_id.as_deref())?;
    Ok((DeletedKey { key, version }, DeletePrecondition { etag, modified_at, size }))
}

impl S3Backend {
    /// Deletes objects. Returns the delete marker that was added or removed, for each.
    async fn delete(
        &self,
        owner: StorageId,
        bucket: &str,
        objects: &[DeletedKey],
    ) -> S3Result<Vec<Option<VersionName>>> {
        let mut markers = Vec::new();
        for batch in objects.chunks(DELETED_MAX) {
            let delete = DeleteObjects { bucket: bucket.to_owned(), objects: batch.to_vec() };
            let done = self.objects.call(owner, &delete).await.map_err(failed)?;
            markers.extend(done.objects.into_iter().map(|it| it.marker));
        }
        Ok(markers)
    }

    /// Deletes an object if it is as expected. One that is gone counts as deleted, so that a repeat succeeds; a delete
    /// marker in its place has no `ETag`, size or time that could match.
    async fn delete_if(
        &self,
        owner: StorageId,
        bucket: &str,
        object: DeletedKey,
        expected: &DeletePrecondition,
    ) -> S3Result<Option<VersionName>> {
        let place = ObjectPlace { bucket: bucket.to_owned(), key: object.key.clone() };
        let read =
            match self.objects.ask(owner, &FindObject { place, version: object.version }).await {
                Ok(found) if expected.holds(&found.object) => found.object.version,
                Ok(_) => return Err(s3_error!(PreconditionFailed)),
                Err(problem) => {
                    return match problem.class.code {
                        "object_unknown" => Ok(None),
                        "object_deleted" if expected.is_any() => Ok(None),
                        "object_delete_marker" | "object_deleted" => {
                            Err(s3_error!(PreconditionFailed))
                        }
                        _ => Err(failed(problem)),
                    };
                }
            };
        let delete = DeleteIfUnchanged { bucket: bucket.to_owned(), object, read };
        Ok(self.objects.call(owner, &delete).await.map_err(failed)?.marker)
    }

    pub(crate) async fn delete_object(
        &self,
        request: S3Request<DeleteObjectInput>,
    ) -> S3Result<DeleteObjectOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let version = read_version(input.version_id.as_deref())?;
        let object = DeletedKey { key: input.key, version };
        let expected = DeletePrecondition {
            etag: input.if_match,
            modified_at: input.if_match_last_modified_time,
            size: input.if_match_size,
        };
        let marker = if expected == DeletePrecondition::default() {
            self.delete(owner, &input.bucket, &[object]).await?.pop().flatten()
        } else {
            self.delete_if(owner, &input.bucket, object, &expected).await?
        };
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
        let (Delete { objects, quiet }, bucket) = (input.delete, input.bucket);
        if objects.len() > OBJECTS_MAX {
            return Err(s3_error!(MalformedXML, "Name at most {OBJECTS_MAX} objects."));
        }
        self.objects.ask(owner, &ReadBucket { bucket: bucket.clone() }).await.map_err(failed)?;
        let (mut plain, mut done, mut errors) = (Vec::new(), Vec::new(), Vec::new());
        for object in objects {
            let (key, version_id) = (Some(object.key.clone()), object.version_id.clone());
            let deleted = match read_object(object) {
                Ok((object, expected)) if expected == DeletePrecondition::default() => {
                    plain.push(object);
                    continue;
                }
                Ok((object, expected)) => {
                    let marker = self.delete_if(owner, &bucket, object.clone(), &expected).await;
                    marker.map(|it| (object, it))
                }
                Err(error) => Err(error),
            };
            match deleted {
                Ok(deleted) => done.push(deleted),
                Err(error) => {
                    let (code, message) = (
                        Some(error.code().as_str().to_owned()),
                        error.message().map(str::to_owned),
                    );
                    errors.push(Error { code, key, message, version_id });
                }
            }
        }
        let markers = self.delete(owner, &bucket, &plain).await?;
        let deleted =
            plain.into_iter().zip(markers).chain(done).map(|(object, marker)| DeletedObject {
                key: Some(object.key),
                version_id: object.version.map(write_version),
                delete_marker: marker.map(|_| true),
                delete_marker_version_id: marker.map(write_version),
            });
        let deleted = (quiet != Some(true)).then(|| deleted.collect());
        Ok(DeleteObjectsOutput { deleted, errors: Some(errors), ..DeleteObjectsOutput::default() })
    }
}
