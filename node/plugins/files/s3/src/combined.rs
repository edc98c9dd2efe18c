//! Checksum of an object that is uploaded in parts, combined from those of its parts: no byte is read again.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use crc_fast::{CrcAlgorithm, checksum_combine};
use files::objects::api::{Checksum, ChecksumKind, PartView, TextPair, UPLOAD_NOTE, UploadView};
use s3s::dto::{ChecksumType, CompleteMultipartUploadInput};
use s3s::{S3Result, s3_error};

use crate::checksums::{checksum_of, hasher, read, type_of};

/// The checksum of a part.
struct PartSum {
    sum: Vec<u8>,
    /// Length of the part, in bytes.
    size: u64,
}

/// The note with which an upload keeps the type of checksum that it is created with.
pub(crate) fn type_note(kind: Option<ChecksumKind>, named: &ChecksumType) -> S3Result<TextPair> {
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

/// The checksum of an upload, compared with what its client says. None if a part has no checksum of its kind.
pub(crate) fn combined(
    upload: &UploadView,
    parts: &[&PartView],
    input: &CompleteMultipartUploadInput,
) -> S3Result<Option<Checksum>> {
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
        (Some(sums), Some(Checksum { text, .. })) => {
            // Clients may leave out the number of parts.
            let counted = format!("{text}-{}", sums.len());
            let mut both = full(kind, &sums).into_iter().chain([composite(kind, &sums)]);
            let is_named = |it: &Checksum| named.is_none_or(|named| type_of(it).as_str() == named);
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
fn composite(kind: ChecksumKind, parts: &[PartSum]) -> Checksum {
    let mut hasher = hasher(kind);
    for part in parts {
        hasher.update(&part.sum);
    }
    let sum = read(&hasher.finalize()).expect("it computes one kind");
    Checksum { kind, text: format!("{}-{}", sum.text, parts.len()), is_of_whole: false }
}

/// The checksum of all bytes. Only CRCs can be combined so.
fn full(kind: ChecksumKind, parts: &[PartSum]) -> Option<Checksum> {
    let (algorithm, length) = match kind {
        ChecksumKind::Crc32 => (CrcAlgorithm::Crc32IsoHdlc, size_of::<u32>()),
        ChecksumKind::Crc32c => (CrcAlgorithm::Crc32Iscsi, size_of::<u32>()),
        ChecksumKind::Crc64Nvme => (CrcAlgorithm::Crc64Nvme, size_of::<u64>()),
        ChecksumKind::Sha1 | ChecksumKind::Sha256 => return None,
    };
    let number = |it: &PartSum| it.sum.iter().fold(0, |high, low| high << 8 | u64::from(*low));
    let crc = parts.iter().fold(0, |crc, it| checksum_combine(algorithm, crc, number(it), it.size));
    let text = BASE64_STANDARD.encode(&crc.to_be_bytes()[size_of::<u64>() - length..]);
    Some(Checksum { kind, text, is_of_whole: true })
}
