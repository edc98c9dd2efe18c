//! Corrections of the XML that `s3s` writes, where that of S3 is different.

use std::fmt::Write;

use bytes::Bytes;
use cluster::request::Trace;
use http::{HeaderValue, Response, StatusCode};
use s3s::dto::{
    CompleteMultipartUploadOutput, CreateMultipartUploadOutput, GetObjectTaggingOutput,
};
use s3s::header::X_AMZ_REQUEST_ID;
use s3s::xml::{Serialize, Serializer};
use s3s::{Body, S3Error, S3Response, S3Result};

/// How `s3s` begins to refuse a form that does not meet its policy, as opposed to a policy that is malformed.
const UNMET: [&str; 2] = [
    "<Code>InvalidPolicyDocument</Code><Message>Policy condition",
    "<Code>InvalidPolicyDocument</Code><Message>Bucket in form field",
];

/// The XML of an output, which takes the place of what `s3s` writes.
#[derive(Clone)]
struct AmendedXml(Bytes);

/// Writes the XML of an output, and takes its texts out: `s3s` fails on control characters, which keys may have.
fn write<T: Serialize>(mut response: S3Response<T>, clear: fn(&mut T)) -> S3Result<S3Response<T>> {
    let mut xml = Vec::new();
    let mut serializer = Serializer::new(&mut xml);
    let done = serializer.decl().and_then(|()| response.output.serialize(&mut serializer));
    done.map_err(S3Error::internal_error)?;
    response.extensions.insert(AmendedXml(xml.into()));
    clear(&mut response.output);
    Ok(response)
}

/// Writes an output that has no headers.
pub(crate) fn written<T: Serialize + Default>(response: S3Response<T>) -> S3Result<S3Response<T>> {
    write(response, |it| *it = T::default())
}

/// Writes the output of a new upload, and leaves its headers to `s3s`.
pub(crate) fn written_creation(
    response: S3Response<CreateMultipartUploadOutput>,
) -> S3Result<S3Response<CreateMultipartUploadOutput>> {
    write(response, |it| it.key = None)
}

/// Writes the output of a completed upload, and leaves its headers to `s3s`.
pub(crate) fn written_completion(
    response: S3Response<CompleteMultipartUploadOutput>,
) -> S3Result<S3Response<CompleteMultipartUploadOutput>> {
    write(response, |it| (it.key, it.location) = (None, None))
}

/// Writes the tags of an object, and leaves the header of its version to `s3s`.
pub(crate) fn written_tags(
    response: S3Response<GetObjectTaggingOutput>,
) -> S3Result<S3Response<GetObjectTaggingOutput>> {
    write(response, |it| it.tag_set.clear())
}

/// Corrects a response. The content of an object is a stream, and stays as it is.
pub(crate) fn amend(response: &mut Response<Body>, trace: Trace, has_attributes: bool) {
    let id = HeaderValue::from_str(&trace.to_string()).expect("digits are ASCII");
    response.headers_mut().insert(X_AMZ_REQUEST_ID, id);
    if let Some(AmendedXml(xml)) = response.extensions_mut().remove() {
        *response.body_mut() = Body::from(xml);
    }
    let Some(bytes) = response.body().bytes().filter(|it| it.starts_with(b"<?xml")) else { return };
    if response.status().is_success() && !has_attributes && !bytes.iter().any(|it| is_control(*it))
    {
        return;
    }
    let mut xml = with_references(&String::from_utf8_lossy(&bytes));
    if UNMET.iter().any(|it| xml.contains(it)) {
        xml = xml.replacen("InvalidPolicyDocument", "AccessDenied", 1);
        *response.status_mut() = StatusCode::FORBIDDEN;
    }
    if let Some(error) = xml.strip_suffix("</Error>") {
        xml = format!("{error}<RequestId>{trace}</RequestId></Error>");
    } else if has_attributes {
        // S3 sends this `ETag` without quotation marks.
        xml = xml.replace("<ETag>\"", "<ETag>").replace("\"</ETag>", "</ETag>");
    }
    *response.body_mut() = Body::from(xml);
}

/// Whether XML cannot hold a character as it is.
fn is_control(byte: u8) -> bool {
    byte < b' ' && !matches!(byte, b'\t' | b'\n')
}

/// Writes control characters, which keys may have, as character references.
fn with_references(xml: &str) -> String {
    let mut written = String::with_capacity(xml.len());
    for character in xml.chars() {
        match u8::try_from(character).ok().filter(|it| is_control(*it)) {
            Some(byte) => write!(written, "&#x{byte:x};").expect("a string takes any text"),
            None => written.push(character),
        }
    }
    written
}
