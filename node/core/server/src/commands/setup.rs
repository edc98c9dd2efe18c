//! `roost setup`: its steps in order. The crate `client` implements all except those that need the code of backups.

use std::io::{self, Write};

use backup::OfflineTarget;
use client::setup::SetupError;
use client::setup::answers::SetupArgs;
use client::setup::installation::Installation;
use futures::future::LocalBoxFuture;

use super::process::stop_signal;

/// Sets up this machine.
pub fn run(setup: SetupArgs) -> LocalBoxFuture<'static, Result<(), SetupError>> {
    Box::pin(async move {
        let (mut installation, answers) = Installation::plan(&setup)?;

        let interrupted = stop_signal()?;
        tokio::pin!(interrupted);
        let install = async {
            let config = installation.stage(&answers)?;
            if let Some(target) = answers.target.clone() {
                let empty = OfflineTarget::new(&config, target)?.check_empty().await;
                empty.map_err(|it| format!("{}: {}", it.class.code, it.detail))?;
            }
            installation.found(&config, &answers).await?;
            installation.commit(&answers).map(|()| config)
        };
        let installed = tokio::select! {
            installed = install => installed,
            () = &mut interrupted => Err("setup_interrupted: the command was stopped.".into()),
        };
        let config = installed
            .map_err(|why| format!("{why}\nNothing was set up; you can repeat the command."))?;

        let summary = tokio::select! {
            started = installation.start(&config, &answers) => started?,
            () = interrupted => "The site is set up.".to_owned(),
        };
        Ok(writeln!(io::stdout(), "{summary}")?)
    })
}
