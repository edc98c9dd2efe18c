//! A request, and the variables that rules read of it.

use std::mem::take;
use std::net::IpAddr;

use http::HeaderMap;
use memchr::memmem::find;
use percent_encoding::percent_decode_str;
use zentinel_modsec::variables::RequestData;

use crate::waf::body::{self, BodyFormat};
use crate::waf::limits::{BODY_BYTES_MAX, UnparsableRequest};
use crate::waf::multipart::{HEAD_END, delimiter, disposition};
use crate::waf::xml;

/// A request as the client sent it.
#[derive(Clone, Copy, Debug)]
pub struct WafRequest<'a> {
    pub client: IpAddr,
    /// The method, such as `GET`.
    pub method: &'a str,
    /// The path and the query, not decoded.
    pub target: &'a str,
    /// The protocol, such as `HTTP/1.1` or `HTTP/2.0`.
    pub version: &'a str,
    /// The headers. CRS requires `Host`, also for HTTP/2.
    pub headers: &'a HeaderMap,
    /// The [`BodyExcerpt`](crate::waf::BodyExcerpt) of the body, if it was read. One above [`BODY_BYTES_MAX`](crate::waf::BODY_BYTES_MAX) counts as unparsable.
    pub body: Option<&'a [u8]>,
}

/// Exemptions from inspection.
#[derive(Clone, Copy, Debug, Default)]
pub struct WafExemptions<'a> {
    /// The query, form or JSON fields whose values are not inspected.
    ///
    /// A JSON field is a dotted path to a string, such as `post.body`. Arrays are transparent.
    pub free_text: &'a [String],
    /// The ids of rules that are not evaluated.
    pub rules_off: &'a [u32],
}

/// The request variables that rules read.
pub(crate) struct WafVariables {
    pub(crate) request: RequestData,
    /// The source of the variable `XML`. It is apart, because the engine would offer its values as arguments too.
    pub(crate) document: RequestData,
}

impl WafRequest<'_> {
    /// Parses the request. Free text is also removed from the raw target and body, which some rules read.
    pub(crate) fn variables(&self, free_text: &[String]) -> WafVariables {
        let mut data = RequestData::new();
        data.client_ip = self.client.to_canonical().to_string();
        data.set_method(self.method);
        data.set_protocol(self.version);
        match self.target.split_once('?') {
            Some((path, query)) => {
                data.set_uri(&format!("{path}?{}", body::redact_form(query, free_text)));
            }
            None => data.set_uri(self.target),
        }
        // CRS expects these two decoded, and the engine leaves them raw.
        for text in [&mut data.path, &mut data.uri] {
            *text = percent_decode_str(text).decode_utf8_lossy().into_owned();
        }
        for (name, value) in self.headers {
            data.add_header(name.as_str(), &String::from_utf8_lossy(value.as_bytes()));
        }
        if let Err(UnparsableRequest) =
            body::parse(&mut data, self.body.unwrap_or_default(), free_text)
        {
            data.body_error.get_or_insert_default();
        }
        let mut document = RequestData::new();
        if data.body_processor == xml::PROCESSOR {
            document.args_post = take(&mut data.args_post);
        }
        WafVariables { request: data, document }
    }
}

// Collects the inspected part of a streamed body: everything but the contents of uploaded files.

/// Bytes that are scanned at a time. It bounds the memory above [`BODY_BYTES_MAX`].
const STEP_BYTES: usize = 8 * 1024;

/// A body without the contents of its files. It has the same verdict as the whole body.
#[derive(Debug)]
pub struct BodyExcerpt {
    bytes: Vec<u8>,
    /// The boundary, if the body is a multipart form.
    delimiter: Option<String>,
    section: MultipartSection,
    /// The offset of the current section.
    start: usize,
    /// The offset at which the search for its end resumes.
    searched: usize,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum MultipartSection {
    Field,
    File,
    Head,
}

impl BodyExcerpt {
    /// Begins a body of this `Content-Type`.
    pub fn new(content_type: &str) -> Self {
        let is_form = matches!(BodyFormat::of(content_type), Some(BodyFormat::Multipart));
        let delimiter = delimiter(content_type).filter(|_| is_form);
        Self {
            bytes: Vec::new(),
            delimiter,
            section: MultipartSection::Field,
            start: 0,
            searched: 0,
        }
    }

    /// Adds the next piece of the body, unless the excerpt is too long already.
    pub fn push(&mut self, piece: &[u8]) {
        for step in piece.chunks(STEP_BYTES) {
            if self.is_too_long() {
                return;
            }
            self.bytes.extend_from_slice(step);
            while self.next_section() {}
        }
    }

    /// Returns whether it has more than [`BODY_BYTES_MAX`] bytes.
    pub fn is_too_long(&self) -> bool {
        self.bytes.len() > BODY_BYTES_MAX
    }

    /// Returns the body for a [`WafRequest`](crate::waf::WafRequest).
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Scans the current section, and returns whether it has ended.
    fn next_section(&mut self) -> bool {
        let Some(delimiter) = &self.delimiter else { return false };
        let mark =
            if self.section == MultipartSection::Head { HEAD_END } else { delimiter.as_str() };
        let rest = &self.bytes[self.searched..];
        let found = find(rest, mark.as_bytes());
        self.searched += found.unwrap_or(rest.len().saturating_sub(mark.len()));
        if self.section == MultipartSection::File {
            // The parser checks the line break in front of the delimiter.
            let end = self.searched.saturating_sub("\r\n".len()).max(self.start);
            self.bytes.drain(self.start..end);
            self.searched -= end - self.start;
        }
        if found.is_none() {
            return false;
        }
        let text = String::from_utf8_lossy(&self.bytes[self.start..self.searched]);
        self.section = match self.section {
            MultipartSection::Field | MultipartSection::File => MultipartSection::Head,
            MultipartSection::Head if disposition(&text).is_some_and(|it| it.1.is_some()) => {
                MultipartSection::File
            }
            MultipartSection::Head => MultipartSection::Field,
        };
        self.searched += mark.len();
        self.start = self.searched;
        true
    }
}
