//! Collects the inspected part of a streamed body: everything but the contents of uploaded files.

use memchr::memmem::find;

use crate::waf::body::{BODY_BYTES_MAX, BodyFormat};
use crate::waf::multipart::{HEAD_END, delimiter, disposition};

/// Bytes that are scanned at a time. It bounds the memory above [`BODY_BYTES_MAX`].
const STEP_BYTES: usize = 8 * 1024;

/// A body without the contents of its files. It has the same verdict as the whole body.
#[derive(Debug)]
pub struct Excerpt {
    bytes: Vec<u8>,
    /// What separates the parts, if the body is a multipart form.
    delimiter: Option<String>,
    section: MultipartSection,
    /// Where the current section begins.
    start: usize,
    /// Where the search for its end goes on.
    searched: usize,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum MultipartSection {
    Field,
    File,
    Head,
}

impl Excerpt {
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

    /// Tells whether it has more than [`BODY_BYTES_MAX`] bytes.
    pub fn is_too_long(&self) -> bool {
        self.bytes.len() > BODY_BYTES_MAX
    }

    /// Returns the body for a [`Request`](crate::waf::Request).
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Scans the current section, and tells whether it has ended.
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
