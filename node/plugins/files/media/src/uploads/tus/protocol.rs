//! Headers of tus 1.0.

use std::collections::BTreeMap;

use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use entity::{Problem, ProblemClass};
use files::objects::api::UploadId;

/// The only version that is spoken.
pub(super) const VERSION: HeaderValue = HeaderValue::from_static("1.0.0");

/// The supported extensions of the protocol.
pub(super) const EXTENSIONS: HeaderValue = HeaderValue::from_static(
    "creation,creation-with-upload,creation-defer-length,expiration,checksum,termination,concatenation",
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
pub(super) const UPLOAD_DEFER_LENGTH: HeaderName = HeaderName::from_static("upload-defer-length");
const METHOD_OVERRIDE: HeaderName = HeaderName::from_static("x-http-method-override");

/// Media type of the bodies that are appended to an upload.
const OFFSET_TYPE: &str = "application/offset+octet-stream";

/// A header of the protocol is missing or malformed.
pub(super) const HEADER: ProblemClass = ProblemClass { status: 400, code: "upload_header" };

/// The body of an append lacks its media type.
pub(super) const TYPE: ProblemClass = ProblemClass { status: 415, code: "upload_type" };

/// The checksum is not that of the body. Source: the protocol.
pub(super) const CHECKSUM: ProblemClass = ProblemClass { status: 460, code: "upload_checksum" };

/// The client speaks another version.
pub(super) const OTHER_VERSION: ProblemClass = ProblemClass { status: 412, code: "upload_version" };

/// The upload joins others, and takes no bytes itself.
pub(super) const FINAL: ProblemClass = ProblemClass { status: 403, code: "upload_final" };

/// The URL does not take this method.
pub(super) const METHOD: ProblemClass = ProblemClass { status: 405, code: "method_not_allowed" };

/// An upload's role in a concatenation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum ConcatRole {
    /// The upload is a file by itself.
    None,
    /// A later upload joins it with others.
    Partial,
    /// The upload concatenates these.
    Final(Vec<UploadId>),
}

pub(super) fn text(headers: &HeaderMap, name: &HeaderName) -> Result<Option<String>, Problem> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    let value = value.to_str().map_err(|_unreadable| malformed(name))?;
    Ok(Some(value.trim().to_owned()))
}

fn malformed(name: &HeaderName) -> Problem {
    HEADER.because(format!("The header {name} is malformed."))
}

/// The method that a client means: some cannot send all.
pub(super) fn method(head: &Parts) -> Result<Method, Problem> {
    let Some(named) = text(&head.headers, &METHOD_OVERRIDE)? else {
        return Ok(head.method.clone());
    };
    named.parse().map_err(|_unreadable| malformed(&METHOD_OVERRIDE))
}

/// Refuses another version than [`VERSION`], and a checksum behind the body, which would not be compared.
pub(super) fn check_support(headers: &HeaderMap) -> Result<(), Problem> {
    if headers.get(RESUMABLE).is_some_and(|it| it != VERSION) {
        return Err(OTHER_VERSION.because("Send `Tus-Resumable: 1.0.0`."));
    }
    let trailers = text(headers, &header::TRAILER)?.unwrap_or_default();
    if trailers.to_ascii_lowercase().contains(UPLOAD_CHECKSUM.as_str()) {
        return Err(HEADER.because("Send `Upload-Checksum` as a header, not as a trailer."));
    }
    Ok(())
}

/// The length of a new upload; none if it is deferred, or is that of the uploads that it joins.
pub(super) fn length(headers: &HeaderMap, concat: &ConcatRole) -> Result<Option<u64>, Problem> {
    let (length, deferred) =
        (number(headers, &UPLOAD_LENGTH)?, number(headers, &UPLOAD_DEFER_LENGTH)?);
    match (concat, length, deferred) {
        (ConcatRole::Final(_), _, None)
        | (ConcatRole::None | ConcatRole::Partial, Some(_), None)
        | (ConcatRole::None | ConcatRole::Partial, None, Some(1)) => Ok(length),
        _ => Err(HEADER.because(
            "Send the length of the file as `Upload-Length`, or `Upload-Defer-Length: 1`.",
        )),
    }
}

/// A header that is a number of bytes.
pub(super) fn number(headers: &HeaderMap, name: &HeaderName) -> Result<Option<u64>, Problem> {
    let text = text(headers, name)?;
    text.map(|it| it.parse().map_err(|_unreadable| malformed(name))).transpose()
}

/// The name and the media type that a client gives its file. Values may be any bytes.
pub(super) fn metadata(headers: &HeaderMap) -> Result<[Option<String>; 2], Problem> {
    let text = text(headers, &UPLOAD_METADATA)?.unwrap_or_default();
    let mut values = BTreeMap::new();
    for pair in text.split(',').map(str::trim).filter(|it| !it.is_empty()) {
        let (name, value) = pair.split_once(' ').unwrap_or((pair, ""));
        let value = BASE64_STANDARD.decode(value.trim());
        let value = value.map_err(|_unreadable| malformed(&UPLOAD_METADATA))?;
        if values.insert(name, value).is_some() {
            return Err(malformed(&UPLOAD_METADATA));
        }
    }
    let find = |names: [&str; 2]| {
        let value = names.iter().find_map(|it| values.get(it).filter(|it| !it.is_empty()));
        value.map(|it| String::from_utf8_lossy(it).into_owned())
    };
    Ok([["filename", "name"], ["filetype", "type"]].map(find))
}

pub(super) fn concat(headers: &HeaderMap) -> Result<ConcatRole, Problem> {
    let Some(text) = text(headers, &UPLOAD_CONCAT)? else { return Ok(ConcatRole::None) };
    if text == "partial" {
        return Ok(ConcatRole::Partial);
    }
    joined_uploads(&text).map(ConcatRole::Final)
}

/// The uploads that the `Upload-Concat` of a final one names.
pub(super) fn joined_uploads(text: &str) -> Result<Vec<UploadId>, Problem> {
    let urls = text.strip_prefix("final;").ok_or_else(|| malformed(&UPLOAD_CONCAT))?;
    let uploads = urls.split_whitespace().map(|url| url.rsplit('/').next()?.parse().ok());
    let uploads = uploads.collect::<Option<Vec<_>>>().filter(|it| !it.is_empty());
    uploads.ok_or_else(|| malformed(&UPLOAD_CONCAT))
}

/// Refuses a body without the media type of an append.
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
        assert_eq!(read("a,a"), None);
        assert_eq!(read("hash /w==,name YQ=="), Some([some("a"), None]));
        assert_eq!(read(""), Some([None, None]));
    }

    #[test]
    fn joined_uploads_are_read() {
        let read = |text| concat(&with(UPLOAD_CONCAT, text)).ok();
        let one = "0000000000000g000000000001";
        assert_eq!(read("partial"), Some(ConcatRole::Partial));
        let joined = [one.parse::<Id>().unwrap()].map(UploadId);
        assert_eq!(
            read("final;http://a/files/tus/0000000000000g000000000001"),
            Some(ConcatRole::Final(joined.into()))
        );
        assert_eq!(read("final;/a"), None);
        assert_eq!(read("final;"), None);
    }
}
