//! `roost login` and `roost logout`: store and remove the address and the key that other commands use.

use std::fs;
use std::io::{self, BufRead, ErrorKind, IsTerminal, Read, Write};
use std::path::PathBuf;
use std::process::Command;

use axum::http::Method;
use base::accounts::api::Token;
use clap::Args;
use console::Term;
use serde_json::json;

use super::options::{OperateError, OperatorConnection, OperatorCredentials, read};
use super::table::escaped;
use crate::access::{self, AccessError, ClusterAccess, LoginRole};
use crate::transport::{is_loopback, is_plain, origin};

/// Longest line with a password or a code that is read, in bytes: above all that a cluster accepts.
const LINE_BYTES_MAX: u64 = 8_192;

/// Checks a key, and stores it with the address of its cluster, for all later commands.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct LoginArgs {
    /// Address of the cluster. The key is sent to no other.
    url: String,
    /// PEM file with certificate authorities to trust besides those of the system. The login keeps a copy.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// File with the key [default: a prompt, or standard input]
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Logs this device in for `roost sync`. Asks for the password and any second factor, or reads a line for each.
    #[arg(long, conflicts_with = "token_file")]
    handle: Option<String>,
    /// Name of this device among the account's keys. Without --handle it takes the account's token [default: the host name]
    #[arg(long, value_name = "NAME")]
    device: Option<String>,
}

const EXAMPLES: &str = "\
Examples:
  roost login https://roost.example.org
  roost login https://10.0.0.1:8080 --ca-file ca.pem --token-file laptop.key
  roost login https://example.org --handle ann

It takes a key from `roost keys create`, or the operator token. The token of an account makes a
second login, for `roost files` and `roost sync`. With --handle or --device, this device gets a key
of its own for `roost sync`, which opens only the drive and lasts until it is revoked.";

/// Removes the stored logins. Their keys stay valid until they are revoked.
#[derive(Args, Clone, Debug)]
#[command(after_help = "Examples:\n  roost logout")]
pub struct LogoutArgs;

impl LoginArgs {
    /// Logs in. A failure leaves the previous login as it is.
    pub async fn run(self) -> Result<(), OperateError> {
        let url = origin(&self.url)?;
        let authorities = access::read_authorities(self.ca_file.as_deref())?;
        if is_plain(&url) && !is_loopback(&url) {
            eprintln!("roost: warning: {url} has no TLS, so the network can read the key");
        }
        let mut login = ClusterAccess { to: vec![url.clone()], authorities, token: String::new() };
        login.token = match &self.handle {
            Some(handle) => start_session(&login, handle).await?,
            None => self.token_file.as_deref().map_or_else(ask_key, access::read_token)?,
        };
        let is_device = self.handle.is_some() || self.device.is_some();
        let (role, preferred) = match (login.token.parse::<Token>(), is_device) {
            (Ok(_), true) => (LoginRole::Device, access::account_token_file(None)),
            (Ok(_), false) => (LoginRole::Account, access::account_token_file(None)),
            (Err(_), false) => (LoginRole::Operator, OperatorCredentials::default().file()?),
            (Err(_), true) => {
                let why = "token_invalid: --device needs --handle, or the token of an account";
                return Err(OperateError::Refused(why.to_owned()));
            }
        };
        let stored = self.store(&login, role).await;
        if self.handle.is_some()
            && let Ok(Token { session, .. }) = login.token.parse()
        {
            revoke(&login, format!("/v2/me/sessions/{session}")).await;
        }
        let (who, file) = stored?;

        // A closed output is no failure.
        writeln!(io::stdout(), "Logged in to {url} as {who}.\nStored in {}.", file.display()).ok();
        if let Some(file) = preferred {
            eprintln!("roost: warning: commands here use {}, and not the login", file.display());
        } else if let (LoginRole::Account, Some(file)) = (role, LoginRole::Device.stored()) {
            eprintln!("roost: warning: `roost sync` uses {} until `roost logout`", file.display());
        }
        Ok(())
    }

    /// Stores a checked credential, or for a device a new key. Returns a description of its owner, and the file.
    async fn store(
        &self,
        login: &ClusterAccess,
        role: LoginRole,
    ) -> Result<(String, PathBuf), OperateError> {
        let who = escaped(&identify(login, role).await?);
        if !matches!(role, LoginRole::Device) {
            return Ok((who, login.store(role)?));
        }
        let label = format!("roost sync on {}", self.device.clone().unwrap_or_else(host_name));
        let (keys, body) = ("/v2/me/access-keys", json!({ "bucket": ".drive", "label": label }));
        let connection = OperatorConnection::new(login.clone())?;
        let key = connection.request(Method::POST, keys.to_owned(), Some(body)).await?;
        let (id, secret): (String, String) =
            (read(&key["access_key_id"])?, read(&key["secret_access_key"])?);
        let stored = ClusterAccess { token: format!("{id}:{secret}"), ..login.clone() }.store(role);
        if stored.is_err() {
            revoke(login, format!("{keys}/{id}")).await;
        }
        Ok((format!("{who}, with the new key {} ({})", escaped(&id), escaped(&label)), stored?))
    }
}

impl LogoutArgs {
    /// Removes the stored logins of all roles.
    pub fn run() -> Result<(), AccessError> {
        let mut outcome = "There is no login.";
        for file in [LoginRole::Operator, LoginRole::Account, LoginRole::Device]
            .into_iter()
            .filter_map(LoginRole::file)
        {
            match fs::remove_file(&file) {
                Ok(()) => outcome = "Logged out. A key stays valid until it is revoked.",
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(AccessError::Io(file, error)),
            }
        }
        // A closed output is no failure.
        writeln!(io::stdout(), "{outcome}").ok();
        Ok(())
    }
}

/// Asks for the password, and for the second factor if the account has one. Returns the token of a new session.
async fn start_session(site: &ClusterAccess, handle: &str) -> Result<String, OperateError> {
    let connection = OperatorConnection::new(site.clone())?;
    let send = |body| connection.request(Method::POST, "/v2/sessions".to_owned(), Some(body));
    let password = ask_line("Password")?;
    let mut body = json!({ "handle": handle, "password": password, "label": "roost login" });
    let session = match send(body.clone()).await {
        Err(OperateError::Refused(why)) if why.starts_with("second_factor_required:") => {
            body["code"] = ask_line("Code of the second factor")?.trim().into();
            send(body).await?
        }
        answer => answer?,
    };
    read(&session["token"])
}

/// Deletes a session or key whose secret is stored nowhere, so that a failure is only worth a warning.
async fn revoke(login: &ClusterAccess, path: String) {
    let delete =
        async { OperatorConnection::new(login.clone())?.request(Method::DELETE, path, None).await };
    if let Err(error) = delete.await {
        eprintln!("roost: warning: an unused session or key stays in the account: {error}");
    }
}

fn host_name() -> String {
    let output = Command::new("uname").arg("-n").output().ok();
    let name = output.and_then(|it| String::from_utf8(it.stdout).ok());
    name.as_deref().map_or("a device", str::trim).to_owned()
}

/// Reads the key from standard input, without echo if that is a terminal.
fn ask_key() -> Result<String, AccessError> {
    if io::stdin().is_terminal() {
        access::token_from("the terminal".as_ref(), prompt("Key").map(io::Cursor::new))
    } else {
        access::token_from("standard input".as_ref(), Ok(io::stdin()))
    }
}

/// Reads a line of standard input, without echo if that is a terminal.
fn ask_line(what: &str) -> Result<String, OperateError> {
    let line = if io::stdin().is_terminal() {
        Some(prompt(what))
    } else {
        io::stdin().lock().take(LINE_BYTES_MAX).lines().next()
    };
    let missing = || {
        let what = what.to_lowercase();
        OperateError::Refused(format!("input_missing: standard input has no line with the {what}"))
    };
    Ok(line.ok_or_else(missing)?.map_err(|it| AccessError::Io("standard input".into(), it))?)
}

pub(crate) fn prompt(what: &str) -> io::Result<String> {
    // Both outputs may be redirected.
    let device = fs::File::options().read(true).write(true).open("/dev/tty")?;
    let terminal = Term::read_write_pair(device.try_clone()?, device);
    terminal.write_str(&format!("{what}: "))?;
    terminal.read_secure_line()
}

/// Checks a credential with the cluster, and describes its owner.
async fn identify(login: &ClusterAccess, role: LoginRole) -> Result<String, OperateError> {
    let connection = OperatorConnection::new(login.clone())?;
    let get = |path: &str| connection.request(Method::GET, path.to_owned(), None);
    match role {
        LoginRole::Account | LoginRole::Device => {
            Ok(format!("the account {}", read::<String>(&get("/v2/me").await?["handle"])?))
        }
        LoginRole::Operator => {
            let key = match get("/v2/operator/whoami").await {
                Err(OperateError::Refused(why)) if why.starts_with("not_found:") => {
                    let why = "the key is not one of this cluster, or the node is older than 0.4";
                    return Err(OperateError::Refused(format!("token_invalid: {why}")));
                }
                answer => answer?,
            };
            let (name, scopes): (String, Vec<String>) =
                (read(&key["name"])?, read(&key["scopes"])?);
            let expiry = key["expires_at"].as_str().unwrap_or("never");
            Ok(format!("{name} (scopes: {}; expires: {expiry})", scopes.join(", ")))
        }
    }
}
