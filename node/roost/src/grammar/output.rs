//! The replies of routes as text.

use client::operate::table::{Table, escaped, or_dash};
use serde_json::Value;

/// Most characters of a cell in a list, since all cells of a column are padded. `--json` has the rest.
const CELL_CHARS_MAX: usize = 64;

/// A line for each field.
pub(super) fn record(reply: &Value) -> String {
    let Some(fields) = reply.as_object() else {
        return if reply.is_null() { "Done.".to_owned() } else { escaped(&text(reply)) };
    };
    let mut table = Table::new(&["field", "value"]);
    for (name, value) in fields {
        if let Some(inner) = value.as_object() {
            for (part, value) in inner {
                table.row(vec![format!("{name}.{part}"), or_dash(&text(value))]);
            }
        } else {
            table.row(vec![name.clone(), or_dash(&text(value))]);
        }
    }
    table.to_string()
}

/// A row for each item. An item without fields is its own cell.
pub(super) fn table(items: &[Value], columns: &str) -> String {
    let head: Vec<_> = columns.split(' ').filter_map(|it| it.rsplit('.').next()).collect();
    let mut table = Table::new(&head);
    for item in items {
        let cell = |column: &str| {
            let path = column.split('.').filter(|_| item.is_object());
            let whole = or_dash(&text(path.fold(item, |it, name| &it[name])));
            let mark = if whole.chars().count() > CELL_CHARS_MAX { "…" } else { "" };
            format!("{whole:.CELL_CHARS_MAX$}{mark}")
        };
        table.row(columns.split(' ').map(cell).collect());
    }
    table.to_string()
}

/// The first page of what a call has set going, under a title.
pub(super) fn consequences(page: &Value, columns: &str, title: &str) -> String {
    let Some(items) = page["items"].as_array().filter(|it| !it.is_empty()) else {
        return record(&Value::Null);
    };
    let more = if page["next"].is_null() { "" } else { "There are more.\n" };
    format!("{title}\n{}{more}", table(items, columns))
}

/// A value without the quotes and brackets of JSON.
pub(super) fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(","),
        Value::Bool(_) | Value::Number(_) | Value::Object(_) => value.to_string(),
    }
}
