//! Texts of the protocol: versions, times, URL encoding.

use std::time::{Duration, SystemTime};

use entity::Time;
use files::objects::api::{UploadId, VersionName};
use gateway::query::percent_decoded;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use s3s::dto::{ETag, EncodingType, Timestamp, TimestampFormat};
use s3s::{S3Result, s3_error};

/// The version id of an object that was stored while its bucket was unversioned.
const NULL: &str = "null";

/// The bytes 128 to 255 of a header that is not UTF-8 are stored as this code point of private use plus their value.
/// This is a stored format: objects keep their `Content-Disposition` as a string, and must return the bytes that came.
const ESCAPES: u32 = 0x10_FE00;

/// The text that a header is stored as. Browsers and Node.js send Latin-1, and other clients UTF-8.
pub fn header_text(bytes: &[u8]) -> String {
    let escape = |byte: &u8| {
        let base = if byte.is_ascii() { 0 } else { ESCAPES };
        char::from_u32(base + u32::from(*byte)).expect("it is no surrogate")
    };
    let text = str::from_utf8(bytes).ok().filter(|it| header_bytes(it) == bytes);
    text.map_or_else(|| bytes.iter().map(escape).collect(), str::to_owned)
}

/// Reverses [`header_text`].
pub fn header_bytes(text: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(text.len());
    for character in text.chars() {
        match u8::try_from(u32::from(character).wrapping_sub(ESCAPES)) {
            Ok(byte @ 128..) => bytes.push(byte),
            _ => bytes.extend(character.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
    bytes
}

pub(crate) fn write_version(name: VersionName) -> String {
    match name {
        VersionName::Null => NULL.to_owned(),
        VersionName::Id(id) => id.to_string(),
    }
}

/// Reads the name of a version, if there is one.
pub(crate) fn read_version(text: Option<&str>) -> S3Result<Option<VersionName>> {
    match text {
        None | Some("") => Ok(None),
        Some(NULL) => Ok(Some(VersionName::Null)),
        Some(id) => id
            .parse()
            .map(|id| Some(VersionName::Id(id)))
            .map_err(|_unknown| s3_error!(NoSuchVersion)),
    }
}

pub(crate) fn read_upload(text: &str) -> S3Result<UploadId> {
    text.parse().map_err(|_unknown| s3_error!(NoSuchUpload))
}

pub(crate) fn timestamp(at: Time) -> Timestamp {
    Timestamp::from(SystemTime::UNIX_EPOCH + Duration::from_micros(at.0))
}

/// The time of a timestamp, unless it is before 1970.
pub(crate) fn read_time(at: &Timestamp) -> Option<Time> {
    formatted(at, TimestampFormat::DateTime)?.parse().ok()
}

pub(crate) fn http_date(at: &Timestamp) -> Option<String> {
    formatted(at, TimestampFormat::HttpDate)
}

fn formatted(at: &Timestamp, format: TimestampFormat) -> Option<String> {
    let mut text = Vec::new();
    at.format(format, &mut text).ok()?;
    String::from_utf8(text).ok()
}

pub(crate) fn etag(text: &str) -> ETag {
    ETag::Strong(text.to_owned())
}

/// How the keys of a list are written: clients may request URL encoding, since XML cannot represent every character.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ListKeyEncoding {
    is_url: bool,
}

impl ListKeyEncoding {
    pub(crate) fn of(wanted: Option<&EncodingType>) -> S3Result<Self> {
        match wanted.map(EncodingType::as_str) {
            None | Some(EncodingType::URL) => Ok(Self { is_url: wanted.is_some() }),
            Some(_) => Err(s3_error!(InvalidArgument, "The only encoding type is url.")),
        }
    }

    pub(crate) fn write(self, text: String) -> String {
        if self.is_url { encode(&text) } else { text }
    }
}

/// Encodes a text as in a URL. Slashes stay.
pub fn encode(text: &str) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~').remove(b'/');
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// Reads the names and values of a query.
pub fn read_query(query: &str) -> Option<Vec<(String, String)>> {
    let pair = |field: &str| {
        let (name, value) = field.split_once('=').unwrap_or((field, ""));
        percent_decoded(name).zip(percent_decoded(value))
    };
    query.split('&').filter(|it| !it.is_empty()).map(pair).collect()
}

pub(crate) fn parameter<'a>(query: &'a [(String, String)], name: &str) -> Option<&'a str> {
    query.iter().find(|it| it.0 == name).map(|it| it.1.as_str())
}
