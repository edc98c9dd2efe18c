//! Objects: `GetObjectAttributes`.

use files::objects::api::{FindObject, Object, ObjectContent, ObjectPlace, StorageId};
use s3s::dto::{
    Checksum, GetObjectAttributesInput, GetObjectAttributesOutput, GetObjectAttributesParts,
    ObjectAttributes, ObjectPart, StorageClass,
};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::{S3Backend, owner};
use crate::checksums::{has_one_part, set_checksum, type_of, write};
use crate::lists::limit;
use crate::text::{etag, read_version, timestamp, write_version};

impl S3Backend {
    pub(crate) async fn get_object_attributes(
        &self,
        request: S3Request<GetObjectAttributesInput>,
    ) -> S3Result<GetObjectAttributesOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let place = ObjectPlace { bucket: input.bucket.clone(), key: input.key.clone() };
        let version = read_version(input.version_id.as_deref())?;
        let object = self.find(owner, &FindObject { place, version }).await?.object;
        let mut output = GetObjectAttributesOutput {
            last_modified: Some(timestamp(object.modified_at)),
            version_id: (object.is_versioned || version.is_some())
                .then(|| write_version(object.version_name())),
            ..GetObjectAttributesOutput::default()
        };
        let mut names: Vec<_> = input
            .object_attributes
            .iter()
            .flat_map(|it| it.as_str().split(','))
            .map(str::trim)
            .collect();
        names.sort_unstable();
        names.dedup();
        for name in names {
            match name {
                ObjectAttributes::CHECKSUM => output.checksum = checksum(&object),
                ObjectAttributes::ETAG => output.e_tag = Some(etag(&object.etag)),
                ObjectAttributes::OBJECT_PARTS => {
                    output.object_parts = self.object_parts(owner, &object, &input).await?;
                }
                ObjectAttributes::OBJECT_SIZE => output.object_size = object.size.try_into().ok(),
                ObjectAttributes::STORAGE_CLASS => {
                    output.storage_class = Some(StorageClass::from_static(StorageClass::STANDARD));
                }
                _ => return Err(s3_error!(InvalidArgument, "There is no attribute {name:?}.")),
            }
        }
        Ok(output)
    }

    async fn object_parts(
        &self,
        owner: StorageId,
        object: &Object,
        input: &GetObjectAttributesInput,
    ) -> S3Result<Option<GetObjectAttributesParts>> {
        let part = |number: u16, size: u64, checksum| {
            let mut part = ObjectPart {
                part_number: Some(number.into()),
                size: size.try_into().ok(),
                ..ObjectPart::default()
            };
            set_checksum!(part, Option::as_ref(&checksum));
            part
        };
        let mut parts: Vec<_> = match object.content {
            ObjectContent::Parts(upload) => {
                let parts = self.parts(owner, upload).await?.into_iter();
                parts.map(|it| part(it.number, it.blob.size, it.checksum)).collect()
            }
            ObjectContent::Blob(_) if has_one_part(object) => {
                vec![part(1, object.size, object.checksum.clone().filter(|it| it.is_of_whole))]
            }
            ObjectContent::Blob(_) | ObjectContent::Inline(_) => return Ok(None),
        };
        let (total, limit) = (parts.len(), limit(input.max_parts)?);
        parts.retain(|it| it.part_number > input.part_number_marker);
        let is_truncated = parts.len() > limit as usize;
        parts.truncate(limit as usize);
        Ok(Some(GetObjectAttributesParts {
            is_truncated: Some(is_truncated),
            max_parts: limit.try_into().ok(),
            next_part_number_marker: parts.last().and_then(|it| it.part_number),
            part_number_marker: Some(input.part_number_marker.unwrap_or(0)),
            parts: Some(parts),
            total_parts_count: total.try_into().ok(),
        }))
    }
}

/// The checksum of an object, here without the number of its parts.
fn checksum(object: &Object) -> Option<Checksum> {
    let mut checksum = object.checksum.clone()?;
    checksum.text.truncate(checksum.text.find('-').unwrap_or(checksum.text.len()));
    Some(Checksum { checksum_type: Some(type_of(&checksum)), ..write(Some(&checksum)) })
}
