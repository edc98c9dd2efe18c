//! A writer of WARC 1.1 files (ISO 28500), with one gzip member for each record.

use std::io::Write;

use data_encoding::{BASE32, HEXLOWER};
use flate2::Compression;
use flate2::write::GzEncoder;
use http::header::{CONTENT_LENGTH, TRAILER, TRANSFER_ENCODING};
use http::response::Parts;
use http::{StatusCode, Version};
use sha1::{Digest, Sha1};

const INFO: &[u8] = b"software: roost\r\nformat: WARC File Format 1.1\r\nrobots: obey\r\n";
const NOT_MODIFIED: &str = "http://netpreserve.org/warc/1.1/revisit/server-not-modified";

/// A WARC file in memory. Record ids derive from file name, URL and date, so no two records may share all three.
#[derive(Debug)]
pub struct Warc {
    file: String,
    bytes: Vec<u8>,
}

impl Warc {
    /// Starts a file of that name with its `warcinfo` record. All dates are RFC 3339 in UTC.
    pub fn new(file: &str, date: &str) -> Self {
        let mut warc = Self { file: file.to_owned(), bytes: Vec::new() };
        let fields = [
            ("WARC-Type", "warcinfo"),
            ("WARC-Filename", file),
            ("Content-Type", "application/warc-fields"),
        ];
        warc.write("", date, &fields, &[INFO]);
        warc
    }

    /// Appends a `response` record, or a `revisit` record for a 304. The body is de-chunked, but not decompressed.
    pub fn add(&mut self, url: &str, date: &str, head: &Parts, body: &[u8], is_truncated: bool) {
        let mut fields =
            vec![("WARC-Target-URI", url), ("Content-Type", "application/http;msgtype=response")];
        if head.status == StatusCode::NOT_MODIFIED {
            fields.extend([("WARC-Type", "revisit"), ("WARC-Profile", NOT_MODIFIED)]);
            return self.write(url, date, &fields, &[&http_head(head, 0)]);
        }
        let digest = digest(&[body]);
        fields.extend([("WARC-Type", "response"), ("WARC-Payload-Digest", &digest)]);
        fields.extend(is_truncated.then_some(("WARC-Truncated", "length")));
        self.write(url, date, &fields, &[&http_head(head, body.len()), body]);
    }

    /// Returns the compressed size so far.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the content of the `.warc.gz` file.
    pub fn finish(self) -> Vec<u8> {
        self.bytes
    }

    fn write(&mut self, url: &str, date: &str, fields: &[(&str, &str)], block: &[&[u8]]) {
        let (id, digest) = (record_id(&self.file, url, date), digest(block));
        let length = block.iter().map(|it| it.len()).sum::<usize>().to_string();
        let common = [
            ("WARC-Record-ID", &*id),
            ("WARC-Date", date),
            ("WARC-Block-Digest", &digest),
            ("Content-Length", &length),
        ];
        let mut header = "WARC/1.1\r\n".to_owned();
        for (name, value) in fields.iter().chain(&common) {
            header.extend([name, ": ", &value.replace(['\r', '\n'], ""), "\r\n"]);
        }
        header.push_str("\r\n");

        let mut member = GzEncoder::new(&mut self.bytes, Compression::fast());
        let parts = [&[header.as_bytes()], block, &[b"\r\n\r\n"]].concat();
        let written = parts.iter().try_for_each(|it| member.write_all(it));
        written.and_then(|()| member.try_finish()).expect("writing to memory does not fail");
    }
}

/// Serialises a head as HTTP/1, which is all that readers parse, framed for the body as it is stored.
fn http_head(head: &Parts, body_bytes: usize) -> Vec<u8> {
    let version = if head.version == Version::HTTP_10 { "1.0" } else { "1.1" };
    let reason = head.status.canonical_reason().unwrap_or_default();
    let mut bytes = format!("HTTP/{version} {} {reason}\r\n", head.status.as_str()).into_bytes();
    for (name, value) in &head.headers {
        if ![CONTENT_LENGTH, TRAILER, TRANSFER_ENCODING].contains(name) {
            bytes.extend([name.as_ref(), &b": "[..], value.as_bytes(), b"\r\n"].concat());
        }
    }
    bytes.extend(format!("content-length: {body_bytes}\r\n\r\n").bytes());
    bytes
}

/// Uses SHA-1 in base 32, which the indexes of web archives expect.
fn digest(parts: &[&[u8]]) -> String {
    format!(
        "sha1:{}",
        BASE32.encode(&parts.iter().fold(Sha1::new(), Sha1::chain_update).finalize())
    )
}

/// Derives a UUID of version 8 (RFC 9562).
fn record_id(file: &str, url: &str, date: &str) -> String {
    let mut hash = Sha1::digest([file, url, date].join("\n"));
    hash[6] = hash[6] & 0x0F | 0x80;
    hash[8] = hash[8] & 0x3F | 0x80;
    let groups = [0..4, 4..6, 6..8, 8..10, 10..16].map(|it| HEXLOWER.encode(&hash[it]));
    format!("<urn:uuid:{}>", groups.join("-"))
}
