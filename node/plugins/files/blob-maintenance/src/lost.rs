//! Lost blobs: those that a row refers to, and that a read through this node has found nowhere.

use std::io::ErrorKind;
use std::time::Duration;

use blobs::BlobSource;
use tokio::time::sleep;

use crate::stores::NodeBlobStores;

/// Interval between two looks at the blobs that reads have missed.
const PERIOD: Duration = Duration::from_secs(10);

/// Keeps the list of lost blobs for the node's report. One leaves it when it is deleted, or is there again.
pub(crate) async fn watch(stores: &NodeBlobStores, source: BlobSource) {
    let BlobSource { store, is_referenced } = source;
    loop {
        sleep(PERIOD).await;
        for name in store.missed() {
            let is_lost = match (is_referenced(name).await, store.size(name).await) {
                (Ok(false), _) | (_, Ok(_)) => false,
                (Ok(true), Err(error)) if error.kind() == ErrorKind::NotFound => true,
                // It is not known now, and is looked at again.
                (_, Err(_)) => continue,
            };
            if is_lost {
                stores.known.with(|it| it.lost.insert(name));
            } else {
                stores.known.with(|it| it.lost.remove(&name));
                store.forget_missed(name);
            }
        }
    }
}
