//! The file `alerts.json` with the state. Backups copy it, so its receivers are sealed.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use runtime::client::Client;
use serde_json::Deserializer;

use crate::state::State;

/// The file of the state, and what it has.
pub(crate) struct StateFile {
    path: PathBuf,
    client: Client,
    pub(crate) stored: State,
    /// As it is on the disk. A new sealing key changes only this.
    written: State,
}

impl StateFile {
    pub(crate) fn open(folder: &Path, client: Client) -> Self {
        let path = folder.join("alerts.json");
        let written = load(&path).unwrap_or_else(|error| {
            tracing::error!(%error, "alerts.json is unreadable; starting without it");
            State::default()
        });
        let mut stored = written.clone();
        stored
            .receivers
            .values_mut()
            .for_each(|it| it.open(&client.node().registry().settings.sealer));
        for (receiver, _) in stored.receivers.iter().filter(|it| it.1.is_locked()) {
            tracing::warn!(
                receiver,
                "credential_locked: no key opens this receiver of alerts; set it again"
            );
        }
        Self { path, client, stored, written }
    }

    /// Replaces the file, if a state has news for it. Writes may come in any order.
    pub(crate) fn store(&mut self, mut state: State) -> io::Result<()> {
        state.merge(self.stored.clone());
        let mut written = state.clone();
        let sealer = &self.client.node().registry().settings.sealer;
        written.receivers.values_mut().for_each(|it| it.seal(sealer));
        if written != self.written {
            let (new, mut options) = (self.path.with_extension("new"), File::options());
            let mut file =
                options.write(true).create(true).truncate(true).mode(0o600).open(&new)?;
            file.write_all(&serde_json::to_vec(&written)?)?;
            file.sync_all()?;
            fs::rename(new, &self.path)?;
            File::open(self.path.parent().expect("it is in the data folder"))?.sync_all()?;
            (self.stored, self.written) = (state, written);
        }
        Ok(())
    }
}

/// Reads the file. After a recovery it has the states of several nodes.
fn load(path: &Path) -> io::Result<State> {
    let mut state = State::default();
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        read => {
            for other in Deserializer::from_slice(&read?).into_iter() {
                state.merge(other?);
            }
        }
    }
    Ok(state)
}
