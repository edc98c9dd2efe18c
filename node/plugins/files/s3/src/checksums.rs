//! `ETag`s and checksums of content: computed while it streams in, and compared with those that the client declares.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use entity::digest::hex;
use files::objects::api::{ChecksumKind, ContentChecksum, Object};
use http::HeaderMap;
use md5::{Digest, Md5};
use s3s::checksum::ChecksumHasher;
use s3s::crypto::{Checksum as _, Crc32, Crc32c, Crc64Nvme, Sha1, Sha256};
use s3s::{S3Request, S3Result, dto, s3_error};

use crate::second_pass::FirstPass;

/// The header of each kind of checksum.
const HEADERS: [(&str, ChecksumKind); 5] = [
    ("x-amz-checksum-crc32", ChecksumKind::Crc32),
    ("x-amz-checksum-crc32c", ChecksumKind::Crc32c),
    ("x-amz-checksum-crc64nvme", ChecksumKind::Crc64Nvme),
    ("x-amz-checksum-sha1", ChecksumKind::Sha1),
    ("x-amz-checksum-sha256", ChecksumKind::Sha256),
];

/// The header that names the trailing checksum.
const TRAILER: &str = "x-amz-trailer";

/// Digests of content that is in flight.
pub(crate) struct RunningDigests {
    md5: Md5,
    sums: ChecksumHasher,
    /// The checksum that the client sends, in a header or a trailer.
    kind: Option<ChecksumKind>,
    claimed: ClaimedChecksums,
}

/// The checksums that a client declares before the content, in headers or form fields.
#[derive(Default)]
pub(crate) struct ClaimedChecksums {
    pub(crate) md5: Option<String>,
    pub(crate) checksum: Option<ContentChecksum>,
    /// The kind that is to be stored, also if the client sends none.
    pub(crate) kind: Option<ChecksumKind>,
}

/// The checksum among the fields of an input that has one for each kind.
macro_rules! checksum_of {
    ($input:expr) => {
        $crate::checksums::read_one(&s3s::dto::Checksum {
            checksum_crc32: $input.checksum_crc32.clone(),
            checksum_crc32c: $input.checksum_crc32c.clone(),
            checksum_crc64nvme: $input.checksum_crc64nvme.clone(),
            checksum_sha1: $input.checksum_sha1.clone(),
            checksum_sha256: $input.checksum_sha256.clone(),
            checksum_md5: $input.checksum_md5.clone(),
            checksum_sha512: $input.checksum_sha512.clone(),
            checksum_xxhash128: $input.checksum_xxhash128.clone(),
            checksum_xxhash3: $input.checksum_xxhash3.clone(),
            checksum_xxhash64: $input.checksum_xxhash64.clone(),
            checksum_type: None,
        })?
    };
}
pub(crate) use checksum_of;

/// The checksums that the input of an upload declares.
macro_rules! claimed {
    ($input:expr) => {
        $crate::checksums::ClaimedChecksums {
            md5: $input.content_md5.clone(),
            checksum: $crate::checksums::checksum_of!($input),
            kind: $input.checksum_algorithm.as_ref().map($crate::checksums::kind_of).transpose()?,
        }
    };
}
pub(crate) use claimed;

/// Digests of received content that match those that its client has declared.
#[derive(Clone, Debug)]
pub(crate) struct VerifiedDigests {
    pub(crate) md5: [u8; 16],
    pub(crate) checksum: Option<ContentChecksum>,
}

impl RunningDigests {
    /// The digests that a request needs. `begun` is the kind of checksum that its upload in parts has.
    pub(crate) fn of(
        headers: &HeaderMap,
        claimed: ClaimedChecksums,
        begun: Option<ChecksumKind>,
    ) -> S3Result<Self> {
        let is_md5 =
            |it: &String| BASE64_STANDARD.decode(it).is_ok_and(|it| it.len() == Md5::output_size());
        if !claimed.md5.as_ref().is_none_or(is_md5) {
            return Err(s3_error!(InvalidDigest, "The Content-MD5 is malformed."));
        }
        let announced = headers.get(TRAILER).and_then(|it| it.to_str().ok()).unwrap_or_default();
        let trailing =
            HEADERS.iter().find(|it| announced.eq_ignore_ascii_case(it.0)).map(|it| it.1);
        let kind = claimed.checksum.as_ref().map(|it| it.kind).or(trailing);
        let mut kinds = [kind, trailing, claimed.kind, begun].into_iter().flatten();
        let computed = kinds.next();
        if kinds.any(|it| Some(it) != computed) {
            return Err(s3_error!(
                InvalidRequest,
                "Use one checksum algorithm: for a part, that of its upload."
            ));
        }
        Ok(Self { md5: Md5::new(), sums: computed.map_or_default(hasher), kind, claimed })
    }

    pub(crate) fn update(&mut self, piece: &[u8]) {
        self.md5.update(piece);
        self.sums.update(piece);
    }

    /// Compares the digests with those that the client declares, in headers or trailers.
    pub(crate) fn verify<T>(self, request: &S3Request<T>) -> S3Result<VerifiedDigests> {
        let md5: [u8; 16] = self.md5.finalize().into();
        let text =
            |headers: &HeaderMap, name: &str| Some(headers.get(name)?.to_str().ok()?.to_owned());
        if self.claimed.md5.is_some_and(|it| it != BASE64_STANDARD.encode(md5)) {
            return Err(s3_error!(BadDigest, "The Content-MD5 is not that of the content."));
        }
        let checksum = read(&self.sums.finalize());
        let Some(kind) = self.kind else { return Ok(VerifiedDigests { md5, checksum }) };
        let (name, _) = HEADERS.iter().find(|it| it.1 == kind).expect("it has a header");
        let earlier = || request.extensions.get::<FirstPass>()?.trailers.as_ref();
        let trailers = request.trailing_headers.as_ref().or_else(earlier);
        let trailer = || trailers?.read(|it| text(it, name)).flatten();
        let stated = self.claimed.checksum.map(|it| it.text).or_else(trailer);
        if stated.as_ref() != checksum.as_ref().map(|it| &it.text) {
            return Err(s3_error!(BadDigest, "The {name} is not that of the content."));
        }
        Ok(VerifiedDigests { md5, checksum })
    }
}

pub(crate) fn hasher(kind: ChecksumKind) -> ChecksumHasher {
    let mut sums = ChecksumHasher::default();
    match kind {
        ChecksumKind::Crc32 => sums.crc32 = Some(Crc32::new()),
        ChecksumKind::Crc32c => sums.crc32c = Some(Crc32c::new()),
        ChecksumKind::Crc64Nvme => sums.crc64nvme = Some(Crc64Nvme::new()),
        ChecksumKind::Sha1 => sums.sha1 = Some(Sha1::new()),
        ChecksumKind::Sha256 => sums.sha256 = Some(Sha256::new()),
    }
    sums
}

pub(crate) fn type_of(checksum: &ContentChecksum) -> dto::ChecksumType {
    dto::ChecksumType::from_static(if checksum.is_of_whole {
        dto::ChecksumType::FULL_OBJECT
    } else {
        dto::ChecksumType::COMPOSITE
    })
}

/// The `ETag` of an object that was uploaded in parts.
pub(crate) fn etag_of_parts<'a>(parts: impl ExactSizeIterator<Item = &'a [u8; 16]>) -> String {
    let count = parts.len();
    let mut md5 = Md5::new();
    parts.for_each(|it| md5.update(it));
    format!("{}-{count}", hex(&md5.finalize()))
}

/// Whether an object was uploaded in parts, and has only one. It is stored like one that came at once.
pub(crate) fn has_one_part(object: &Object) -> bool {
    object.etag.ends_with("-1")
}

pub(crate) fn is_checksum_header(name: &str) -> bool {
    HEADERS.iter().any(|it| it.0.eq_ignore_ascii_case(name))
}

pub(crate) fn kind_of(algorithm: &dto::ChecksumAlgorithm) -> S3Result<ChecksumKind> {
    let name = algorithm.as_str();
    let mut kinds = HEADERS.iter().map(|it| it.1);
    let kind = kinds.find(|it| algorithm_of(*it).as_str().eq_ignore_ascii_case(name));
    kind.ok_or_else(|| {
        s3_error!(NotImplemented, "The checksum algorithm {name:?} is not supported.")
    })
}

pub(crate) fn algorithm_of(kind: ChecksumKind) -> dto::ChecksumAlgorithm {
    dto::ChecksumAlgorithm::from_static(match kind {
        ChecksumKind::Crc32 => dto::ChecksumAlgorithm::CRC32,
        ChecksumKind::Crc32c => dto::ChecksumAlgorithm::CRC32C,
        ChecksumKind::Crc64Nvme => dto::ChecksumAlgorithm::CRC64NVME,
        ChecksumKind::Sha1 => dto::ChecksumAlgorithm::SHA1,
        ChecksumKind::Sha256 => dto::ChecksumAlgorithm::SHA256,
    })
}

/// The checksum among the fields of the protocol.
pub(crate) fn read(sums: &dto::Checksum) -> Option<ContentChecksum> {
    let fields = [
        (&sums.checksum_crc32, ChecksumKind::Crc32),
        (&sums.checksum_crc32c, ChecksumKind::Crc32c),
        (&sums.checksum_crc64nvme, ChecksumKind::Crc64Nvme),
        (&sums.checksum_sha1, ChecksumKind::Sha1),
        (&sums.checksum_sha256, ChecksumKind::Sha256),
    ];
    let found = fields.into_iter().find_map(|(text, kind)| Some((text.clone()?, kind)));
    found.map(|(text, kind)| ContentChecksum { kind, text, is_of_whole: true })
}

/// Reads the checksum of a request, which may have no more than one, of a kind that can be stored.
pub(crate) fn read_one(sums: &dto::Checksum) -> S3Result<Option<ContentChecksum>> {
    let others = [
        &sums.checksum_md5,
        &sums.checksum_sha512,
        &sums.checksum_xxhash128,
        &sums.checksum_xxhash3,
        &sums.checksum_xxhash64,
    ];
    if others.into_iter().any(Option::is_some) {
        return Err(s3_error!(
            NotImplemented,
            "A checksum is CRC32, CRC32C, CRC64NVME, SHA1 or SHA256."
        ));
    }
    let checksum = read(sums);
    if write(checksum.as_ref()) != *sums {
        return Err(s3_error!(InvalidRequest, "Send one checksum, not several."));
    }
    Ok(checksum)
}

/// A checksum as the fields of the protocol.
pub(crate) fn write(checksum: Option<&ContentChecksum>) -> dto::Checksum {
    let text = |kind| checksum.filter(|it| it.kind == kind).map(|it| it.text.clone());
    dto::Checksum {
        checksum_crc32: text(ChecksumKind::Crc32),
        checksum_crc32c: text(ChecksumKind::Crc32c),
        checksum_crc64nvme: text(ChecksumKind::Crc64Nvme),
        checksum_sha1: text(ChecksumKind::Sha1),
        checksum_sha256: text(ChecksumKind::Sha256),
        ..dto::Checksum::default()
    }
}

/// Sets the fields of a response that has one for each kind of checksum.
macro_rules! set_checksum {
    ($response:expr, $checksum:expr) => {{
        let sums = $crate::checksums::write($checksum);
        $response.checksum_crc32 = sums.checksum_crc32;
        $response.checksum_crc32c = sums.checksum_crc32c;
        $response.checksum_crc64nvme = sums.checksum_crc64nvme;
        $response.checksum_sha1 = sums.checksum_sha1;
        $response.checksum_sha256 = sums.checksum_sha256;
    }};
}
pub(crate) use set_checksum;
