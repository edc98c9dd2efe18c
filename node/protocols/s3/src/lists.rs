//! Lists of objects and versions.

use files::objects::api::{
    KEY_BYTES_MAX, LISTED_MAX, ListObjects, ListVersions, ListedObject, ListedVersion,
    ObjectList as Page, StorageId,
};
use s3s::dto::{
    CommonPrefix, CommonPrefixList, DeleteMarkerEntry, ListObjectVersionsInput,
    ListObjectVersionsOutput, ListObjectsInput, ListObjectsOutput, ListObjectsV2Input,
    ListObjectsV2Output, Object, ObjectStorageClass, ObjectVersion, ObjectVersionStorageClass,
};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::owner;
use crate::backend::Backend;
use crate::errors::failed;
use crate::text::{Encoding, decode, encode, etag, timestamp, write_version};

/// The only storage class.
const STANDARD: &str = "STANDARD";

/// Most queries for one page of versions. Each folder that has more versions than a query reads costs one.
const VERSION_QUERIES_MAX: usize = 16;

/// Some versions of a bucket.
#[derive(Default)]
struct VersionPage {
    versions: Vec<ListedVersion>,
    folders: Vec<String>,
    /// The last key or folder, when there is more.
    next: Option<String>,
}

/// The folder that a key belongs to: up to the first delimiter behind the prefix.
fn folder_of(key: &str, prefix: &str, delimiter: Option<&str>) -> Option<String> {
    let delimiter = delimiter.filter(|it| !it.is_empty())?;
    let (name, _) = key.strip_prefix(prefix)?.split_once(delimiter)?;
    Some([prefix, name, delimiter].concat())
}

/// The last key that a folder can have, or a text between that and all keys behind the folder.
fn end_of(mut folder: String) -> String {
    while folder.len() < KEY_BYTES_MAX {
        folder.push(char::MAX);
    }
    folder
}

/// How many entries a client wants.
fn limit(wanted: Option<i32>) -> S3Result<u32> {
    let Some(wanted) = wanted else { return Ok(LISTED_MAX) };
    let wanted = u32::try_from(wanted)
        .map_err(|_unknown| s3_error!(InvalidArgument, "max-keys is negative"))?;
    Ok(wanted.min(LISTED_MAX))
}

fn listed(object: ListedObject, encoding: Encoding) -> Object {
    Object {
        e_tag: Some(etag(&object.etag)),
        key: Some(encoding.write(object.key)),
        last_modified: Some(timestamp(object.modified_at)),
        size: object.size.try_into().ok(),
        storage_class: Some(ObjectStorageClass::from_static(STANDARD)),
        ..Object::default()
    }
}

fn folders(folders: Vec<String>, encoding: Encoding) -> CommonPrefixList {
    let prefix = |it| CommonPrefix { prefix: Some(encoding.write(it)) };
    folders.into_iter().map(prefix).collect()
}

impl Backend {
    /// Reads a page. The storage may cut it earlier than the client wants.
    async fn page(&self, owner: StorageId, mut list: ListObjects) -> S3Result<Page> {
        let mut page = Page { objects: Vec::new(), folders: Vec::new(), next: None };
        while list.limit > 0 {
            let found = self.objects.ask(owner, &list).await.map_err(failed)?;
            let entries = found.objects.len() + found.folders.len();
            list.limit -= u32::try_from(entries).expect("at most as many as wanted");
            page.objects.extend(found.objects);
            page.folders.extend(found.folders);
            page.next.clone_from(&found.next);
            if found.next.is_none() {
                break;
            }
            list.after = found.next;
        }
        Ok(page)
    }

    pub(crate) async fn list_objects_v2(
        &self,
        request: S3Request<ListObjectsV2Input>,
    ) -> S3Result<ListObjectsV2Output> {
        let (owner, input) = (owner(&request)?, request.input);
        let encoding = Encoding::of(input.encoding_type.as_ref());
        let limit = limit(input.max_keys)?;
        let token = input.continuation_token.as_deref().map(decode);
        let token = token.map(|it| {
            it.ok_or_else(|| s3_error!(InvalidArgument, "The continuation token is incorrect"))
        });
        let list = ListObjects {
            bucket: input.bucket.clone(),
            prefix: input.prefix.clone().unwrap_or_default(),
            delimiter: input.delimiter.clone(),
            after: token.transpose()?.or_else(|| input.start_after.clone()),
            limit,
        };
        let page = self.page(owner, list).await?;
        let key_count = (page.objects.len() + page.folders.len()).try_into().ok();
        let contents = page.objects.into_iter().map(|it| listed(it, encoding)).collect();
        Ok(ListObjectsV2Output {
            name: Some(input.bucket),
            prefix: input.prefix.map(|it| encoding.write(it)),
            max_keys: limit.try_into().ok(),
            key_count,
            continuation_token: input.continuation_token,
            is_truncated: Some(page.next.is_some()),
            next_continuation_token: page.next.as_deref().map(encode),
            contents: Some(contents),
            common_prefixes: Some(folders(page.folders, encoding)),
            delimiter: input.delimiter.map(|it| encoding.write(it)),
            encoding_type: input.encoding_type,
            start_after: input.start_after.map(|it| encoding.write(it)),
            ..ListObjectsV2Output::default()
        })
    }

    pub(crate) async fn list_objects(
        &self,
        request: S3Request<ListObjectsInput>,
    ) -> S3Result<ListObjectsOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let encoding = Encoding::of(input.encoding_type.as_ref());
        let limit = limit(input.max_keys)?;
        let list = ListObjects {
            bucket: input.bucket.clone(),
            prefix: input.prefix.clone().unwrap_or_default(),
            delimiter: input.delimiter.clone(),
            after: input.marker.clone().filter(|it| !it.is_empty()),
            limit,
        };
        let page = self.page(owner, list).await?;
        let contents = page.objects.into_iter().map(|it| listed(it, encoding)).collect();
        Ok(ListObjectsOutput {
            name: Some(input.bucket),
            prefix: input.prefix.map(|it| encoding.write(it)),
            marker: input.marker.map(|it| encoding.write(it)),
            max_keys: limit.try_into().ok(),
            is_truncated: Some(page.next.is_some()),
            next_marker: page.next.map(|it| encoding.write(it)),
            contents: Some(contents),
            common_prefixes: Some(folders(page.folders, encoding)),
            delimiter: input.delimiter.map(|it| encoding.write(it)),
            encoding_type: input.encoding_type,
            ..ListObjectsOutput::default()
        })
    }

    /// Reads a page of versions, with those in a folder as one entry.
    async fn version_page(
        &self,
        owner: StorageId,
        mut list: ListVersions,
        delimiter: Option<&str>,
    ) -> S3Result<VersionPage> {
        let (prefix, limit) = (list.prefix.clone(), list.limit);
        let folder = |key: &str| folder_of(key, &prefix, delimiter);
        let mut page = VersionPage { next: list.after.take(), ..VersionPage::default() };
        for _ in 0..VERSION_QUERIES_MAX {
            list.after = page.next.map(|it| folder(&it).map_or(it, end_of));
            let found = self.objects.ask(owner, &list).await.map_err(failed)?;
            for version in found.versions {
                match folder(&version.object.key) {
                    Some(folder) => page.folders.push(folder),
                    None => page.versions.push(version),
                }
            }
            page.folders.dedup();
            page.next = found.next.map(|it| folder(&it).unwrap_or(it));
            let entries = u32::try_from(page.versions.len() + page.folders.len());
            list.limit = limit.saturating_sub(entries.expect("a few pages"));
            if page.next.is_none() || list.limit == 0 {
                break;
            }
        }
        Ok(page)
    }

    pub(crate) async fn list_object_versions(
        &self,
        request: S3Request<ListObjectVersionsInput>,
    ) -> S3Result<ListObjectVersionsOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let encoding = Encoding::of(input.encoding_type.as_ref());
        let limit = limit(input.max_keys)?;
        let list = ListVersions {
            bucket: input.bucket.clone(),
            prefix: input.prefix.clone().unwrap_or_default(),
            after: input.key_marker.clone().filter(|it| !it.is_empty()),
            limit,
        };
        let page = self.version_page(owner, list, input.delimiter.as_deref()).await?;
        let (markers, versions): (Vec<_>, Vec<_>) =
            page.versions.into_iter().partition(|it| it.is_marker);
        let marker = |it: ListedVersion| DeleteMarkerEntry {
            is_latest: Some(it.is_latest),
            key: Some(encoding.write(it.object.key)),
            last_modified: Some(timestamp(it.object.modified_at)),
            owner: None,
            version_id: Some(write_version(it.version)),
        };
        let version = |it: ListedVersion| ObjectVersion {
            e_tag: Some(etag(&it.object.etag)),
            is_latest: Some(it.is_latest),
            key: Some(encoding.write(it.object.key)),
            last_modified: Some(timestamp(it.object.modified_at)),
            size: it.object.size.try_into().ok(),
            storage_class: Some(ObjectVersionStorageClass::from_static(STANDARD)),
            version_id: Some(write_version(it.version)),
            ..ObjectVersion::default()
        };
        Ok(ListObjectVersionsOutput {
            name: Some(input.bucket),
            prefix: input.prefix.map(|it| encoding.write(it)),
            key_marker: input.key_marker.map(|it| encoding.write(it)),
            max_keys: limit.try_into().ok(),
            is_truncated: Some(page.next.is_some()),
            next_key_marker: page.next.map(|it| encoding.write(it)),
            versions: Some(versions.into_iter().map(version).collect()),
            common_prefixes: Some(folders(page.folders, encoding)),
            delimiter: input.delimiter.map(|it| encoding.write(it)),
            delete_markers: Some(markers.into_iter().map(marker).collect()),
            encoding_type: input.encoding_type,
            ..ListObjectVersionsOutput::default()
        })
    }
}
