//! Timeouts for requests that may queue on a slow link.
//!
//! The transport delivers a request even after its sender has given up. A fixed timeout would therefore queue copies of a
//! request behind the original, and make every later answer late as well. Lanes are in order, so a ping that is sent behind
//! a request tells when the request has left the queue, and only from then on does time count against it.

use std::sync::Arc;
use std::time::Duration;

use cluster::transport::{Lane, NodeId};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::sync::Mutex;

use crate::peers::Peers;

/// Watches the requests of one client. Clones share state.
#[derive(Clone, Default)]
pub(crate) struct RequestWatchdog {
    /// Only the oldest request is watched: the others queue behind it.
    turn: Arc<Mutex<()>>,
}

impl RequestWatchdog {
    /// Waits until a request that was just sent is overdue: it has arrived or is lost, and is not answered within half of
    /// `limit`; or the node answers nothing for `limit`.
    pub(crate) async fn overdue(&self, peers: &Peers, to: NodeId, lane: Lane, limit: Duration) {
        let context = peers.context();
        if lane == Lane::CONTROL || probe::mutant!(AppendTimeoutFixed) {
            return context.sleep(limit).await;
        }
        context.sleep(limit / 2).await;
        let _turn = self.turn.lock().await;
        // Boxed: few requests come here.
        if Box::pin(await_delivery(peers, to, lane, limit)).await {
            context.sleep(limit / 2).await;
        }
    }
}

/// Waits until all that was sent on a lane has arrived or is lost. Returns false if the node stops answering before.
async fn await_delivery(peers: &Peers, to: NodeId, lane: Lane, limit: Duration) -> bool {
    let (mut pings, mut round) = (FuturesUnordered::new(), 0_u64);
    loop {
        round += 1;
        // A ping may be lost as well. Repeats back off exponentially, since they all stay in the queue.
        if round.is_power_of_two() {
            pings.push(peers.ping(to, lane).answer());
        }
        let mut liveness = peers.ping(to, Lane::CONTROL);
        let period =
            async { tokio::join!(liveness.within(limit), peers.context().sleep(limit / 2)).0 };
        tokio::select! {
            biased;
            Some(_) = pings.next() => return true,
            answer = period => if answer.is_none() {
                return false;
            },
        }
    }
}
