//! Errors of the commands that start nodes.

use std::io;

use boot::secret::SecretError;
use config::memory::BudgetError;
use config::{ConfigError, SettingError};

use crate::launch::LaunchError;

/// Why roost does not start, or does not go on.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The configuration is refused.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A setting of a service is refused.
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// The memory budget that is set is too small.
    #[error(transparent)]
    Memory(#[from] BudgetError),
    /// What is to be logged is no filter.
    #[error("log is {filter:?}; expected a filter such as info or gateway=debug: {error}")]
    Log {
        /// What was asked for.
        filter: String,
        /// What is wrong with it.
        error: String,
    },
    /// Of a certificate and its key only one is named.
    #[error(
        "tls_incomplete: of tls_cert_file and tls_key_file only one is set. Name both, or neither."
    )]
    TlsIncomplete,
    /// A demo is asked for, and there is none.
    #[error("demo_missing: this application has no sample data. Leave out --demo.")]
    NoDemo,
    /// A development cluster does not take the release of the program.
    #[error("finalize_failed: {0}")]
    Finalize(String),
    /// There is no secret.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// No file was named that has one.
    #[error(
        "name a file with the secret of the cluster: --secret-file FILE. Make one with: \
         head -c 32 /dev/urandom | base64 > FILE"
    )]
    NoSecret,
    /// The node does not start.
    #[error(transparent)]
    Launch(#[from] LaunchError),
    /// A process that was started ended before it served.
    #[error("node {name} does not start: {said}")]
    Child {
        /// Which node.
        name: String,
        /// The last that it said.
        said: String,
    },
    /// The folder has more nodes than are to be started.
    #[error(
        "the data folder has {nodes} nodes: start as many with --nodes {nodes}, or more, or \
         name another folder with --data"
    )]
    FewerNodes {
        /// How many it has.
        nodes: usize,
    },
    /// The system refuses something.
    #[error(transparent)]
    Io(#[from] io::Error),
}
