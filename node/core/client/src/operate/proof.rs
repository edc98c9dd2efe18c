//! Operator credentials: the token, and the secret that it is derived from.

use std::net::SocketAddr;
use std::path::PathBuf;

use boot::secret::{OperatorToken, Secret, SecretError};
use clap::Args;
use config::ConfigError;

use crate::access::may_exist;

/// Default path of the secret of `roost dev`.
const DEV_SECRET: &str = "data/secret";

/// Where the secret of the cluster is: the token of operators follows from it.
#[derive(Args, Clone, Debug, Default)]
pub struct OperatorCredentials {
    /// The file with the secret of the cluster [default: that of the settings, or else data/secret]
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// A file with settings, as `roost node` takes it: it may name the one with the secret.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

/// Why the operator token cannot be derived.
#[derive(Debug, thiserror::Error)]
pub enum ProofError {
    /// The settings are refused.
    #[error(transparent)]
    Config(ConfigError),
    /// There is no secret.
    #[error("{0}. Name it with ROOST_SECRET_FILE, or in the settings of --config FILE")]
    Secret(SecretError),
}

impl OperatorCredentials {
    /// Credentials from the secret in this file.
    pub fn of(secret_file: PathBuf) -> Self {
        Self { secret_file: Some(secret_file), config: None }
    }

    /// Credentials from the secret that the environment or this file with settings names.
    pub(super) fn of_settings(config: Option<PathBuf>) -> Self {
        Self { secret_file: None, config }
    }

    /// The token of operators. As for `roost node`, a flag wins over the environment, and that over the
    /// file with settings.
    ///
    /// # Errors
    ///
    /// [`ProofError`]
    pub fn token(&self) -> Result<OperatorToken, ProofError> {
        let file = self.file()?.unwrap_or_else(|| DEV_SECRET.into());
        Ok(OperatorToken::of(&Secret::read(&file).map_err(ProofError::Secret)?))
    }

    /// The node on this machine that `--config` describes.
    pub(super) fn node(&self) -> Result<Option<String>, ProofError> {
        let Some(file) = self.config.as_deref() else { return Ok(None) };
        Ok(local_url(config::load_common(Some(file)).map_err(ProofError::Config)?.listen))
    }

    /// The file with the secret, if the command is to use one and not a login.
    pub(super) fn file(&self) -> Result<Option<PathBuf>, ProofError> {
        let set =
            config::load_common(self.config.as_deref()).map_err(ProofError::Config)?.secret_file;
        let set = Some(set).filter(|it| !it.as_os_str().is_empty());
        let has_default = self.config.is_some() || may_exist(DEV_SECRET.as_ref());
        Ok(self.secret_file.clone().or(set).or_else(|| has_default.then(|| DEV_SECRET.into())))
    }
}

/// A node always speaks plain HTTP on loopback. Any other address may be that of another machine.
pub fn local_url(listen: SocketAddr) -> Option<String> {
    let (ip, port) = (listen.ip(), Some(listen.port()).filter(|it| *it != 0)?);
    if ip.is_unspecified() {
        return Some(format!("http://127.0.0.1:{port}"));
    }
    ip.is_loopback().then(|| format!("http://{listen}"))
}
