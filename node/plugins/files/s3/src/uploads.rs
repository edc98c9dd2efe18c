//! Multipart uploads.

use std::io;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use crc_fast::{CrcAlgorithm, checksum_combine};
use entity::Id;
use entity::digest::hex;
use files::objects::api::{
    AbortUpload, BeginUpload, ChecksumKind, CompleteUpload, ContentChecksum, FindObject,
    FindUpload, LISTED_MAX, ListParts, ObjectContent, ObjectNotes, ObjectPlace, PARTS_MAX,
    PartNumbers, PartView, PutPart, StorageId, TextPair, UPLOAD_NOTE, UploadId, UploadPartContent,
    UploadView,
};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use s3s::dto::{
    AbortMultipartUploadInput, AbortMultipartUploadOutput, ChecksumType,
    CompleteMultipartUploadInput, CompleteMultipartUploadOutput, CompletedPart, CopyPartResult,
    CreateMultipartUploadInput, CreateMultipartUploadOutput, ListPartsInput, ListPartsOutput, Part,
    Range, UploadPartCopyInput, UploadPartCopyOutput, UploadPartInput, UploadPartOutput,
};
use s3s::{S3ErrorCode, S3Request, S3Result, s3_error};

use crate::access::{S3Backend, owner};
use crate::checksums::{
    ClaimedChecksums, RunningDigests, VerifiedDigests, algorithm_of, checksum_of, claimed,
    etag_of_parts, hasher, kind_of, read, set_checksum, type_of,
};
use crate::conditions::{condition, is_same_second, source_conditions};
use crate::errors::{failed, unread};
use crate::lists::{limit, write_owner};
use crate::objects::{notes, read_source};
use crate::tags::read_tags;
use crate::text::{etag, read_upload, timestamp};

/// Fewest bytes of a part, but for the last one. Source: S3.
const PART_BYTES_MIN: u64 = 5 << 20;

fn part_number(number: i32) -> S3Result<u16> {
    let number = u16::try_from(number).ok().filter(|it| *it <= PARTS_MAX);
    number.ok_or_else(|| s3_error!(InvalidArgument, "Parts have numbers from 1 to 10,000."))
}

struct CompletedUpload {
    etag: String,
    version: Option<Id>,
    checksum: Option<ContentChecksum>,
}

impl S3Backend {
    /// Finds an upload. Its id counts only with the bucket and key that it was created for.
    async fn upload(
        &self,
        owner: StorageId,
        id: &str,
        bucket: &str,
        key: &str,
    ) -> S3Result<UploadView> {
        let view = self
            .objects
            .ask(owner, &FindUpload { upload: read_upload(id)? })
            .await
            .map_err(failed)?;
        let is_here = view.place.bucket == bucket && view.place.key == key;
        if is_here { Ok(view) } else { Err(s3_error!(NoSuchUpload)) }
    }

    pub(crate) async fn create_multipart_upload(
        &self,
        request: S3Request<CreateMultipartUploadInput>,
    ) -> S3Result<CreateMultipartUploadOutput> {
        let (owner, mut input) = (owner(&request)?, request.input);
        let upload = UploadId(self.objects.id());
        let ObjectNotes { headers, mut metadata } = notes!(input, request.extensions);
        let checksum = input.checksum_algorithm.as_ref().map(kind_of).transpose()?;
        metadata
            .extend(input.checksum_type.as_ref().map(|it| type_note(checksum, it)).transpose()?);
        let begin = BeginUpload {
            upload,
            place: ObjectPlace { bucket: input.bucket.clone(), key: input.key.clone() },
            headers,
            metadata,
            tags: read_tags(input.tagging.as_deref())?,
            checksum,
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
        mut digests: RunningDigests,
        request: &S3Request<T>,
        body: &mut (impl Stream<Item = io::Result<Bytes>> + Unpin + Send),
    ) -> S3Result<UploadPartContent> {
        let mut inspect = |piece: &Bytes| digests.update(piece);
        let stored = self.objects.receive_blob(owner, body, &mut inspect).await.map_err(failed)?;
        match digests.verify(request) {
            Ok(VerifiedDigests { md5, checksum }) => {
                Ok(UploadPartContent { stored, md5, checksum })
            }
            Err(error) => {
                self.objects.discard(owner, stored).await;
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
        let input = &request.input;
        let UploadView { upload, checksum, .. } =
            self.upload(owner, &input.upload_id, &input.bucket, &input.key).await?;
        let digests = RunningDigests::of(&request.headers, claimed!(input), checksum)?;
        let number = part_number(request.input.part_number)?;
        self.check_room(owner, request.input.content_length).await?;
        let part = match request.input.body.take() {
            Some(body) => {
                let mut body = body.map_err(io::Error::other);
                self.store_part(owner, digests, &request, &mut body).await?
            }
            None => self.store_part(owner, digests, &request, &mut stream::empty()).await?,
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
        let UploadView { upload, checksum, .. } =
            self.upload(owner, &input.upload_id, &input.bucket, &input.key).await?;
        let number = part_number(input.part_number)?;
        let (place, version) = read_source(&input.copy_source)?;
        let found = self.find(owner, &FindObject { place, version }).await?;
        source_conditions!(input).check_source(&found.object)?;
        let range = match input.copy_source_range.as_deref().map(Range::parse) {
            None => 0..found.object.size,
            Some(Ok(Range::Int { first, last: Some(last) })) if last < found.object.size => {
                first..last + 1
            }
            Some(Ok(Range::Int { last: Some(_), .. })) => return Err(s3_error!(InvalidRange)),
            Some(_) => return Err(s3_error!(InvalidArgument, "The range is bytes=first-last.")),
        };
        let mut body = self.objects.read(owner, &found, range);
        let first = body.try_next().await.map_err(|it| unread(&it))?;
        let mut body = stream::iter(first.map(Ok)).chain(body);
        let digests = RunningDigests::of(&request.headers, ClaimedChecksums::default(), checksum)?;
        let part = self.store_part(owner, digests, &request, &mut body).await?;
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
            copy_source_version_id: found
                .object
                .is_versioned
                .then(|| found.object.version.to_string()),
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
        let wanted = input.multipart_upload.take().and_then(|it| it.parts).unwrap_or_default();
        let done = match self.complete(owner, &wanted, &input).await {
            Err(error) if *error.code() == S3ErrorCode::NoSuchUpload => {
                self.completed(owner, &wanted, &input).await?.ok_or(error)?
            }
            done => done?,
        };
        let mut output = CompleteMultipartUploadOutput {
            location: Some(format!("/{}/{}", input.bucket, input.key)),
            bucket: Some(input.bucket),
            key: Some(input.key),
            e_tag: Some(etag(&done.etag)),
            version_id: done.version.map(|it| it.to_string()),
            checksum_type: done.checksum.as_ref().map(type_of),
            ..CompleteMultipartUploadOutput::default()
        };
        set_checksum!(output, done.checksum.as_ref());
        Ok(output)
    }

    async fn complete(
        &self,
        owner: StorageId,
        wanted: &[CompletedPart],
        input: &CompleteMultipartUploadInput,
    ) -> S3Result<CompletedUpload> {
        let view = self.upload(owner, &input.upload_id, &input.bucket, &input.key).await?;
        let stored = self.parts(owner, view.upload).await?;
        let chosen = choose(wanted, &stored)?;
        let size: u64 = chosen.iter().map(|it| it.blob.size).sum();
        if input.mpu_object_size.is_some_and(|it| u64::try_from(it) != Ok(size)) {
            return Err(s3_error!(InvalidRequest, "The parts have {size} bytes."));
        }
        let complete = CompleteUpload {
            upload: view.upload,
            changes: view.changes,
            parts: ranges(chosen.iter().map(|it| it.number)),
            etag: etag_of_parts(chosen.iter().map(|it| &it.md5)),
            checksum: combined(&view, &chosen, input)?,
            condition: condition(input.if_match.clone(), input.if_none_match.clone())?,
        };
        match self.objects.call(owner, &complete).await {
            Ok(done) => Ok(CompletedUpload {
                etag: complete.etag,
                version: done.version,
                checksum: complete.checksum,
            }),
            Err(problem) => {
                Err(self.not_stored(owner, view.place, &complete.condition, problem).await)
            }
        }
    }

    /// The object at the key, if an earlier request has made it of these parts: clients repeat a request whose answer was lost.
    async fn completed(
        &self,
        owner: StorageId,
        wanted: &[CompletedPart],
        input: &CompleteMultipartUploadInput,
    ) -> S3Result<Option<CompletedUpload>> {
        let upload = read_upload(&input.upload_id)?;
        let place = ObjectPlace { bucket: input.bucket.clone(), key: input.key.clone() };
        let object = match self.objects.ask(owner, &FindObject { place, version: None }).await {
            Ok(found) => found.object,
            Err(problem) if problem.class.status == 404 => return Ok(None),
            Err(problem) => return Err(failed(problem)),
        };
        let is_its = match object.content {
            ObjectContent::Parts(parts) => parts == upload,
            // An object of one part does not name its upload.
            ObjectContent::Blob(_) => object.version > upload.0,
            ObjectContent::Inline(_) => false,
        };
        let md5 = |it: &CompletedPart| {
            Some(u128::from_str_radix(it.e_tag.as_ref()?.value(), 16).ok()?.to_be_bytes())
        };
        let md5s: Option<Vec<_>> = wanted.iter().map(md5).collect();
        let is_same = is_its && md5s.is_some_and(|it| etag_of_parts(it.iter()) == object.etag);
        let version = object.is_versioned.then_some(object.version);
        Ok(is_same.then_some(CompletedUpload {
            etag: object.etag,
            version,
            checksum: object.checksum,
        }))
    }

    pub(crate) async fn abort_multipart_upload(
        &self,
        request: S3Request<AbortMultipartUploadInput>,
    ) -> S3Result<AbortMultipartUploadOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let UploadView { upload, begun_at, .. } =
            self.upload(owner, &input.upload_id, &input.bucket, &input.key).await?;
        if input.if_match_initiated_time.is_some_and(|it| !is_same_second(&it, begun_at)) {
            return Err(s3_error!(PreconditionFailed));
        }
        self.objects.call(owner, &AbortUpload { upload }).await.map_err(failed)?;
        Ok(AbortMultipartUploadOutput::default())
    }

    pub(crate) async fn list_parts(
        &self,
        request: S3Request<ListPartsInput>,
    ) -> S3Result<ListPartsOutput> {
        let (owner, input) = (owner(&request)?, request.input);
        let view = self.upload(owner, &input.upload_id, &input.bucket, &input.key).await?;
        let (after, limit) =
            (part_number(input.part_number_marker.unwrap_or(0))?, limit(input.max_parts)?);
        let list = ListParts { upload: view.upload, after, limit };
        let mut page = self.objects.ask(owner, &list).await.map_err(failed)?;
        page.parts.truncate(limit as usize);
        page.has_more &= limit > 0;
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
            owner: Some(write_owner(owner)),
            max_parts: limit.try_into().ok(),
            next_part_number_marker: next,
            part_number_marker: input.part_number_marker,
            parts: Some(page.parts.into_iter().map(listed).collect()),
            ..ListPartsOutput::default()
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
        let is_other = checksum_of!(part).is_some_and(|it| found.checksum.as_ref() != Some(&it));
        if is_other || part.e_tag.as_ref().is_none_or(|it| it.value() != hex(&found.md5)) {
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
pub fn ranges(numbers: impl Iterator<Item = u16>) -> Vec<PartNumbers> {
    let mut ranges: Vec<PartNumbers> = Vec::new();
    for number in numbers {
        match ranges.last_mut().filter(|it| it.last + 1 == number) {
            Some(range) => range.last = number,
            None => ranges.push(PartNumbers { first: number, last: number }),
        }
    }
    ranges
}

// Checksum of an object that is uploaded in parts, combined from those of its parts: no byte is read again.

struct PartSum {
    sum: Vec<u8>,
    /// Length of the part, in bytes.
    size: u64,
}

/// The note with which an upload keeps the type of checksum that it is created with.
fn type_note(kind: Option<ChecksumKind>, named: &ChecksumType) -> S3Result<TextPair> {
    let is_possible = match (named.as_str(), kind) {
        (ChecksumType::FULL_OBJECT, Some(kind)) => {
            !matches!(kind, ChecksumKind::Sha1 | ChecksumKind::Sha256)
        }
        (ChecksumType::COMPOSITE, Some(kind)) => kind != ChecksumKind::Crc64Nvme,
        _ => false,
    };
    let note = is_possible
        .then(|| TextPair { name: UPLOAD_NOTE.to_owned(), text: named.as_str().to_owned() });
    note.ok_or_else(|| s3_error!(InvalidRequest, "The checksum type does not fit the algorithm."))
}

/// The checksum of an upload, compared with the one that its client declares. None if a part has no checksum of its kind.
fn combined(
    upload: &UploadView,
    parts: &[&PartView],
    input: &CompleteMultipartUploadInput,
) -> S3Result<Option<ContentChecksum>> {
    let stated = checksum_of!(input);
    let noted = upload.metadata.iter().find(|it| it.name == UPLOAD_NOTE).map(|it| it.text.as_str());
    let named = input.checksum_type.as_ref().map(ChecksumType::as_str).or(noted);
    if noted.is_some() && named != noted {
        return Err(s3_error!(BadDigest, "The upload was created with another checksum type."));
    }
    let Some(kind) = stated.as_ref().map(|it| it.kind).or(upload.checksum) else { return Ok(None) };
    let sums: Option<Vec<PartSum>> = parts.iter().map(|it| part_sum(kind, it)).collect();
    match (sums, stated) {
        (None, None) => Ok(None),
        (None, Some(_)) => {
            Err(s3_error!(InvalidRequest, "Create the upload with the algorithm of this checksum."))
        }
        (Some(sums), None) => {
            let is_full =
                kind == ChecksumKind::Crc64Nvme || named == Some(ChecksumType::FULL_OBJECT);
            Ok(if is_full { full(kind, &sums) } else { Some(composite(kind, &sums)) })
        }
        (Some(sums), Some(ContentChecksum { text, .. })) => {
            // Clients may leave out the number of parts.
            let counted = format!("{text}-{}", sums.len());
            let mut both = full(kind, &sums).into_iter().chain([composite(kind, &sums)]);
            let is_named =
                |it: &ContentChecksum| named.is_none_or(|named| type_of(it).as_str() == named);
            let found = both.find(|it| is_named(it) && (it.text == text || it.text == counted));
            found
                .map(Some)
                .ok_or_else(|| s3_error!(BadDigest, "The checksum is not that of the parts."))
        }
    }
}

fn part_sum(kind: ChecksumKind, part: &PartView) -> Option<PartSum> {
    let checksum = part.checksum.as_ref().filter(|it| it.kind == kind)?;
    let sum = BASE64_STANDARD.decode(&checksum.text).expect("a node has computed it");
    Some(PartSum { sum, size: part.blob.size })
}

/// The checksum of the checksums, with their number.
fn composite(kind: ChecksumKind, parts: &[PartSum]) -> ContentChecksum {
    let mut hasher = hasher(kind);
    for part in parts {
        hasher.update(&part.sum);
    }
    let sum = read(&hasher.finalize()).expect("it computes one kind");
    ContentChecksum { kind, text: format!("{}-{}", sum.text, parts.len()), is_of_whole: false }
}

/// The checksum of all bytes. Only CRCs can be combined so.
fn full(kind: ChecksumKind, parts: &[PartSum]) -> Option<ContentChecksum> {
    let (algorithm, length) = match kind {
        ChecksumKind::Crc32 => (CrcAlgorithm::Crc32IsoHdlc, size_of::<u32>()),
        ChecksumKind::Crc32c => (CrcAlgorithm::Crc32Iscsi, size_of::<u32>()),
        ChecksumKind::Crc64Nvme => (CrcAlgorithm::Crc64Nvme, size_of::<u64>()),
        ChecksumKind::Sha1 | ChecksumKind::Sha256 => return None,
    };
    let number = |it: &PartSum| it.sum.iter().fold(0, |high, low| high << 8 | u64::from(*low));
    let crc = parts.iter().fold(0, |crc, it| checksum_combine(algorithm, crc, number(it), it.size));
    let text = BASE64_STANDARD.encode(&crc.to_be_bytes()[size_of::<u64>() - length..]);
    Some(ContentChecksum { kind, text, is_of_whole: true })
}
