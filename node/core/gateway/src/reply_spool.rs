//! Replies of bulk requests that wait for their clients.
//!
//! Many clients read only after they have sent everything. If the node stopped reading when their socket is full,
//! each would wait for the other.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use entity::Problem;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::problem::BODY_TOO_LARGE;

/// Most replies that wait on one node, in MiB.
const SPOOLED_MIB_MAX: usize = 64;

/// The waiting replies of one request. Clones share state.
#[derive(Clone)]
pub(crate) struct ReplySpool {
    node_bytes: Arc<AtomicUsize>,
    request_bytes: watch::Sender<usize>,
}

/// A reply that counts against the limit until it is dropped.
pub(crate) struct SpooledReply {
    pub(crate) line: Bytes,
    spool: ReplySpool,
}

impl ReplySpool {
    /// `node_bytes` is shared by all requests of a node.
    pub(crate) fn new(node_bytes: Arc<AtomicUsize>) -> Self {
        Self { node_bytes, request_bytes: watch::Sender::new(0) }
    }

    pub(crate) fn add(&self, line: Bytes) -> SpooledReply {
        self.node_bytes.fetch_add(line.len(), Ordering::Relaxed);
        self.request_bytes.send_modify(|bytes| *bytes += line.len());
        SpooledReply { line, spool: self.clone() }
    }

    /// Waits until a further line may run. A client that has read all its replies needs no room, so others cannot
    /// hold it up.
    pub(crate) async fn wait_for_room(&self, read_timeout: Duration) -> Result<(), Problem> {
        let mut request_bytes = self.request_bytes.subscribe();
        let is_full = || self.node_bytes.load(Ordering::Relaxed) >= SPOOLED_MIB_MAX << 20;
        while *request_bytes.borrow_and_update() > 0 && is_full() {
            if timeout(read_timeout, request_bytes.changed()).await.is_err() && is_full() {
                return Err(BODY_TOO_LARGE.because(format!(
                    "The node holds {SPOOLED_MIB_MAX} MiB of unread replies. This line and all later ones \
                     were not run. Read the response while sending, or send fewer lines."
                )));
            }
        }
        Ok(())
    }
}

impl Drop for SpooledReply {
    fn drop(&mut self) {
        self.spool.node_bytes.fetch_sub(self.line.len(), Ordering::Relaxed);
        self.spool.request_bytes.send_modify(|bytes| *bytes -= self.line.len());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_full_spool_refuses_only_clients_that_do_not_read() {
        let (node, second) = (Arc::default(), Duration::from_secs(1));
        let [deaf, reading] = [(); 2].map(|()| ReplySpool::new(Arc::clone(&node)));
        let mebibyte = Bytes::from(vec![0; 1 << 20]);
        let mut unread = Vec::new();
        for _ in 0..SPOOLED_MIB_MAX {
            assert_eq!(deaf.wait_for_room(second).await, Ok(()));
            unread.push(deaf.add(mebibyte.clone()));
        }
        assert_eq!(deaf.wait_for_room(second).await.unwrap_err().class, BODY_TOO_LARGE);

        let reply = reading.add(mebibyte);
        let (room, ()) = tokio::join!(reading.wait_for_room(second), async { drop(reply) });
        assert_eq!(room, Ok(()));
        drop(unread);
        assert_eq!(node.load(Ordering::Relaxed), 0);
    }
}
