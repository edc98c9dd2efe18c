//! Blob stores of a node, the cluster's choice between them, and the move from one to the other.
//!
//! A cluster uses the store that its first node has registered, until the meta group records a move.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use blob_store::replication::ReplicatedBlobStore;
use blobs::cold::ColdAgreement;
use blobs::switch::{StoreRoute, StoreSide, StoreSwitch};
use blobs::{BlobName, BlobSettings, BlobStore, ObjectClient};
use boot::assembly::die;
use cluster::meta::api::{BlobStores, SetBlobStores};
use entity::Id;
use files::objects::api::{BlobStoreId, ReadStore, RegisterStore};
use futures::TryStreamExt;
use runtime::client::Client;
use runtime::meta;
use runtime::report::BlobReport;
use tasks::Shared;
use tokio::time::{Instant, sleep, timeout};

/// The id of the store on the disks of the nodes. Those of places are drawn.
pub(crate) const NODES: Id = Id(1);

/// Pause before the store is registered again, while it or the cluster does not answer.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Interval between warnings meanwhile.
const WARNING_PERIOD: Duration = Duration::from_secs(30);

/// Poll interval for the store that the cluster uses, and for the progress of a move.
const PERIOD: Duration = Duration::from_secs(1);

pub(crate) struct NodeBlobStores {
    pub(crate) objects: ObjectClient,
    pub(crate) replicas: ReplicatedBlobStore,
    pub(crate) switch: StoreSwitch,
    pub(crate) settings: BlobSettings,
    pub(crate) known: Shared<KnownStoreChoice>,
}

#[derive(Default)]
pub(crate) struct KnownStoreChoice {
    /// The store that the cluster began with.
    pub(crate) first: Option<Id>,
    pub(crate) report: BlobReport,
    /// See [`crate::plugin`].
    pub(crate) lost: BTreeSet<BlobName>,
}

impl NodeBlobStores {
    pub(crate) fn new(
        objects: ObjectClient,
        replicas: ReplicatedBlobStore,
        switch: StoreSwitch,
        settings: BlobSettings,
    ) -> Self {
        Self { objects, replicas, switch, settings, known: Shared::default() }
    }

    pub(crate) fn client(&self) -> &Client {
        self.objects.client()
    }

    pub(crate) fn report(&self) -> BlobReport {
        let (mut copies, is_place_set) = (self.replicas.report(), self.settings.place.is_set());
        if let Some((one, count)) = self.known.with(|it| Some((*it.lost.first()?, it.lost.len()))) {
            copies.damaged += count as u64;
            copies.failure = Some(format!("{count} blobs are lost, such as {}", one.path()));
        }
        BlobReport { is_place_set, copies, ..self.known.with(|it| it.report.clone()) }
    }

    /// The stores that the cluster uses, once this node knows.
    pub(crate) fn in_use(&self) -> Option<BlobStores> {
        let first =
            self.known.with(|it| it.first).map(|current| BlobStores { current, previous: None });
        self.client().router().metadata().blob_stores.or(first)
    }

    /// Uses the store of the cluster, and takes part in moves, for as long as the node runs.
    ///
    /// The route changes only between two rounds of moving. So when all nodes report the same store, none moves blobs in
    /// the other direction.
    pub(crate) async fn follow(&self) {
        let mut warn_at = Instant::now() + WARNING_PERIOD;
        let place = loop {
            match self.register().await {
                Ok(place) => break place,
                Err(why) if Instant::now() >= warn_at => {
                    warn_at = Instant::now() + WARNING_PERIOD;
                    tracing::warn!(why, "blob store not usable yet; this node stores no blobs");
                }
                Err(why) => tracing::debug!(why, "the blob store is not registered yet"),
            }
            sleep(RETRY_PAUSE).await;
        };
        let (mut metadata_updates, mut cold, mut last) =
            (self.client().router().metadata_updates(), None, None);
        loop {
            metadata_updates.mark_unchanged();
            let stores = self.in_use().expect("one is registered");
            let to = if stores.current == NODES { StoreSide::Nodes } else { StoreSide::Place };
            let is_known = to == StoreSide::Nodes || stores.current == place;
            let is_moving =
                is_known && stores.previous.is_some_and(|it| it == NODES || it == place);
            self.objects.set_shared(is_known && cold.is_none_or(|it| it == ColdAgreement::Same));
            self.switch.set(StoreRoute { to, is_moving });
            if last.replace(stores.current) != Some(stores.current) {
                // The place that blobs are moving from is needed as well.
                let lacks_source =
                    stores.previous.is_some() && !is_moving && self.settings.place.is_set();
                self.check_place(to, is_known && !lacks_source);
                self.known.with(|it| (it.report.moved, it.report.move_failure) = (0, None));
            }
            let store = (is_known && !self.switch.is_writing(to.other())).then_some(stores.current);
            self.known.with(|it| it.report.store = store);
            self.client().node().disk().set_blob_bytes(self.replicas.report().bytes);
            if cold.is_none() && is_known {
                cold = self.agree_on_cold().await;
            }
            if let Err(why) = self.advance_move(stores, place).await {
                tracing::warn!(why, "moving blobs failed; retrying");
            }
            // A sender that is gone ends the node.
            timeout(PERIOD, metadata_updates.changed()).await.ok();
        }
    }

    /// Offers a store to a cluster that has none yet. Returns the id of this node's place.
    async fn register(&self) -> Result<Id, String> {
        let (metadata, me) =
            (self.client().router().metadata(), self.client().router().peers().me());
        // An older metadata may name a store that was given up before this node joined.
        metadata.nodes.get(&me).ok_or("this node has not heard that it has joined")?;
        let place = self.switch.store(StoreSide::Place).identify(self.objects.id()).await;
        let place = place.map_err(|it| it.to_string())?;
        if self.settings.place.is_set() {
            self.check_unused(self.switch.store(StoreSide::Place), "place").await?;
        }
        if let Some(cold) = self.objects.store().cold() {
            self.check_unused(&cold.store, "cold_place").await?;
        }
        let is_replicated = !self.settings.place.is_set();
        // A full disk refuses the command, and a node that does not know its store cannot remove blobs.
        let first = if let Some(first) = self.registered().await? {
            first
        } else {
            let register = RegisterStore { store: if is_replicated { NODES } else { place } };
            let first = self.client().context().call(&BlobStoreId::ONLY, &register).await;
            first.map_err(|it| it.detail)?.store
        };
        self.known.with(|it| (it.first, it.report.place) = (Some(first), Some(place)));
        Ok(place)
    }

    async fn registered(&self) -> Result<Option<Id>, String> {
        let view = self.client().context().ask(&BlobStoreId::ONLY, &ReadStore {}).await;
        Ok(view.map_err(|it| it.detail)?.store)
    }

    /// Ends the node of a new cluster whose place has blobs: the daily check would remove them.
    async fn check_unused(&self, place: &BlobStore, setting: &str) -> Result<(), String> {
        let is_new = async || self.registered().await.map(|it| it.is_none());
        // Check again, because another node may have registered the place and stored a blob meanwhile.
        if is_new().await?
            && place.list(Duration::ZERO).try_next().await.map_err(|it| it.to_string())?.is_some()
            && is_new().await?
        {
            die(&format!(
                "blob_store_in_use: {place} has the blobs of another cluster. Name an empty `{setting}`, or start with the data folders of that cluster."
            ));
        }
        Ok(())
    }

    pub(crate) async fn has_blobs(&self) -> io::Result<bool> {
        Ok(self.switch.store(StoreSide::Place).list(Duration::ZERO).try_next().await?.is_some())
    }

    /// Warns if the settings name another store than the cluster uses. Ends the node if its `place` is not the cluster's.
    fn check_place(&self, to: StoreSide, is_known: bool) {
        let place = self.switch.store(StoreSide::Place);
        if !is_known {
            let why = format!(
                "blob_store_not_shared: {place} is not the blob store that the other nodes use. Set `place` in the section [blobs] as they have it."
            );
            if self.settings.place.is_set() {
                die(&why);
            }
            tracing::warn!("{why}");
        } else if to == StoreSide::Nodes && self.settings.place.is_set() {
            tracing::warn!(%place, "`place` takes no blobs until `roost blobs move place`");
        }
    }

    /// Compares the cold storage with that of the other nodes. None while a store does not answer.
    async fn agree_on_cold(&self) -> Option<ColdAgreement> {
        let agreement = self.objects.store().agree_on_cold(&|| self.objects.id()).await;
        let agreement = agreement
            .inspect_err(|error| tracing::debug!(%error, "cold storage is not checked yet"))
            .ok()?;
        if agreement != ColdAgreement::Same {
            let why = "cold_store_not_shared: this node has other cold storage than its cluster, or none. Set `cold_place` in the section [blobs] as on the other nodes, to another place than `place`.";
            if self.settings.is_chosen() {
                die(why);
            }
            tracing::warn!("{why}");
            self.objects.set_shared(false);
        }
        Some(agreement)
    }

    /// Does this node's part of a move.
    async fn advance_move(&self, stores: BlobStores, place: Id) -> Result<(), String> {
        let metadata = self.client().router().metadata();
        let is_own_folder = stores.current == place && !self.settings.place.is_set();
        if is_own_folder && metadata.blob_stores.is_none() {
            tracing::info!("moving the blobs of the data folder to the disks of the nodes");
            return self.record(None, BlobStores { current: NODES, previous: Some(place) }).await;
        }
        if stores.previous.is_some() && self.move_some(stores).await? {
            tracing::info!("all blobs have moved");
            return self.record(Some(stores), BlobStores { previous: None, ..stores }).await;
        }
        Ok(())
    }

    async fn record(&self, before: Option<BlobStores>, after: BlobStores) -> Result<(), String> {
        let set = SetBlobStores { before, after };
        meta::once(self.client().router(), "blobs", &set).await.map_err(|it| it.to_string())
    }
}

// Mover: takes the blobs of the previous store to the current one, each before it is removed there.

/// Blobs that move at once.
const AT_ONCE: usize = 4;

impl NodeBlobStores {
    /// Moves blobs if that is this node's task, until all have moved or the cluster decides otherwise. Returns whether
    /// none is left.
    async fn move_some(&self, stores: BlobStores) -> Result<bool, String> {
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
