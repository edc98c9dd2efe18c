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
#[derive(Debug, thiserror::Error)]
pub enum Problem {
    /// The file cannot be read.
    #[error(transparent)]
    Unreadable(io::Error),
    /// There is no row at all.
    #[error("the file is empty")]
    Empty,
    /// Bytes fit several encodings.
    #[error(
        "the text may be {}. Save the file as UTF-8, or name its encoding with --encoding",
        .candidates.join(" or ")
    )]
    EncodingUnclear {
        /// The encodings that they fit, by their names.
        candidates: Vec<&'static str>,
    },
    /// Bytes do not fit the encoding of the rest.
    #[error(
        "some of the bytes are not {encoding}. Correct the line, or name the encoding of the \
         file with --encoding"
    )]
    EncodingBroken {
        /// The name of that encoding.
        encoding: &'static str,
    },
    /// A NUL, which no text has.
    #[error(
        "there is a NUL byte, which no text has. Save a workbook as CSV in UTF-8; if the file is \
         text in UTF-16, set --encoding utf-16le"
    )]
    Nul,
    /// No column has the name that was asked for.
    #[error(
        "expected a column {column:?}, found {found:?}. Add a header, or name the separator \
         with --separator"
    )]
    ColumnMissing {
        /// That name.
        column: String,
        /// The names that there are, the first [`NAMES_SHOWN_MAX`] of them.
        found: Vec<String>,
    },
    /// Several columns have the name that was asked for.
    #[error("several columns are called {column:?}. Rename all but one")]
    ColumnRepeated {
        /// That name.
        column: String,
    },
    /// Rows above the header may be data or a title.
    #[error(
        "the header is here, and the lines above it may be data. Move the header to the first \
         line, or remove what is above it"
    )]
    HeaderLate,
    /// A quoted field has no end.
    #[error(
        "a field begins with a quote here, and no other quote ends it. Add that, or write a \
         quote that belongs to the text twice, and quotes around the text"
    )]
    QuoteUnclosed,
    /// Text follows the quote that ends a field.
    #[error(
        "text follows the quote that ends a field. Write quotes that belong to the text twice, \
         and quotes around the text: \"\"\"Hello\"\", she said\""
    )]
    QuoteMisplaced,
    /// A row has more or fewer fields than the header.
    #[error(
        "expected {expected} fields as in the header, found {found}. Write quotes around texts \
         with separators or line breaks, or name the separator with --separator"
    )]
    FieldCount {
        /// How many it has.
        found: usize,
        /// How many the header has.
        expected: usize,
    },
    /// A row is longer than [`crate::row::ROW_BYTES_MAX`].
    #[error(
        "the row is longer than {} MiB. Is this a table, and does every quote have a second one?",
        crate::row::ROW_BYTES_MAX >> 20
    )]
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

impl std::error::Error for TableError {}
