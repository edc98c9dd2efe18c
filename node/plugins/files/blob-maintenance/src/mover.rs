//! Mover: takes the blobs of the previous store to the current one, each before it is removed there.

use std::time::Duration;

use blobs::switch::StoreSide;
use cluster::meta::api::BlobStores;
use futures::TryStreamExt;
use runtime::report::BlobReport;

use crate::stores::{NODES, NodeBlobStores};

/// Blobs that move at once.
const AT_ONCE: usize = 4;

impl NodeBlobStores {
    /// Moves blobs if that is this node's task, until all have moved or the cluster decides otherwise. Returns whether
    /// none is left.
    pub(crate) async fn move_some(&self, stores: BlobStores) -> Result<bool, String> {
        let (from, place) = match stores.previous {
            Some(place) if stores.current == NODES => (StoreSide::Place, place),
            Some(_) | None => (StoreSide::Nodes, stores.current),
        };
        let reports = self.client().node().rpc().gather::<BlobReport>(BlobReport::SERVICE).await;
        let is_agreed = reports
            .values()
            .all(|it| it.as_ref().is_some_and(|it| it.store == Some(stores.current)));
        let first =
            reports.iter().find(|(_, it)| it.as_ref().is_some_and(|it| it.place == Some(place)));
        if !is_agreed || first.map(|it| *it.0) != Some(self.client().router().peers().me()) {
            return Ok(false);
        }
        let (source, target) = (self.switch.store(from), self.switch.store(from.other()));
        let is_wanted = |_: &_| std::future::ready(Ok(self.in_use() == Some(stores)));
        let attempts =
            source.list(Duration::ZERO).try_take_while(is_wanted).map_ok(|blob| async move {
                let paced = self.replicas.pace(blob.bytes.saturating_mul(AT_ONCE as u64));
                let (moved, ()) = tokio::join!(source.move_to(blob.name, target), paced);
                self.known.with(|it| it.report.moved += u64::from(moved.is_ok()));
                // One blob that cannot be read must not hold up the others.
                Ok(moved.err().map(|error| format!("blob {}: {error}", blob.name.blob)))
            });
        let tally =
            |(_, last), failure: Option<String>| std::future::ready(Ok((false, failure.or(last))));
        let done = attempts.try_buffer_unordered(AT_ONCE).try_fold((true, None), tally).await;
        let (was_empty, failure) = done.unwrap_or_else(|error| (false, Some(error.to_string())));
        self.known.with(|it| it.report.move_failure.clone_from(&failure));
        failure.map_or(Ok(was_empty && self.in_use() == Some(stores)), Err)
    }
}
