//! Output of a transfer: lines of findings, and a progress bar on standard error if that is a terminal.

use std::io::{self, Write};

use indicatif::{ProgressBar, ProgressStyle};
use rdb::file::RdbKey;
use serde_json::{Value, json};

use crate::transfer::TransferError;

/// Receives the findings and the summary of a transfer. Any writer takes them as text.
pub trait TransferOutput {
    /// Writes an entry in one of its two forms.
    fn write_entry(&mut self, text: &str, json: &Value) -> io::Result<()>;
}

impl<W: Write> TransferOutput for W {
    fn write_entry(&mut self, text: &str, _: &Value) -> io::Result<()> {
        writeln!(self, "{text}")
    }
}

/// Writes each entry as a line of JSON.
#[derive(Debug)]
pub struct JsonLines<W>(pub W);

impl<W: Write> TransferOutput for JsonLines<W> {
    fn write_entry(&mut self, _: &str, json: &Value) -> io::Result<()> {
        writeln!(self.0, "{json}")
    }
}

/// The output of one pass over a source.
pub(crate) struct PassReport<'a> {
    to: &'a mut dyn TransferOutput,
    pub(crate) bar: ProgressBar,
}

impl<'a> PassReport<'a> {
    pub(crate) fn new(to: &'a mut dyn TransferOutput, activity: &'static str) -> Self {
        let style =
            ProgressStyle::with_template("{prefix:9} {wide_bar} {percent:>3} %, {eta} left");
        let bar = ProgressBar::no_length().with_style(style.expect("the template is right"));
        Self { to, bar: bar.with_prefix(activity) }
    }

    pub(crate) fn entry(&mut self, text: &str, json: &Value) -> Result<(), TransferError> {
        self.bar.suspend(|| self.to.write_entry(text, json)).map_err(TransferError::Report)
    }

    /// Reports a finding that concerns no key.
    pub(crate) fn finding(&mut self, kind: &str, detail: &str) -> Result<(), TransferError> {
        self.entry(&format!("{kind}: {detail}"), &json!({ "type": kind, "detail": detail }))
    }

    /// Reports a finding about a key.
    pub(crate) fn key(
        &mut self,
        kind: &str,
        key: &RdbKey,
        detail: Option<&str>,
    ) -> Result<(), TransferError> {
        let json = json!({
            "type": kind.replace(' ', "_"),
            "database": key.database,
            "key": key.name.escape_ascii().to_string(),
            "detail": detail,
        });
        let detail = detail.map_or_default(|it| format!(": {it}"));
        self.entry(&format!("{kind}: {}{detail}", key_name(key)), &json)
    }
}

/// Names a key, in quotes as `redis-cli` reads them.
pub(crate) fn key_name(key: &RdbKey) -> String {
    format!("database {}, key \"{}\"", key.database, key.name.escape_ascii())
}

/// Names a function library by its first line.
pub(crate) fn library_name(source: &[u8]) -> String {
    let end = source.iter().position(|it| *it == b'\n').unwrap_or(source.len());
    format!("library \"{}\"", source[..end].escape_ascii())
}
