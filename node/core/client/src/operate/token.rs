//! `roost token`: prints the operator token.

use std::io::{self, Write};

use clap::Args;
use serde_json::json;

use super::proof::{OperatorCredentials, ProofError};

/// Prints the operator token, which is derived from the cluster secret. Needs no running node.
///
/// The token grants full operator access: send it as `Authorization: Bearer TOKEN`, and
/// keep it like the secret. It changes with the secret only. Give people and programs, such as Prometheus,
/// a key from `roost keys create` instead.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct Token {
    #[command(flatten)]
    proof: OperatorCredentials,
    /// Prints JSON instead of the bare token.
    #[arg(long)]
    json: bool,
}

const EXAMPLES: &str = "\
Examples:
  roost token
  roost token --config /etc/roost/roost.toml
  curl -H \"Authorization: Bearer $(roost token)\" http://127.0.0.1:8080/v2/operator/nodes";

impl Token {
    /// Prints the token.
    ///
    /// # Errors
    ///
    /// [`ProofError`]
    pub fn run(&self) -> Result<(), ProofError> {
        let token = self.proof.token()?;
        let text =
            if self.json { &json!({ "token": token.text() }).to_string() } else { token.text() };
        // A closed output is no failure.
        writeln!(io::stdout(), "{text}").ok();
        Ok(())
    }
}
