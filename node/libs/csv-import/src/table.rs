//! Table with a header: columns are asked for by name, and every row has a field for each.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::error::{Problem, TableError};
use crate::form::Form;
use crate::header;
use crate::lines::Lines;
use crate::row::Row;

/// A table that is read row by row.
///
/// ```
/// use csv_import::{Form, Table};
/// # fn main() -> Result<(), csv_import::TableError> {
/// let file = "Reply;Post\nok;Hello, world\n";
/// let mut table = Table::new(file.as_bytes(), "posts.csv", &["post"], Form::default())?;
/// let post = table.column("post")?;
/// while let Some(row) = table.next_row()? {
///     assert_eq!((row.line(), row.field(post)), (2, "Hello, world"));
/// }
/// # Ok(())
/// # }
/// ```
pub struct Table<R> {
    lines: Lines<R>,
    separator: u8,
    header: Row,
    row: Row,
}

impl Table<File> {
    /// Opens a file that has all `columns`, and maybe others.
    ///
    /// # Errors
    ///
    /// [`TableError`]
    pub fn open(path: &Path, columns: &[&str], form: Form) -> Result<Self, TableError> {
        Self::of(Lines::open(path, form.encoding)?, columns, form)
    }
}

impl<R: Read> Table<R> {
    /// Begins to read a table that has all `columns`, and maybe others. Errors call it `file`.
    ///
    /// # Errors
    ///
    /// [`TableError`]
    pub fn new(from: R, file: &str, columns: &[&str], form: Form) -> Result<Self, TableError> {
        Self::of(Lines::new(from, file, form.encoding)?, columns, form)
    }

    fn of(mut lines: Lines<R>, columns: &[&str], form: Form) -> Result<Self, TableError> {
        let detected = header::separator(&mut lines, columns)?;
        let separator = form.separator.unwrap_or(detected);
        let header = header::read(&mut lines, separator, columns)?;
        let row = header.like();
        Ok(Self { lines, separator, header, row })
    }

    /// The names of the columns.
    pub fn header(&self) -> &Row {
        &self.header
    }

    /// The place of a column in every row. Its name is compared without regard to case, surrounding
    /// spaces and Unicode composition.
    ///
    /// # Errors
    ///
    /// [`Problem::ColumnMissing`], [`Problem::ColumnRepeated`]
    pub fn column(&self, name: &str) -> Result<usize, TableError> {
        let place = header::place(&self.header, name);
        place.map_err(|problem| self.lines.error(self.header.line(), problem))
    }

    /// The next row. Those without any text are passed over.
    ///
    /// # Errors
    ///
    /// [`TableError`]
    pub fn next_row(&mut self) -> Result<Option<&Row>, TableError> {
        if !self.row.read(&mut self.lines, self.separator)? {
            return Ok(None);
        }
        // Spreadsheets add empty fields, and so may the header have.
        let (found, expected) = (self.row.count(), self.header.width());
        let is_right = found >= expected && self.row.width() <= self.header.count();
        if !is_right {
            let problem = Problem::FieldCount { found, expected };
            return Err(self.lines.error(self.row.line(), problem));
        }
        Ok(Some(&self.row))
    }

    /// The name of the encoding, as far as it is known, and whether it is a guess.
    pub fn encoding(&self) -> (&'static str, bool) {
        self.lines.encoding()
    }
}
