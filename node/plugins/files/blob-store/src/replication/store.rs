//! `ObjectStore` on the copies: put, get, delete and list. Blobs are immutable, so there are no conditions, versions or
//! copies under another name.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use async_trait::async_trait;
use bytes::Bytes;
use futures::future::{join_all, try_join_all};
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    Attributes, CopyOptions, Error, Extensions, GetOptions, GetResult, GetResultPayload,
    ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMultipartOptions, PutOptions,
    PutPayload, PutResult, Result, UploadPart,
};

use crate::replication::node::{QuorumUpload, ReplicatedBlobStore};
use crate::replication::wire::{
    BlobMetadata, CHUNK_BYTES, CopyName, ReplicaRequest, ReplicaResponse,
};

/// An upload whose parts, but for the last, are whole blocks.
#[derive(Debug)]
struct ReplicatedMultipart {
    replicas: ReplicatedBlobStore,
    /// None once the upload has ended.
    upload: Option<Arc<QuorumUpload>>,
    size: u64,
}

impl ReplicatedBlobStore {
    fn upload(&self, path: &Path) -> Result<Arc<QuorumUpload>> {
        let (name, view) = (name(path)?, self.0.cluster.view());
        let targets = self.targets(&view, &name);
        Ok(QuorumUpload::new(self.clone(), name, targets, view.metadata.copies()))
    }

    async fn put_once(&self, path: &Path, mut bytes: Bytes) -> Result<PutResult> {
        let (upload, size) = (self.upload(path)?, bytes.len() as u64);
        let last = bytes.split_off(bytes.len().saturating_sub(1) / CHUNK_BYTES * CHUNK_BYTES);
        upload.write(0, bytes.into()).await.map_err(failed)?;
        self.finish(upload, &last, size).await
    }

    async fn finish(&self, upload: Arc<QuorumUpload>, last: &[u8], size: u64) -> Result<PutResult> {
        let facts = BlobMetadata { size, written_at: self.0.cluster.now() };
        upload.finish(last, facts).await.map_err(failed)?;
        Ok(PutResult { e_tag: None, version: None, extensions: Extensions::default() })
    }

    /// Removes the copies on all nodes that are up. One that is down keeps its copy, and the repair spreads that again
    /// until the blob is deleted once more.
    async fn delete_everywhere(&self, path: Path) -> Result<Path> {
        let (delete, view) = (ReplicaRequest::Delete { name: name(&path)? }, self.0.cluster.view());
        let deleted = join_all(view.up().map(|it| self.ask(it, &delete))).await;
        deleted.into_iter().try_for_each(|it| it.map(drop)).map_err(failed)?;
        Ok(path)
    }

    /// Sends a request to all nodes that may have copies. It fails if one is down: that one may have the only copies of
    /// some blobs.
    async fn ask_all(&self, request: ReplicaRequest) -> Result<Vec<ReplicaResponse>> {
        let view = self.0.cluster.view();
        try_join_all(view.nodes().map(|it| self.ask(it, &request))).await.map_err(failed)
    }

    pub(crate) async fn partitions(&self) -> Result<BTreeSet<u16>> {
        let mut all = BTreeSet::new();
        for response in self.ask_all(ReplicaRequest::Partitions).await? {
            let ReplicaResponse::Partitions(some) = response else {
                return Err(failed(ErrorKind::InvalidData));
            };
            all.extend(some);
        }
        Ok(all)
    }

    async fn list_partition(self, partition: u16) -> Result<Vec<Result<ObjectMeta>>> {
        let mut all = BTreeMap::new();
        for response in self.ask_all(ReplicaRequest::List { partition }).await? {
            let ReplicaResponse::Copies(some) = response else {
                return Err(failed(ErrorKind::InvalidData));
            };
            all.extend(some.into_iter().map(|it| (it.name, it.facts)));
        }
        Ok(all.into_iter().map(|(name, facts)| Ok(meta(name.path(), facts))).collect())
    }
}

#[async_trait]
impl ObjectStore for ReplicatedBlobStore {
    /// A name that is in use is written again, whatever the mode.
    async fn put_opts(&self, path: &Path, payload: PutPayload, _: PutOptions) -> Result<PutResult> {
        let (bytes, name) = (Bytes::from(payload), name(path)?);
        let targets = || self.targets(&self.0.cluster.view(), &name);
        let before = targets();
        match self.put_once(path, bytes.clone()).await {
            // A node has turned out to be down or full.
            Err(_) if targets() != before => self.put_once(path, bytes).await,
            put => put,
        }
    }

    async fn put_multipart_opts(
        &self,
        path: &Path,
        _: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        Ok(Box::new(ReplicatedMultipart {
            replicas: self.clone(),
            upload: Some(self.upload(path)?),
            size: 0,
        }))
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        let blob = self.find(name(path)?).await.map_err(|error| {
            if error.kind() == ErrorKind::NotFound {
                Error::NotFound { path: path.to_string(), source: error.into() }
            } else {
                failed(error)
            }
        })?;
        let meta = meta(path.clone(), blob.facts);
        options.check_preconditions(&meta)?;
        let range = options.range.map_or(Ok(0..meta.size), |it| it.as_range(meta.size));
        let range = range.map_err(|it| failed(io::Error::other(it)))?;
        let payload = GetResultPayload::Stream(blob.read(range.clone()).map_err(failed).boxed());
        let (attributes, extensions) = (Attributes::new(), Extensions::default());
        Ok(GetResult { payload, meta, range, attributes, extensions })
    }

    fn delete_stream(
        &self,
        paths: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let replicas = self.clone();
        let delete = move |path| {
            let replicas = replicas.clone();
            async move { replicas.delete_everywhere(path).await }
        };
        paths.and_then(delete).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let (replicas, prefix) = (self.clone(), prefix.cloned().unwrap_or_default());
        let all = async move {
            let partitions = stream::iter(replicas.partitions().await?);
            let listed = partitions.then(move |it| replicas.clone().list_partition(it));
            Result::<_>::Ok(listed.map_ok(stream::iter).try_flatten())
        };
        let is_below =
            move |it: &ObjectMeta| std::future::ready(it.location.prefix_matches(&prefix));
        stream::once(all).try_flatten().try_filter(is_below).boxed()
    }

    async fn list_with_delimiter(&self, _: Option<&Path>) -> Result<ListResult> {
        Err(failed(ErrorKind::Unsupported))
    }

    async fn copy_opts(&self, _: &Path, _: &Path, _: CopyOptions) -> Result<()> {
        Err(failed(ErrorKind::Unsupported))
    }
}

#[async_trait]
impl MultipartUpload for ReplicatedMultipart {
    fn put_part(&mut self, part: PutPayload) -> UploadPart {
        let (upload, from) = (self.upload.clone(), self.size);
        self.size += part.content_length() as u64;
        Box::pin(async move { upload.ok_or_else(ended)?.write(from, part).await.map_err(failed) })
    }

    async fn complete(&mut self) -> Result<PutResult> {
        self.replicas.finish(self.upload.take().ok_or_else(ended)?, &[], self.size).await
    }

    async fn abort(&mut self) -> Result<()> {
        self.upload = None;
        Ok(())
    }
}

fn name(path: &Path) -> Result<CopyName> {
    CopyName::of(path).ok_or_else(|| failed(ErrorKind::InvalidFilename))
}

fn meta(location: Path, BlobMetadata { size, written_at }: BlobMetadata) -> ObjectMeta {
    let last_modified = (SystemTime::UNIX_EPOCH + Duration::from_micros(written_at.0)).into();
    ObjectMeta { location, last_modified, size, e_tag: None, version: None }
}

fn ended() -> Error {
    failed(io::Error::other("the upload has ended"))
}

fn failed(error: impl Into<io::Error>) -> Error {
    Error::Generic { store: "replicated store", source: error.into().into() }
}
