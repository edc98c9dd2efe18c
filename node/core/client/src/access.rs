//! Address and credential of a command: from its flags, or from the login that `roost login` has stored.
//!
//! A login counts only for a command that has no other credential, and only at its own address.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use base::accounts::api::{Token, UserId};
use boot::world;
use entity::id::ID_TEXT_CHARS;
use reqwest::Certificate;
use serde::{Deserialize, Serialize};

use crate::transport::{ApiError, ApiTransport, origin};

/// Default address of a command that has a credential.
const LOCAL_NODE: &str = "http://127.0.0.1:8080";

/// Default path of the token of an account.
const TOKEN_FILE: &str = "token";

/// Longest file with a key or with certificates, in bytes: several times the bundle of a system.
const FILE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// Longest key or token, in bytes.
const TOKEN_BYTES_MAX: usize = 4_096;

/// The owner of a login. A user has at most one login of each role.
#[derive(Clone, Copy, Debug)]
pub enum LoginRole {
    /// A key or the operator token, for operator commands.
    Operator,
    /// The token of an account, for `roost files`.
    Account,
    /// An access key for the drive, as `ID:SECRET`, for `roost sync`. Without one, the login of an account is used.
    Device,
}

/// Nodes, with the credential for them. `Debug` does not show the credential.
#[derive(Clone, Deserialize, Serialize)]
pub struct ClusterAccess {
    pub to: Vec<String>,
    /// Certificate authorities besides those of the system, as PEM.
    pub authorities: String,
    pub token: String,
}

/// Why a command has no address or credential.
#[derive(Debug, thiserror::Error)]
pub enum AccessError {
    #[error(transparent)]
    Api(#[from] ApiError),
    /// A file cannot be read or written.
    #[error("file_inaccessible: {0}: {1}")]
    Io(PathBuf, io::Error),
    /// The file of authorities has no certificate.
    #[error("ca_file_invalid: {0} has no certificate in the PEM format")]
    Authorities(PathBuf),
    /// The input is not a key.
    #[error("key_malformed: expected a key or token, and nothing else, from {0}")]
    Token(PathBuf),
    /// There is neither a credential nor a login.
    #[error("login_missing: run `roost login URL` with {}", .0.remedy())]
    Missing(LoginRole),
    #[error("login_elsewhere: the login is for {0} only. Leave --to out, or run `roost login {1}`")]
    Elsewhere(String, String),
    /// The file of a login cannot be parsed.
    #[error("login_damaged: {0} is no login. Run `roost login URL` again")]
    Damaged(PathBuf),
    /// The user has no folder for settings.
    #[error("home_missing: set HOME or XDG_CONFIG_HOME to the folder that is to hold the login")]
    NoHome,
}

impl ClusterAccess {
    /// The account that the token or the access key belongs to; none for any other credential.
    pub fn account(&self) -> Option<UserId> {
        match self.token.split_once(':') {
            // The id of an access key begins with that of its account.
            Some((id, _secret)) => id.get(..ID_TEXT_CHARS)?.parse().ok(),
            None => self.token.parse().ok().map(|it: Token| it.user),
        }
    }

    /// Completes the flags of a command. With a `token`, no login is read.
    pub fn find(
        role: LoginRole,
        to: &[String],
        ca_file: Option<&Path>,
        token: Option<String>,
    ) -> Result<Self, AccessError> {
        let mut to: Vec<_> = to.iter().map(|it| origin(it)).collect::<Result<_, _>>()?;
        let authorities = read_authorities(ca_file)?;
        if let Some(token) = token {
            if to.is_empty() {
                to.push(LOCAL_NODE.to_owned());
            }
            return Ok(Self { to, authorities, token });
        }
        let login = role.login()?;
        if let Some(other) = to.into_iter().find(|it| !login.to.contains(it)) {
            return Err(AccessError::Elsewhere(login.to.join(","), other));
        }
        Ok(if ca_file.is_some() { Self { authorities, ..login } } else { login })
    }

    /// Prepares connections to the nodes.
    pub fn transport(&self) -> Result<ApiTransport, ApiError> {
        ApiTransport::new(&self.to, &self.authorities)
    }

    /// Replaces the login of a role atomically, with a file that only its owner can read.
    pub(crate) fn store(&self, role: LoginRole) -> Result<PathBuf, AccessError> {
        let path = role.file().ok_or(AccessError::NoHome)?;
        let part = path.with_extension(world::id().to_string());
        let write = || {
            DirBuilder::new().recursive(true).mode(0o700).create(path.with_file_name(""))?;
            let mut file = File::options().write(true).create_new(true).mode(0o600).open(&part)?;
            file.write_all(&serde_json::to_vec(self)?)?;
            file.sync_all()?;
            fs::rename(&part, &path)
        };
        if let Err(error) = write() {
            // The file may not have been created yet.
            fs::remove_file(&part).ok();
            return Err(AccessError::Io(path, error));
        }
        Ok(path)
    }
}

impl std::fmt::Debug for ClusterAccess {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Access").field("to", &self.to).finish_non_exhaustive()
    }
}

impl LoginRole {
    pub(crate) fn file(self) -> Option<PathBuf> {
        Some(login_folder()?.join(match self {
            Self::Operator => "operator.json",
            Self::Account => "account.json",
            Self::Device => "device.json",
        }))
    }

    pub(crate) fn stored(self) -> Option<PathBuf> {
        self.file().filter(|it| may_exist(it))
    }

    fn login(self) -> Result<ClusterAccess, AccessError> {
        let fallback = || Self::Account.stored().filter(|_| matches!(self, Self::Device));
        let path = self.stored().or_else(fallback).ok_or(AccessError::Missing(self))?;
        // The message of the parser could quote the key.
        serde_json::from_str(&read_text(&path, File::open(&path))?)
            .map_err(|_quoting| AccessError::Damaged(path))
    }

    fn remedy(self) -> &'static str {
        match self {
            Self::Operator => "a key, or name the cluster and a credential with flags (see --help)",
            Self::Account => "the token of an account, or name it with --token-file FILE",
            Self::Device => "--handle HANDLE, or name a token with --token-file FILE",
        }
    }
}

/// The folder with the logins of this user, following the XDG Base Directory Specification.
pub fn login_folder() -> Option<PathBuf> {
    let folder = |name| std::env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
    let settings = folder("XDG_CONFIG_HOME").or_else(|| Some(folder("HOME")?.join(".config")));
    Some(settings?.join("roost/logins"))
}

/// The file with the token of an account: the named one, or else the default if it is there.
pub fn account_token_file(named: Option<PathBuf>) -> Option<PathBuf> {
    named.or_else(|| may_exist(TOKEN_FILE.as_ref()).then(|| TOKEN_FILE.into()))
}

/// Reads the PEM text of `--ca-file`; without one it is empty.
///
/// # Errors
///
/// The file cannot be read, or has no certificate.
pub fn read_authorities(file: Option<&Path>) -> Result<String, AccessError> {
    let Some(file) = file else { return Ok(String::new()) };
    let text = read_text(file, File::open(file))?;
    let has_any = Certificate::from_pem_bundle(text.as_bytes()).is_ok_and(|it| !it.is_empty());
    has_any.then_some(text).ok_or_else(|| AccessError::Authorities(file.to_owned()))
}

/// Reads the file of `--token-file`.
///
/// # Errors
///
/// The file cannot be read, or holds more than a key or token.
pub fn read_token(file: &Path) -> Result<String, AccessError> {
    token_from(file, File::open(file))
}

/// Reads a key or token, without the white space around it.
pub(crate) fn token_from(name: &Path, input: io::Result<impl Read>) -> Result<String, AccessError> {
    let token = read_text(name, input)?.trim().to_owned();
    let is_token = (1..=TOKEN_BYTES_MAX).contains(&token.len())
        && token.bytes().all(|it| it.is_ascii_graphic());
    is_token.then_some(token).ok_or_else(|| AccessError::Token(name.to_owned()))
}

/// Whether a file is not known to be absent. An unreadable credential must not redirect a command to the login's
/// cluster.
pub(crate) fn may_exist(file: &Path) -> bool {
    !fs::symlink_metadata(file)
        .is_err_and(|it| matches!(it.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory))
}

/// Reads UTF-8, or the encoding that a byte order mark names.
fn read_text(name: &Path, input: io::Result<impl Read>) -> Result<String, AccessError> {
    let (mut bytes, failed) = (Vec::new(), |error| AccessError::Io(name.to_owned(), error));
    input.and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)).map_err(failed)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(failed(ErrorKind::FileTooLarge.into()));
    }
    Ok(encoding_rs::UTF_8.decode(&bytes).0.into_owned())
}
