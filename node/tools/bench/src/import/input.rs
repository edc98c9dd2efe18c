//! Readers of the data sets: lists of edges, and CSV files with a header. All are UTF-8.

use std::fs;
use std::path::Path;

use csv::{ReaderBuilder, StringRecord};

use super::ImportError;

/// The number of a line, from 1, and what is wrong with it.
type LineError = (u64, String);

/// Reads two numbers from each line, except from empty ones and those that begin with `#`.
pub(crate) fn edges(path: &Path) -> Result<Vec<[u64; 2]>, ImportError> {
    read(path, parse_edges)
}

/// Reads the column `post` of the first `posts_max` rows.
pub(crate) fn posts(path: &Path, posts_max: usize) -> Result<Vec<String>, ImportError> {
    read(path, |bytes| parse_posts(bytes, posts_max))
}

/// Reads the columns `user`, `item` and `at`, the oldest row first.
pub(crate) fn ratings(path: &Path) -> Result<Vec<[u64; 3]>, ImportError> {
    let mut ratings = read(path, |bytes| {
        parse_csv(bytes, ["user", "item", "at"], usize::MAX, |fields| {
            numbers::<3>(fields).ok_or_else(|| format!("expected three numbers, found {fields:?}"))
        })
    })?;
    ratings.sort_by_key(|it| it[2]);
    Ok(ratings)
}

fn read<T>(
    path: &Path,
    parse: impl FnOnce(&[u8]) -> Result<T, LineError>,
) -> Result<T, ImportError> {
    let bytes =
        fs::read(path).map_err(|error| ImportError::File { path: path.to_owned(), error })?;
    parse(&bytes).map_err(|(line, problem)| ImportError::Line {
        path: path.to_owned(),
        line,
        problem,
    })
}

/// The text of a file, without a byte order mark and with LF for CRLF.
fn decode(bytes: &[u8]) -> Result<String, LineError> {
    let text = str::from_utf8(bytes).map_err(|error| {
        let line = bytes[..error.valid_up_to()].split(|it| *it == b'\n').count() as u64;
        (line, "the text is not UTF-8. Save the file as UTF-8".to_owned())
    })?;
    Ok(text.trim_start_matches('\u{feff}').replace("\r\n", "\n"))
}

pub fn parse_edges(bytes: &[u8]) -> Result<Vec<[u64; 2]>, LineError> {
    let text = decode(bytes)?;
    let lines = (1..).zip(text.lines().map(str::trim));
    let lines = lines.filter(|(_, text)| !text.is_empty() && !text.starts_with('#'));
    lines.map(|(line, text)| edge(text).map_err(|problem| (line, problem))).collect()
}

pub fn edge(text: &str) -> Result<[u64; 2], String> {
    match numbers::<2>(text.split_whitespace()) {
        Some([one, other]) if one == other => {
            Err(format!("{one} cannot follow {other}: users cannot follow themselves"))
        }
        Some(edge) => Ok(edge),
        None => Err(format!("expected two numbers such as \"12 7\", found {text:?}")),
    }
}

fn numbers<'a, const N: usize>(words: impl IntoIterator<Item = &'a str>) -> Option<[u64; N]> {
    let numbers: Option<Vec<u64>> = words.into_iter().map(|it| it.parse().ok()).collect();
    numbers?.try_into().ok()
}

pub fn parse_posts(bytes: &[u8], posts_max: usize) -> Result<Vec<String>, LineError> {
    parse_csv(bytes, ["post"], posts_max, |[text]| {
        if text.trim().is_empty() {
            return Err("the column \"post\" is empty. Write a text, or remove the row".to_owned());
        }
        Ok(text.to_owned())
    })
}

/// Converts the named `columns` of the first `rows_max` rows below the header.
fn parse_csv<T, const N: usize>(
    bytes: &[u8],
    columns: [&str; N],
    rows_max: usize,
    convert: impl Fn([&str; N]) -> Result<T, String>,
) -> Result<Vec<T>, LineError> {
    let text = decode(bytes)?;
    let mut records = records(&text);
    let (line, header) = records.next().transpose()?.unwrap_or((1, StringRecord::new()));
    let mut indexes = [0; N];
    for (index, column) in indexes.iter_mut().zip(columns) {
        let mut found = (0..header.len()).filter(|it| &header[*it] == column);
        let (Some(first), None) = (found.next(), found.next()) else {
            let names: Vec<_> = header.iter().collect();
            return Err((line, format!("expected one column {column:?}, found {names:?}")));
        };
        *index = first;
    }
    let mut rows = Vec::new();
    for record in records.take(rows_max) {
        let (line, record) = record?;
        let (found, expected) = (record.len(), header.len());
        if found != expected {
            let problem = format!("expected {expected} fields as in the header, found {found}");
            return Err((line, problem));
        }
        rows.push(convert(indexes.map(|it| &record[it])).map_err(|problem| (line, problem))?);
    }
    Ok(rows)
}

/// The records of a CSV text, each with the line in which it begins.
fn records(text: &str) -> impl Iterator<Item = Result<(u64, StringRecord), LineError>> {
    let reader =
        ReaderBuilder::new().has_headers(false).flexible(true).from_reader(text.as_bytes());
    reader.into_records().map(move |record| {
        let record = record.expect("the text is UTF-8 in memory");
        // The position is that of the empty lines before the record.
        let position = record.position().expect("the reader sets it");
        let rest = &text[usize::try_from(position.byte()).expect("the text is in memory")..];
        let source = rest.trim_start_matches(['\r', '\n']);
        let line = position.line() + rest[..rest.len() - source.len()].matches('\n').count() as u64;
        if !has_valid_quotes(&record, source) {
            return Err((line, "a quote is not closed, or text follows it".to_owned()));
        }
        Ok((line, record))
    })
}

/// Whether `source` begins with exactly these fields. The `csv` crate reports no broken quotes: an open one would
/// swallow the rest of the file.
fn has_valid_quotes(record: &StringRecord, source: &str) -> bool {
    let rest = record.iter().try_fold(source, |rest, field| {
        let rest = if rest.starts_with('"') {
            rest.strip_prefix(format!("\"{}\"", field.replace('"', "\"\"")).as_str())?
        } else {
            rest.strip_prefix(field)?
        };
        Some(rest.strip_prefix(',').unwrap_or(rest))
    });
    rest.is_some()
}
