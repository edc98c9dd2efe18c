//! The part: opens the blob store, and starts its workers and tasks.

use std::sync::Arc;
use std::time::Duration;

use blobs::client::Agreement;
use blobs::reads::note_reads;
use blobs::settings::SECTION;
use blobs::{ObjectClient, Settings};
use boot::assembly::die;
use boot::world;
use config::{Config, Section, SettingError};
use gateway::part::{Mount, OpenError, Part};
use tokio::time::sleep;

use crate::check::{self, ask_for_checks};
use crate::{collector, tiering};

/// Pause before the blob store is compared again, while the cluster does not answer.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The blob store. It provides the [`ObjectClient`].
#[derive(Debug)]
pub struct Storage(Settings);

impl Part for Storage {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        Settings::read(config).map(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let (client, store) = (&node.gateway.client, self.0.open(&node.config.data)?);
        let objects = ObjectClient::new(client.clone(), store, Arc::new(world::id));
        let (agreed, checked, read) = (objects.clone(), objects.clone(), objects.clone());
        let (supervisor, is_chosen) = (client.supervisor(), self.0.is_chosen());
        supervisor.keep("blobs.agree", move || agree(agreed.clone(), is_chosen));
        supervisor.keep("blobs.checks", move || ask_for_checks(checked.clone()));
        supervisor.keep("blobs.reads", move || note_reads(read.clone()));
        node.workers.extend(
            [check::worker, collector::worker, tiering::worker].map(|it| it(objects.clone())),
        );
        node.provide(objects);
        Ok(())
    }
}

/// Checks that the node uses the blob store of its cluster. With another one it does not start if that was chosen;
/// otherwise it goes on without storing blobs.
async fn agree(objects: ObjectClient, is_chosen: bool) {
    let why = loop {
        match objects.agree().await {
            Ok(Agreement::Same) => return,
            Ok(Agreement::Other(why)) => break why,
            Err(problem) => {
                tracing::debug!(problem = problem.detail, "the blob store is not checked yet");
            }
        }
        sleep(RETRY_PAUSE).await;
    };
    if is_chosen {
        die(&why);
    }
    tracing::warn!("{why}");
    objects.close();
}
