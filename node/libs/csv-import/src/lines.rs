//! Lines of a text, in any encoding and with any line ends: LF, CR LF, or CR alone.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use encoding_rs::Encoding;
use memchr::{memchr, memchr2};

use crate::decoder::Decoder;
use crate::error::{Problem, TableError};
use crate::row::ROW_BYTES_MAX;

/// Text that [`Lines::peek`] shows, in bytes.
const PEEK_BYTES: usize = 64 * 1024;

/// The lines of a file, one at a time.
pub struct Lines<R> {
    file: String,
    decoder: Decoder<R>,
    /// What was decoded; before `at` it was handed out.
    text: String,
    at: usize,
    /// Lines that were handed out.
    count: u64,
    /// Whether the file has no more than `text`.
    is_ended: bool,
    /// What is wrong behind `text`. Lines before it are handed out first.
    broken: Option<Problem>,
}

impl Lines<File> {
    /// Opens a file. Its encoding is detected unless it is given.
    ///
    /// # Errors
    ///
    /// [`TableError`]
    pub fn open(path: &Path, encoding: Option<&'static Encoding>) -> Result<Self, TableError> {
        let file = path.display().to_string();
        match File::open(path) {
            Ok(from) => Self::new(from, &file, encoding),
            Err(error) => Err(TableError { file, line: 1, problem: Problem::Unreadable(error) }),
        }
    }
}

impl<R: Read> Lines<R> {
    /// Begins to read. Errors call the file `file`; its encoding is detected unless it is given.
    ///
    /// # Errors
    ///
    /// [`TableError`]
    pub fn new(
        from: R,
        file: &str,
        encoding: Option<&'static Encoding>,
    ) -> Result<Self, TableError> {
        let file = file.to_owned();
        let decoder = match Decoder::new(from, encoding) {
            Ok(decoder) => decoder,
            Err(error) => {
                return Err(TableError { file, line: 1, problem: Problem::Unreadable(error) });
            }
        };
        let (text, is_ended, broken) = (String::new(), false, None);
        Ok(Self { file, decoder, text, at: 0, count: 0, is_ended, broken })
    }

    /// The next line with its end, as it was written.
    ///
    /// # Errors
    ///
    /// [`TableError`]
    pub fn next_line(&mut self) -> Result<Option<&str>, TableError> {
        let mut searched = self.at;
        let end = loop {
            if let Some(end) = line_end(&self.text, searched, self.is_ended) {
                break end;
            }
            if let Some(problem) = self.broken.take() {
                self.at = self.text.len();
                return Err(self.error(self.count + 1, problem));
            }
            if self.is_ended {
                break self.text.len();
            }
            if self.text.len() - self.at > ROW_BYTES_MAX {
                return Err(self.error(self.count + 1, Problem::RowSize));
            }
            // A CR that was last may be half of a line end.
            searched = self.text.len().saturating_sub(1).max(self.at) - self.at;
            self.text.drain(..self.at);
            self.at = 0;
            self.decode();
        };
        let begin = std::mem::replace(&mut self.at, end);
        self.count += u64::from(begin < end);
        Ok((begin < end).then(|| &self.text[begin..end]))
    }

    /// The number of the line that was read last, from 1.
    pub fn number(&self) -> u64 {
        self.count
    }

    /// The name of the encoding, as far as it is known, and whether it is a guess.
    pub fn encoding(&self) -> (&'static str, bool) {
        let (encoding, is_guess) = self.decoder.encoding();
        (encoding.name(), is_guess)
    }

    /// The text that comes next, or a good part of it.
    pub(crate) fn peek(&mut self) -> &str {
        while !self.is_ended && self.text.len() - self.at < PEEK_BYTES {
            self.decode();
        }
        &self.text[self.at..]
    }

    pub(crate) fn error(&self, line: u64, problem: Problem) -> TableError {
        TableError { file: self.file.clone(), line, problem }
    }

    fn decode(&mut self) {
        let before = self.text.len();
        match self.decoder.read(&mut self.text) {
            Ok(is_more) => self.is_ended = !is_more,
            Err(problem) => (self.is_ended, self.broken) = (true, Some(problem)),
        }
        if let Some(nul) = memchr(0, &self.text.as_bytes()[before..]) {
            self.text.truncate(before + nul);
            (self.is_ended, self.broken) = (true, Some(Problem::Nul));
        }
    }
}

/// The place behind the first line end from `from` on. A CR at the end of a text that goes on does not
/// count yet.
fn line_end(text: &str, from: usize, is_whole: bool) -> Option<usize> {
    let bytes = text.as_bytes();
    let at = from + memchr2(b'\r', b'\n', &bytes[from..])?;
    match (bytes[at], bytes.get(at + 1)) {
        (b'\r', Some(b'\n')) => Some(at + 2),
        (b'\r', None) if !is_whole => None,
        _ => Some(at + 1),
    }
}
