//! `roost login` and `roost logout`: store and remove the address and the key that other commands use.

use std::fs;
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::path::PathBuf;

use axum::http::Method;
use base::accounts::api::Token;
use clap::Args;
use console::Term;

use super::asking::{Connection, OperateError};
use super::progress::read;
use super::proof::Proof;
use super::table::escaped;
use crate::access::{self, Access, AccessError, Role};
use crate::transport::{is_loopback, is_plain, origin};

/// Checks a key, and stores it with the address of its cluster, for all later commands.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct Login {
    /// Address of the cluster. The key is sent to no other.
    url: String,
    /// PEM file with certificate authorities to trust besides those of the system. The login keeps a copy.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// File with the key [default: a prompt, or standard input]
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  roost login https://roost.example.org
  roost login https://10.0.0.1:8080 --ca-file ca.pem --token-file laptop.key

It takes a key from `roost keys create`, or the operator token. The token of an account makes a
second login, for `roost files` and `roost sync`.";

/// Removes the stored logins. Their keys stay valid until they are revoked.
#[derive(Args, Clone, Debug)]
#[command(after_help = "Examples:\n  roost logout")]
pub struct Logout;

impl Login {
    /// Logs in. A failure leaves the previous login as it is.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(self) -> Result<(), OperateError> {
        let url = origin(&self.url)?;
        let authorities = access::read_authorities(self.ca_file.as_deref())?;
        if is_plain(&url) && !is_loopback(&url) {
            eprintln!("roost: warning: {url} has no TLS, so the network can read the key");
        }
        let token = self.token_file.as_deref().map_or_else(ask, access::read_token)?;
        let (role, preferred) = match token.parse::<Token>() {
            Ok(_) => (Role::Account, access::account_token_file(None)),
            Err(_) => (Role::Operator, Proof::default().file()?),
        };
        let login = Access { to: vec![url.clone()], authorities, token };
        let who = escaped(&identify(&login, role).await?);
        let file = login.store(role)?;

        // A closed output is no failure.
        writeln!(io::stdout(), "Logged in to {url} as {who}.\nStored in {}.", file.display()).ok();
        if let Some(file) = preferred {
            eprintln!("roost: warning: commands here use {}, and not the login", file.display());
        }
        Ok(())
    }
}

impl Logout {
    /// Logs out.
    ///
    /// # Errors
    ///
    /// A login cannot be removed.
    pub fn run() -> Result<(), AccessError> {
        let mut outcome = "There is no login.";
        for file in [Role::Operator, Role::Account].into_iter().filter_map(Role::file) {
            match fs::remove_file(&file) {
                Ok(()) => outcome = "Logged out. A key stays valid until `roost keys revoke`.",
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(AccessError::Io(file, error)),
            }
        }
        // A closed output is no failure.
        writeln!(io::stdout(), "{outcome}").ok();
        Ok(())
    }
}

/// Reads the key from standard input, without echo if that is a terminal.
fn ask() -> Result<String, AccessError> {
    if !io::stdin().is_terminal() {
        return access::token_from("standard input".as_ref(), Ok(io::stdin()));
    }
    let prompt = || -> io::Result<_> {
        // Both outputs may be redirected.
        let device = fs::File::options().read(true).write(true).open("/dev/tty")?;
        let terminal = Term::read_write_pair(device.try_clone()?, device);
        terminal.write_str("Key: ")?;
        terminal.read_secure_line().map(io::Cursor::new)
    };
    access::token_from("the terminal".as_ref(), prompt())
}

/// Has the cluster check a credential, and describes its owner.
async fn identify(login: &Access, role: Role) -> Result<String, OperateError> {
    let connection = Connection::new(login.clone())?;
    let get = |path: &str| connection.request(Method::GET, path.to_owned(), None);
    match role {
        Role::Account => {
            Ok(format!("the account {}", read::<String>(&get("/v1/me").await?["handle"])?))
        }
        Role::Operator => {
            let key = get("/v1/operator/whoami").await?;
            let (name, scopes): (String, Vec<String>) =
                (read(&key["name"])?, read(&key["scopes"])?);
            let expiry = key["expires_at"].as_str().unwrap_or("never");
            Ok(format!("{name} (scopes: {}; expires: {expiry})", scopes.join(", ")))
        }
    }
}
