//! Unix sockets as servers. Only operators may name them: no guard applies.

use std::io;
use std::path::PathBuf;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use hyper::Uri;
use hyper_util::rt::TokioIo;
use tokio::net::UnixStream;
use tower_service::Service;

/// Connects to one socket, whichever host a request names.
#[derive(Clone, Debug)]
pub struct UnixSocket(PathBuf);

impl UnixSocket {
    /// The socket of a URL of the form `unix:/path`.
    pub fn of(url: &str) -> Option<Self> {
        url.strip_prefix("unix:").map(|it| Self(it.into()))
    }

    /// Opens a connection. It fails at once if the server's backlog is full.
    pub fn connect(&self) -> BoxFuture<'static, io::Result<TokioIo<UnixStream>>> {
        let path = self.0.clone();
        Box::pin(async move { UnixStream::connect(path).await.map(TokioIo::new) })
    }
}

impl Service<Uri> for UnixSocket {
    type Response = TokioIo<UnixStream>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        self.connect()
    }
}
