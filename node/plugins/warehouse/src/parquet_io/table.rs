//! A table in memory, row by row, and its CSV.

/// Named columns, and rows with a cell for each.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ParquetTable {
    pub columns: Vec<(String, ColumnType)>,
    /// Each cell is null, or of the type of its column.
    pub rows: Vec<ParquetRow>,
}

/// A cell for each column.
pub type ParquetRow = Vec<ParquetCell>;

/// The type of a column.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ColumnType {
    /// `INT64`
    Integer,
    /// `DOUBLE`
    Real,
    /// `STRING`
    Text,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ParquetCell {
    Null,
    Integer(i64),
    Real(f64),
    Text(String),
}

impl ParquetCell {
    pub fn text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    pub fn integer(&self) -> Option<i64> {
        if let Self::Integer(number) = self { Some(*number) } else { None }
    }

    /// The memory that it takes, in bytes.
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + self.text().map_or(0, str::len)
    }
}

impl From<&str> for ParquetCell {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<Option<String>> for ParquetCell {
    fn from(text: Option<String>) -> Self {
        text.map_or(Self::Null, Self::Text)
    }
}

impl ParquetTable {
    /// A table with these columns.
    pub fn new(columns: &[(&str, ColumnType)], rows: Vec<ParquetRow>) -> Self {
        Self { columns: columns.iter().map(|(name, of)| ((*name).to_owned(), *of)).collect(), rows }
    }

    /// CSV after RFC 4180, with a head. A text that a spreadsheet would run as a formula gets an apostrophe before it.
    pub fn to_csv(&self) -> Vec<u8> {
        const FITS: &str = "rows are equally long, and memory takes them";
        let mut writer =
            csv::WriterBuilder::new().terminator(csv::Terminator::CRLF).from_writer(Vec::new());
        writer.write_record(self.columns.iter().map(|it| harmless(&it.0))).expect(FITS);
        for row in &self.rows {
            let fields = row.iter().map(|cell| match cell {
                ParquetCell::Null => String::new(),
                ParquetCell::Integer(number) => number.to_string(),
                ParquetCell::Real(number) => number.to_string(),
                ParquetCell::Text(text) => harmless(text),
            });
            writer.write_record(fields).expect(FITS);
        }
        writer.into_inner().expect(FITS)
    }
}

fn harmless(text: &str) -> String {
    let is_formula = text.starts_with(['\t', '\r', '\n'])
        || text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
    if is_formula { format!("'{text}") } else { text.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csv_has_no_formula() {
        let cases = [
            (ParquetCell::from("=1+1"), "'=1+1"),
            (" @SUM(A1)".into(), "' @SUM(A1)"),
            ("\tx".into(), "'\tx"),
            ("-2+3".into(), "'-2+3"),
            ("a,\"=b".into(), "\"a,\"\"=b\""),
            (ParquetCell::Integer(-2), "-2"),
        ];
        for (cell, expected) in cases {
            let csv = ParquetTable::new(&[("+a", ColumnType::Text)], vec![vec![cell]]).to_csv();
            assert_eq!(String::from_utf8(csv).unwrap(), format!("'+a\r\n{expected}\r\n"));
        }
    }
}
