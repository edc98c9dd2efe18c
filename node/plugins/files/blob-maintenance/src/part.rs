//! The part: opens the blob stores, and starts their workers and tasks.

use std::future::ready;
use std::sync::Arc;

use base::accounts::api::UserId;
use blob_store::replication::{BlobReplicasConfig, Replicas};
use blobs::reads::note_reads;
use blobs::settings::SECTION;
use blobs::switch::StoreSwitch;
use blobs::{BlobReadiness, BlobSource, BlobStore, ObjectClient, Settings};
use boot::world;
use config::{Config, Section, SettingError};
use entity::{Data, Release};
use files::objects::api::{AreKnown, BlobId, KnownBlob, StorageId};
use gateway::part::{Mount, OpenError, Part};
use runtime::disk::BLOB_COPIES_FOLDER;
use runtime::report::BlobReport;
use tasks::{Offload, Priority};

use crate::check::{self, ask_for_checks};
use crate::stores::NodeBlobStores;
use crate::{collector, lost, routes, tiering};

/// Most threads that wait for the disk on behalf of blobs. Raft has others.
const DISK_THREADS_MAX: usize = 16;

/// The blob store. It provides the [`ObjectClient`], the [`BlobSource`] for backups, and the [`BlobReadiness`].
#[derive(Debug)]
pub struct Storage(Settings);

impl Part for Storage {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        Settings::read(config).map(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let (client, folder) = (node.gateway.client.clone(), node.config.data.join("blobs"));
        let (place, cold) = self.0.open(&folder)?;
        let peers = client.router().peers();
        let failed = |error| OpenError::Io(folder.display().to_string(), error);
        let replicas = Replicas::open(BlobReplicasConfig {
            folder: folder.join(format!("{BLOB_COPIES_FOLDER}{}", peers.me().0)),
            cluster: Box::new(client.clone()),
            context: peers.context().clone(),
            offload: Offload::pool("blobs", DISK_THREADS_MAX, Priority::Interactive),
            repair_bytes_per_second: self.0.repair_bytes_per_second,
        });
        let replicas = replicas.map_err(failed)?;
        let switch = StoreSwitch::new(
            BlobStore::new(Arc::new(replicas.clone()), &replicas.to_string()),
            place,
        );
        let store = BlobStore::new(Arc::new(switch.clone()), &switch.to_string());
        let store = cold.into_iter().fold(store, BlobStore::with_cold);
        let objects = ObjectClient::new(client, store, Arc::new(world::id))
            .with_upload_memory(node.config.memory_shares().uploads_mib, folder);
        let stores = Arc::new(NodeBlobStores::new(objects.clone(), replicas, switch, self.0));
        supervise(&stores);
        routes::add(node, &stores);
        node.workers.extend(
            [check::worker, collector::worker, tiering::worker].map(|it| it(objects.clone())),
        );
        node.provide(source(objects.clone()));
        node.provide(objects);
        node.provide(BlobReadiness::new(move || stores.replicas.shortage()));
        Ok(())
    }
}

fn source(objects: ObjectClient) -> BlobSource {
    BlobSource {
        store: objects.store().clone(),
        is_referenced: Arc::new(move |name| {
            let (objects, asked) = (objects.clone(), AreKnown { blobs: vec![BlobId(name.blob)] });
            Box::pin(async move {
                let known = objects.ask(StorageId(UserId(name.owner)), &asked).await?;
                Ok(matches!(known.blobs[..], [KnownBlob::Referenced(_)]))
            })
        }),
    }
}

fn supervise(stores: &Arc<NodeBlobStores>) {
    fn keep<F: Future<Output = ()> + Send + 'static>(
        stores: &Arc<NodeBlobStores>,
        name: &'static str,
        work: fn(Arc<NodeBlobStores>) -> F,
    ) {
        let kept = Arc::clone(stores);
        stores.client().supervisor().keep(name, move || work(Arc::clone(&kept)));
    }
    keep(stores, "blobs.copies", |it| async move {
        let answer = |request| it.replicas.clone().answer(request);
        it.client().node().rpc().serve(blob_store::replication::cluster::SERVICE, answer).await;
    });
    keep(stores, "blobs.report", |it| async move {
        let answer = |_| ready(it.report().encoded(Release::NEWEST).to_vec());
        it.client().node().rpc().serve(BlobReport::SERVICE, answer).await;
    });
    keep(stores, "blobs.repair", |it| it.replicas.clone().repair());
    keep(stores, "blobs.follow", |it| async move { it.follow().await });
    keep(stores, "blobs.room", |it| async move { collector::make_room(&it).await });
    keep(
        stores,
        "blobs.lost",
        |it| async move { lost::watch(&it, source(it.objects.clone())).await },
    );
    keep(stores, "blobs.checks", |it| ask_for_checks(it.objects.clone()));
    keep(stores, "blobs.reads", |it| note_reads(it.objects.clone()));
}
