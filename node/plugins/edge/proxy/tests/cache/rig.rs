//! A cache in front of an origin that tests write, with a clock that they turn.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use futures::channel::mpsc;
use futures::{FutureExt, SinkExt, StreamExt};
use http::{HeaderMap, Request, Response, StatusCode};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use proxy::http_cache::{
    CacheBody, CacheOrigin, DiskTierConfig, HttpCache, HttpCacheConfig, OriginError, body,
};

/// A cache, its clock and its origin.
pub(crate) struct Rig {
    pub(crate) cache: HttpCache,
    pub(crate) origin: CacheOrigin,
    seconds: Arc<AtomicU64>,
    asked: Arc<AtomicU64>,
}

/// A response that was read to its end.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

/// The other end of a body that streams.
pub(crate) type Pipe = mpsc::Sender<Result<Bytes, &'static str>>;

impl Rig {
    /// A cache with 1 MB of memory.
    pub(crate) fn new<F>(origin: impl Fn(Request<CacheBody>) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<Response<CacheBody>, OriginError>> + Send + 'static,
    {
        Self::with(None, origin)
    }

    pub(crate) fn with<F>(
        disk: Option<DiskTierConfig>,
        origin: impl Fn(Request<CacheBody>) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<Response<CacheBody>, OriginError>> + Send + 'static,
    {
        let seconds = Arc::new(AtomicU64::new(1_000_000));
        let (clock, asked) = (Arc::clone(&seconds), Arc::new(AtomicU64::new(0)));
        let setup = HttpCacheConfig {
            memory_bytes_max: 1_000_000,
            disk,
            clock: Arc::new(move || UNIX_EPOCH + Duration::from_secs(clock.load(Ordering::SeqCst))),
            spawn: Arc::new(spawn),
        };
        let counted = Arc::clone(&asked);
        let origin = move |request| {
            counted.fetch_add(1, Ordering::SeqCst);
            origin(request).boxed()
        };
        let cache = HttpCache::open(setup).unwrap();
        Self { cache, origin: Arc::new(origin), seconds, asked }
    }

    pub(crate) fn pass_seconds(&self, seconds: u64) {
        self.seconds.fetch_add(seconds, Ordering::SeqCst);
    }

    /// Number of requests to the origin.
    pub(crate) fn asked(&self) -> u64 {
        self.asked.load(Ordering::SeqCst)
    }

    pub(crate) async fn serve(
        &self,
        request: Request<CacheBody>,
    ) -> Result<Response<CacheBody>, OriginError> {
        self.cache.serve("a.example", request, &self.origin).await
    }

    pub(crate) async fn get(&self, path: &str) -> Answer {
        self.get_with(path, &[]).await
    }

    pub(crate) async fn get_with(&self, path: &str, headers: &[(&str, &str)]) -> Answer {
        Answer::read(self.serve(get(path, headers)).await.unwrap()).await
    }
}

impl Answer {
    pub(crate) async fn read(response: Response<CacheBody>) -> Self {
        let (head, body) = response.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        Self { status: head.status.as_u16(), headers: head.headers, body }
    }

    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |it| it.to_str().unwrap())
    }
}

pub(crate) fn get(path: &str, headers: &[(&str, &str)]) -> Request<CacheBody> {
    let request = Request::get(path.to_owned());
    let request = headers.iter().fold(request, |request, (name, it)| request.header(*name, *it));
    request.body(proxy::http_cache::empty()).unwrap()
}

/// A response with one header, such as `cache-control: max-age=60`.
pub(crate) fn with_header(header: &str, bytes: impl Into<Bytes>) -> Response<CacheBody> {
    let (name, value) = header.split_once(": ").unwrap();
    Response::builder().header(name, value).body(body(bytes)).unwrap()
}

pub(crate) fn with_status(status: u16) -> Response<CacheBody> {
    let mut response = Response::new(proxy::http_cache::empty());
    *response.status_mut() = StatusCode::from_u16(status).unwrap();
    response
}

/// A body that has what the test sends.
pub(crate) fn piped() -> (Pipe, CacheBody) {
    let (pipe, bytes) = mpsc::channel(0);
    let frame = |it: Result<Bytes, &'static str>| it.map(Frame::data).map_err(Into::into);
    let frames = bytes.map(frame);
    (pipe, StreamBody::new(frames).boxed_unsync())
}

pub(crate) async fn send(pipe: &mut Pipe, bytes: impl Into<Bytes>) {
    pipe.send(Ok(bytes.into())).await.unwrap();
}

/// The next bytes of a body.
pub(crate) async fn next(response: &mut Response<CacheBody>) -> Bytes {
    response.body_mut().frame().await.unwrap().unwrap().into_data().unwrap()
}

/// A folder for one test.
pub(crate) fn disk(name: &str, bytes_max: u64) -> DiskTierConfig {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    DiskTierConfig { folder, bytes_max }
}

#[expect(clippy::disallowed_methods, reason = "tests have no node")]
pub(crate) fn spawn(task: futures::future::BoxFuture<'static, ()>) {
    tokio::spawn(task);
}
