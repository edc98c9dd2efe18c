//! Lists of objects, versions and uploads.

use files::objects::api::{
    KEY_BYTES_MAX, LISTED_MAX, ListObjects, ListUploads, ListVersions, ListedObject, ListedVersion,
    ObjectList as Page, PageVersions, StorageId, VersionName,
};
use gateway::query::percent_decoded;
use s3s::dto::{
    CommonPrefix, CommonPrefixList, DeleteMarkerEntry, ListMultipartUploadsInput,
    ListMultipartUploadsOutput, ListObjectVersionsInput, ListObjectVersionsOutput,
    ListObjectsInput, ListObjectsOutput, ListObjectsV2Input, ListObjectsV2Output, MultipartUpload,
    Object, ObjectStorageClass, ObjectVersion, ObjectVersionStorageClass, Owner,
};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::{S3Backend, owner};
use crate::checksums::algorithm_of;
use crate::errors::failed;
use crate::text::{ListKeyEncoding, encode, etag, read_version, timestamp, write_version};

/// The only storage class.
const STANDARD: &str = "STANDARD";

/// Most queries for one page of versions. Each folder that has more versions than a query reads costs one.
const VERSION_QUERIES_MAX: usize = 16;

/// Some versions of a bucket.
#[derive(Default)]
struct VersionPage {
    versions: Vec<ListedVersion>,
    folders: Vec<String>,
    /// The last key with its version, or the last folder, when there is more.
    next: Option<(String, Option<VersionName>)>,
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
pub(crate) fn limit(wanted: Option<i32>) -> S3Result<u32> {
    let Some(wanted) = wanted else { return Ok(LISTED_MAX) };
    let wanted = u32::try_from(wanted)
        .map_err(|_unknown| s3_error!(InvalidArgument, "The size of a page is negative."))?;
    Ok(wanted.min(LISTED_MAX))
}

pub(crate) fn write_owner(owner: StorageId) -> Owner {
    Owner { display_name: None, id: Some(owner.to_string()) }
}

/// The delimiter as a response repeats it.
fn write_delimiter(delimiter: Option<String>, encoding: ListKeyEncoding) -> Option<String> {
    delimiter.filter(|it| !it.is_empty()).map(|it| encoding.write(it))
}

fn listed(object: ListedObject, owner: Option<StorageId>, encoding: ListKeyEncoding) -> Object {
    Object {
        owner: owner.map(write_owner),
        e_tag: Some(etag(&object.etag)),
        key: Some(encoding.write(object.key)),
        last_modified: Some(timestamp(object.modified_at)),
        size: object.size.try_into().ok(),
        storage_class: Some(ObjectStorageClass::from_static(STANDARD)),
        ..Object::default()
    }
}

fn folders(folders: Vec<String>, encoding: ListKeyEncoding) -> CommonPrefixList {
    let prefix = |it| CommonPrefix { prefix: Some(encoding.write(it)) };
    folders.into_iter().map(prefix).collect()
}

impl S3Backend {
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
        let encoding = ListKeyEncoding::of(input.encoding_type.as_ref())?;
        let limit = limit(input.max_keys)?;
        let token =
            input.continuation_token.as_deref().filter(|it| !it.is_empty()).map(percent_decoded);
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
        let shown = (input.fetch_owner == Some(true)).then_some(owner);
        let contents = page.objects.into_iter().map(|it| listed(it, shown, encoding)).collect();
        Ok(ListObjectsV2Output {
            name: Some(input.bucket),
            prefix: Some(encoding.write(input.prefix.unwrap_or_default())),
            max_keys: limit.try_into().ok(),
            key_count,
            continuation_token: input.continuation_token,
            is_truncated: Some(page.next.is_some()),
            next_continuation_token: page.next.as_deref().map(encode),
            contents: Some(contents),
            common_prefixes: Some(folders(page.folders, encoding)),
            delimiter: write_delimiter(input.delimiter, encoding),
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
        let encoding = ListKeyEncoding::of(input.encoding_type.as_ref())?;
        let limit = limit(input.max_keys)?;
        let list = ListObjects {
            bucket: input.bucket.clone(),
            prefix: input.prefix.clone().unwrap_or_default(),
            delimiter: input.delimiter.clone(),
            after: input.marker.clone().filter(|it| !it.is_empty()),
            limit,
        };
        let page = self.page(owner, list).await?;
        let contents =
            page.objects.into_iter().map(|it| listed(it, Some(owner), encoding)).collect();
        Ok(ListObjectsOutput {
            name: Some(input.bucket),
            prefix: Some(encoding.write(input.prefix.unwrap_or_default())),
            marker: Some(encoding.write(input.marker.unwrap_or_default())),
            max_keys: limit.try_into().ok(),
            is_truncated: Some(page.next.is_some()),
            next_marker: page.next.map(|it| encoding.write(it)),
            contents: Some(contents),
            common_prefixes: Some(folders(page.folders, encoding)),
            delimiter: write_delimiter(input.delimiter, encoding),
            encoding_type: input.encoding_type,
            ..ListObjectsOutput::default()
        })
    }

    /// Reads a page of versions, with those in a folder as one entry.
    async fn version_page(
        &self,
        owner: StorageId,
        mut asked: PageVersions,
        delimiter: Option<&str>,
    ) -> S3Result<VersionPage> {
        let (prefix, limit) = (asked.list.prefix.clone(), asked.list.limit);
        let folder = |key: &str| folder_of(key, &prefix, delimiter);
        let mut page = VersionPage::default();
        for _ in 0..VERSION_QUERIES_MAX {
            if asked.list.limit == 0 {
                break;
            }
            if let Some(folder) = asked.list.after.as_deref().and_then(folder) {
                (asked.list.after, asked.after_version) = (Some(end_of(folder)), None);
            }
            let found = self.objects.ask(owner, &asked).await.map_err(failed)?;
            (asked.list.after, asked.after_version) =
                (found.next, found.versions.last().map(|it| it.version));
            for version in found.versions {
                match folder(&version.object.key) {
                    Some(folder) => page.folders.push(folder),
                    None => page.versions.push(version),
                }
            }
            page.folders.dedup();
            let next =
                |key: String| folder(&key).map_or((key, asked.after_version), |it| (it, None));
            page.next = asked.list.after.clone().map(next);
            let entries = u32::try_from(page.versions.len() + page.folders.len());
            asked.list.limit = limit.saturating_sub(entries.expect("a few pages"));
            if page.next.is_none() {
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
        let encoding = ListKeyEncoding::of(input.encoding_type.as_ref())?;
        let limit = limit(input.max_keys)?;
        let list = ListVersions {
            bucket: input.bucket.clone(),
            prefix: input.prefix.clone().unwrap_or_default(),
            after: input.key_marker.clone().filter(|it| !it.is_empty()),
            limit,
        };
        let after_version = read_version(input.version_id_marker.as_deref());
        let after_version = after_version.ok().filter(|it| it.is_none() || list.after.is_some());
        let after_version = after_version.ok_or_else(|| {
            s3_error!(InvalidArgument, "version-id-marker names a version of key-marker.")
        })?;
        let page = self
            .version_page(owner, PageVersions { list, after_version }, input.delimiter.as_deref())
            .await?;
        let (markers, versions): (Vec<_>, Vec<_>) =
            page.versions.into_iter().partition(|it| it.is_marker);
        let marker = |it: ListedVersion| DeleteMarkerEntry {
            is_latest: Some(it.is_latest),
            key: Some(encoding.write(it.object.key)),
            last_modified: Some(timestamp(it.object.modified_at)),
            owner: Some(write_owner(owner)),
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
            owner: Some(write_owner(owner)),
            ..ObjectVersion::default()
        };
        Ok(ListObjectVersionsOutput {
            name: Some(input.bucket),
            prefix: Some(encoding.write(input.prefix.unwrap_or_default())),
            key_marker: Some(encoding.write(input.key_marker.unwrap_or_default())),
            version_id_marker: Some(input.version_id_marker.unwrap_or_default()),
            max_keys: limit.try_into().ok(),
            is_truncated: Some(page.next.is_some()),
            next_version_id_marker: page.next.as_ref().and_then(|it| it.1).map(write_version),
            next_key_marker: page.next.map(|it| encoding.write(it.0)),
            versions: Some(versions.into_iter().map(version).collect()),
            common_prefixes: Some(folders(page.folders, encoding)),
            delimiter: write_delimiter(input.delimiter, encoding),
            delete_markers: Some(markers.into_iter().map(marker).collect()),
            encoding_type: input.encoding_type,
            ..ListObjectVersionsOutput::default()
        })
    }

    pub(crate) async fn list_multipart_uploads(
        &self,
        request: S3Request<ListMultipartUploadsInput>,
    ) -> S3Result<ListMultipartUploadsOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let (encoding, limit) =
            (ListKeyEncoding::of(input.encoding_type.as_ref())?, limit(input.max_uploads)?);
        let prefix = input.prefix.unwrap_or_default();
        let list = ListUploads { bucket: input.bucket.clone(), prefix: prefix.clone() };
        let after = input.key_marker.unwrap_or_default();
        let after_id = input.upload_id_marker.unwrap_or_default();
        // Each entry is a folder, or a key with its upload. Texts of ids sort as the ids do.
        let mut entries = Vec::new();
        for upload in self.objects.ask(owner, &list).await.map_err(failed)?.uploads {
            let (key, id) = (&upload.place.key, upload.upload.to_string());
            match folder_of(key, &prefix, input.delimiter.as_deref()) {
                Some(folder) if folder > after => entries.push((folder, None)),
                None if *key > after
                    || (*key == after && !after_id.is_empty() && id > after_id) =>
                {
                    entries.push((key.clone(), Some(upload)));
                }
                Some(_) | None => {}
            }
        }
        entries.dedup();
        let is_truncated = limit > 0 && entries.len() > limit as usize;
        entries.truncate(limit as usize);
        let next = entries.last().filter(|_| is_truncated).cloned();
        let (mut uploads, mut names) = (Vec::new(), Vec::new());
        for (name, upload) in entries {
            match upload {
                None => names.push(name),
                Some(it) => uploads.push(MultipartUpload {
                    checksum_algorithm: it.checksum.map(algorithm_of),
                    initiated: Some(timestamp(it.begun_at)),
                    key: Some(encoding.write(name)),
                    owner: Some(write_owner(owner)),
                    upload_id: Some(it.upload.to_string()),
                    ..MultipartUpload::default()
                }),
            }
        }
        Ok(ListMultipartUploadsOutput {
            bucket: Some(input.bucket),
            common_prefixes: Some(folders(names, encoding)),
            delimiter: write_delimiter(input.delimiter, encoding),
            encoding_type: input.encoding_type,
            is_truncated: Some(is_truncated),
            key_marker: Some(encoding.write(after)),
            max_uploads: limit.try_into().ok(),
            next_upload_id_marker: next
                .as_ref()
                .and_then(|it| Some(it.1.as_ref()?.upload.to_string())),
            next_key_marker: next.map(|it| encoding.write(it.0)),
            prefix: Some(encoding.write(prefix)),
            request_charged: None,
            upload_id_marker: Some(after_id),
            uploads: Some(uploads),
        })
    }
}
