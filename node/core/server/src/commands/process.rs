//! Process setup: configuration checks, memory budget, stop signals.

use std::io;
use std::path::Path;

use boot::memory_limit::MemoryLimit;
use config::Config;
use tokio::signal::unix::{SignalKind, signal};

use super::error::CommandError;
use super::log::filter;
use crate::launch::Program;

/// Checks the settings that would otherwise be checked only at startup.
pub(super) fn check(config: &Config, program: &mut Program) -> Result<(), CommandError> {
    filter(config)?;
    config.check_memory()?;
    let is_named = |file: &Path| !file.as_os_str().is_empty();
    if is_named(&config.tls_cert_file) != is_named(&config.tls_key_file) {
        return Err(CommandError::TlsIncomplete);
    }
    program.configure(config)?;
    gateway::limits(config)?;
    Ok(())
}

/// Detects the memory budget unless it is set, and logs it.
pub(super) fn resolve_memory_budget(config: &mut Config) {
    let source = if config.memory_mib.is_some() {
        "memory_mib".to_owned()
    } else if let Some(limit) = MemoryLimit::detect(Path::new("/")) {
        config.memory_mib = Some(limit.mib);
        limit.source.display().to_string()
    } else {
        tracing::warn!("no memory limit detected; set memory_mib to give the node a budget");
        return;
    };
    tracing::info!(mib = config.memory_mib, %source, "memory budget");
    // A node with little load never fills its caches, so a limit that was only detected does not stop it.
    if let Err(error) = config.check_memory() {
        tracing::warn!(%error, "the node may run out of memory");
    }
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

/// Logs each SIGHUP, which would otherwise kill the node: `logrotate` and a closed terminal send it.
pub(super) fn ignore_hangups() -> io::Result<impl Future<Output = ()>> {
    let mut hangups = signal(SignalKind::hangup())?;
    Ok(async move {
        while hangups.recv().await.is_some() {
            tracing::warn!(
                "SIGHUP ignored; settings are read at the start, and SIGTERM stops the node"
            );
        }
    })
}
