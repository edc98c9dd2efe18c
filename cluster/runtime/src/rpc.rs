//! Remote procedure calls: a part of a node calls the same part of other nodes, on the lane of bulk data.
//!
//! A request is the length of the name of a service, the name, and a body. A response is empty if the service is not
//! there or is overloaded; otherwise it is a body and one more byte.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::{NodeId, TransportLane};
use entity::Data;
use futures::future::join_all;
use futures::stream::FuturesOrdered;
use futures::{StreamExt, stream};
use raft::peers::{IncomingPeerMessage, NoAnswer, PeerTopic};
use tasks::Shared;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::detector::NodeHealth;
use crate::router::{ATTEMPT_TIMEOUT, Router};

/// Most requests that wait for a service. More are refused.
const WAITING_MAX: usize = 1_024;

/// Most requests that a service handles at once.
const RUNNING_MAX: usize = 64;

/// Serves and makes calls. Clones share state.
#[derive(Clone)]
pub struct Rpc {
    router: Router,
    health: Arc<NodeHealth>,
    services: Arc<Shared<BTreeMap<&'static [u8], mpsc::Sender<RpcCall>>>>,
}

struct RpcCall {
    body: Bytes,
    respond: Box<dyn FnOnce(Vec<u8>) + Send>,
}

impl Rpc {
    pub(crate) fn new(router: Router, health: Arc<NodeHealth>) -> Self {
        Self { router, health, services: Arc::default() }
    }

    /// Answers the calls to a service of this node, until another handler takes its name.
    pub async fn serve<F>(&self, service: &'static str, handle: impl Fn(Bytes) -> F)
    where
        F: Future<Output = Vec<u8>>,
    {
        let (sender, mut calls) = mpsc::channel(WAITING_MAX);
        self.services.with(|all| all.insert(service.as_bytes(), sender));
        let answer = |RpcCall { body, respond }| {
            let handled = handle(body);
            async move { respond(handled.await) }
        };
        stream::poll_fn(|cx| calls.poll_recv(cx)).for_each_concurrent(RUNNING_MAX, answer).await;
    }

    /// Calls a service of any node. It is not repeated.
    ///
    /// # Errors
    ///
    /// The node counts as down, has no such service, or does not answer within `limit`.
    pub async fn call(
        &self,
        node: NodeId,
        service: &str,
        body: Bytes,
        limit: Duration,
    ) -> Result<Bytes, NoAnswer> {
        let peers = self.router.peers();
        if node == peers.me() {
            let (sender, response) = oneshot::channel();
            let respond = Box::new(move |response| drop(sender.send(response)));
            self.start(service.as_bytes(), RpcCall { body, respond })?;
            let response = timeout(peers.context().true_time(limit), response).await;
            return response.ok().and_then(Result::ok).map(Bytes::from).ok_or(NoAnswer);
        }
        if self.health.detector.is_down(node) {
            return Err(NoAnswer);
        }
        let length = u8::try_from(service.len()).expect("names of services are short");
        let request = [&[length], service.as_bytes(), &body].concat();
        let response =
            peers.ask(node, TransportLane::bulk(0), limit, PeerTopic::Rpc, &request).await?;
        Ok(response.slice(..response.len().checked_sub(1).ok_or(NoAnswer)?))
    }

    /// Calls a service of every node at once, this one included. A node that has not answered within `limit` has `None`.
    pub async fn ask_all(
        &self,
        service: &str,
        body: impl Fn(NodeId) -> Bytes,
        limit: Duration,
    ) -> BTreeMap<NodeId, Option<Bytes>> {
        let mut nodes = self.nodes();
        nodes.insert(self.router.peers().me());
        let asked = nodes.into_iter().map(|node| self.ask(node, service, body(node), limit));
        join_all(asked).await.into_iter().collect()
    }

    /// Collects the report of a service from every node. None for a node that has not answered within a second.
    pub async fn gather<T: Data>(&self, service: &str) -> BTreeMap<NodeId, Option<T>> {
        let members = self.nodes();
        let mut answers = self.ask_all(service, |_| Bytes::new(), ATTEMPT_TIMEOUT).await;
        members
            .into_iter()
            .map(|node| (node, answers.remove(&node).and_then(|it| T::decode(&it?).ok())))
            .collect()
    }

    /// Chooses the node for a cluster singleton: the lowest one whose answer `accept` takes. Higher ones are not waited for.
    ///
    /// It needs no quorum, so each side of a network partition chooses a node. Work that must not run twice also needs a fence.
    pub async fn elect<T>(
        &self,
        service: &str,
        limit: Duration,
        accept: impl Fn(NodeId, Bytes) -> Option<T>,
    ) -> Option<T> {
        let ask = |node| self.ask(node, service, Bytes::new(), limit);
        let mut answers: FuturesOrdered<_> = self.nodes().into_iter().map(ask).collect();
        loop {
            let (node, answer) = answers.next().await?;
            if let Some(accepted) = answer.and_then(|it| accept(node, it)) {
                return Some(accepted);
            }
        }
    }

    fn nodes(&self) -> BTreeSet<NodeId> {
        self.router.metadata().nodes.keys().copied().collect()
    }

    async fn ask(
        &self,
        node: NodeId,
        service: &str,
        body: Bytes,
        limit: Duration,
    ) -> (NodeId, Option<Bytes>) {
        (node, self.call(node, service, body, limit).await.ok())
    }

    /// Handles a call from another node.
    pub(crate) fn receive(&self, incoming: IncomingPeerMessage) {
        let IncomingPeerMessage { body, question: Some(question), .. } = incoming else { return };
        let peers = self.router.peers().clone();
        let respond = Box::new(move |mut response: Vec<u8>| {
            response.push(1);
            peers.answer(question, &response);
        });
        let parts = body.split_first().and_then(|(it, rest)| rest.split_at_checked((*it).into()));
        let started = parts.ok_or(NoAnswer).and_then(|(service, rest)| {
            self.start(service, RpcCall { body: body.slice_ref(rest), respond })
        });
        if started.is_err() {
            self.router.peers().answer(question, &[]);
        }
    }

    fn start(&self, service: &[u8], call: RpcCall) -> Result<(), NoAnswer> {
        let sender = self.services.with(|all| all.get(service).cloned()).ok_or(NoAnswer)?;
        sender.try_send(call).map_err(|_full| NoAnswer)
    }
}
