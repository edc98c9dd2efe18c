//! Tags of objects and buckets.

use files::objects::api::{BucketOption, FindObject, ObjectPlace, TAGS_MAX, TagObject, TextPair};
use s3s::dto::{
    DeleteBucketTaggingInput, DeleteBucketTaggingOutput, DeleteObjectTaggingInput,
    DeleteObjectTaggingOutput, GetBucketTaggingInput, GetBucketTaggingOutput,
    GetObjectTaggingInput, GetObjectTaggingOutput, PutBucketTaggingInput, PutBucketTaggingOutput,
    PutObjectTaggingInput, PutObjectTaggingOutput, Tag, Tagging,
};
use s3s::xml::{Deserialize, Deserializer};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::{S3Backend, owner};
use crate::errors::failed;
use crate::text::{read_query, read_version};

/// Most tags of a bucket. Source: S3.
const BUCKET_TAGS_MAX: usize = 50;

/// Longest name of a tag, in characters. Source: S3.
const NAME_CHARS_MAX: usize = 128;

/// Longest value of a tag, in characters. Source: S3.
const VALUE_CHARS_MAX: usize = 256;

/// Reads at most `count_max` tags, and sorts them by name.
pub(crate) fn read_tag_set(tags: Vec<Tag>, count_max: usize) -> S3Result<Vec<TextPair>> {
    let tag = |Tag { key, value }| {
        let name = key.filter(|it| (1..=NAME_CHARS_MAX).contains(&it.chars().count()))?;
        let text = value.filter(|it| it.chars().count() <= VALUE_CHARS_MAX)?;
        // XML cannot represent control characters.
        (!name.contains(char::is_control) && !text.contains(char::is_control))
            .then_some(TextPair { name, text })
    };
    let count = tags.len();
    let mut tags: Vec<_> = tags.into_iter().filter_map(tag).collect();
    tags.sort();
    tags.dedup_by(|one, other| one.name == other.name);
    if tags.len() < count || count > count_max {
        return Err(s3_error!(
            InvalidTag,
            "There are at most {count_max} tags, each with a key of its own of 1 to {NAME_CHARS_MAX} characters, and a value of at most {VALUE_CHARS_MAX}."
        ));
    }
    Ok(tags)
}

/// Reads tags from the header `x-amz-tagging`, which has them as a query.
pub(crate) fn read_tags(header: Option<&str>) -> S3Result<Vec<TextPair>> {
    let pairs = read_query(header.unwrap_or_default()).ok_or_else(|| s3_error!(InvalidTag))?;
    let tag = |(key, value)| Tag { key: Some(key), value: Some(value) };
    read_tag_set(pairs.into_iter().map(tag).collect(), TAGS_MAX)
}

/// Reads tags from the field `tagging` of a form, which has them as XML.
pub(crate) fn read_form_tags(xml: &str) -> S3Result<Vec<TextPair>> {
    let tagging = Tagging::deserialize(&mut Deserializer::new(xml.as_bytes()));
    let Tagging { tag_set } = tagging.map_err(|it| s3_error!(it, MalformedXML))?;
    read_tag_set(tag_set, TAGS_MAX)
}

pub(crate) fn write_tags(tags: Vec<TextPair>) -> Vec<Tag> {
    tags.into_iter().map(|it| Tag { key: Some(it.name), value: Some(it.text) }).collect()
}

impl S3Backend {
    pub(crate) async fn get_object_tagging(
        &self,
        request: S3Request<GetObjectTaggingInput>,
    ) -> S3Result<GetObjectTaggingOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let version = read_version(input.version_id.as_deref())?;
        let find =
            FindObject { place: ObjectPlace { bucket: input.bucket, key: input.key }, version };
        let object = self.find(owner, &find).await?.object;
        let version_id =
            input.version_id.or_else(|| object.is_versioned.then(|| object.version.to_string()));
        Ok(GetObjectTaggingOutput { tag_set: write_tags(object.tags), version_id })
    }

    pub(crate) async fn put_object_tagging(
        &self,
        request: S3Request<PutObjectTaggingInput>,
    ) -> S3Result<PutObjectTaggingOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let Tagging { tag_set } = input.tagging;
        let place = ObjectPlace { bucket: input.bucket, key: input.key };
        let version = read_version(input.version_id.as_deref())?;
        let tags = read_tag_set(tag_set, TAGS_MAX)?;
        self.objects.call(owner, &TagObject { place, version, tags }).await.map_err(failed)?;
        Ok(PutObjectTaggingOutput { version_id: input.version_id })
    }

    pub(crate) async fn delete_object_tagging(
        &self,
        request: S3Request<DeleteObjectTaggingInput>,
    ) -> S3Result<DeleteObjectTaggingOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let place = ObjectPlace { bucket: input.bucket, key: input.key };
        let (version, tags) = (read_version(input.version_id.as_deref())?, Vec::new());
        self.objects.call(owner, &TagObject { place, version, tags }).await.map_err(failed)?;
        Ok(DeleteObjectTaggingOutput { version_id: input.version_id })
    }

    pub(crate) async fn get_bucket_tagging(
        &self,
        request: S3Request<GetBucketTaggingInput>,
    ) -> S3Result<GetBucketTaggingOutput> {
        let tags = self.options(owner(&request)?, request.input.bucket).await?.tags;
        if tags.is_empty() {
            return Err(s3_error!(NoSuchTagSet));
        }
        Ok(GetBucketTaggingOutput { tag_set: write_tags(tags) })
    }

    pub(crate) async fn put_bucket_tagging(
        &self,
        request: S3Request<PutBucketTaggingInput>,
    ) -> S3Result<PutBucketTaggingOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let tags = read_tag_set(input.tagging.tag_set, BUCKET_TAGS_MAX)?;
        self.set(owner, input.bucket, BucketOption::Tags(tags)).await?;
        Ok(PutBucketTaggingOutput {})
    }

    pub(crate) async fn delete_bucket_tagging(
        &self,
        request: S3Request<DeleteBucketTaggingInput>,
    ) -> S3Result<DeleteBucketTaggingOutput> {
        self.set(owner(&request)?, request.input.bucket, BucketOption::Tags(Vec::new())).await?;
        Ok(DeleteBucketTaggingOutput {})
    }
}
