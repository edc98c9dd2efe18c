//! Errors of a table, with stable codes and advice.

use std::{fmt, io};

/// Why a table is not read further.
#[derive(Debug)]
pub struct TableError {
    /// The file, as messages name it.
    pub file: String,
    /// The line, from 1.
    pub line: u64,
    /// What is wrong there.
    pub problem: Problem,
}

/// What is wrong with a table.
#[derive(Debug)]
pub enum Problem {
    /// The file cannot be read.
    Unreadable(io::Error),
    /// There is no row at all.
    Empty,
    /// Bytes fit several encodings.
    EncodingUnclear {
        /// The encodings that they fit, by their names.
        candidates: Vec<&'static str>,
    },
    /// Bytes do not fit the encoding of the rest.
    EncodingBroken {
        /// The name of that encoding.
        encoding: &'static str,
    },
    /// A NUL, which no text has.
    Nul,
    /// No column has the name that was asked for.
    ColumnMissing {
        /// That name.
        column: String,
        /// The names that there are, the first [`NAMES_SHOWN_MAX`] of them.
        found: Vec<String>,
    },
    /// Several columns have the name that was asked for.
    ColumnRepeated {
        /// That name.
        column: String,
    },
    /// Rows above the header may be data or a title.
    HeaderLate,
    /// A quoted field has no end.
    QuoteUnclosed,
    /// Text follows the quote that ends a field.
    QuoteMisplaced,
    /// A row has more or fewer fields than the header.
    FieldCount {
        /// How many it has.
        found: usize,
        /// How many the header has.
        expected: usize,
    },
    /// A row is longer than [`crate::row::ROW_BYTES_MAX`].
    RowSize,
}

/// Names of columns that a message lists at most.
pub const NAMES_SHOWN_MAX: usize = 8;

impl Problem {
    /// Whether another encoding may help.
    pub fn is_of_encoding(&self) -> bool {
        matches!(self, Self::EncodingUnclear { .. } | Self::EncodingBroken { .. })
    }

    /// The stable name of the problem.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Unreadable(_) => "file_inaccessible",
            Self::Empty => "table_empty",
            Self::EncodingUnclear { .. } => "table_encoding_unclear",
            Self::EncodingBroken { .. } => "table_encoding_broken",
            Self::Nul => "table_nul",
            Self::ColumnMissing { .. } => "table_column_missing",
            Self::ColumnRepeated { .. } => "table_column_repeated",
            Self::HeaderLate => "table_header_late",
            Self::QuoteUnclosed => "table_quote_unclosed",
            Self::QuoteMisplaced => "table_quote_misplaced",
            Self::FieldCount { .. } => "table_field_count",
            Self::RowSize => "table_row_size",
        }
    }
}

impl fmt::Display for TableError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { file, line, problem } = self;
        if matches!(problem, Problem::Unreadable(_) | Problem::Empty) {
            write!(f, "{file}: {problem}")
        } else {
            write!(f, "{file}, line {line}: {problem}")
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreadable(error) => error.fmt(f),
            Self::Empty => write!(f, "the file is empty"),
            Self::EncodingUnclear { candidates } => write!(
                f,
                "the text may be {}. Save the file as UTF-8, or name its encoding with --encoding",
                candidates.join(" or ")
            ),
            Self::EncodingBroken { encoding } => write!(
                f,
                "some of the bytes are not {encoding}. Correct the line, or name the encoding of the \
                 file with --encoding"
            ),
            Self::Nul => write!(
                f,
                "there is a NUL byte, which no text has. Save a workbook as CSV in UTF-8; if the file is \
                 text in UTF-16, set --encoding utf-16le"
            ),
            Self::ColumnMissing { column, found } => write!(
                f,
                "expected a column {column:?}, found {found:?}. Add a header, or name the separator \
                 with --separator"
            ),
            Self::ColumnRepeated { column } => {
                write!(f, "several columns are called {column:?}. Rename all but one")
            }
            Self::HeaderLate => write!(
                f,
                "the header is here, and the lines above it may be data. Move the header to the first \
                 line, or remove what is above it"
            ),
            Self::QuoteUnclosed => write!(
                f,
                "a field begins with a quote here, and no other quote ends it. Add that, or write a \
                 quote that belongs to the text twice, and quotes around the text"
            ),
            Self::QuoteMisplaced => write!(
                f,
                "text follows the quote that ends a field. Write quotes that belong to the text twice, \
                 and quotes around the text: \"\"\"Hello\"\", she said\""
            ),
            Self::FieldCount { found, expected } => write!(
                f,
                "expected {expected} fields as in the header, found {found}. Write quotes around texts \
                 with separators or line breaks, or name the separator with --separator"
            ),
            Self::RowSize => write!(
                f,
                "the row is longer than {} MiB. Is this a table, and does every quote have a second one?",
                crate::row::ROW_BYTES_MAX >> 20
            ),
        }
    }
}

impl std::error::Error for TableError {}
