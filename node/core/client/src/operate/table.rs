//! Text tables for the terminal.

use std::fmt;

use serde_json::Value;

/// A header, and rows with the same number of cells.
#[derive(Debug)]
pub struct TextTable(Vec<Vec<String>>);

impl TextTable {
    pub fn new(head: &[&str]) -> Self {
        Self(vec![head.iter().map(|it| escaped(it)).collect()])
    }

    /// A table for JSON objects, and the field of each column. A column is a field, or `heading=field`.
    pub(super) fn of_fields<'a>(columns: &[&'a str]) -> (Self, Vec<&'a str>) {
        let split = columns.iter().map(|&it| it.split_once('=').unwrap_or((it, it)));
        let (head, fields): (Vec<_>, Vec<_>) = split.unzip();
        (Self::new(&head), fields)
    }

    /// A row for each JSON object, with a dash for a field that is null.
    pub(super) fn of_items(items: &[Value], columns: &[&str]) -> Self {
        let (mut table, fields) = Self::of_fields(columns);
        let cell = |value: &Value| match value {
            Value::Null => or_dash(""),
            Value::String(text) => text.clone(),
            Value::Array(_) | Value::Bool(_) | Value::Number(_) | Value::Object(_) => {
                value.to_string()
            }
        };
        for item in items {
            table.row(fields.iter().map(|it| cell(&item[*it])).collect());
        }
        table
    }

    /// Adds a row. Its cells are [`escaped`].
    pub fn row(&mut self, cells: Vec<String>) {
        self.0.push(cells.into_iter().map(|it| escaped(&it)).collect());
    }
}

impl fmt::Display for TextTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let columns = self.0[0].len();
        let width = |at: usize| self.0.iter().map(|row| row[at].chars().count()).max().unwrap_or(0);
        let widths: Vec<_> = (0..columns).map(width).collect();
        for row in &self.0 {
            let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
            let line = cells.collect::<Vec<_>>().join("  ");
            writeln!(f, "{}", line.trim_end())?;
        }
        Ok(())
    }
}

/// Escapes, as JSON does, characters that would control a terminal, forge a line or reorder its text.
pub fn escaped(line: &str) -> String {
    let escape = |it: char| match it {
        '\n' => "\\n".to_owned(),
        _ if it.is_control() || matches!(it, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}') => {
            format!("\\u{:04x}", u32::from(it))
        }
        _ => it.to_string(),
    };
    line.chars().map(escape).collect()
}

/// Formats a byte count compactly.
pub fn bytes(bytes: u64) -> String {
    const UNITS: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];
    let mut unit = 0;
    let (mut whole, mut tenths) = (bytes, 0);
    while whole >= 1_024 && unit + 1 < UNITS.len() {
        (tenths, whole) = (whole % 1_024 * 10 / 1_024, whole / 1_024);
        unit += 1;
    }
    if unit == 0 { format!("{whole} B") } else { format!("{whole}.{tenths} {}", UNITS[unit]) }
}

/// The text, or a dash if it is empty.
pub fn or_dash(text: &str) -> String {
    if text.is_empty() { "-".to_owned() } else { text.to_owned() }
}

pub fn yes(is_so: bool) -> String {
    (if is_so { "yes" } else { "NO" }).to_owned()
}
