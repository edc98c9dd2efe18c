//! Headers of tus 1.0.

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use entity::{Problem, ProblemClass};
use files::objects::api::UploadId;

/// The only version that is spoken.
pub(super) const VERSION: HeaderValue = HeaderValue::from_static("1.0.0");

/// What is offered beyond the core of the protocol.
pub(super) const EXTENSIONS: HeaderValue = HeaderValue::from_static(
    "creation,creation-with-upload,expiration,checksum,termination,concatenation",
);

/// How checksums may be computed.
pub(super) const ALGORITHMS: HeaderValue = HeaderValue::from_static("sha1,sha256");

pub(super) const RESUMABLE: HeaderName = HeaderName::from_static("tus-resumable");
pub(super) const TUS_VERSION: HeaderName = HeaderName::from_static("tus-version");
pub(super) const TUS_EXTENSION: HeaderName = HeaderName::from_static("tus-extension");
pub(super) const TUS_MAX_SIZE: HeaderName = HeaderName::from_static("tus-max-size");
pub(super) const TUS_CHECKSUM_ALGORITHM: HeaderName =
    HeaderName::from_static("tus-checksum-algorithm");
pub(super) const UPLOAD_OFFSET: HeaderName = HeaderName::from_static("upload-offset");
pub(super) const UPLOAD_LENGTH: HeaderName = HeaderName::from_static("upload-length");
pub(super) const UPLOAD_METADATA: HeaderName = HeaderName::from_static("upload-metadata");
pub(super) const UPLOAD_EXPIRES: HeaderName = HeaderName::from_static("upload-expires");
pub(super) const UPLOAD_CHECKSUM: HeaderName = HeaderName::from_static("upload-checksum");
pub(super) const UPLOAD_CONCAT: HeaderName = HeaderName::from_static("upload-concat");

/// Type of the bodies that go on with an upload.
const OFFSET_TYPE: &str = "application/offset+octet-stream";

/// A header of the protocol is missing or malformed.
pub(super) const HEADER: ProblemClass = ProblemClass { status: 400, code: "upload_header" };

/// The body goes on with an upload, and does not say so.
pub(super) const TYPE: ProblemClass = ProblemClass { status: 415, code: "upload_type" };

/// The checksum is not that of the body. Source: the protocol.
pub(super) const CHECKSUM: ProblemClass = ProblemClass { status: 460, code: "upload_checksum" };

/// What an upload will be a part of.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Concat {
    /// It is a file by itself.
    None,
    /// A later upload joins it with others.
    Partial,
    /// It joins these.
    Final(Vec<UploadId>),
}

fn text(headers: &HeaderMap, name: &HeaderName) -> Result<Option<String>, Problem> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    let value = value.to_str().map_err(|_unreadable| malformed(name))?;
    Ok(Some(value.trim().to_owned()))
}

fn malformed(name: &HeaderName) -> Problem {
    HEADER.because(format!("The header {name} is malformed."))
}

/// A header that is a number of bytes.
pub(super) fn number(headers: &HeaderMap, name: &HeaderName) -> Result<Option<u64>, Problem> {
    let text = text(headers, name)?;
    text.map(|it| it.parse().map_err(|_unreadable| malformed(name))).transpose()
}

/// The name and the media type that a client gives its file. Other metadata is ignored.
pub(super) fn metadata(headers: &HeaderMap) -> Result<[Option<String>; 2], Problem> {
    let text = text(headers, &UPLOAD_METADATA)?.unwrap_or_default();
    let mut found = [None, None];
    for pair in text.split(',').map(str::trim).filter(|it| !it.is_empty()) {
        let (name, value) = pair.split_once(' ').unwrap_or((pair, ""));
        let value =
            BASE64_STANDARD.decode(value.trim()).ok().and_then(|it| String::from_utf8(it).ok());
        let value = value.ok_or_else(|| malformed(&UPLOAD_METADATA))?;
        match name {
            "filename" | "name" => found[0] = Some(value),
            "filetype" | "type" => found[1] = Some(value),
            _ => {}
        }
    }
    Ok(found)
}

pub(super) fn concat(headers: &HeaderMap) -> Result<Concat, Problem> {
    let Some(text) = text(headers, &UPLOAD_CONCAT)? else { return Ok(Concat::None) };
    if text == "partial" {
        return Ok(Concat::Partial);
    }
    let urls = text.strip_prefix("final;").ok_or_else(|| malformed(&UPLOAD_CONCAT))?;
    let uploads = urls.split_whitespace().map(|url| url.rsplit('/').next()?.parse().ok());
    let uploads = uploads.collect::<Option<Vec<_>>>().filter(|it| !it.is_empty());
    uploads.map(Concat::Final).ok_or_else(|| malformed(&UPLOAD_CONCAT))
}

/// Refuses a body that is not said to go on with an upload.
pub(super) fn check_type(headers: &HeaderMap) -> Result<(), Problem> {
    let is_said = headers.get(header::CONTENT_TYPE).is_some_and(|it| it == OFFSET_TYPE);
    is_said
        .then_some(())
        .ok_or_else(|| TYPE.because(format!("Send the body as `Content-Type: {OFFSET_TYPE}`.")))
}

#[cfg(test)]
mod tests {
    use entity::Id;

    use super::*;

    fn with(name: HeaderName, value: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(name, HeaderValue::from_static(value))])
    }

    #[test]
    fn metadata_is_read() {
        let read = |text| metadata(&with(UPLOAD_METADATA, text)).ok();
        let some = |it: &str| Some(it.to_owned());
        assert_eq!(
            read("filename w6kudHh0,filetype dGV4dC9wbGFpbg==,other"),
            Some([some("é.txt"), some("text/plain")])
        );
        assert_eq!(read("filename !"), None);
        assert_eq!(read(""), Some([None, None]));
    }

    #[test]
    fn joined_uploads_are_read() {
        let read = |text| concat(&with(UPLOAD_CONCAT, text)).ok();
        let one = "0000000000000g000000000001";
        assert_eq!(read("partial"), Some(Concat::Partial));
        let joined = [one.parse::<Id>().unwrap()].map(UploadId);
        assert_eq!(
            read("final;http://a/files/tus/0000000000000g000000000001"),
            Some(Concat::Final(joined.into()))
        );
        assert_eq!(read("final;/a"), None);
        assert_eq!(read("final;"), None);
    }
}
