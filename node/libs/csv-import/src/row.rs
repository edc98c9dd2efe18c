//! Rows of a table: lines that are split into fields.
//!
//! The rules are those of RFC 4180, and what is broken is an error. The `csv` crate is more tolerant: it
//! drops quotes in the middle of a text, and ends an open one with the file.

use std::io::Read;

use memchr::memchr;

use crate::error::{Problem, TableError};
use crate::lines::Lines;

/// Longest row, in bytes: what an unclosed quote in a large file may take of the memory.
pub const ROW_BYTES_MAX: usize = 16 * 1024 * 1024;

/// One row.
#[derive(Clone, Debug, Default)]
pub struct Row {
    /// All fields, one after the other.
    text: String,
    ends: Vec<usize>,
    line: u64,
    /// The line with the quote that is open: its field goes on in the next line.
    open: Option<u64>,
    /// Whether a space follows each separator, and belongs to it.
    is_spaced: bool,
}

impl Row {
    /// The text of a field, from 0. Empty where the row has none.
    pub fn field(&self, index: usize) -> &str {
        let begin = index.checked_sub(1).map_or(Some(0), |it| self.ends.get(it).copied());
        match (begin, self.ends.get(index)) {
            (Some(begin), Some(end)) => &self.text[begin..*end],
            _ => "",
        }
    }

    /// All fields.
    pub fn fields(&self) -> impl Iterator<Item = &str> {
        (0..self.count()).map(|it| self.field(it))
    }

    /// The line in which the row begins, from 1.
    pub fn line(&self) -> u64 {
        self.line
    }

    /// An empty row whose separators are written as those of this one, the header.
    pub(crate) fn like(&self) -> Self {
        let is_spaced = self.count() > 1 && self.fields().skip(1).all(|it| it.starts_with(' '));
        Self { is_spaced, ..Self::default() }
    }

    /// How many fields there are.
    pub(crate) fn count(&self) -> usize {
        self.ends.len()
    }

    /// How many fields there are, without the empty ones at the end.
    pub(crate) fn width(&self) -> usize {
        let is_blank = |it: &usize| self.field(*it).trim().is_empty();
        (0..self.count()).rev().find(|it| !is_blank(it)).map_or(0, |it| it + 1)
    }

    /// Reads the next row that has any text. False at the end.
    pub(crate) fn read<R: Read>(
        &mut self,
        lines: &mut Lines<R>,
        separator: u8,
    ) -> Result<bool, TableError> {
        loop {
            if !self.read_any(lines, separator)? {
                return Ok(false);
            }
            if !self.text.trim().is_empty() {
                return Ok(true);
            }
        }
    }

    fn read_any<R: Read>(
        &mut self,
        lines: &mut Lines<R>,
        separator: u8,
    ) -> Result<bool, TableError> {
        self.text.clear();
        self.ends.clear();
        self.line = lines.number() + 1;
        self.open = None;
        for number in self.line.. {
            let Some(line) = lines.next_line()? else { break };
            if let Err(problem) = self.add(line, number, separator) {
                // A quote that was opened in a line above lacks its end there.
                let unclosed = self.open.filter(|it| *it < number);
                return Err(match unclosed {
                    Some(opened) => lines.error(opened, Problem::QuoteUnclosed),
                    None => lines.error(number, problem),
                });
            }
            match self.open {
                None => return Ok(true),
                Some(opened) if self.text.len() > ROW_BYTES_MAX => {
                    return Err(lines.error(opened, Problem::RowSize));
                }
                Some(_) => {}
            }
        }
        match self.open {
            None => Ok(false),
            Some(opened) => Err(lines.error(opened, Problem::QuoteUnclosed)),
        }
    }

    /// Adds the fields of a line.
    fn add(&mut self, line: &str, number: u64, separator: u8) -> Result<(), Problem> {
        let mut rest = Some(line);
        while let Some(text) = rest {
            let quoted = text.trim_start_matches(' ').strip_prefix('"');
            rest = match (self.open, quoted) {
                (Some(_), _) => self.add_quoted(text, separator)?,
                (None, Some(quoted)) => {
                    self.open = Some(number);
                    self.add_quoted(quoted, separator)?
                }
                (None, None) => self.add_plain(text, separator),
            };
        }
        Ok(())
    }

    /// Adds the field with which `text` begins; yields what is behind its separator, if it has one.
    fn add_plain<'a>(&mut self, text: &'a str, separator: u8) -> Option<&'a str> {
        let text = if self.is_spaced && !self.ends.is_empty() {
            text.strip_prefix(' ').unwrap_or(text)
        } else {
            text
        };
        let end = memchr(separator, text.as_bytes());
        let field = end.map_or_else(|| text.trim_end_matches(['\r', '\n']), |it| &text[..it]);
        self.text.push_str(field);
        self.ends.push(self.text.len());
        end.map(|it| &text[it + 1..])
    }

    /// Adds a field whose opening quote was read. Without a closing quote it stays open.
    fn add_quoted<'a>(&mut self, text: &'a str, separator: u8) -> Result<Option<&'a str>, Problem> {
        let mut rest = text;
        while let Some(quote) = memchr(b'"', rest.as_bytes()) {
            self.text.push_str(&rest[..quote]);
            rest = &rest[quote + 1..];
            if let Some(behind) = rest.strip_prefix('"') {
                self.text.push('"');
                rest = behind;
                continue;
            }
            let behind = rest.trim_start_matches(' ');
            let next = match behind.bytes().next() {
                None | Some(b'\r' | b'\n') => None,
                Some(byte) if byte == separator => Some(&behind[1..]),
                Some(_) => return Err(Problem::QuoteMisplaced),
            };
            self.ends.push(self.text.len());
            self.open = None;
            return Ok(next);
        }
        self.text.push_str(rest);
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads rows whose fields are joined with `|`, or the code and line of an error.
    fn rows(text: &str) -> Result<Vec<String>, (&'static str, u64)> {
        let mut lines = Lines::new(text.as_bytes(), "a.csv", None).expect("it is in memory");
        let (mut row, mut rows) = (Row::default(), Vec::new());
        while row.read(&mut lines, b',').map_err(|it| (it.problem.code(), it.line))? {
            rows.push(row.fields().collect::<Vec<_>>().join("|"));
        }
        Ok(rows)
    }

    #[test]
    fn lines_are_split_into_fields() {
        for (text, expected) in [
            ("a,b\nc,d", vec!["a|b", "c|d"]),
            ("a,b\rc,d\r\ne,\n", vec!["a|b", "c|d", "e|"]),
            ("a\n\n  \n,,\n\"\", \nb", vec!["a", "b"]),
            ("\"a, b\", c\n \"d\" ,\"e\" \n", vec!["a, b| c", "d|e"]),
            ("\"a \"\"b\"\"\",\"\"\"\"\n", vec!["a \"b\"|\""]),
            ("\"a\r\n\r\nb\",c\n", vec!["a\r\n\r\nb|c"]),
            ("a \"b\" c,5\"\n", vec!["a \"b\" c|5\""]),
            ("\"a\",", vec!["a|"]),
            ("", vec![]),
        ] {
            assert_eq!(rows(text), Ok(expected.into_iter().map(str::to_owned).collect()), "{text}");
        }
    }

    #[test]
    fn broken_quotes_are_named_by_their_line() {
        for (text, expected) in [
            ("a\n\"b\" c,d\n", ("table_quote_misplaced", 2)),
            ("a\n\n\"b,c\nd\n", ("table_quote_unclosed", 3)),
            ("a\r\"b,c\rd,\"e\"\r", ("table_quote_unclosed", 2)),
            ("\"a\r\nb\",\"c", ("table_quote_unclosed", 2)),
        ] {
            assert_eq!(rows(text), Err(expected), "{text}");
        }
    }

    /// The rows as the `csv` crate parses them. It keeps blanks beside quotes, and rows of blanks.
    fn rows_of_csv(text: &str) -> Vec<String> {
        let mut options = csv::ReaderBuilder::new();
        let mut reader = options.has_headers(false).flexible(true).from_reader(text.as_bytes());
        let rows = reader.records().map(|it| it.expect("it is UTF-8"));
        let rows = rows.filter(|it| it.iter().any(|field| !field.trim().is_empty()));
        rows.map(|it| it.iter().collect::<Vec<_>>().join("|")).collect()
    }

    #[test]
    fn arbitrary_text_is_refused_or_read_as_others_do() {
        let seeds = ["a,b\n\"c, \"\"d\"\"\n\",e\r\n", "a\r\r\"b\"\r", "\"\",\"\"\n,\n", "\"a\nb,c"];
        fuzz::target("table").seeds(seeds).run(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            let is_other = ["\0", "\u{feff}", "\" ", " \""].iter().any(|it| text.contains(it));
            if let Ok(rows) = rows(&text)
                && !is_other
            {
                assert_eq!(rows, rows_of_csv(&text));
            }
        });
    }
}
