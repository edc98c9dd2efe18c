//! Texts of posts, from a column of a table.

use std::io::Read;
use std::path::Path;

use csv_import::{Form, Table};

use super::ImportError;

/// The column that is posted.
const COLUMN: &str = "post";

/// Reads the texts of the first `posts_max` rows.
///
/// # Errors
///
/// The file is no table with texts that can be posted.
pub fn read(path: &Path, form: Form, posts_max: usize) -> Result<Vec<String>, ImportError> {
    let mut table = Table::open(path, &[COLUMN], form)?;
    let texts = column(path, &mut table, posts_max)?;
    if let ((encoding, true), Some(first)) =
        (table.encoding(), texts.iter().find(|it| !it.is_ascii()))
    {
        eprintln!("{}: read as {encoding}, such as {first:?}", path.display());
    }
    Ok(texts)
}

fn column<R: Read>(
    path: &Path,
    table: &mut Table<R>,
    posts_max: usize,
) -> Result<Vec<String>, ImportError> {
    let column = table.column(COLUMN)?;
    let mut texts = Vec::new();
    while texts.len() < posts_max
        && let Some(row) = table.next_row()?
    {
        let text = row.field(column);
        if text.trim().is_empty() {
            let problem =
                format!("the column {COLUMN:?} is empty. Write a text, or remove the row");
            return Err(ImportError::Line { path: path.to_owned(), line: row.line(), problem });
        }
        texts.push(text.to_owned());
    }
    Ok(texts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arbitrary_input_is_a_column_or_refused() {
        let seeds = ["post\nhello\n", "id,post\n1,\"a, \"\"b\"\"\n\"\n2,c\n", "post,post\na\n"];
        fuzz::target("import-texts").seeds(seeds).inputs(2_000).run(|bytes| {
            let path = Path::new("texts");
            let table = Table::new(bytes, "texts", &[COLUMN], Form::default());
            let Ok(texts) = table.map_err(Into::into).and_then(|mut it| column(path, &mut it, 5))
            else {
                return;
            };
            assert!(texts.len() <= 5);
        });
    }
}
