//! Errors of the commands that start nodes.

use std::io;

use boot::secret::SecretError;
use config::memory::BudgetError;
use config::{ConfigError, SettingError};

use crate::launch::LaunchError;

/// Why roost fails to start, or stops.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A setting of a service is refused.
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// The memory budget that is set is too small.
    #[error(transparent)]
    Memory(#[from] BudgetError),
    #[error("log is {filter:?}; expected a filter such as info or gateway=debug: {error}")]
    Log { filter: String, error: String },
    /// Only one of the certificate and its key is configured.
    #[error(
        "tls_incomplete: of tls_cert_file and tls_key_file only one is set. Name both, or neither."
    )]
    TlsIncomplete,
    /// A demo was requested, but the application has none.
    #[error("demo_missing: this application has no sample data. Leave out --demo.")]
    NoDemo,
    /// A development cluster cannot be finalized to the program's release.
    #[error("finalize_failed: {0}")]
    Finalize(String),
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error(
        "name a file with the secret of the cluster: --secret-file FILE. Make one with: \
         head -c 32 /dev/urandom | base64 > FILE"
    )]
    NoSecret,
    #[error(transparent)]
    Launch(#[from] LaunchError),
    /// A child process exited before it served.
    #[error("node {name} does not start: {said}")]
    Child {
        name: String,
        /// Its last line of output.
        said: String,
    },
    /// The folder has more nodes than are to be started.
    #[error(
        "the data folder has {nodes} nodes: start as many with --nodes {nodes}, or more, or \
         name another folder with --data"
    )]
    FewerNodes { nodes: usize },
    #[error(transparent)]
    Io(#[from] io::Error),
}
