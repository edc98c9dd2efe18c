//! `ETag`s and checksums of content: computed while it comes, and compared with what its client says.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use entity::digest::hex;
use files::objects::api::{Checksum, ChecksumKind};
use http::HeaderMap;
use md5::{Digest, Md5};
use s3s::checksum::ChecksumHasher;
use s3s::crypto::{Checksum as _, Crc32, Crc32c, Crc64Nvme, Sha1, Sha256};
use s3s::{S3Request, S3Result, dto, s3_error};

/// The header of each kind of checksum.
const HEADERS: [(&str, ChecksumKind); 5] = [
    ("x-amz-checksum-crc32", ChecksumKind::Crc32),
    ("x-amz-checksum-crc32c", ChecksumKind::Crc32c),
    ("x-amz-checksum-crc64nvme", ChecksumKind::Crc64Nvme),
    ("x-amz-checksum-sha1", ChecksumKind::Sha1),
    ("x-amz-checksum-sha256", ChecksumKind::Sha256),
];

/// Says which checksum comes behind the content.
const TRAILER: &str = "x-amz-trailer";

/// Digests of content that is on its way.
pub(crate) struct Digests {
    md5: Md5,
    sums: ChecksumHasher,
    /// Which checksum the client sends.
    kind: Option<ChecksumKind>,
}

/// Digests of content that has come, as its client says that they are.
#[derive(Clone, Debug)]
pub(crate) struct Verified {
    pub(crate) md5: [u8; 16],
    pub(crate) checksum: Option<Checksum>,
}

impl Digests {
    /// The digests that a request needs. If it sends no checksum, that of the kind `otherwise` is computed.
    pub(crate) fn of(headers: &HeaderMap, otherwise: Option<ChecksumKind>) -> Self {
        let announced = headers.get(TRAILER).and_then(|it| it.to_str().ok()).unwrap_or_default();
        let is_sent =
            |name: &str| headers.contains_key(name) || announced.eq_ignore_ascii_case(name);
        let kind = HEADERS.iter().find(|(name, _)| is_sent(name)).map(|(_, kind)| *kind);
        let sums = kind.or(otherwise).map(hasher).unwrap_or_default();
        Self { md5: Md5::new(), sums, kind }
    }

    pub(crate) fn update(&mut self, piece: &[u8]) {
        self.md5.update(piece);
        self.sums.update(piece);
    }

    /// Compares them with what the client says, in headers or behind the content.
    pub(crate) fn verify<T>(self, request: &S3Request<T>) -> S3Result<Verified> {
        let md5: [u8; 16] = self.md5.finalize().into();
        let text =
            |headers: &HeaderMap, name: &str| Some(headers.get(name)?.to_str().ok()?.to_owned());
        let stated = text(&request.headers, "content-md5");
        if stated.is_some_and(|it| it != BASE64_STANDARD.encode(md5)) {
            return Err(s3_error!(BadDigest, "The Content-MD5 is not that of the content."));
        }
        let checksum = read(&self.sums.finalize());
        let Some(kind) = self.kind else { return Ok(Verified { md5, checksum }) };
        let (name, _) = HEADERS.iter().find(|it| it.1 == kind).expect("it has a header");
        let trailer = || request.trailing_headers.as_ref()?.read(|it| text(it, name)).flatten();
        let stated = text(&request.headers, name).or_else(trailer);
        if stated.as_ref() != checksum.as_ref().map(|it| &it.text) {
            return Err(s3_error!(BadDigest, "The {name} is not that of the content."));
        }
        Ok(Verified { md5, checksum })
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

pub(crate) fn type_of(checksum: &Checksum) -> dto::ChecksumType {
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

pub(crate) fn kind_of(algorithm: &dto::ChecksumAlgorithm) -> Option<ChecksumKind> {
    HEADERS
        .iter()
        .find(|it| it.0.ends_with(&format!("-{}", algorithm.as_str().to_ascii_lowercase())))
        .map(|it| it.1)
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
pub(crate) fn read(sums: &dto::Checksum) -> Option<Checksum> {
    let fields = [
        (&sums.checksum_crc32, ChecksumKind::Crc32),
        (&sums.checksum_crc32c, ChecksumKind::Crc32c),
        (&sums.checksum_crc64nvme, ChecksumKind::Crc64Nvme),
        (&sums.checksum_sha1, ChecksumKind::Sha1),
        (&sums.checksum_sha256, ChecksumKind::Sha256),
    ];
    let found = fields.into_iter().find_map(|(text, kind)| Some((text.clone()?, kind)));
    found.map(|(text, kind)| Checksum { kind, text, is_of_whole: true })
}

/// A checksum as the fields of the protocol.
pub(crate) fn write(checksum: Option<&Checksum>) -> dto::Checksum {
    let text = |kind| checksum.filter(|it| it.kind == kind).map(|it| it.text.clone());
    dto::Checksum {
        checksum_crc32: text(ChecksumKind::Crc32),
        checksum_crc32c: text(ChecksumKind::Crc32c),
        checksum_crc64nvme: text(ChecksumKind::Crc64Nvme),
        checksum_sha1: text(ChecksumKind::Sha1),
        checksum_sha256: text(ChecksumKind::Sha256),
        checksum_type: None,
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
