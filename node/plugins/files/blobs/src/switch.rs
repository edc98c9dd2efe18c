//! Switch between the two stores of a node: the disks of all nodes, and its `place`. Blobs move between them while they
//! are read.

use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use async_trait::async_trait;
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, ObjectStoreExt, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
    UploadPart,
};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::store::BlobStore;

/// How long a write waits on a node that has just started and does not know its route yet.
const ROUTE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum StoreSide {
    /// The disks of the nodes.
    Nodes,
    /// The setting `place`; without it, the folder of older blobs within the data folder.
    Place,
}

/// The stores that the cluster uses.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct StoreRoute {
    /// The store that takes new blobs.
    pub to: StoreSide,
    /// Whether the other store still has blobs of this cluster. If not, it is never listed or changed.
    pub is_moving: bool,
}

/// Both stores as one. Clones share state.
#[derive(Clone, Debug)]
pub struct StoreSwitch {
    /// Each write holds a clone of its store, so that open writes can be counted.
    stores: Arc<[Arc<BlobStore>; 2]>,
    route: watch::Sender<Option<StoreRoute>>,
}

/// An upload that holds its store.
#[derive(Debug)]
struct PinnedUpload {
    upload: Box<dyn MultipartUpload>,
    _store: Arc<BlobStore>,
}

impl StoreSide {
    #[must_use]
    pub fn other(self) -> Self {
        if self == Self::Nodes { Self::Place } else { Self::Nodes }
    }
}

impl StoreSwitch {
    /// A switch without a route.
    pub fn new(nodes: BlobStore, place: BlobStore) -> Self {
        Self { stores: Arc::new([nodes, place].map(Arc::new)), route: watch::Sender::new(None) }
    }

    pub fn store(&self, side: StoreSide) -> &BlobStore {
        &self.stores[side as usize]
    }

    /// Sets the route of later requests.
    pub fn set(&self, route: StoreRoute) {
        self.route.send_replace(Some(route));
    }

    /// Whether a write to a store is open.
    pub fn is_writing(&self, side: StoreSide) -> bool {
        Arc::strong_count(&self.stores[side as usize]) > 1
    }

    /// Calls `choose` with the route, which does not change meanwhile.
    async fn with_route<T>(&self, choose: impl FnOnce(StoreRoute) -> T) -> Result<T> {
        let mut routes = self.route.subscribe();
        let route = timeout(ROUTE_TIMEOUT, routes.wait_for(Option::is_some)).await;
        let chosen = route.ok().and_then(|it| it.ok()?.map(choose));
        chosen.ok_or_else(|| {
            failed(io::Error::other("this node does not know the store of its cluster yet"))
        })
    }

    async fn for_writing(&self) -> Result<Arc<BlobStore>> {
        self.with_route(|it| Arc::clone(&self.stores[it.to as usize])).await
    }

    /// The stores that have blobs, in the order in which these move.
    async fn in_use(&self) -> Result<Vec<Arc<dyn ObjectStore>>> {
        let StoreRoute { to, is_moving } = self.with_route(|it| it).await?;
        let sides = is_moving.then(|| to.other()).into_iter().chain([to]);
        Ok(sides.map(|it| Arc::clone(self.store(it).objects())).collect())
    }
}

#[async_trait]
impl ObjectStore for StoreSwitch {
    async fn put_opts(
        &self,
        path: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        let store = self.for_writing().await?;
        store.objects().put_opts(path, payload, options).await
    }

    async fn put_multipart_opts(
        &self,
        path: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        let store = self.for_writing().await?;
        Ok(Box::new(PinnedUpload {
            upload: store.objects().put_multipart_opts(path, options).await?,
            _store: store,
        }))
    }

    /// A blob is in its new store before it leaves the old one, so that one is read first. The other store is also
    /// tried without a move: this node may be the last to learn of one.
    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        let unknown = StoreRoute { to: StoreSide::Nodes, is_moving: true };
        let StoreRoute { to, is_moving } = self.route.borrow().unwrap_or(unknown);
        let first = if is_moving { to.other() } else { to };
        let error = match self.store(first).objects().get_opts(path, options.clone()).await {
            Ok(found) => return Ok(found),
            Err(error) => error,
        };
        let second = self.store(first.other()).objects().get_opts(path, options).await;
        if is_moving && matches!(error, Error::NotFound { .. }) {
            second
        } else {
            second.or(Err(error))
        }
    }

    fn delete_stream(
        &self,
        paths: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let delete = async |switch: Self, path: Path| {
            for store in switch.in_use().await? {
                match store.delete(&path).await {
                    Ok(()) | Err(Error::NotFound { .. }) => {}
                    Err(error) => return Err(error),
                }
            }
            Ok(path)
        };
        let switch = self.clone();
        paths.and_then(move |path| delete(switch.clone(), path)).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let (switch, prefix) = (self.clone(), prefix.cloned());
        let listed = async move {
            let stores = stream::iter(switch.in_use().await?);
            Result::<_>::Ok(stores.flat_map(move |it| it.list(prefix.as_ref())))
        };
        stream::once(listed).try_flatten().boxed()
    }

    async fn list_with_delimiter(&self, _: Option<&Path>) -> Result<ListResult> {
        Err(failed(io::ErrorKind::Unsupported.into()))
    }

    async fn copy_opts(&self, _: &Path, _: &Path, _: CopyOptions) -> Result<()> {
        Err(failed(io::ErrorKind::Unsupported.into()))
    }
}

#[async_trait]
impl MultipartUpload for PinnedUpload {
    fn put_part(&mut self, part: PutPayload) -> UploadPart {
        self.upload.put_part(part)
    }

    async fn complete(&mut self) -> Result<PutResult> {
        self.upload.complete().await
    }

    async fn abort(&mut self) -> Result<()> {
        self.upload.abort().await
    }
}

impl fmt::Display for StoreSwitch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} or {}", self.store(StoreSide::Nodes), self.store(StoreSide::Place))
    }
}

fn failed(error: io::Error) -> Error {
    Error::Generic { store: "blob store", source: error.into() }
}
