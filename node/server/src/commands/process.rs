//! Process setup: configuration checks, log filter, stop signals.

use crate::parts::PARTS;
use std::io;
use std::path::Path;

use config::Config;
use entity::setting::Settings;
use tokio::signal::unix::{SignalKind, signal};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

use super::error::CommandError;
use crate::settings;

/// Checks what only a start would find otherwise.
pub(super) fn check(config: &Config) -> Result<(), CommandError> {
    filter(config)?;
    let is_named = |file: &Path| !file.as_os_str().is_empty();
    if is_named(&config.tls_cert_file) != is_named(&config.tls_key_file) {
        return Err(CommandError::TlsIncomplete);
    }
    settings::apply(&config.settings, &actors::services(), &mut Settings::default())?;
    gateway::limits(config)?;
    for part in PARTS {
        (part.read)(config)?;
    }
    Ok(())
}

pub(super) fn filter(config: &Config) -> Result<EnvFilter, CommandError> {
    let refused = |error: ParseError| {
        let (filter, error) = (config.log.clone(), error.to_string());
        CommandError::Log { filter, error }
    };
    // The first release called the crate `server` `node`: filters written for it go on working.
    EnvFilter::try_new(config.log.replace("node::", "server::")).map_err(refused)
}

/// Comes when the process is told to stop.
pub(super) fn stop_signal() -> io::Result<impl Future<Output = ()>> {
    let mut interrupted = signal(SignalKind::interrupt())?;
    let mut terminated = signal(SignalKind::terminate())?;
    Ok(async move {
        tokio::select! {
            _ = interrupted.recv() => {}
            _ = terminated.recv() => {}
        }
    })
}
