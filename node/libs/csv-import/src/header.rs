//! Header of a table: its place, below titles, and the separator that the table has.

use std::io::Read;

use encoding_rs::UTF_8;
use unicode_normalization::UnicodeNormalization;

use crate::error::{NAMES_SHOWN_MAX, Problem, TableError};
use crate::lines::Lines;
use crate::row::Row;

/// Separators that are detected, the usual one first.
const SEPARATORS: [u8; 4] = *b",;\t|";

/// Rows among which the header is searched: titles and notes above a table are few.
const HEADER_ROWS_MAX: usize = 12;

/// Detects the separator from the names that the header must have.
pub(crate) fn separator<R: Read>(lines: &mut Lines<R>, columns: &[&str]) -> Result<u8, TableError> {
    let text = lines.peek();
    // Spreadsheets write and read such a line above the header.
    if let Some([separator, b'\r' | b'\n', ..]) = text.strip_prefix("sep=").map(str::as_bytes) {
        let separator = *separator;
        lines.next_line()?;
        return Ok(separator);
    }
    let likelihood = |it: &u8| likelihood(text, *it, columns);
    Ok(SEPARATORS.into_iter().rev().max_by_key(likelihood).expect("there are several"))
}

/// How likely a separator is, by the columns that it makes and the rows that fit them.
fn likelihood(text: &str, separator: u8, columns: &[&str]) -> (usize, usize) {
    let sample = || Lines::new(text.as_bytes(), "", Some(UTF_8));
    let Ok(mut lines) = sample() else { return (0, 0) };
    let mut row = Row::default();
    let Ok(header) = read(&mut lines, separator, columns) else {
        // No separator is right then. An error shows the columns of the likeliest.
        let is_read = sample().and_then(|mut it| row.read(&mut it, separator)).is_ok();
        return (0, if is_read { row.width() } else { 0 });
    };
    if header.width() > 1 {
        return (header.width(), 0);
    }
    // A single name is found with every separator. The right one is in no text without quotes.
    let (mut whole, mut split) = (0, 0);
    while let Ok(true) = row.read(&mut lines, separator) {
        *if row.width() > 1 { &mut split } else { &mut whole } += 1;
    }
    // Where the usual one is in every row, columns without a name are as likely as texts with commas.
    let is_unclear = separator == SEPARATORS[0] && whole == 0 && split > 0;
    (1, if is_unclear { usize::MAX } else { whole })
}

/// Reads up to the header: the first row with all `columns`.
pub(crate) fn read<R: Read>(
    lines: &mut Lines<R>,
    separator: u8,
    columns: &[&str],
) -> Result<Row, TableError> {
    let (mut row, mut above) = (Row::default(), Vec::new());
    while above.len() < HEADER_ROWS_MAX {
        match row.read(lines, separator) {
            Ok(true) => {}
            Err(error) if above.is_empty() => return Err(error),
            // Without a header, other errors mislead: a wrong separator also breaks quotes.
            Ok(false) | Err(_) => break,
        }
        if columns.iter().all(|it| row.fields().any(|name| is_same(name, it))) {
            // A title has one field, or is marked as a comment. What is below it has more.
            let is_note = |it: &Row| it.width() == 1 || it.field(0).starts_with('#');
            let is_title = |it: &Row| row.width() > 1 && is_note(it);
            let is_clear = above.iter().all(is_title);
            return if is_clear {
                Ok(row)
            } else {
                Err(lines.error(row.line(), Problem::HeaderLate))
            };
        }
        if row.fields().any(|it| !it.trim_matches(is_blank).is_empty()) {
            above.push(row.clone());
        }
    }
    let Some(first) = above.first() else { return Err(lines.error(1, Problem::Empty)) };
    let problem = columns.iter().find_map(|it| place(first, it).err());
    Err(lines.error(first.line(), problem.expect("no row has all columns")))
}

/// The place of a column. A name that is written as asked for prevails over others that are the same.
pub(crate) fn place(header: &Row, column: &str) -> Result<usize, Problem> {
    let places = |is_it: &dyn Fn(&str) -> bool| -> Vec<usize> {
        header.fields().zip(0..).filter(|it| is_it(it.0)).map(|it| it.1).collect()
    };
    let exact = places(&|name| name == column);
    let found = if exact.is_empty() { places(&|name| is_same(name, column)) } else { exact };
    match found[..] {
        [place] => Ok(place),
        [] => Err(missing(header, column)),
        _ => Err(Problem::ColumnRepeated { column: column.to_owned() }),
    }
}

/// Whether a character is blank in a row whose separator may be another one.
fn is_blank(it: char) -> bool {
    it.is_whitespace() || u8::try_from(it).is_ok_and(|it| SEPARATORS.contains(&it))
}

fn missing(header: &Row, column: &str) -> Problem {
    let found = header.fields().take(NAMES_SHOWN_MAX).map(str::to_owned).collect();
    Problem::ColumnMissing { column: column.to_owned(), found }
}

/// Compares names without regard to case, composition, and what surrounds them unseen.
fn is_same(one: &str, other: &str) -> bool {
    folded(one) == folded(other)
}

fn folded(name: &str) -> String {
    let is_unseen = |it: char| it.is_whitespace() || matches!(it, '\u{200b}' | '\u{feff}');
    name.trim_matches(is_unseen).nfd().collect::<String>().to_lowercase().nfc().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_compared_as_people_read_them() {
        for (one, other, expected) in [
            ("post", " POST\u{a0}", true),
            ("\u{feff}Caf\u{e9}", "cafe\u{301}", true),
            ("\u{ae00}", "\u{1100}\u{1173}\u{11af}", true),
            ("post", "posts", false),
            ("a b", "ab", false),
        ] {
            assert_eq!(is_same(one, other), expected, "{one} {other}");
        }
    }
}
