//! Waits for a move, and reports how far it is.

use std::io::{self, Write};
use std::time::Duration;

use axum::http::Method;
use clap::Args;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::sleep;

use super::asking::{ClientOptions, OperateError};
use crate::api::ApiError;

/// Poll interval for the progress.
const PERIOD: Duration = Duration::from_millis(500);

/// Polls in a row that may fail: the node that is asked may restart.
const FAILURES_MAX: u32 = 60;

/// Where to ask, and whether to wait.
#[derive(Args, Clone, Debug)]
pub struct Waiting {
    #[command(flatten)]
    /// The cluster.
    pub asking: ClientOptions,
    /// Returns once the work has begun. It goes on by itself, also after Ctrl-C.
    #[arg(long)]
    no_wait: bool,
}

impl Waiting {
    /// Asks for `path`, starting with the answer `last`, until `progress` has nothing left to report. Reports go to standard
    /// error. Returns the last answer, and whether the move is over.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn follow<T: DeserializeOwned>(
        &self,
        path: &str,
        mut last: Value,
        progress: impl Fn(&T) -> Result<Option<String>, OperateError>,
    ) -> Result<(Value, bool), OperateError> {
        let (mut shown, mut failures) = (String::new(), 0);
        while let Some(line) = progress(&read(&last)?)? {
            if line != shown {
                // A closed output is no failure.
                writeln!(io::stderr(), "{line}").ok();
                shown = line;
            }
            if self.no_wait {
                return Ok((last, false));
            }
            sleep(PERIOD).await;
            match self.asking.send(Method::GET, path, None).await {
                Err(OperateError::Api(ApiError::Unavailable { .. })) if failures < FAILURES_MAX => {
                    failures += 1;
                }
                answer => (last, failures) = (answer?, 0),
            }
        }
        Ok((last, true))
    }
}

/// Parses an answer.
///
/// # Errors
///
/// [`OperateError`]
pub fn read<T: DeserializeOwned>(answer: &Value) -> Result<T, OperateError> {
    T::deserialize(answer).map_err(OperateError::Answer)
}

/// Says what to do if a list is empty. It goes to standard error, so that scripts read only the table.
pub fn hint(asking: &ClientOptions, list: &Value, text: &str) {
    if !asking.json && list.as_array().is_some_and(Vec::is_empty) {
        print_hint(text);
    }
}

pub(super) fn print_hint(text: &str) {
    let text = text.replace("`roost ", &format!("`{} ", config::program::name()));
    // A closed output is no failure.
    writeln!(io::stderr(), "{text}").ok();
}

/// Prints an answer as JSON if that was asked for, or else the text.
pub fn print(asking: &ClientOptions, answer: &Value, text: &str) {
    let text = if asking.json { &answer.to_string() } else { text.trim_end() };
    // A closed output is no failure.
    writeln!(io::stdout(), "{text}").ok();
}
