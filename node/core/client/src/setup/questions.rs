//! Questions: each is answered by its flag, or else at the terminal until the answer is valid.

use std::fs;
use std::io::{self, IsTerminal};
use std::path::Path;

use crate::operate::login::prompt;

/// A stable code, and sentences that say what to do.
pub type SetupError = Box<dyn std::error::Error>;

/// One thing that the set-up has to know.
#[derive(Clone, Copy)]
pub(super) struct SetupQuestion {
    pub(super) flag: &'static str,
    pub(super) text: &'static str,
    /// The answer that Enter gives. If it is empty, the flag is optional.
    pub(super) default: Option<&'static str>,
}

impl SetupQuestion {
    /// Parses the value of the flag, or asks for one.
    pub(super) fn ask<T>(
        self,
        given: Option<&str>,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Result<T, SetupError> {
        if let Some(given) = given.or(self.default.filter(|it| it.is_empty() && !has_terminal())) {
            return parse(given).map_err(|why| self.invalid(&why));
        }
        if !has_terminal() {
            return Err(self.missing());
        }
        let shown = self.default.filter(|it| !it.is_empty());
        let shown = shown.map_or_default(|it| format!(" [{it}]"));
        loop {
            eprint!("\n{}{shown}: ", self.text);
            let line = io::stdin().lines().next().ok_or_else(|| self.missing())??;
            let answer = Some(line.trim()).filter(|it| !it.is_empty()).or(self.default);
            match parse(answer.unwrap_or_default()) {
                Ok(parsed) => return Ok(parsed),
                Err(why) => eprintln!("  {why}"),
            }
        }
    }

    /// Reads a secret from the file that the flag names, or asks for it twice without echo.
    pub(super) fn ask_secret(
        self,
        file: Option<&Path>,
        check: impl Fn(&str) -> Result<(), String>,
    ) -> Result<String, SetupError> {
        if let Some(file) = file {
            let text = fs::read_to_string(file).map_err(|why| self.invalid(&why.to_string()))?;
            let secret = text.trim_end_matches(['\r', '\n']);
            return check(secret).map(|()| secret.to_owned()).map_err(|why| self.invalid(&why));
        }
        if !has_terminal() {
            return Err(self.missing());
        }
        loop {
            let secret = prompt(self.text)?;
            match check(&secret) {
                Ok(()) if prompt("Once more")? == secret => return Ok(secret),
                Ok(()) => eprintln!("  the two differ"),
                Err(why) => eprintln!("  {why}"),
            }
        }
    }

    /// Refuses a flag that has no effect without what it `needs`.
    pub(super) fn refuse(self, is_idle: bool, needs: &str) -> Result<(), SetupError> {
        if is_idle { Err(self.invalid(&format!("it needs {needs}"))) } else { Ok(()) }
    }

    fn invalid(self, why: &str) -> SetupError {
        format!("setup_answer_invalid: --{}: {why}", self.flag).into()
    }

    fn missing(self) -> SetupError {
        let flag = self.flag;
        format!("setup_answer_missing: give --{flag}, or answer at a terminal. `roost setup --help` explains it.").into()
    }
}

fn has_terminal() -> bool {
    io::stdin().is_terminal()
}
