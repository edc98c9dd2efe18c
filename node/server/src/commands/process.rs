//! Process setup: configuration checks, stop signals.

use std::io;
use std::path::Path;

use config::Config;
use tokio::signal::unix::{SignalKind, signal};

use super::error::CommandError;
use super::log_filter::filter;
use crate::program::Program;

/// Checks what only a start would find otherwise.
pub(super) fn check(config: &Config, program: &mut Program) -> Result<(), CommandError> {
    filter(config)?;
    let is_named = |file: &Path| !file.as_os_str().is_empty();
    if is_named(&config.tls_cert_file) != is_named(&config.tls_key_file) {
        return Err(CommandError::TlsIncomplete);
    }
    program.configure(config)?;
    gateway::limits(config)?;
    Ok(())
}

/// Resolves when the process gets a signal to stop.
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
