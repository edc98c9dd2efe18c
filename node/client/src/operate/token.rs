//! `roost token`: prints the operator token.

use std::io::{self, Write};

use clap::Args;

use super::proof::{Proof, ProofError};

/// Prints the operator token, which is derived from the cluster secret. Needs no running node.
///
/// The token grants full operator access: send it as `Authorization: Bearer TOKEN`, and
/// keep it like the secret. It changes with the secret only. Give people and programs, such as Prometheus,
/// a key from `roost keys create` instead.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct Token {
    #[command(flatten)]
    proof: Proof,
}

const EXAMPLES: &str = "\
Examples:
  roost token
  roost token --config /etc/roost/roost.toml
  curl -H \"Authorization: Bearer $(roost token)\" http://127.0.0.1:8080/v1/operator/nodes";

impl Token {
    /// Prints the token.
    ///
    /// # Errors
    ///
    /// [`ProofError`]
    pub fn run(&self) -> Result<(), ProofError> {
        let token = self.proof.token()?;
        // A closed output is no failure.
        io::stdout().write_all(format!("{}\n", token.text()).as_bytes()).ok();
        Ok(())
    }
}
