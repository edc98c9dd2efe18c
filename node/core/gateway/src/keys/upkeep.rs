//! Tasks of the key cache: it follows the keyring, reports the uses of keys, and keeps a file for a restart without a quorum.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use base::api_keys::api::{KeyringChanges, KeyringId, Keyrings, NoteKeyUses, ScopedKeys, USES_MAX};
use cluster::stream::StreamId;
use entity::{Data, Release, Stream};
use runtime::calls::{address, call};
use tasks::Offload;
use tokio::time::sleep;

use super::KeyCache;
use crate::changes::{Loaded, on_change};

/// Interval of the reports of uses, and of the attempts to write the file.
const PERIOD: Duration = Duration::from_secs(10);

impl KeyCache {
    /// Takes the keys from the file. Without it they are unknown until the keyring answers.
    pub(super) fn read_file(&self, path: &Path) {
        match fs::read(path).and_then(|it| ScopedKeys::decode(&it).map_err(io::Error::other)) {
            Ok(all) => self.known.send_modify(|it| it.all = all),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => tracing::warn!(%error, ?path, "reading the copy of the keyring failed"),
        }
    }

    /// Runs all tasks.
    pub(super) async fn maintain(self, path: PathBuf, offload: Offload) {
        let entity = address::<Keyrings>(&KeyringId::ONLY);
        let stream = StreamId { entity, stream: KeyringChanges::TAG };
        let load = || async { if self.reload().await { Loaded::Whole } else { Loaded::Failed } };
        let following = on_change(&self.client, stream, load);
        futures::future::join3(following, self.keep_file(&path, &offload), self.report_uses())
            .await;
    }

    async fn keep_file(&self, path: &Path, offload: &Offload) {
        loop {
            let (changed, all) = (self.changed(), self.known.borrow().all.clone());
            let file = path.to_owned();
            match offload.run(move || replace(&file, &all)).await.flatten() {
                Ok(()) => changed.await,
                Err(error) => {
                    tracing::warn!(%error, ?path, "writing the copy of the keyring failed");
                    sleep(PERIOD).await;
                }
            }
        }
    }

    async fn report_uses(&self) {
        loop {
            sleep(PERIOD).await;
            let all = Vec::from_iter(self.uses.with(|it| it.clone()));
            for uses in all.chunks(USES_MAX) {
                let note = NoteKeyUses { uses: uses.to_vec() };
                // What was not stored stays for the next report.
                if call(&self.client, &KeyringId::ONLY, &note).await.is_ok() {
                    self.uses.with(|all| {
                        for (id, at) in uses {
                            if all.get(id) == Some(at) {
                                all.remove(id);
                            }
                        }
                    });
                }
            }
        }
    }
}

/// Writes the file, unless it is current. The old one goes first: on a full disk it would bring revoked keys back.
fn replace(path: &Path, all: &ScopedKeys) -> io::Result<()> {
    let bytes = all.encoded(Release::NEWEST);
    match fs::read(path) {
        Ok(old) if old == bytes => return Ok(()),
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Ok(_) | Err(_) => fs::remove_file(path)?,
    }
    if !all.keys.is_empty() {
        return boot::file::replace(path, &bytes);
    }
    File::open(path.parent().expect("it is in the data folder"))?.sync_all()
}
