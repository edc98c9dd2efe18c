//! Uploads in parts.

use std::io;

use bytes::Bytes;
use entity::digest::hex;
use files::objects::api::{
    AbortUpload, BeginUpload, CompleteUpload, FindObject, FindUpload, LISTED_MAX, ListParts,
    ListUploads, ObjectNotes, ObjectPlace, Part as NewPart, PartNumbers, PartView, PutPart,
    StorageId, UploadId, UploadView,
};
use futures::{Stream, TryStreamExt, stream};
use s3s::dto::{
    AbortMultipartUploadInput, AbortMultipartUploadOutput, CompleteMultipartUploadInput,
    CompleteMultipartUploadOutput, CompletedPart, CopyPartResult, CreateMultipartUploadInput,
    CreateMultipartUploadOutput, ListMultipartUploadsInput, ListMultipartUploadsOutput,
    ListPartsInput, ListPartsOutput, MultipartUpload, Part, Range, UploadPartCopyInput,
    UploadPartCopyOutput, UploadPartInput, UploadPartOutput,
};
use s3s::{S3Request, S3Result, s3_error};

use crate::access::owner;
use crate::backend::Backend;
use crate::checksums::{
    Digests, Verified, algorithm_of, etag_of_parts, kind_of, set_checksum, type_of,
};
use crate::combined::combined;
use crate::errors::failed;
use crate::objects::{condition, notes, read_source};
use crate::text::{Encoding, etag, read_tags, read_upload, timestamp};

/// Fewest bytes of a part, but for the last one. Source: S3.
const PART_BYTES_MIN: u64 = 5 << 20;

fn part_number(number: i32) -> S3Result<u16> {
    number
        .try_into()
        .map_err(|_unknown| s3_error!(InvalidArgument, "Parts have numbers from 1 to 10,000."))
}

impl Backend {
    pub(crate) async fn create_multipart_upload(
        &self,
        request: S3Request<CreateMultipartUploadInput>,
    ) -> S3Result<CreateMultipartUploadOutput> {
        let (owner, mut input) = (owner(&request)?, request.input);
        let upload = UploadId(self.objects.id());
        let ObjectNotes { headers, metadata } = notes!(input);
        let begin = BeginUpload {
            upload,
            place: ObjectPlace { bucket: input.bucket.clone(), key: input.key.clone() },
            headers,
            metadata,
            tags: read_tags(input.tagging.as_deref())?,
            checksum: input.checksum_algorithm.as_ref().and_then(kind_of),
            length: None,
        };
        self.objects.call(owner, &begin).await.map_err(failed)?;
        Ok(CreateMultipartUploadOutput {
            bucket: Some(input.bucket),
            key: Some(input.key),
            upload_id: Some(upload.to_string()),
            checksum_algorithm: input.checksum_algorithm,
            checksum_type: input.checksum_type,
            ..CreateMultipartUploadOutput::default()
        })
    }

    /// Stores the content of a part.
    async fn store_part<T: Sync>(
        &self,
        owner: StorageId,
        upload: UploadId,
        request: &S3Request<T>,
        body: &mut (impl Stream<Item = io::Result<Bytes>> + Unpin + Send),
    ) -> S3Result<NewPart> {
        let view = self.objects.ask(owner, &FindUpload { upload }).await.map_err(failed)?;
        let mut digests = Digests::of(&request.headers, view.checksum);
        let mut inspect = |piece: &Bytes| digests.update(piece);
        let stored = self.objects.receive_blob(owner, body, &mut inspect).await.map_err(failed)?;
        match digests.verify(request) {
            Ok(Verified { md5, checksum }) => Ok(NewPart { stored, md5, checksum }),
            Err(error) => {
                self.objects.discard(owner, stored, None).await;
                Err(error)
            }
        }
    }

    async fn put_part(&self, owner: StorageId, put: &PutPart) -> S3Result<()> {
        self.objects.commit(owner, put, Some(put.part.stored)).await.map_err(failed)
    }

    pub(crate) async fn upload_part(
        &self,
        mut request: S3Request<UploadPartInput>,
    ) -> S3Result<UploadPartOutput> {
        let owner = owner(&request)?;
        let upload = read_upload(&request.input.upload_id)?;
        let number = part_number(request.input.part_number)?;
        self.check_room(owner, request.input.content_length).await?;
        let part = match request.input.body.take() {
            Some(body) => {
                let mut body = body.map_err(io::Error::other);
                self.store_part(owner, upload, &request, &mut body).await?
            }
            None => self.store_part(owner, upload, &request, &mut stream::empty()).await?,
        };
        let put = PutPart { upload, number, part };
        self.put_part(owner, &put).await?;
        let mut output = UploadPartOutput {
            e_tag: Some(etag(&hex(&put.part.md5))),
            ..UploadPartOutput::default()
        };
        set_checksum!(output, put.part.checksum.as_ref());
        Ok(output)
    }

    /// Copies a range of an object into a part. Equal contents are stored once, so a whole object takes no more space.
    pub(crate) async fn upload_part_copy(
        &self,
        request: S3Request<UploadPartCopyInput>,
    ) -> S3Result<UploadPartCopyOutput> {
        let owner = owner(&request)?;
        let input = &request.input;
        let (upload, number) = (read_upload(&input.upload_id)?, part_number(input.part_number)?);
        let (place, version) = read_source(&input.copy_source)?;
        let found =
            self.objects.ask(owner, &FindObject { place, version }).await.map_err(failed)?;
        let range = match &input.copy_source_range {
            Some(range) => {
                let range = Range::parse(range)
                    .map_err(|_unknown| s3_error!(InvalidArgument, "The range is malformed."))?;
                range.check(found.object.size)?
            }
            None => 0..found.object.size,
        };
        let mut body = self.objects.read(owner, &found, range);
        let part = self.store_part(owner, upload, &request, &mut body).await?;
        let put = PutPart { upload, number, part };
        self.put_part(owner, &put).await?;
        let mut result = CopyPartResult {
            e_tag: Some(etag(&hex(&put.part.md5))),
            last_modified: Some(timestamp(found.object.modified_at)),
            ..CopyPartResult::default()
        };
        set_checksum!(result, put.part.checksum.as_ref());
        Ok(UploadPartCopyOutput {
            copy_part_result: Some(result),
            ..UploadPartCopyOutput::default()
        })
    }

    /// All parts of an upload.
    pub(crate) async fn parts(
        &self,
        owner: StorageId,
        upload: UploadId,
    ) -> S3Result<Vec<PartView>> {
        let (mut parts, mut after) = (Vec::<PartView>::new(), 0);
        loop {
            let list = ListParts { upload, after, limit: LISTED_MAX };
            let page = self.objects.ask(owner, &list).await.map_err(failed)?;
            parts.extend(page.parts);
            after = parts.last().map_or(0, |it| it.number);
            if !page.has_more {
                return Ok(parts);
            }
        }
    }

    pub(crate) async fn complete_multipart_upload(
        &self,
        request: S3Request<CompleteMultipartUploadInput>,
    ) -> S3Result<CompleteMultipartUploadOutput> {
        let (owner, mut input) = (owner(&request)?, request.input);
        let upload = read_upload(&input.upload_id)?;
        let view = self.objects.ask(owner, &FindUpload { upload }).await.map_err(failed)?;
        let stored = self.parts(owner, upload).await?;
        let wanted = input.multipart_upload.take().and_then(|it| it.parts).unwrap_or_default();
        let chosen = choose(&wanted, &stored)?;
        let complete = CompleteUpload {
            upload,
            changes: view.changes,
            parts: ranges(chosen.iter().map(|it| it.number)),
            etag: etag_of_parts(chosen.iter().map(|it| &it.md5)),
            checksum: combined(view.checksum, &chosen, &input)?,
            condition: condition(input.if_match.take(), input.if_none_match.take())?,
        };
        let done = self.objects.call(owner, &complete).await.map_err(failed)?;
        let mut output = CompleteMultipartUploadOutput {
            location: Some(format!("/{}/{}", input.bucket, input.key)),
            bucket: Some(input.bucket),
            key: Some(input.key),
            e_tag: Some(etag(&complete.etag)),
            version_id: done.version.map(|it| it.to_string()),
            checksum_type: complete.checksum.as_ref().map(type_of),
            ..CompleteMultipartUploadOutput::default()
        };
        set_checksum!(output, complete.checksum.as_ref());
        Ok(output)
    }

    pub(crate) async fn abort_multipart_upload(
        &self,
        request: S3Request<AbortMultipartUploadInput>,
    ) -> S3Result<AbortMultipartUploadOutput> {
        let (owner, upload) = (owner(&request)?, read_upload(&request.input.upload_id)?);
        self.objects.call(owner, &AbortUpload { upload }).await.map_err(failed)?;
        Ok(AbortMultipartUploadOutput::default())
    }

    pub(crate) async fn list_parts(
        &self,
        request: S3Request<ListPartsInput>,
    ) -> S3Result<ListPartsOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let upload = read_upload(&input.upload_id)?;
        let view = self.objects.ask(owner, &FindUpload { upload }).await.map_err(failed)?;
        let after = part_number(input.part_number_marker.unwrap_or(0))?;
        let limit = input.max_parts.and_then(|it| it.try_into().ok()).unwrap_or(LISTED_MAX);
        let page =
            self.objects.ask(owner, &ListParts { upload, after, limit }).await.map_err(failed)?;
        let next = page.parts.last().filter(|_| page.has_more).map(|it| it.number.into());
        let listed = |it: PartView| {
            let mut part = Part {
                e_tag: Some(etag(&hex(&it.md5))),
                last_modified: Some(timestamp(it.at)),
                part_number: Some(it.number.into()),
                size: it.blob.size.try_into().ok(),
                ..Part::default()
            };
            set_checksum!(part, it.checksum.as_ref());
            part
        };
        Ok(ListPartsOutput {
            bucket: Some(input.bucket),
            key: Some(input.key),
            upload_id: Some(input.upload_id),
            checksum_algorithm: view.checksum.map(algorithm_of),
            is_truncated: Some(page.has_more),
            max_parts: limit.try_into().ok(),
            next_part_number_marker: next,
            part_number_marker: input.part_number_marker,
            parts: Some(page.parts.into_iter().map(listed).collect()),
            ..ListPartsOutput::default()
        })
    }

    pub(crate) async fn list_multipart_uploads(
        &self,
        request: S3Request<ListMultipartUploadsInput>,
    ) -> S3Result<ListMultipartUploadsOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let encoding = Encoding::of(input.encoding_type.as_ref());
        let prefix = input.prefix.clone().unwrap_or_default();
        let list = ListUploads { bucket: input.bucket.clone(), prefix };
        let uploads = self.objects.ask(owner, &list).await.map_err(failed)?.uploads;
        let listed = |it: UploadView| MultipartUpload {
            checksum_algorithm: it.checksum.map(algorithm_of),
            initiated: Some(timestamp(it.begun_at)),
            key: Some(encoding.write(it.place.key)),
            upload_id: Some(it.upload.to_string()),
            ..MultipartUpload::default()
        };
        Ok(ListMultipartUploadsOutput {
            bucket: Some(input.bucket),
            is_truncated: Some(false),
            prefix: input.prefix.map(|it| encoding.write(it)),
            uploads: Some(uploads.into_iter().map(listed).collect()),
            encoding_type: input.encoding_type,
            ..ListMultipartUploadsOutput::default()
        })
    }
}

/// The parts that a client names, as they are stored.
fn choose<'a>(wanted: &[CompletedPart], stored: &'a [PartView]) -> S3Result<Vec<&'a PartView>> {
    let mut chosen: Vec<&PartView> = Vec::new();
    for part in wanted {
        let number = part.part_number.and_then(|it| u16::try_from(it).ok());
        let found = number.and_then(|it| stored.binary_search_by_key(&it, |it| it.number).ok());
        let found = found.map(|at| &stored[at]).ok_or_else(|| s3_error!(InvalidPart))?;
        if part.e_tag.as_ref().is_none_or(|it| it.value() != hex(&found.md5)) {
            return Err(s3_error!(InvalidPart));
        }
        if let Some(before) = chosen.last() {
            if before.number >= found.number {
                return Err(s3_error!(InvalidPartOrder));
            }
            if before.blob.size < PART_BYTES_MIN {
                return Err(s3_error!(
                    EntityTooSmall,
                    "Every part but the last has at least 5 MiB."
                ));
            }
        }
        chosen.push(found);
    }
    if chosen.is_empty() { Err(s3_error!(MalformedXML, "Name the parts.")) } else { Ok(chosen) }
}

/// Numbers in order, as ranges.
fn ranges(numbers: impl Iterator<Item = u16>) -> Vec<PartNumbers> {
    let mut ranges: Vec<PartNumbers> = Vec::new();
    for number in numbers {
        match ranges.last_mut().filter(|it| it.last + 1 == number) {
            Some(range) => range.last = number,
            None => ranges.push(PartNumbers { first: number, last: number }),
        }
    }
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_become_ranges() {
        let range = |first, last| PartNumbers { first, last };
        assert_eq!(ranges([1, 2, 3, 5, 7, 8].into_iter()), [range(1, 3), range(5, 5), range(7, 8)]);
        assert_eq!(ranges([].into_iter()), []);
    }
}
