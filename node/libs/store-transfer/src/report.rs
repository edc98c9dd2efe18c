//! Output of a transfer: lines of findings, and a progress bar on standard error if that is a terminal.

use std::fmt::Display;
use std::io::Write;

use indicatif::{ProgressBar, ProgressStyle};
use rdb::file::Key;

use crate::Error;

/// The output of one pass over a source.
pub(crate) struct Report<'a> {
    to: &'a mut dyn Write,
    pub(crate) bar: ProgressBar,
}

impl<'a> Report<'a> {
    pub(crate) fn new(to: &'a mut dyn Write, activity: &'static str) -> Self {
        let style =
            ProgressStyle::with_template("{prefix:9} {wide_bar} {percent:>3} %, {eta} left");
        let bar = ProgressBar::no_length().with_style(style.expect("the template is right"));
        Self { to, bar: bar.with_prefix(activity) }
    }

    pub(crate) fn line(&mut self, text: impl Display) -> Result<(), Error> {
        self.bar.suspend(|| writeln!(self.to, "{text}")).map_err(Error::Report)
    }
}

/// Names a key, in quotes as `redis-cli` reads them.
pub(crate) fn key_name(key: &Key) -> String {
    format!("database {}, key \"{}\"", key.database, key.name.escape_ascii())
}

/// Names a function library by its first line.
pub(crate) fn library_name(source: &[u8]) -> String {
    let end = source.iter().position(|it| *it == b'\n').unwrap_or(source.len());
    format!("library \"{}\"", source[..end].escape_ascii())
}
