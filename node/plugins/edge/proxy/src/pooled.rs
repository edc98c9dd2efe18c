//! An HTTP/1.1 connection to a server that has no task of its own: the request that uses it polls it.
//!
//! hyper passes requests, responses and chunks through channels. With the waker of the task, each of them would schedule
//! the running task again. So hyper gets a waker that sets a flag, and wakes the task only while that waits.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::task::{Context, Poll, Wake, Waker};

use futures::future::BoxFuture;
use futures::task::AtomicWaker;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::rt::{Read, Write};
use tasks::NodeContext;
use tokio::task::AbortHandle;

use crate::bodies::ProxyRequestBody;

/// Both halves of a connection.
pub(crate) struct PooledConnection {
    pub(crate) sender: SendRequest<ProxyRequestBody>,
    /// None once it has ended. Its errors reach the response or its body.
    connection: Option<BoxFuture<'static, hyper::Result<()>>>,
    signal: Arc<ConnectionWaker>,
    /// That of `signal`.
    waker: Waker,
}

struct ConnectionWaker {
    is_woken: AtomicBool,
    waiting: AtomicWaker,
}

impl PooledConnection {
    pub(crate) async fn open<S>(stream: S) -> hyper::Result<Self>
    where
        S: Read + Write + Send + Unpin + 'static,
    {
        let (sender, connection) = handshake::<S, ProxyRequestBody>(stream).await?;
        let signal =
            Arc::new(ConnectionWaker { is_woken: true.into(), waiting: AtomicWaker::new() });
        let waker = Waker::from(Arc::clone(&signal));
        Ok(Self { sender, connection: Some(Box::pin(connection.with_upgrades())), signal, waker })
    }

    /// Drives the connection, and polls something that waits for it.
    pub(crate) fn poll_with<T>(
        &mut self,
        cx: &Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        self.drive();
        let polled = poll(&mut Context::from_waker(&self.waker));
        if polled.is_pending() {
            self.signal.waiting.register(cx.waker());
            if self.signal.is_woken.load(SeqCst) {
                self.signal.waiting.wake();
            }
        }
        polled
    }

    /// Whether it can take a request: the last exchange is complete, and the server has neither closed it nor sent more.
    pub(crate) fn is_ready(&mut self) -> bool {
        self.drive();
        self.connection.is_some() && self.sender.is_ready()
    }

    /// Has a task complete the current exchange and close the connection.
    pub(crate) fn detach(self, context: &NodeContext) -> Option<AbortHandle> {
        self.connection.map(|it| context.spawn(it).abort_handle())
    }

    fn drive(&mut self) {
        drop(self.signal.waiting.take());
        if self.signal.is_woken.swap(false, SeqCst)
            && let Some(connection) = &mut self.connection
            && connection.as_mut().poll(&mut Context::from_waker(&self.waker)).is_ready()
        {
            self.connection = None;
        }
    }
}

impl Wake for ConnectionWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, SeqCst);
        self.waiting.wake();
    }
}
